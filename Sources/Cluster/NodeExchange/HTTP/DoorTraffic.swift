public import Primitives

/// The requests that an entry node has passed to services since its last report. Sent to the leader, never stored.
public struct DoorTraffic: Hashable, Sendable {
    /// The time between two reports while no request waits for a sleeping service.
    public static let interval = Duration.seconds(2)

    /// The time that the report covers.
    public var period: Duration
    /// The services with ``SiteOrder/isMeasured`` that had requests or have open ones.
    public var services: [ServiceTraffic]

    public init(period: Duration, services: [ServiceTraffic]) {
        self.period = period
        self.services = services
    }
}

extension DoorTraffic: StructMessage {
    public static let blank = DoorTraffic(period: .zero, services: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "period", &period)
        try coder.list(2, "services", &services)
    }
}

/// One service's part of ``DoorTraffic``.
public struct ServiceTraffic: Hashable, Sendable {
    public var name: String
    /// The requests to tasks that are no canaries.
    public var stable: RequestCounts
    public var canary: RequestCounts
    /// The requests and tunnels that are under way or wait for a task.
    public var open: UInt64

    public init(name: String, stable: RequestCounts = .blank, canary: RequestCounts = .blank, open: UInt64 = 0) {
        self.name = name
        self.stable = stable
        self.canary = canary
        self.open = open
    }
}

extension ServiceTraffic: StructMessage {
    public static let blank = ServiceTraffic(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "stable", &stable)
        try coder.field(3, "canary", &canary)
        try coder.field(4, "open", &open)
    }
}

/// Requests that tasks have answered, or failed to answer.
public struct RequestCounts: Hashable, Sendable {
    public var requests: UInt64
    /// The requests with a status from 500 on, or without an answer.
    public var errors: UInt64
    /// The sum of the times until their answers began.
    public var milliseconds: UInt64

    public init(requests: UInt64, errors: UInt64 = 0, milliseconds: UInt64 = 0) {
        self.requests = requests
        self.errors = errors
        self.milliseconds = milliseconds
    }

    /// Wraps around, because a node's report must not cause a trap.
    public mutating func add(_ other: RequestCounts) {
        requests &+= other.requests
        errors &+= other.errors
        milliseconds &+= other.milliseconds
    }
}

extension RequestCounts: StructMessage {
    public static let blank = RequestCounts(requests: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "requests", &requests)
        try coder.field(2, "errors", &errors)
        try coder.field(3, "milliseconds", &milliseconds)
    }
}
