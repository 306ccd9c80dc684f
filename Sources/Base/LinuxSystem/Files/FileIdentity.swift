import CLinux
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

    /// A name that outlasts a reboot, and that a new file with a reused inode does not get: the birth time, or else the
    /// inode.
    public static func lasting(of descriptor: borrowing OwnedDescriptor) throws(Errno) -> String {
        let birth = clinux_birth_time(descriptor.number)
        if birth != 0 { return String(birth) }
        return String(try FileIdentity(descriptor).inode)
    }

    /// Like ``init(path:)``, but does not ask the server of a share, which may hang, for the file's attributes.
    public init?(cached path: String) {
        (device, inode) = (0, 0)
        guard clinux_cached_identity(path, &device, &inode) == 0 else { return nil }
    }

    /// The files that a process has open for writing, which the mode of each descriptor's link tells.
    public static func written(by pid: Int32, among descriptors: some Sequence<Int>) -> [FileIdentity] {
        var link = stat()
        let paths = descriptors.map { "/proc/\(pid)/fd/\($0)" }
        return paths.filter { lstat($0, &link) == 0 && link.st_mode & S_IWUSR != 0 }.compactMap { Self(cached: $0) }
    }

    /// Follows links. Returns nil if the path cannot be examined.
    public init?(path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.init(device: UInt64(status.st_dev), inode: UInt64(status.st_ino))
    }
}
