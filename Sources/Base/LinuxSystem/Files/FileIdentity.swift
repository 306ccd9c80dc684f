import Glibc

/// Identifies an open file independently of its names.
public struct FileIdentity: Hashable, Sendable {
    /// The file system's device number.
    public var device: UInt64
    public var inode: UInt64

    public init(device: UInt64, inode: UInt64) {
        self.device = device
        self.inode = inode
    }

    public init(_ descriptor: borrowing OwnedDescriptor) throws(Errno) {
        var status = stat()
        try checked(fstat(descriptor.number, &status))
        device = UInt64(status.st_dev)
        inode = UInt64(status.st_ino)
    }

    /// Follows links. Returns nil if the path cannot be examined.
    public init?(path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.init(device: UInt64(status.st_dev), inode: UInt64(status.st_ino))
    }
}
