public import Primitives

/// A node that was removed before it had reported to a restored cluster. Only that node knew whether volumes had gone
/// there after the backup.
public struct UnheardRemoval: Hashable, Sendable {
    public var hostname: String
    public var restoredAt: Timestamp
    public var time: Timestamp
    /// The services whose volumes it may have had; sorted.
    public var services: [ServiceID]

    public init(hostname: String, restoredAt: Timestamp, time: Timestamp, services: [ServiceID]) {
        (self.hostname, self.restoredAt, self.time, self.services) = (hostname, restoredAt, time, services)
    }
}

extension UnheardRemoval: StructMessage {
    public static let blank = UnheardRemoval(hostname: "", restoredAt: .zero, time: .zero, services: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "hostname", &hostname)
        try coder.field(2, "restored_at", &restoredAt)
        try coder.field(3, "time", &time)
        try coder.list(4, "services", &services)
    }
}
