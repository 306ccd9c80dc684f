import Glibc

/// Additional cgroup figures for metrics; each is nil if the kernel does not provide it.
public struct CgroupExtras: Hashable, Sendable {
    /// Cgroup v2 only; v1 reports it in memory.stat.
    public var swapBytes: UInt64?
    public var memoryPeakBytes: UInt64?
    /// How often the group hit its memory limit.
    public var memoryLimitHits: UInt64?
    public var outOfMemoryKills: UInt64?
    public var processes: UInt64?
    /// The total of the processes' open file descriptors. Needs Linux 6.2.
    public var openFiles: UInt64?
    public var pressure = Pressure()

    public init() {}
}

extension Cgroup {
    /// The number of OOM kills; 0 if the kernel does not count them.
    public var outOfMemoryKills: UInt64 {
        if case .unified(let root) = layout { return CgroupText(root + "/" + path, "memory.events")["oom_kill"] ?? 0 }
        return legacyFolder("memory").flatMap { CgroupText($0, "memory.oom_control")["oom_kill"] } ?? 0
    }

    /// The number of processes and threads that a limit on processes has refused.
    public var refusedForks: UInt64 {
        if case .unified(let root) = layout { return CgroupText(root + "/" + path, "pids.events")["max"] ?? 0 }
        return legacyFolder("pids").flatMap { CgroupText($0, "pids.events")["max"] } ?? 0
    }
}

/// Pressure stall information (https://docs.kernel.org/accounting/psi.html).
public struct Pressure: Hashable, Sendable {
    public struct Times: Hashable, Sendable {
        /// Time in which at least one task was stalled.
        public var waitingNanoseconds: UInt64 = 0
        /// Time in which all tasks were stalled.
        public var stalledNanoseconds: UInt64 = 0

        public init(waitingNanoseconds: UInt64 = 0, stalledNanoseconds: UInt64 = 0) {
            self.waitingNanoseconds = waitingNanoseconds
            self.stalledNanoseconds = stalledNanoseconds
        }

        /// Parses `some avg10=0.00 avg60=0.00 avg300=0.00 total=12` and the matching `full` line; totals are in
        /// microseconds.
        init?(_ text: CgroupText) {
            var isKnown = false
            for words in text.lines {
                guard let total = words.last, total.starts(with: "total=".utf8),
                    let microseconds = CgroupText.number(total.dropFirst(6))
                else { continue }
                if words[0].elementsEqual("some".utf8) { waitingNanoseconds = microseconds * 1_000 }
                if words[0].elementsEqual("full".utf8) { stalledNanoseconds = microseconds * 1_000 }
                isKnown = true
            }
            if !isKnown { return nil }
        }
    }

    public var cpu, memory, io: Times?

    public init() {}

    /// The system-wide pressure.
    public static var ofMachine: Pressure {
        var pressure = Pressure()
        pressure.cpu = Times(CgroupText("/proc/pressure", "cpu"))
        pressure.memory = Times(CgroupText("/proc/pressure", "memory"))
        pressure.io = Times(CgroupText("/proc/pressure", "io"))
        return pressure
    }
}

/// The open files for ``CgroupExtras``, for either cgroup version. Any of them may be missing.
struct CgroupExtraFiles {
    private let swap, peak, limitHits, events, processes: CgroupFile
    private let cpuPressure, memoryPressure, ioPressure: CgroupFile

    private static let usualBytes = 256

    /// For cgroup v2.
    init(unified folder: String) {
        func file(_ name: String) -> CgroupFile {
            CgroupFile(folder, name, usualBytes: CgroupExtraFiles.usualBytes)
        }
        (swap, peak) = (file("memory.swap.current"), file("memory.peak"))
        // Cgroup v2 reports limit hits in memory.events.
        limitHits = CgroupFile(nil, "", usualBytes: CgroupExtraFiles.usualBytes)
        events = file("memory.events")
        processes = file("cgroup.procs")
        (cpuPressure, memoryPressure, ioPressure) = (
            file("cpu.pressure"), file("memory.pressure"), file("io.pressure")
        )
    }

    /// For cgroup v1.
    ///
    /// - Parameters:
    ///   - memory: the group's directory in the memory hierarchy.
    ///   - pids: its directory in the pids hierarchy.
    init(legacyMemory memory: String?, pids: String?) {
        func file(_ folder: String?, _ name: String) -> CgroupFile {
            CgroupFile(folder, name, usualBytes: CgroupExtraFiles.usualBytes)
        }
        let none = file(nil, "")
        (swap, peak) = (none, file(memory, "memory.max_usage_in_bytes"))
        (limitHits, events) = (file(memory, "memory.failcnt"), file(memory, "memory.oom_control"))
        processes = file(pids, "cgroup.procs")
        (cpuPressure, memoryPressure, ioPressure) = (none, none, none)
    }

    func read() -> CgroupExtras {
        var extras = CgroupExtras()
        (extras.swapBytes, extras.memoryPeakBytes) = (swap.number, peak.number)
        let events = events.text
        extras.memoryLimitHits = limitHits.number ?? events["max"]
        extras.outOfMemoryKills = events["oom_kill"]
        let pids = processes.text.lines.compactMap { $0.first.flatMap(CgroupText.number) }
        if !pids.isEmpty {
            extras.processes = UInt64(pids.count)
            let files = pids.reduce(0) { $0 + CgroupExtraFiles.openFiles(ofProcess: $1) }
            if files > 0 { extras.openFiles = files }
        }
        extras.pressure.cpu = Pressure.Times(cpuPressure.text)
        extras.pressure.memory = Pressure.Times(memoryPressure.text)
        extras.pressure.io = Pressure.Times(ioPressure.text)
        return extras
    }

    /// The size of /proc/PID/fd is the number of open files; before Linux 6.2 it is 0.
    private static func openFiles(ofProcess pid: UInt64) -> UInt64 {
        var status = stat()
        return stat("/proc/\(pid)/fd", &status) == 0 ? UInt64(max(0, status.st_size)) : 0
    }
}
