import Primitives

/// The fully resolved configuration of one container's supervisor. Only users and groups are still looked up, in the
/// rootfs.
public struct LaunchConfiguration: Hashable, Sendable {
    public var id: String
    /// Holds the state and exit records, the overlay's upper and work directories, and the log.
    public var stateFolder: String
    /// Holds the control socket.
    public var runFolder: String
    public var cgroups: CgroupPlacement
    public var rootfs: RootFilesystem
    public var rootIsReadOnly: Bool
    /// The overlay's upper directory is discarded when the container exits.
    public var rootIsTransient = false
    public var mounts: [LaunchMount]
    public var files: [MemoryFile]
    public var devices: [LaunchDevice]
    public var hostname: String
    public var domainName: String
    public var sysctls: [KeyValue]
    public var maskedPaths: [String]
    public var readOnlyPaths: [String]
    /// 0 means no /dev/shm, unless a shared ipc namespace provides one.
    public var sharedMemoryBytes: UInt64
    public var process: ProcessConfiguration
    /// Runs a small init as pid 1 that reaps orphans and forwards signals.
    public var usesInit: Bool
    public var log: LogConfiguration
    public var streams = StandardStreams.pipes(.closed)
    public var namespaces = ContainerNamespaces()
    /// /sys and the container's cgroup can be written to.
    public var hasWritableSystem = false
    /// The loaded AppArmor profile of all the container's programs; empty for none.
    public var appArmorProfile = ""
    /// The file in which the node's supervisors lock their ranges of ids; empty for no user namespace.
    public var idRanges = ""
    /// A line with which the container's log begins; empty for none.
    public var notice = ""
    /// Programs of the node that run once the mounts are attached. They exclude a user namespace.
    public var hooks: [LaunchHook] = []

    /// A file in ``stateFolder`` with the uid_map of the container's user namespace, if it has one.
    public static let idMapFile = "id-map"
    public static let defaultAppArmorProfile = "swarm-default"

    public init(
        id: String, stateFolder: String, runFolder: String, rootfs: RootFilesystem, process: ProcessConfiguration
    ) {
        self.id = id
        self.stateFolder = stateFolder
        self.runFolder = runFolder
        self.rootfs = rootfs
        self.process = process
        cgroups = CgroupPlacement(unified: nil, legacy: [], supervisor: [])
        rootIsReadOnly = false
        mounts = []
        files = []
        devices = []
        hostname = ""
        domainName = ""
        sysctls = []
        maskedPaths = []
        readOnlyPaths = []
        sharedMemoryBytes = 64 << 20
        usesInit = false
        log = LogConfiguration(path: stateFolder + "/container-json.log", maximumBytes: 0, maximumFiles: 1)
    }
}

/// The standard streams of the container's program.
public enum StandardStreams: Hashable, Sendable {
    case pipes(StandardInput)
    /// One terminal for all streams. Clients can type only if `takesInput` is set.
    case terminal(TerminalSize?, takesInput: Bool)
}

/// Where a program without a terminal reads from.
public enum StandardInput: UInt8, Hashable, Sendable {
    /// /dev/null.
    case closed = 0
    /// A pipe that stays open as clients attach and detach.
    case open = 1
    /// A pipe that closes when the first client attached to it ends its input.
    case ofFirstClient = 2
}

/// The cgroup directories, already created and configured.
public struct CgroupPlacement: Hashable, Sendable {
    /// The container's cgroup v2 directory, in which its first process is created.
    public var unified: String?
    /// The container's cgroup v1 directories, keyed by the hierarchy's name below /sys/fs/cgroup.
    public var legacy: [KeyValue]
    /// The supervisor's own cgroup in each hierarchy.
    public var supervisor: [String]
    /// The file whose `oom_kill` line counts the container's out-of-memory kills.
    public var memoryEvents: String?

    public init(unified: String?, legacy: [KeyValue], supervisor: [String], memoryEvents: String? = nil) {
        self.unified = unified
        self.legacy = legacy
        self.supervisor = supervisor
        self.memoryEvents = memoryEvents
    }
}

public enum RootFilesystem: Hashable, Sendable {
    /// Read-only layers, the uppermost first, with a writable directory above them.
    case overlay(lower: [String], upper: String, work: String)
    /// A directory used directly.
    case folder(String)
}

