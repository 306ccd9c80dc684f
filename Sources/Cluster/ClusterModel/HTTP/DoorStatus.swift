public import Primitives

/// How the front door fares on a node.
public struct DoorStatus: Hashable, Sendable {
    /// Whether the node answers at the front door's ports.
    public var isServing: Bool
    /// The problem, for users; empty without one. A serving node may still lack a certificate or its latest change.
    public var fault: String
    /// At most ``RouteFault/limit``.
    public var failingRoutes: [RouteFault] = []
    /// The routes whose requests nearly all get one of ``FirstAnswer/refusingStatuses``, with the same limit.
    public var refusingRoutes: [RouteFault] = []

    public init(isServing: Bool, fault: String = "") {
        self.isServing = isServing
        self.fault = fault
    }

    /// The status of a node that has no order to serve.
    public static let off = DoorStatus(isServing: false)
}

extension DoorStatus: StructMessage {
    public static let blank = DoorStatus.off

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "is_serving", &isServing)
        try coder.field(2, "fault", &fault)
        try coder.list(3, "failing_routes", &failingRoutes)
        try coder.list(4, "refusing_routes", &refusingRoutes)
    }
}
