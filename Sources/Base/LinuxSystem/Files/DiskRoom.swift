import Glibc

/// The free space of a file system.
public struct DiskRoom: Hashable, Sendable {
    public let freeBytes: UInt64
    /// The space that images and copies of volumes leave free, so that a manager can always write its Raft log: 256 MiB
    /// or a twentieth of the disk, whichever is smaller.
    public let reservedBytes: UInt64

    public init(at path: String) throws(Errno) {
        var status = statvfs()
        try checked(statvfs(path, &status))
        freeBytes = UInt64(status.f_bavail) * UInt64(status.f_frsize)
        reservedBytes = DiskRoom.reservedBytes(ofDisk: UInt64(status.f_blocks) * UInt64(status.f_frsize))
    }

    public static func reservedBytes(ofDisk bytes: UInt64) -> UInt64 { min(256 << 20, bytes / 20) }

    /// The free space without the reserve.
    public var usableBytes: UInt64 { freeBytes - min(freeBytes, reservedBytes) }
}
