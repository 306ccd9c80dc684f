import Glibc
public import LaunchProtocol
public import LinuxSystem

/// The complete definition of a container. Plain values: nothing is looked up in images or in the cluster.
public struct ContainerConfiguration: Hashable, Sendable {
    /// Unique on the node; letters, digits, `.`, `_` and `-`.
    public var id: String
    /// Read-only directories, the uppermost layer first.
    public var layers: [String]
    public var rootIsReadOnly = false
    /// Adds Docker's /.dockerenv and /etc/mtab, unless the image has them.
    public var hasMarkers = false
    /// Writes outside mounts are discarded when the container exits, so they need not reach the disk.
    public var isTransient = false
    public var arguments: [String]
    /// `KEY=VALUE` entries. PATH and HOSTNAME are added if missing, and so is HOME, from the image's /etc/passwd.
    public var environment: [String] = []
    public var workingDirectory = "/"
    /// `name`, `uid`, `name:group` or `uid:gid`; empty is root.
    public var user = ""
    public var additionalGroups: [String] = []
    public var hostname = ""
    public var domainName = ""
    public var mounts: [LaunchMount] = []
    /// Secrets and configs: only ever in memory.
    public var files: [MemoryFile] = []
    /// The contents of /etc/hosts and /etc/resolv.conf; nil keeps the image's file.
    public var hostsFile: String?
    public var resolverFile: String?
    public var limits = CgroupLimits()
    /// The parent cgroup: absolute if it starts with a slash, otherwise relative to the runtime's cgroup for
    /// containers.
    public var cgroupParent = ""
    public var resourceLimits: [ResourceLimit] = []
    public var capabilities = Capabilities.containerDefault
    public var noNewPrivileges = false
    /// A compiled filter, such as that of `SeccompProfile.containerDefault`; empty means unconfined.
    public var seccompFilter: [UInt8] = []
    /// A profile that ``ContainerRuntime/prepare(appArmorProfile:)`` has accepted; empty for none.
    public var appArmorProfile = ""
    /// Device nodes in addition to the default ones; `deviceRules` controls access to them.
    public var devices: [LaunchDevice] = []
    public var deviceRules = DeviceRule.containerDefault
    /// The qualified names of the container's CDI devices, for messages.
    public var deviceNames: [String] = []
    /// The files of those devices' drivers. They hold none of the container's data, and cover other mounts.
    public var driverMounts: [LaunchMount] = []
    /// The hooks of those devices. They run as the node's root, who cannot write to the root of a user namespace.
    public var hooks: [LaunchHook] = []
    public var sysctls: [String: String] = ContainerDefaults.sysctls
    public var maskedPaths = ContainerDefaults.maskedPaths
    public var readOnlyPaths = ContainerDefaults.readOnlyPaths
    /// The size of /dev/shm; 0 mounts none.
    public var sharedMemoryBytes: UInt64 = RuntimeLimits.sharedMemoryBytesDefault
    public var outOfMemoryScoreAdjustment: Int32 = 0
    /// Runs a small init as pid 1.
    public var usesInit = false
    /// Connects the program's standard streams to one terminal.
    public var terminal = false
    /// The initial terminal size, if known.
    public var terminalSize: TerminalSize?
    /// Keeps standard input open even without a client (Docker's OpenStdin); otherwise it is /dev/null.
    public var keepsInputOpen = false
    /// Closes standard input when the first client attached to it disconnects or closes its side (Docker's StdinOnce).
    public var endsInputWithClient = false
    public var namespaces = ContainerNamespaces()
    /// Gives the container a user namespace, or that of the container whose namespaces it joins.
    public var hasUserNamespace = false
    /// A line with which the log begins; empty for none.
    public var notice = ""
    /// /sys and /sys/fs/cgroup can be written to, as with `--privileged`.
    public var hasWritableSystem = false
    /// If false, no log is written.
    public var keepsLog = true
    /// The size at which the log is rotated; 0 means never.
    public var logMaximumBytes: UInt64 = 0
    public var logMaximumFiles: UInt32 = 1

    public init(id: String, layers: [String], arguments: [String]) {
        self.id = id
        self.layers = layers
        self.arguments = arguments
    }
}

/// Docker's defaults for a container.
public enum ContainerDefaults {
    public static let path = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

    /// In a private network namespace, ports below 1024 and ping need no privilege.
    public static let sysctls = [
        "net.ipv4.ip_unprivileged_port_start": "0",
        "net.ipv4.ping_group_range": "0 2147483647",
    ]

    public static let maskedPaths =
        [
            "/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats",
            "/proc/sched_debug", "/proc/scsi", "/proc/timer_list", "/proc/timer_stats", "/sys/devices/virtual/powercap",
            "/sys/firmware",
        ] + thermalFolders(in: "/sys/devices/system/cpu")

    /// Per-CPU thermal throttle counters are a side channel that reveals other activity on the machine
    /// (GHSA-6fw5-f8r9-fgfm).
    static func thermalFolders(in folder: String) -> [String] {
        ((try? File.names(in: folder)) ?? []).map { "\(folder)/\($0)/thermal_throttle" }.filter(File.isDirectory)
    }

    public static let readOnlyPaths = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"]
}

extension ContainerConfiguration {
    /// Whether a writable data mount is still empty, so that the program may be about to initialize it.
    public var hasEmptyStorage: Bool {
        mounts.contains { mount in
            if mount.isReadOnly { return false }
            return switch mount.kind {
            case .bind(let source, _, _): ContainerConfiguration.isEmptyFolder(source)
            case .part(let folder, let path): ContainerConfiguration.isEmptyFolder("\(folder)/\(path)")
            case .tmpfs: !ContainerConfiguration.foldersWithoutData.contains(mount.target)
            case .image: false
            }
        }
    }

    /// Directories for temporary files, which programs do not need to initialize.
    private static let foldersWithoutData: Set = ["/dev/shm", "/run", "/tmp", "/var/run", "/var/tmp"]

    /// Ignores the `lost+found` of a dedicated file system. Reads only the first entries of a large directory.
    private static func isEmptyFolder(_ path: String) -> Bool {
        guard let stream = opendir(path) else { return false }
        defer { closedir(stream) }
        while let entry = readdir(stream) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) { tuple in
                tuple.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if ![".", "..", "lost+found"].contains(name) { return false }
        }
        return true
    }
}
