public import Primitives

/// A slot has gone on without the data of a volume, empty or on an earlier state, and no user has chosen that.
public struct DataLoss: Hashable, Sendable {
    public var slot: UInt64
    public var volume: String
    /// The node that had the data; empty if the managers no longer knew its name.
    public var hostname: String
    public var time: Timestamp
    /// Whether ``volume`` is the target of a bind.
    public var isFolder = false
    /// Set if a standby copy has taken over: the moment that its data shows.
    public var dataTime: Timestamp?

    public init(slot: UInt64, volume: String, hostname: String, time: Timestamp) {
        (self.slot, self.volume, self.hostname, self.time) = (slot, volume, hostname, time)
    }
}

extension DataLoss: StructMessage {
    public static let blank = DataLoss(slot: 0, volume: "", hostname: "", time: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "slot", &slot)
        try coder.field(2, "volume", &volume)
        try coder.field(3, "hostname", &hostname)
        try coder.field(4, "time", &time)
        try coder.field(5, "is_folder", &isFolder)
        try coder.field(6, "data_time", &dataTime)
        coder.isNew(if: dataTime != nil)
    }
}
