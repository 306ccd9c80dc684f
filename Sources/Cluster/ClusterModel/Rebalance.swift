public import Primitives

/// The status of moving a service's tasks to where a new deployment would place them.
public struct Rebalance: Hashable, Sendable {
    public enum State: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case moving = 0
        case completed = 1
        /// Aborted because of a problem. Tasks that have been moved stay where they are.
        case stopped = 2
    }

    public var state: State
    public var startedAt: Timestamp
    public var completedAt: Timestamp?
    /// Human-readable status.
    public var message: String

    public init(state: State = .moving, startedAt: Timestamp, completedAt: Timestamp? = nil, message: String) {
        self.state = state
        self.startedAt = startedAt
        self.completedAt = completedAt
        self.message = message
    }

    /// The label that enables automatic rebalancing. Its value is the time without changes to wait first, such as
    /// `10m`.
    public static let label = OwnLabel.rebalance.name
}

extension Rebalance: StructMessage {
    public static let blank = Rebalance(startedAt: .zero, message: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "state", &state)
        try coder.field(2, "started_at", &startedAt)
        try coder.field(3, "completed_at", &completedAt)
        try coder.field(4, "message", &message)
    }
}

extension ServiceSpec {
    /// Nil if the service is rebalanced only on request.
    public var autoRebalanceDelay: Duration? { labels[Rebalance.label].flatMap { Duration(goNotation: $0) } }
}