/// A mount in the container.
public struct LaunchMount: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        case bind(source: String, propagation: Propagation, isRecursive: Bool)
        case tmpfs(sizeBytes: UInt64, mode: UInt32, TmpfsSettings = TmpfsSettings())
        /// A subpath of a host directory that others can write to. Symlinks cannot escape the directory.
        case part(of: String, path: String)
        /// An image's files, or a subpath of them; the uppermost layer comes first. Writes are discarded afterwards.
        case image(layers: [String], path: String)
    }

    /// Additional tmpfs options.
    public struct TmpfsSettings: Hashable, Sendable {
        public var allowsExecution = false
        public var allowsSetUserID = false
        public var allowsDevices = false
        /// The owner of the root directory.
        public var user: UInt32 = 0
        public var group: UInt32 = 0
        public var accessTimes = AccessTimes.relative
        public var hasFolderAccessTimes = true
        /// The file system's other options, such as `nr_inodes`.
        public var options: [KeyValue] = []
        public init() {}
    }

    /// When reading a file updates its access time (mount(8)).
    public enum AccessTimes: UInt8, Hashable, Sendable {
        /// `relatime`
        case relative = 0
        /// `noatime`
        case never = 1
        /// `strictatime`
        case always = 2
    }

    public enum Propagation: UInt8, Hashable, Sendable {
        case `private` = 0
        case slave = 1
        case shared = 2
    }

    /// The restrictions on the files of a bind: `nosuid`, `nodev` and `noexec` of mount(8).
    public struct Restrictions: OptionSet, Hashable, Sendable {
        public let rawValue: UInt8
        public init(rawValue: UInt8) { self.rawValue = rawValue }

        public static let noSetUserID: Restrictions = Restrictions(rawValue: 1)
        public static let noDevices: Restrictions = Restrictions(rawValue: 2)
        public static let noExecution: Restrictions = Restrictions(rawValue: 4)
    }

    public var kind: Kind
    /// An absolute path in the container.
    public var target: String
    public var isReadOnly: Bool
    /// Skip this mount if the target is already a mount point, including through symlinks in the image.
    public var yields = false
    /// With ``isReadOnly``: submounts of a bind stay writable.
    public var hasWritableMounts = false
    /// False refuses a bind whose source has a symlink anywhere in its path.
    public var followsLinks = true
    /// Added to the restrictions that the source of a bind has on the node.
    public var restrictions: Restrictions = []

    public init(_ kind: Kind, target: String, isReadOnly: Bool = false) {
        self.kind = kind
        self.target = target
        self.isReadOnly = isReadOnly
    }
}

/// A file that is only in memory: a secret or a config.
public struct MemoryFile: Hashable, Sendable {
    public var target: String
    public var contents: [UInt8]
    public var mode: UInt32
    public var user: UInt32
    public var group: UInt32

    public init(target: String, contents: [UInt8], mode: UInt32 = 0o444, user: UInt32 = 0, group: UInt32 = 0) {
        self.target = target
        self.contents = contents
        self.mode = mode
        self.user = user
        self.group = group
    }
}

/// A device node in addition to the default ones.
public struct LaunchDevice: Hashable, Sendable {
    /// As ``user`` or ``group``: that of the container's program, which only the image can name.
    public static let programOwner: UInt32 = .max

    public var path: String
    public var isBlock: Bool
    public var major: UInt32
    public var minor: UInt32
    public var mode: UInt32
    public var user: UInt32
    public var group: UInt32

    public init(
        path: String, isBlock: Bool, major: UInt32, minor: UInt32, mode: UInt32, user: UInt32 = 0, group: UInt32 = 0
    ) {
        self.path = path
        self.isBlock = isBlock
        self.major = major
        self.minor = minor
        self.mode = mode
        self.user = user
        self.group = group
    }

    public var belongsToProgram: Bool { user == Self.programOwner || group == Self.programOwner }
}

public struct KeyValue: Hashable, Sendable {
    public var key: String
    public var value: String

    public init(_ key: String, _ value: String) {
        self.key = key
        self.value = value
    }
}

/// The container's program and its privileges.
public struct ProcessConfiguration: Hashable, Sendable {
    public var arguments: [String]
    /// `KEY=VALUE`.
    public var environment: [String]
    /// `name`, `uid`, `name:group`, `uid:gid` or empty for root; looked up in the rootfs.
    public var user: String
    /// Names or numbers of further groups.
    public var groups: [String]
    public var workingDirectory: String
    /// The bounding, effective and permitted sets: bit n is capability n.
    public var capabilities: UInt64
    public var noNewPrivileges: Bool
    /// A compiled filter (`struct sock_filter[]`); empty: unconfined.
    public var seccompFilter: [UInt8]
    public var limits: [ResourceLimit]
    public var outOfMemoryScoreAdjustment: Int32

    public init(arguments: [String], environment: [String] = []) {
        self.arguments = arguments
        self.environment = environment
        user = ""
        groups = []
        workingDirectory = "/"
        capabilities = 0
        noNewPrivileges = false
        seccompFilter = []
        limits = []
        outOfMemoryScoreAdjustment = 0
    }
}

/// A limit of setrlimit(2).
public struct ResourceLimit: Hashable, Sendable {
    /// Without `RLIMIT_`, in lower case: `nofile`.
    public var name: String
    /// `UInt64.max` is unlimited.
    public var soft: UInt64
    public var hard: UInt64

    public init(name: String, soft: UInt64, hard: UInt64) {
        self.name = name
        self.soft = soft
        self.hard = hard
    }

    /// The `RLIMIT_` number; nil for an unknown name.
    public var number: Int32? { KernelNames.resourceLimits.firstIndex(of: name).map { Int32($0) } }
}

/// Where the container's output goes.
public struct LogConfiguration: Hashable, Sendable {
    /// The path that disables the log.
    public static let nowhere = "/dev/null"

    public var path: String
    /// A file that would exceed this size is rotated; 0 means never.
    public var maximumBytes: UInt64
    /// Files kept, the current one included.
    public var maximumFiles: UInt32

    public init(path: String, maximumBytes: UInt64, maximumFiles: UInt32) {
        self.path = path
        self.maximumBytes = maximumBytes
        self.maximumFiles = maximumFiles
    }
}

extension ProcessConfiguration {
    /// The directories that are searched for the program if the environment has no PATH.
    public static let defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
}
