public import Primitives

/// The recovery from a kit with which a cluster began.
public struct KitRecovery: Hashable, Sendable {
    /// restic's id of the restored state.
    public var snapshot = ""
    public var savedAt = Timestamp.zero
    public var startedAt = Timestamp.zero
    /// The cluster is a rehearsal, and must never act on anything outside itself.
    public var isDrill = false
    public var machines: [LostMachine] = []
    /// The data that no node has taken yet.
    public var data: [LostData] = []

    public init() {}
}

extension KitRecovery: StructMessage {
    public static let blank = KitRecovery()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "snapshot", &snapshot)
        try coder.field(2, "saved_at", &savedAt)
        try coder.list(3, "machines", &machines)
        try coder.field(4, "started_at", &startedAt)
        try coder.list(5, "data", &data)
        try coder.field(6, "is_drill", &isDrill)
    }
}

extension Cluster {
    public var isDrill: Bool { recovery?.isDrill ?? false }
}
