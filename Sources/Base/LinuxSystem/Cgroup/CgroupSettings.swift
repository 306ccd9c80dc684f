import Glibc

/// One value for one file of a cgroup.
struct CgroupSetting: Hashable {
    /// The option of `docker run` that it is for.
    var option: String
    /// Candidate files, depending on the kernel's configuration. The first that exists is written; if none does, the
    /// setting is unsupported.
    var files: [Alternative]

    struct Alternative: Hashable {
        var name: String
        var value: String
    }

    init(_ option: String, _ file: String, _ value: String) {
        self.option = option
        files = [Alternative(name: file, value: value)]
    }

    init(_ option: String, _ files: [Alternative]) {
        self.option = option
        self.files = files
    }

}

extension CgroupLimits {
    /// The files of cgroup v2 (Documentation/admin-guide/cgroup-v2.rst).
    var unifiedSettings: [CgroupSetting] {
        func limit(_ value: Int64) -> String { value < 0 ? "max" : "\(value)" }
        var settings: [CgroupSetting] = []
        if let (quota, period) = cpuBandwidth {
            settings.append(CgroupSetting("cpus", "cpu.max", "\(limit(quota)) \(period)"))
        }
        if let cpuShares {
            settings.append(CgroupSetting("cpu-shares", "cpu.weight", "\(CgroupLimits.weight(ofShares: cpuShares))"))
        }
        if realtimePeriodMicroseconds != nil { settings.append(CgroupSetting("cpu-rt-period", [])) }
        if realtimeRuntimeMicroseconds != nil { settings.append(CgroupSetting("cpu-rt-runtime", [])) }
        if let cpus { settings.append(CgroupSetting("cpuset-cpus", "cpuset.cpus", cpus)) }
        if let memoryNodes { settings.append(CgroupSetting("cpuset-mems", "cpuset.mems", memoryNodes)) }
        if let memoryReservationBytes {
            settings.append(CgroupSetting("memory-reservation", "memory.low", "\(max(0, memoryReservationBytes))"))
        }
        if let memoryBytes { settings.append(CgroupSetting("memory", "memory.max", limit(memoryBytes))) }
        if let total = memoryAndSwapTotal {
            let swap = total < 0 ? -1 : max(0, total - max(0, memoryBytes ?? 0))
            settings.append(CgroupSetting("memory-swap", "memory.swap.max", limit(swap)))
        }
        if memorySwappiness != nil { settings.append(CgroupSetting("memory-swappiness", [])) }
        if survivesOutOfMemory == true { settings.append(CgroupSetting("oom-kill-disable", [])) }
        if let pids { settings.append(CgroupSetting("pids-limit", "pids.max", limit(pids))) }
        return settings + unifiedBlockSettings
    }

    private var unifiedBlockSettings: [CgroupSetting] {
        var settings: [CgroupSetting] = []
        if let blockWeight {
            settings.append(CgroupLimits.unifiedWeight("blkio-weight", "default", blockWeight))
        }
        settings += blockDeviceWeights.map {
            CgroupLimits.unifiedWeight("blkio-weight-device", $0.name, Int64(clamping: $0.value))
        }
        return settings
            + blockDeviceRates.map {
                CgroupSetting(
                    $0.kind.option, "io.max", "\($0.device.name) \($0.kind.unifiedKey)=\($0.device.limitOrMaximum)")
            }
    }

    /// BFQ uses the v1 range; for `io.weight` the value is scaled to 1…10000.
    private static func unifiedWeight(_ option: String, _ device: String, _ weight: Int64) -> CgroupSetting {
        CgroupSetting(
            option,
            [
                CgroupSetting.Alternative(name: "io.bfq.weight", value: "\(device) \(weight)"),
                CgroupSetting.Alternative(
                    name: "io.weight", value: "\(device) \(1 + max(0, weight - 10) * 9_999 / 990)"),
            ])
    }

