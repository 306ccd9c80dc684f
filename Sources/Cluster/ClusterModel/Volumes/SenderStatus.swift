public import Primitives

/// A source's report about a volume that it sends. With it the leader judges a copy by the source's clock alone.
public struct SenderStatus: Hashable, Sendable {
    /// Random for each run of swarmd; 0 if unknown. See ``VolumeCopy/lastOfRun``.
    public var run: UInt64
    /// A recent reading of the source's clock, while a refresh is overdue or none has succeeded in this run.
    public var overdueAt: Timestamp?
    /// Since when no container uses the volumes, by the source's clock. A transfer records it only for a drained source.
    public var idleSince: Timestamp?
    /// Set by the leader: the source has shut down or left.
    public var hasEnded: Bool

    public init(run: UInt64, overdueAt: Timestamp? = nil, idleSince: Timestamp? = nil, hasEnded: Bool = false) {
        self.run = run
        self.overdueAt = overdueAt
        self.idleSince = idleSince
        self.hasEnded = hasEnded
    }
}

extension SenderStatus: StructMessage {
    public static let blank = SenderStatus(run: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "run", &run)
        try coder.field(2, "overdue_at", &overdueAt)
        try coder.field(3, "idle_since", &idleSince)
        try coder.field(4, "has_ended", &hasEnded)
    }
}
