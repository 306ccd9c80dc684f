/// The cumulative and current resource usage of a cgroup.
public struct CgroupStatistics: Hashable, Sendable {
    /// The group's I/O on one block device.
    public struct BlockDevice: Hashable, Sendable {
        public var major: UInt32
        public var minor: UInt32
        public var readBytes: UInt64 = 0
        public var writtenBytes: UInt64 = 0
        public var reads: UInt64 = 0
        public var writes: UInt64 = 0
    }

    public var cpuNanoseconds: UInt64 = 0
    public var cpuUserNanoseconds: UInt64 = 0
    public var cpuSystemNanoseconds: UInt64 = 0
    /// Periods in which a CPU quota was enforced.
    public var periods: UInt64 = 0
    /// Periods in which the quota was exhausted.
    public var throttledPeriods: UInt64 = 0
    public var throttledNanoseconds: UInt64 = 0
    /// Includes the page cache.
    public var memoryBytes: UInt64 = 0
    /// All counters of memory.stat, which differ between v1 and v2.
    public var memoryDetails = NamedCounts()
    /// nil: unlimited.
    public var memoryLimitBytes: UInt64?
    public var pids: UInt64 = 0
    public var pidsLimit: UInt64?
    /// In the kernel's order.
    public var blockDevices: [BlockDevice] = []
    public var extras = CgroupExtras()

    public init() {}
}

/// Samples a cgroup's statistics repeatedly. Its files stay open, which does not prevent the group's removal.
public final class CgroupGauge: Sendable {
    private enum Files {
        case unified(UnifiedFiles)
        case legacy(LegacyFiles)
    }

    private let files: Files

    /// Opens the files that the kernel offers; a missing file counts as zero.
    public init(_ cgroup: Cgroup) {
        files =
            switch cgroup.layout {
            case .unified(let root): .unified(UnifiedFiles(root + "/" + cgroup.path))
            case .legacy: .legacy(LegacyFiles(cgroup))
            }
    }

    /// - Parameter names: the memory.stat names from an earlier sample of any group, for reuse.
    public func read(like names: NamedCounts.Names? = nil) -> CgroupStatistics {
        switch files {
        case .unified(let files): files.read(like: names)
        case .legacy(let files): files.read(like: names)
        }
    }
}

/// Buffer sizes for the files.
private enum Bytes {
    static let number = 64
    static let lines = 1 << 10
    static let details = 8 << 10
}

/// The statistics files of cgroup v2.
private struct UnifiedFiles {
    private let cpu, memory, memoryDetails, memoryLimit, pids, pidsLimit, devices: CgroupFile
    private let extras: CgroupExtraFiles

    init(_ folder: String) {
        cpu = CgroupFile(folder, "cpu.stat", usualBytes: Bytes.lines)
        memory = CgroupFile(folder, "memory.current", usualBytes: Bytes.number)
        memoryDetails = CgroupFile(folder, "memory.stat", usualBytes: Bytes.details)
        memoryLimit = CgroupFile(folder, "memory.max", usualBytes: Bytes.number)
        pids = CgroupFile(folder, "pids.current", usualBytes: Bytes.number)
        pidsLimit = CgroupFile(folder, "pids.max", usualBytes: Bytes.number)
        devices = CgroupFile(folder, "io.stat", usualBytes: Bytes.lines)
        extras = CgroupExtraFiles(unified: folder)
    }

    func read(like names: NamedCounts.Names?) -> CgroupStatistics {
        var statistics = CgroupStatistics()
        let cpu = cpu.text
        statistics.cpuNanoseconds = (cpu["usage_usec"] ?? 0) * 1_000
        statistics.cpuUserNanoseconds = (cpu["user_usec"] ?? 0) * 1_000
        statistics.cpuSystemNanoseconds = (cpu["system_usec"] ?? 0) * 1_000
        statistics.periods = cpu["nr_periods"] ?? 0
        statistics.throttledPeriods = cpu["nr_throttled"] ?? 0
        statistics.throttledNanoseconds = (cpu["throttled_usec"] ?? 0) * 1_000
        statistics.memoryBytes = memory.number ?? 0
        statistics.memoryDetails = NamedCounts(memoryDetails.text, like: names)
        statistics.memoryLimitBytes = memoryLimit.number
        statistics.pids = pids.number ?? 0
        statistics.pidsLimit = pidsLimit.number
        for words in devices.text.lines {
            for word in words.dropFirst() {
                if word.starts(with: "rbytes=".utf8) {
                    statistics.add(word.dropFirst(7), to: \.readBytes, of: words[0])
                }
                if word.starts(with: "wbytes=".utf8) {
                    statistics.add(word.dropFirst(7), to: \.writtenBytes, of: words[0])
                }
                if word.starts(with: "rios=".utf8) { statistics.add(word.dropFirst(5), to: \.reads, of: words[0]) }
                if word.starts(with: "wios=".utf8) { statistics.add(word.dropFirst(5), to: \.writes, of: words[0]) }
            }
        }
        statistics.extras = extras.read()
        return statistics
    }
}

