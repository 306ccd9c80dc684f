import CLinux
import Glibc

/// The flags of mount(2), with the values of linux/mount.h.
public struct MountFlags: OptionSet, Hashable, Sendable {
    public let rawValue: UInt

    public init(rawValue: UInt) {
        self.rawValue = rawValue
    }

    public static let readOnly = MountFlags(rawValue: 1)
    public static let noSetUserID = MountFlags(rawValue: 1 << 1)
    public static let noDevices = MountFlags(rawValue: 1 << 2)
    public static let noExecution = MountFlags(rawValue: 1 << 3)
    public static let synchronous = MountFlags(rawValue: 1 << 4)
    public static let remount = MountFlags(rawValue: 1 << 5)
    public static let mandatoryLocks = MountFlags(rawValue: 1 << 6)
    public static let synchronousFolders = MountFlags(rawValue: 1 << 7)
    public static let noAccessTimes = MountFlags(rawValue: 1 << 10)
    public static let noFolderAccessTimes = MountFlags(rawValue: 1 << 11)
    public static let bind = MountFlags(rawValue: 1 << 12)
    public static let recursive = MountFlags(rawValue: 1 << 14)
    public static let silent = MountFlags(rawValue: 1 << 15)
    public static let unbindable = MountFlags(rawValue: 1 << 17)
    public static let `private` = MountFlags(rawValue: 1 << 18)
    public static let slave = MountFlags(rawValue: 1 << 19)
    public static let shared = MountFlags(rawValue: 1 << 20)
    public static let relativeAccessTimes = MountFlags(rawValue: 1 << 21)
    public static let strictAccessTimes = MountFlags(rawValue: 1 << 24)
}

extension MountTree {
    /// mount(2): creates a mount or, with ``MountFlags/remount`` or a propagation flag, changes an existing one.
    ///
    /// - Parameter data: the file system's own options, comma-separated.
    public static func add(
        _ source: String?, at target: String, fileSystem: String?, _ flags: MountFlags, data: String
    ) throws(Errno) {
        try checked(
            Glibc.mount(source, target, fileSystem, flags.rawValue, data.isEmpty ? nil : Array(data.utf8CString)))
    }

    /// The mounts at a directory in this process's namespace, after resolving symlinks; the topmost is last.
    public static func mounts(at path: String) throws(Errno) -> [MountInfo] {
        guard let resolved = realpath(path, nil) else { throw Errno.current }
        defer { free(resolved) }
        let place = String(cString: resolved)
        return try MountInfo.ofProcess("self").filter { $0.mountPoint == place }
    }

    /// Whether an open file or directory is the root of a mount.
    public static func isRoot(_ place: borrowing OwnedDescriptor) throws(Errno) -> Bool {
        try checked(clinux_is_mount_root(place.number)) == 1
    }

    /// Lazily unmounts the topmost mount at a path. It is released once unused. If that is at once, as for the last
    /// mount of an NFS share, the call waits for the share's server.
    public static func detach(_ target: String) throws(Errno) {
        try checked(umount2(target, Int32(MNT_DETACH) | Int32(UMOUNT_NOFOLLOW)))
    }
}
