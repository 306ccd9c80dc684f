public enum LogLimits {
    /// Preallocated size of a segment. A batch that does not fit starts the next segment.
    public static let segmentBytes = 8 << 20
    /// The unit that a disk writes atomically, even on power loss. Larger sectors are multiples of it.
    static let sectorBytes = 512
    /// The unit in which a snapshot is sealed, written and read. It bounds memory use regardless of the snapshot's
    /// size.
    public static let snapshotChunkBytes = 256 << 10
    /// Snapshot bytes written between two calls of fdatasync.
    static let snapshotSyncBytes = 4 << 20
    /// A larger chunk is treated as corruption.
    static let largestSnapshotChunkBytes = 64 << 20
    /// A larger batch is treated as corruption.
    static let batchBytes = 1 << 30
    /// Maximum voters, outgoing voters or learners in one membership; more is treated as corruption.
    static let members = 10_000
    /// Maximum size of a snapshot's metadata; more is treated as corruption.
    static let snapshotMetadataBytes = 1 << 20
    static let fingerprintBytes = 16
    static let formatVersion: UInt16 = 3
}
