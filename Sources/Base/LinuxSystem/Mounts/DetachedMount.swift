import CLinux
import Glibc

/// A mount that is not attached to any tree yet (open_tree and fsmount, Linux 5.2). It is configured first, then
/// attached in one step.
///
/// Source and target of that step are descriptors, so no container path is resolved twice.
public struct DetachedMount: ~Copyable {
    public let descriptor: OwnedDescriptor

    /// Flags of a mount point (mount_setattr(2)).
    public struct Attributes: OptionSet, Sendable {
        public let rawValue: UInt64
        public init(rawValue: UInt64) { self.rawValue = rawValue }

        public static let readOnly = Attributes(rawValue: 0x1)
        public static let noSetUserID = Attributes(rawValue: 0x2)
        public static let noDevices = Attributes(rawValue: 0x4)
        public static let noExecution = Attributes(rawValue: 0x8)
        public static let noAccessTimes = Attributes(rawValue: 0x10)
        public static let strictAccessTimes = Attributes(rawValue: 0x20)
        public static let noFolderAccessTimes = Attributes(rawValue: 0x80)
    }

    /// How later mounts below are shared with other namespaces (mount_namespaces(7)).
    public enum Propagation: UInt64, Sendable {
        case `private` = 0x4_0000
        case slave = 0x8_0000
        case shared = 0x10_0000
    }

    private enum Configuration {
        static let setFlag: UInt32 = 0
        static let setString: UInt32 = 1
        static let create: UInt32 = 6
    }

    private static let recursive: UInt32 = 0x8000
    private static let cloneTree: UInt32 = 1
    private static let emptyPath: UInt32 = 0x1000

    /// A new instance of a file system. An option without a value is a flag; the key `source` is what /proc/mounts shows.
    public init(
        fileSystem: String, options: [(key: String, value: String?)] = [], attributes: Attributes = []
    ) throws(Errno) {
        let context = OwnedDescriptor(adopting: try checked(clinux_fsopen(fileSystem)))
        for (key, value) in options {
            let command = value == nil ? Configuration.setFlag : Configuration.setString
            try checked(clinux_fsconfig(context.number, command, key, value))
        }
        try checked(clinux_fsconfig(context.number, Configuration.create, nil, nil))
        descriptor = OwnedDescriptor(
            adopting: try checked(clinux_fsmount(context.number, UInt32(truncatingIfNeeded: attributes.rawValue))))
    }

    /// Clones the mount at a descriptor, including submounts if `isRecursive`.
    public init(copyOf place: borrowing OwnedDescriptor, isRecursive: Bool) throws(Errno) {
        let flags = DetachedMount.emptyPath | DetachedMount.cloneTree | UInt32(bitPattern: O_CLOEXEC)
        descriptor = OwnedDescriptor(
            adopting: try checked(
                clinux_open_tree(place.number, "", flags | (isRecursive ? DetachedMount.recursive : 0))))
    }

    /// Whether the mount is the root of a procfs.
    public var isRootOfProcesses: Bool {
        get throws(Errno) {
            try FileIdentity(descriptor).inode == DetachedMount.processesRoot
                && clinux_file_system_type(descriptor.number) == DetachedMount.processes
        }
    }

    /// PROC_SUPER_MAGIC
    private static let processes: Int64 = 0x9fa0
    /// PROC_ROOT_INO
    private static let processesRoot: UInt64 = 1

    public func set(_ attributes: Attributes, isRecursive: Bool) throws(Errno) {
        let flags = isRecursive ? DetachedMount.recursive : 0
        try checked(clinux_mount_setattr(descriptor.number, flags, attributes.rawValue, 0, 0))
    }

    public func set(_ propagation: Propagation, isRecursive: Bool) throws(Errno) {
        let flags = isRecursive ? DetachedMount.recursive : 0
        try checked(clinux_mount_setattr(descriptor.number, flags, 0, 0, propagation.rawValue))
    }

    /// Shows the owners on disk as the same ids of a user namespace; `EINVAL` if a file system cannot do that.
    public func mapOwners(by userNamespace: Int32) throws(Errno) {
        try checked(clinux_mount_idmap(descriptor.number, userNamespace))
    }

    /// Attaches the mount on top of `place`.
    public func attach(to place: borrowing OwnedDescriptor) throws(Errno) {
        try checked(clinux_move_mount(descriptor.number, place.number, 0))
    }

    /// Attaches the mount beneath the topmost mount at `place`, which keeps hiding it; `EINVAL` before Linux 6.5.
    public func attach(beneath place: borrowing OwnedDescriptor) throws(Errno) {
        try checked(clinux_move_mount(descriptor.number, place.number, DetachedMount.beneath))
    }

    private static let beneath: UInt32 = 0x200
}
