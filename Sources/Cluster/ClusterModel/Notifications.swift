public import Primitives

/// The receivers of notifications, and the record of what they have been told.
public struct Notifications: Hashable, Sendable {
    /// Sorted by name.
    public var receivers: [NotificationReceiver] = []
    /// Sorted by event. A problem has at most one incident.
    public var incidents: [Incident] = []
    /// The highest ``Incident/event`` so far.
    public var lastEvent: UInt64 = 0

    public init() {}
}

extension Notifications: StructMessage {
    public static let blank = Notifications()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "receivers", &receivers)
        try coder.list(2, "incidents", &incidents)
        try coder.field(3, "last_event", &lastEvent)
    }
}

public enum NotificationFormat: UInt8, Hashable, Sendable, CaseIterable, FieldEnum {
    case json, slack, discord, ntfy
    /// A regular request without content, instead of messages.
    case ping
    case mail, telegram
}

/// The administrator's settings for one receiver.
public struct NotificationTarget: Hashable, Sendable {
    public var format = NotificationFormat.json
    /// Contains no account. No API returns it.
    public var url = ""
    /// The `Authorization` header, which also holds the account of a mail server; may be empty. No API returns it.
    public var authorization = ""
    /// Zero unless the format is `ping`.
    public var pingInterval = Duration.zero

    public init() {}
}

public struct NotificationReceiver: Hashable, Sendable {
    public var name = ""
    public var target = NotificationTarget()
    /// When it last accepted a message. Regular pings are not recorded.
    public var deliveredAt: Timestamp?
    /// Why requests fail, without any part of the address; empty while they succeed.
    public var fault = ""
    public var failingSince: Timestamp?

    public init() {}
}

extension NotificationReceiver: StructMessage {
    public static let blank = NotificationReceiver()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "format", &target.format)
        try coder.field(3, "url", &target.url)
        try coder.field(4, "authorization", &target.authorization)
        try coder.field(5, "ping_interval", &target.pingInterval)
        try coder.field(6, "delivered_at", &deliveredAt)
        try coder.field(7, "fault", &fault)
        try coder.field(8, "failing_since", &failingSince)
    }
}

/// A problem that has lasted long enough to be reported. Its texts are those that viewers get.
public struct Incident: Hashable, Sendable {
    /// The number of its latest change: the beginning, the turn into a failure, or the end.
    public var event: UInt64 = 0
    /// The problem's id. This and the next six fields are as in the API's list of problems.
    public var problem = ""
    public var kind = ""
    public var object = ""
    public var name = ""
    public var stack = ""
    public var isFailure = false
    public var summary = ""
    /// Details, consequences and remedies; empty after the end.
    public var lines: [String] = []
    public var since = Timestamp.zero
    public var endedAt: Timestamp?
    /// How often in a row the problem has come back soon after its end.
    public var relapses: UInt64 = 0
    /// The ids of the problems that have followed from this one and are not over, sorted.
    public var consequences: [String] = []
    /// The names of the receivers that have not accepted ``event`` yet, sorted.
    public var pendingReceivers: [String] = []

    public init() {}
}

extension Incident: StructMessage {
    public static let blank = Incident()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "event", &event)
        try coder.field(2, "problem", &problem)
        try coder.field(3, "kind", &kind)
        try coder.field(4, "object", &object)
        try coder.field(5, "name", &name)
        try coder.field(6, "stack", &stack)
        try coder.field(7, "is_failure", &isFailure)
        try coder.field(8, "summary", &summary)
        try coder.list(9, "lines", &lines)
        try coder.field(10, "since", &since)
        try coder.field(11, "ended_at", &endedAt)
        try coder.field(12, "relapses", &relapses)
        try coder.list(13, "consequences", &consequences)
        try coder.list(14, "pending_receivers", &pendingReceivers)
    }
}
