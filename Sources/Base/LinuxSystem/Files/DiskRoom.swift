import Glibc

/// The size and the free space of a file system.
public struct DiskRoom: Hashable, Sendable {
    public let totalBytes: UInt64
    public let usedBytes: UInt64
    /// Excludes the blocks that the file system keeps for root.
    public let freeBytes: UInt64
    public let totalInodes: UInt64
    public let freeInodes: UInt64
    public let isReadOnly: Bool

    public init(at path: String) throws(Errno) {
        var status = statvfs()
        try checked(statvfs(path, &status))
        self.init(status)
    }

    /// The file system of an open file.
    public init(ofDescriptor number: Int32) throws(Errno) {
        var status = statvfs()
        try checked(fstatvfs(number, &status))
        self.init(status)
    }

    private init(_ status: statvfs) {
        let block = UInt64(status.f_frsize)
        // A FUSE server can report any numbers.
        func bytes(_ blocks: some BinaryInteger) -> UInt64 {
            let product = UInt64(blocks).multipliedReportingOverflow(by: block)
            return product.overflow ? .max : product.partialValue
        }
        totalBytes = bytes(status.f_blocks)
        usedBytes = totalBytes - min(totalBytes, bytes(status.f_bfree))
        freeBytes = bytes(status.f_bavail)
        totalInodes = UInt64(status.f_files)
        freeInodes = UInt64(status.f_ffree)
        isReadOnly = status.f_flag & UInt(ST_RDONLY) != 0
    }

    /// The space that images and copies of volumes leave free, so that a manager can always write its Raft log: 256 MiB
    /// or a twentieth of the disk, whichever is smaller.
    public var reservedBytes: UInt64 { min(256 << 20, totalBytes / 20) }

    /// The free space without the reserve.
    public var usableBytes: UInt64 { freeBytes - min(freeBytes, reservedBytes) }
}
