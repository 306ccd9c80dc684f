/// The resource limits of a cgroup. Nil means unlimited, or unchanged in an update. A negative number removes a limit.
public struct CgroupLimits: Hashable, Sendable {
    /// Billionths of a CPU: 1_500_000_000 is one and a half.
    public var cpuNanos: Int64?
    /// CPU time per period; with ``cpuPeriodMicroseconds`` an alternative to ``cpuNanos``.
    public var cpuQuotaMicroseconds: Int64?
    public var cpuPeriodMicroseconds: Int64?
    /// CPU time for real-time scheduling per period; cgroup v1 only.
    public var realtimeRuntimeMicroseconds: Int64?
    public var realtimePeriodMicroseconds: Int64?
    /// Relative weight under CPU contention, on Docker's scale: 2…262144, default 1024.
    public var cpuShares: Int64?
    /// CPUs as `0-3,5`; nil: the parent's.
    public var cpus: String?
    /// NUMA memory nodes, in the same format as `cpus`.
    public var memoryNodes: String?
    public var memoryBytes: Int64?
    /// Memory that is protected from reclaim if possible.
    public var memoryReservationBytes: Int64?
    /// Memory and swap together; nil with a memory limit is twice that limit, as with Docker; -1 is unlimited.
    public var memoryAndSwapBytes: Int64?
    /// Swappiness, 0…100; cgroup v1 only.
    public var memorySwappiness: Int64?
    /// Disables the OOM killer, so that processes wait for memory instead; cgroup v1 only.
    public var survivesOutOfMemory: Bool?
    /// Processes and threads.
    public var pids: Int64?
    /// Relative weight under disk contention: 10…1000, default 500.
    public var blockWeight: Int64?
    public var blockDeviceWeights: [BlockDeviceValue] = []
    public var blockDeviceRates: [BlockDeviceRate] = []

    public init(
        cpuNanos: Int64? = nil, cpuShares: Int64? = nil, memoryBytes: Int64? = nil,
        memoryReservationBytes: Int64? = nil, memoryAndSwapBytes: Int64? = nil, pids: Int64? = nil, cpus: String? = nil
    ) {
        self.cpuNanos = cpuNanos
        self.cpuShares = cpuShares
        self.memoryBytes = memoryBytes
        self.memoryReservationBytes = memoryReservationBytes
        self.memoryAndSwapBytes = memoryAndSwapBytes
        self.pids = pids
        self.cpus = cpus
    }

    /// The default period of the scheduler and of Docker, in microseconds.
    private static let cpuPeriodDefault: Int64 = 100_000
    /// The kernel refuses a smaller quota.
    private static let minimumCPUQuotaMicroseconds: Int64 = 1_000

    /// The CPU quota and period in microseconds; a negative quota is unlimited.
    var cpuBandwidth: (quota: Int64, period: Int64)? {
        if let cpuNanos {
            let quota = cpuNanos < 0 ? -1 : max(CgroupLimits.minimumCPUQuotaMicroseconds, cpuNanos / 10_000)
            return (quota, CgroupLimits.cpuPeriodDefault)
        }
        if cpuQuotaMicroseconds == nil, cpuPeriodMicroseconds == nil { return nil }
        return (cpuQuotaMicroseconds ?? -1, cpuPeriodMicroseconds ?? CgroupLimits.cpuPeriodDefault)
    }

    /// Memory and swap together as v1 counts them.
    var memoryAndSwapTotal: Int64? {
        memoryAndSwapBytes ?? memoryBytes.map { $0 < 0 || $0 > Int64.max / 2 ? -1 : $0 * 2 }
    }
}

/// A number for one block device.
public struct BlockDeviceValue: Hashable, Sendable {
    public var major: UInt32
    public var minor: UInt32
    public var value: UInt64

    public init(major: UInt32, minor: UInt32, value: UInt64) {
        self.major = major
        self.minor = minor
        self.value = value
    }
}

/// A per-second read or write limit for a block device.
public struct BlockDeviceRate: Hashable, Sendable {
    public enum Kind: Hashable, Sendable, CaseIterable {
        case readBytes, writtenBytes, reads, writes
    }

    public var kind: Kind
    public var device: BlockDeviceValue

    public init(_ kind: Kind, _ device: BlockDeviceValue) {
        self.kind = kind
        self.device = device
    }
}