/// The statistics files of cgroup v1, where each controller may have its own tree.
private struct LegacyFiles {
    private let cpu, cpuByProcessor, throttling, memory, memoryDetails, pids, pidsLimit, devices: CgroupFile
    private let operations: CgroupFile
    private let extras: CgroupExtraFiles

    /// v1 reports "unlimited" as the largest page count that it can represent.
    private static let unlimitedBytes: UInt64 = 0x7fff_ffff_0000_0000

    init(_ cgroup: Cgroup) {
        let accounting = cgroup.legacyFolder("cpuacct")
        cpu = CgroupFile(accounting, "cpuacct.usage", usualBytes: Bytes.number)
        cpuByProcessor = CgroupFile(accounting, "cpuacct.usage_all", usualBytes: Bytes.lines)
        throttling = CgroupFile(cgroup.legacyFolder("cpu"), "cpu.stat", usualBytes: Bytes.lines)
        let memoryFolder = cgroup.legacyFolder("memory")
        memory = CgroupFile(memoryFolder, "memory.usage_in_bytes", usualBytes: Bytes.number)
        memoryDetails = CgroupFile(memoryFolder, "memory.stat", usualBytes: Bytes.details)
        let pidsFolder = cgroup.legacyFolder("pids")
        pids = CgroupFile(pidsFolder, "pids.current", usualBytes: Bytes.number)
        pidsLimit = CgroupFile(pidsFolder, "pids.max", usualBytes: Bytes.number)
        let devicesFolder = cgroup.legacyFolder("blkio")
        devices = CgroupFile(devicesFolder, "blkio.throttle.io_service_bytes", usualBytes: Bytes.lines)
        operations = CgroupFile(devicesFolder, "blkio.throttle.io_serviced", usualBytes: Bytes.lines)
        extras = CgroupExtraFiles(legacyMemory: memoryFolder, pids: pidsFolder)
    }

    func read(like names: NamedCounts.Names?) -> CgroupStatistics {
        var statistics = CgroupStatistics()
        statistics.cpuNanoseconds = cpu.number ?? 0
        // One line per CPU: its number, user time and system time.
        for words in cpuByProcessor.text.lines where words.count == 3 {
            statistics.cpuUserNanoseconds += CgroupText.number(words[1]) ?? 0
            statistics.cpuSystemNanoseconds += CgroupText.number(words[2]) ?? 0
        }
        let throttling = throttling.text
        statistics.periods = throttling["nr_periods"] ?? 0
        statistics.throttledPeriods = throttling["nr_throttled"] ?? 0
        statistics.throttledNanoseconds = throttling["throttled_time"] ?? 0
        statistics.memoryBytes = memory.number ?? 0
        let details = memoryDetails.text
        statistics.memoryDetails = NamedCounts(details, like: names)
        statistics.memoryLimitBytes = details["hierarchical_memory_limit"].flatMap {
            $0 >= LegacyFiles.unlimitedBytes ? nil : $0
        }
        statistics.pids = pids.number ?? 0
        statistics.pidsLimit = pidsLimit.number
        for words in devices.text.lines where words.count == 3 {
            if words[1].elementsEqual("Read".utf8) { statistics.add(words[2], to: \.readBytes, of: words[0]) }
            if words[1].elementsEqual("Write".utf8) { statistics.add(words[2], to: \.writtenBytes, of: words[0]) }
        }
        for words in operations.text.lines where words.count == 3 {
            if words[1].elementsEqual("Read".utf8) { statistics.add(words[2], to: \.reads, of: words[0]) }
            if words[1].elementsEqual("Write".utf8) { statistics.add(words[2], to: \.writes, of: words[0]) }
        }
        statistics.extras = extras.read()
        return statistics
    }
}

extension CgroupStatistics {
    /// - Parameter name: the device's numbers, `8:0`.
    fileprivate mutating func add(
        _ amount: ArraySlice<UInt8>, to count: WritableKeyPath<BlockDevice, UInt64>, of name: ArraySlice<UInt8>
    ) {
        let numbers = name.split(separator: UInt8(ascii: ":")).compactMap(CgroupText.number)
        guard numbers.count == 2 else { return }
        let (major, minor) = (UInt32(clamping: numbers[0]), UInt32(clamping: numbers[1]))
        let place = blockDevices.firstIndex { $0.major == major && $0.minor == minor } ?? blockDevices.count
        if place == blockDevices.count { blockDevices.append(BlockDevice(major: major, minor: minor)) }
        blockDevices[place][keyPath: count] += CgroupText.number(amount) ?? 0
    }
}
