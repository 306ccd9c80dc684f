public import ClusterModel
public import LinuxSystem
public import Primitives
import SettingParsers

extension CgroupLimits {
    /// The resource limits of a task's container.
    ///
    /// - Throws: ``Failure`` naming a resource that this node lacks.
    public init(_ spec: TaskSpec) throws(Failure) {
        let limits = spec.limits
        self.init(
            cpuNanos: limits.nanoCPUs.ifPositive, memoryBytes: limits.memoryBytes.ifPositive,
            memoryReservationBytes: spec.reservations.memoryBytes.ifPositive,
            memoryAndSwapBytes: limits.swapBytes.map { swap in
                let (total, isTooMuch) = limits.memoryBytes.addingReportingOverflow(swap)
                return swap < 0 || isTooMuch ? -1 : total
            }, pids: limits.pids.ifPositive)
        if spec.container.hasHostSettings { try apply(spec.container.host) }
    }

    private mutating func apply(_ host: HostSettings) throws(Failure) {
        cpuShares = host.cpuShares.ifPositive
        cpuPeriodMicroseconds = host.cpuPeriod.ifPositive
        cpuQuotaMicroseconds = host.cpuQuota == 0 ? nil : host.cpuQuota
        realtimePeriodMicroseconds = host.realtimePeriod.ifPositive
        realtimeRuntimeMicroseconds = host.realtimeRuntime.ifPositive
        cpus = try ProcessorList.checked(host.cpus, "CPUs", in: "/sys/devices/system/cpu/online")
        memoryNodes = try ProcessorList.checked(
            host.memoryNodes, "memory nodes", in: "/sys/devices/system/node/online")
        memorySwappiness = host.swappiness
        if host.survivesOutOfMemory { survivesOutOfMemory = true }
        blockWeight = Int64(host.blockWeight).ifPositive
        for limit in host.blockLimits {
            let value = try HostDevices.block(limit.path, value: limit.value)
            guard let kind = BlockDeviceRate.Kind(limit.kind) else {
                blockDeviceWeights.append(value)
                continue
            }
            blockDeviceRates.append(BlockDeviceRate(kind, value))
        }
    }
}

extension BlockDeviceRate.Kind {
    /// Nil for a weight, which is not a rate.
    fileprivate init?(_ kind: BlockLimit.Kind) {
        switch kind {
        case .weight: return nil
        case .readBytes: self = .readBytes
        case .writtenBytes: self = .writtenBytes
        case .reads: self = .reads
        case .writes: self = .writes
        }
    }
}

extension Int64 {
    fileprivate var ifPositive: Int64? { self > 0 ? self : nil }
}

extension ProcessorList {
    /// - Parameters:
    ///   - what: the resource's name in error messages, such as `CPUs`.
    ///   - file: the sysfs file that lists the available ones.
    /// - Returns: nil if `text` is empty.
    fileprivate static func checked(_ text: String, _ what: String, in file: String) throws(Failure) -> String? {
        guard !text.isEmpty else { return nil }
        let available = ((try? File.readText(file)) ?? "0").filter { !$0.isWhitespace }
        guard let list = ProcessorList(text) else {
            throw Failure(.invalidArgument, "Invalid value \(text) for cpuset: use a list of \(what) such as 0-3,5")
        }
        if let all = ProcessorList(available), !list.isPart(of: all) {
            throw Failure(
                .invalidArgument, "Requested \(what) are not available - requested \(text), available: \(available)")
        }
        return text
    }
}
