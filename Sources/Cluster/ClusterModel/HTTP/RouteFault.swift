public import Primitives

/// A route of which most requests fail at one entry node. It has no counts, so only its beginning and end are written.
public struct RouteFault: Hashable, Sendable {
    /// The routes that one node reports.
    public static let limit = 100
    /// Consecutive good answers that end a fault.
    public static let recoveryAnswers: UInt64 = 5

    public var service: String
    /// See ``HTTPRoute/number``.
    public var route: UInt64
    /// By the node's clock.
    public var since: Timestamp
    /// Whether it began with requests that got no answer, rather than with a status from 500 on.
    public var isSilent: Bool
    /// Whether the fault is instead that the node's HAProxy has cut a response after early hints.
    public var isCut: Bool

    public init(service: String, route: UInt64, since: Timestamp, isSilent: Bool, isCut: Bool = false) {
        self.service = service
        self.route = route
        self.since = since
        self.isSilent = isSilent
        self.isCut = isCut
    }
}

extension RouteFault: StructMessage {
    public static let blank = RouteFault(service: "", route: 0, since: .zero, isSilent: false)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "route", &route)
        try coder.field(3, "since", &since)
        try coder.field(4, "is_silent", &isSilent)
        try coder.field(5, "is_cut", &isCut)
    }
}
