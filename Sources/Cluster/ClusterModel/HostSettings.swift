public import Primitives

/// A container's extra access to its node, and further resource limits: the part of Docker's `HostConfig` that service
/// containers support too.
public struct HostSettings: Hashable, Sendable {
    /// The IPC namespace: shared memory, semaphores and message queues.
    public enum InterProcess: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// A private namespace.
        case own = 0
        /// The node's namespace and /dev/shm.
        case host = 1
        /// A private namespace without /dev/shm.
        case none = 2
    }

    /// The seccomp profile.
    public enum SystemCalls: Hashable, Sendable {
        /// Docker's default profile; unconfined if the container is privileged.
        case usual
        case all
        /// A custom profile in Docker's JSON format.
        case profile(String)
    }

    /// Grants all capabilities and devices of the node, and makes kernel parameters writable.
    public var isPrivileged = false
    public var devices: [HostDevice] = []
    public var devicePermissions: [DevicePermission] = []
    public var deviceRequests: [DeviceRequest] = []
    /// Uses the node's PID namespace.
    public var sharesProcesses = false
    /// Uses the node's UTS namespace.
    public var sharesHostname = false
    public var interProcess = InterProcess.own
    /// Size of /dev/shm; 0 means the default.
    public var sharedMemoryBytes: Int64 = 0
    public var systemCalls = SystemCalls.usual
    /// The name of an AppArmor profile that is loaded on the node, or ``noAppArmorProfile``; empty for the default.
    public var appArmorProfile = ""
    /// Paths in /proc and /sys that are hidden from the container; nil means the default set.
    public var maskedPaths: [String]?
    public var readOnlyPaths: [String]?

    // Limits. 0 or an empty string means no limit.

    /// Relative CPU weight under contention; the default is 1024.
    public var cpuShares: Int64 = 0
    /// CPU time per period in microseconds, an alternative to `ResourceLimits.nanoCPUs`; -1 is unlimited.
    public var cpuQuota: Int64 = 0
    public var cpuPeriod: Int64 = 0
    /// Real-time CPU time per period, in microseconds.
    public var realtimeRuntime: Int64 = 0
    public var realtimePeriod: Int64 = 0
    /// A cpuset list such as `0-3,5`.
    public var cpus = ""
    public var memoryNodes = ""
    /// 0 to 100; nil uses the node's setting.
    public var swappiness: Int64?
    /// Disables the OOM killer: processes wait for memory instead.
    public var survivesOutOfMemory = false
    /// Relative block I/O weight, 10 to 1000.
    public var blockWeight: UInt32 = 0
    /// Sorted by kind.
    public var blockLimits: [BlockLimit] = []
    /// A ``CgroupParent``; empty means the daemon's default.
    public var cgroupParent = ""

    public static let noAppArmorProfile = "unconfined"
    /// A container label. With `true`, a task does not start on a node that cannot give it its AppArmor profile.
    public static let appArmorRequiredLabel = OwnLabel.appArmorRequired.name

    public init() {}
}

extension HostSettings: StructMessage {
    public static let blank = HostSettings()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "is_privileged", &isPrivileged)
        try coder.list(2, "devices", &devices)
        try coder.list(3, "device_permissions", &devicePermissions)
        try coder.field(4, "shares_processes", &sharesProcesses)
        try coder.field(5, "shares_hostname", &sharesHostname)
        try coder.field(6, "inter_process", &interProcess)
        try coder.field(7, "shared_memory_bytes", &sharedMemoryBytes)
        var chosenCalls = systemCalls == .usual ? nil : systemCalls
        try coder.field(8, "system_calls", &chosenCalls)
        systemCalls = chosenCalls ?? .usual
        var masked = maskedPaths.map { ListMessage($0) }
        try coder.field(9, "masked_paths", &masked)
        maskedPaths = masked?.elements
        var readOnly = readOnlyPaths.map { ListMessage($0) }
        try coder.field(10, "read_only_paths", &readOnly)
        readOnlyPaths = readOnly?.elements
        try coder.field(11, "cpu_shares", &cpuShares)
        try coder.signed(12, "cpu_quota", &cpuQuota)
        try coder.field(13, "cpu_period", &cpuPeriod)
        try coder.field(14, "cpus", &cpus)
        try coder.field(15, "memory_nodes", &memoryNodes)
        try coder.signed(16, "swappiness", &swappiness)
        try coder.field(17, "survives_out_of_memory", &survivesOutOfMemory)
        try coder.field(18, "block_weight", &blockWeight)
        try coder.list(19, "block_limits", &blockLimits)
        try coder.field(20, "cgroup_parent", &cgroupParent)
        try coder.field(21, "realtime_runtime", &realtimeRuntime)
        try coder.field(22, "realtime_period", &realtimePeriod)
        try coder.field(23, "app_armor_profile", &appArmorProfile)
        try coder.list(24, "device_requests", &deviceRequests)
        coder.isNew(if: !deviceRequests.isEmpty)
    }
}

extension HostSettings.SystemCalls: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        // `HostSettings.fields` omits this case.
        case .usual: break
        case .all: coder.write(1, true)
        case .profile(let text): coder.write(2, text)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1:
            let _: Bool = try coder.next("all")
            return .all
        case 2: return .profile(try coder.next("profile"))
        default: return nil
        }
    }
}

/// A container's I/O limit on one block device of the node.
public struct BlockLimit: Hashable, Sendable {
    public enum Kind: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// Relative weight, 10 to 1000.
        case weight = 0
        case readBytes = 1
        case writtenBytes = 2
        case reads = 3
        case writes = 4
    }

    public var kind: Kind
    /// `/dev/sda`.
    public var path: String
    /// A rate per second, except for a weight.
    public var value: UInt64

    public init(_ kind: Kind, path: String, value: UInt64) {
        self.kind = kind
        self.path = path
        self.value = value
    }
}

extension BlockLimit: StructMessage {
    public static let blank = BlockLimit(.weight, path: "", value: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind)
        try coder.field(2, "path", &path)
        try coder.field(3, "value", &value)
    }
}
