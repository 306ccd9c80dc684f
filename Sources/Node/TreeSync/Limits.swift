enum TreeSyncLimits {
    /// The unit in which files are compared and sent, and in which holes are kept.
    static let blockBytes: Int64 = 64 << 10
    /// The size of one read, and so the most data in one record. A multiple of ``blockBytes``.
    static let chunkBytes: Int64 = 512 << 10
    /// A batch is emitted once it has this size.
    static let batchBytes = 1 << 20
    static let batchBytesMax = 2 << 20

    /// Directory levels below a root. Each level holds a descriptor and stack frames.
    static let depthMax = 256
    /// Entries of all roots together. The sender's index takes about 250 bytes for each.
    static let entriesMax = 10_000_000
    /// Blocks with data of all roots together: 4 TiB. The sender's index takes 24 bytes for each.
    static let blocksMax = 1 << 26
    /// Offsets stay below this, so that sums of them cannot overflow.
    static let fileBytesMax: Int64 = .max - 2 * chunkBytes

    /// NAME_MAX of Linux, which also applies to the names of extended attributes.
    static let nameBytesMax = 255
    /// PATH_MAX of Linux, without the terminator.
    static let linkTargetBytesMax = 4095
    /// XATTR_SIZE_MAX and XATTR_LIST_MAX of Linux.
    static let attributeBytesMax = 64 << 10
    /// The encoded extended attributes of one entry, which must fit into a batch.
    static let entryAttributesBytesMax = 512 << 10

    /// The age of a ctime from which a later change is certain to get another one. Covers timestamps of whole seconds,
    /// the kernel's coarse clock, and direct I/O in flight.
    static let settleSeconds = 2
    /// The wait for a file under a write lease. The kernel revokes the lease after 45 s by default.
    static let leaseTimeout = Duration.seconds(60)
    static let leaseRetryMicroseconds: UInt32 = 10_000

    /// The size from which a file gets a ``Baseline``. Smaller ones are read in a few milliseconds.
    static let baselineFileBytes = 4 << 20
    /// Baselines of one sender. Each holds a descriptor; further files are read whole.
    static let baselinesMax = 4096
    /// Extents of a file with a baseline. Each takes 40 bytes.
    static let extentsMax = 1 << 22
    /// Baselines end when less than one part in this many of their disk is free, and less than the bytes below.
    static let baselineMarginShare: UInt64 = 20
    static let baselineMarginBytesMax: UInt64 = 8 << 30

    /// The disk's free space is read again after this many bytes.
    static let roomCheckBytes: UInt64 = 8 << 20
    /// The disk space that a new entry is assumed to take.
    static let entryBytes = 4096
}