    /// Maps shares (2…262144) to a weight (1…10000) so that the default 1024 becomes the default 100, as runc does
    /// since 1.3.2 and crun since 1.23.
    static func weight(ofShares shares: Int64) -> Int64 {
        let exponent = log2(Double(min(max(shares, 2), 262_144)))
        let weight = pow(10, (exponent * exponent + 125 * exponent) / 612 - 7 / 34)
        // Subtract an epsilon, so that floating-point error does not round exact results up.
        return Int64((weight - 1e-6).rounded(.up))
    }

    /// The files of one v1 controller.
    func legacySettings(controller: String) -> [CgroupSetting] {
        var settings: [CgroupSetting] = []
        func add(_ option: String, _ file: String, _ value: Int64?) {
            if let value { settings.append(CgroupSetting(option, file, "\(value)")) }
        }
        switch controller {
        case "cpu":
            add("cpu-shares", "cpu.shares", cpuShares)
            add("cpus", "cpu.cfs_period_us", cpuBandwidth?.period)
            add("cpus", "cpu.cfs_quota_us", cpuBandwidth?.quota)
            add("cpu-rt-period", "cpu.rt_period_us", realtimePeriodMicroseconds)
            add("cpu-rt-runtime", "cpu.rt_runtime_us", realtimeRuntimeMicroseconds)
        case "cpuset":
            if let cpus { settings.append(CgroupSetting("cpuset-cpus", "cpuset.cpus", cpus)) }
            if let memoryNodes { settings.append(CgroupSetting("cpuset-mems", "cpuset.mems", memoryNodes)) }
        case "memory":
            add("memory", "memory.limit_in_bytes", memoryBytes)
            add("memory-swap", "memory.memsw.limit_in_bytes", memoryAndSwapTotal)
            add("memory-reservation", "memory.soft_limit_in_bytes", memoryReservationBytes)
            add("memory-swappiness", "memory.swappiness", memorySwappiness)
            add("oom-kill-disable", "memory.oom_control", survivesOutOfMemory.map { $0 ? 1 : 0 })
        case "pids":
            if let pids { settings.append(CgroupSetting("pids-limit", "pids.max", pids < 0 ? "max" : "\(pids)")) }
        case "blkio":
            if let blockWeight {
                settings.append(CgroupLimits.legacyWeight("blkio-weight", "weight", "\(blockWeight)"))
            }
            settings += blockDeviceWeights.map {
                CgroupLimits.legacyWeight("blkio-weight-device", "weight_device", "\($0.name) \($0.value)")
            }
            settings += blockDeviceRates.map {
                CgroupSetting($0.kind.option, $0.kind.legacyFile, "\($0.device.name) \($0.device.value)")
            }
        default: break
        }
        return settings
    }

    private static func legacyWeight(_ option: String, _ suffix: String, _ value: String) -> CgroupSetting {
        CgroupSetting(
            option, ["blkio.", "blkio.bfq."].map { CgroupSetting.Alternative(name: $0 + suffix, value: value) })
    }

    /// The v1 controllers that limit something.
    static let legacyControllers = ["cpu", "cpuset", "memory", "pids", "blkio"]
}

extension BlockDeviceValue {
    fileprivate var name: String { "\(major):\(minor)" }
    /// The value for `io.max`. A rate of 0 means unlimited, as in v1.
    fileprivate var limitOrMaximum: String { value == 0 ? "max" : "\(value)" }
}

extension BlockDeviceRate.Kind {
    fileprivate var option: String {
        switch self {
        case .readBytes: "device-read-bps"
        case .writtenBytes: "device-write-bps"
        case .reads: "device-read-iops"
        case .writes: "device-write-iops"
        }
    }

    fileprivate var unifiedKey: String {
        switch self {
        case .readBytes: "rbps"
        case .writtenBytes: "wbps"
        case .reads: "riops"
        case .writes: "wiops"
        }
    }

    fileprivate var legacyFile: String {
        switch self {
        case .readBytes: "blkio.throttle.read_bps_device"
        case .writtenBytes: "blkio.throttle.write_bps_device"
        case .reads: "blkio.throttle.read_iops_device"
        case .writes: "blkio.throttle.write_iops_device"
        }
    }
}
