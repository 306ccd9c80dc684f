public import Primitives

/// The results of a repository's checks.
public struct RepositoryCheck: Hashable, Sendable {
    /// When the last attempt ended.
    public var time: Timestamp
    /// The number of passed checks, which selects the part of the data that the next one reads.
    public var passes: UInt64
    /// Why the last attempt had no result; empty if it had one.
    public var fault: String
    /// restic's finding. It stays until a check of all data passes.
    public var damage: String

    public init(time: Timestamp, passes: UInt64 = 0, fault: String = "", damage: String = "") {
        self.time = time
        self.passes = passes
        self.fault = fault
        self.damage = damage
    }
}

extension RepositoryCheck: StructMessage {
    public static let blank = RepositoryCheck(time: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "time", &time)
        try coder.field(2, "passes", &passes)
        try coder.field(3, "fault", &fault)
        try coder.field(4, "damage", &damage)
    }
}
