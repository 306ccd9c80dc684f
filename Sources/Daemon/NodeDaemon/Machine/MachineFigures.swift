import EnginePorts
import Glibc
import LinuxSystem
import LocalContainers
import NodeNetwork
import NodeProbes
import Primitives

/// Reads machine-wide resource usage from the kernel.
enum MachineFigures {
    /// - Parameter folder: a directory on the disk to report.
    static func read(diskOf folder: String) -> MachineReading {
        let devices = deviceNames(in: (try? File.readText("/proc/partitions")) ?? "")
        let memory = (try? File.readText("/proc/meminfo")) ?? ""
        var usage = usage(
            processors: (try? File.readText("/proc/stat")) ?? "", memory: memory,
            interfaces: (try? InterfaceCounters.all(ofProcess: getpid())) ?? [])
        usage.time = Clock.wallTime
        usage.extras.pressure = .ofMachine
        usage.devices = disks(
            in: (try? File.readText("/proc/diskstats")) ?? "", whole: Set((try? File.names(in: "/sys/block")) ?? []))
        var reading = MachineReading(usage: usage, disk: disk(of: folder, devices), deviceNames: devices)
        reading.swapBytes = MachineSize.sizes(in: memory)["SwapTotal"] ?? 0
        reading.containerLink = NodeNetwork.hostLink
        return reading
    }

    /// - Parameters:
    ///   - processors: /proc/stat (proc_stat(5)).
    ///   - memory: /proc/meminfo (proc_meminfo(5)).
    static func usage(processors: String, memory: String, interfaces: [InterfaceCounters]) -> ContainerUsage {
        var usage = ContainerUsage()
        usage.onlineCPUs = MachineSize.cpus
        // In hundredths of a second: user, nice, system, idle, iowait, irq, softirq, steal.
        let line = processors.split(separator: "\n").first ?? ""
        let ticks = line.split(separator: " ").dropFirst().map { (UInt64($0) ?? 0) * 10_000_000 }
        if ticks.count >= 8 {
            usage.userNanoseconds = ticks[0] + ticks[1]
            usage.systemNanoseconds = ticks[2] + ticks[5] + ticks[6]
            usage.cpuNanoseconds = usage.userNanoseconds + usage.systemNanoseconds + ticks[7]
            usage.machineCPUNanoseconds = ticks[..<8].reduce(0, +)
        }
        let sizes = MachineSize.sizes(in: memory)
        let total = sizes["MemTotal"] ?? 0
        let used = total - min(total, sizes["MemFree"] ?? 0)
        let needed = total - min(total, sizes["MemAvailable"] ?? 0)
        usage.memoryLimitBytes = total
        usage.memoryBytes = used
        usage.memoryDetails = [
            "anon": sizes["AnonPages"] ?? 0, "file": sizes["Cached"] ?? 0, "file_mapped": sizes["Mapped"] ?? 0,
            // Memory that can be reclaimed immediately.
            "inactive_file": used - min(used, needed),
        ]
        usage.extras.swapBytes = sizes["SwapTotal"].map { $0 - min($0, sizes["SwapFree"] ?? 0) }
        usage.interfaces = interfaces.filter { $0.name != "lo" && !$0.name.hasPrefix("veth") }
            .map(ContainerUsage.Interface.init)
        return usage
    }

    /// Parses /proc/partitions: two header lines, then major, minor, size and name of each device.
    static func deviceNames(in partitions: String) -> [String: String] {
        var names: [String: String] = [:]
        for line in partitions.split(separator: "\n") {
            let words = line.split(separator: " ")
            if words.count == 4, UInt32(words[0]) != nil { names["\(words[0]):\(words[1])"] = "/dev/\(words[3])" }
        }
        return names
    }

    /// I/O of the physical disks. Partitions and virtual devices are skipped, because their disks already count their
    /// I/O.
    ///
    /// - Parameters:
    ///   - text: /proc/diskstats (proc_diskstats(5)): major, minor, name, then the read and write counters including
    ///     sectors.
    ///   - whole: names of the devices that are not partitions.
    static func disks(in text: String, whole: Set<String>) -> [ContainerUsage.BlockDevice] {
        text.split(separator: "\n").compactMap { line in
            let words = line.split(separator: " ")
            guard words.count > 9, let major = UInt64(words[0]), let minor = UInt64(words[1]),
                whole.contains(String(words[2])), !madeOfOthers.contains(where: words[2].hasPrefix)
            else { return nil }
            let counts = words[3...9].map { UInt64($0) ?? 0 }
            var device = ContainerUsage.BlockDevice(
                major: major, minor: minor, readBytes: counts[2] * sectorBytes, writtenBytes: counts[6] * sectorBytes)
            (device.reads, device.writes) = (counts[0], counts[4])
            return device
        }
    }

    private static let madeOfOthers = ["loop", "ram", "zram", "dm-", "md"]
    /// The kernel counts in 512-byte sectors, regardless of the disk's sector size.
    private static let sectorBytes: UInt64 = 512

    private static func disk(of folder: String, _ devices: [String: String]) -> MachineReading.Disk? {
        guard let device = try? FileIdentity(try File.open(folder, O_RDONLY)).device,
            let room = try? DiskRoom(at: folder)
        else { return nil }
        // Same decoding as glibc's major(3) and minor(3).
        let major = device >> 8 & 0xfff | device >> 32 & 0xffff_f000
        let minor = device & 0xff | device >> 12 & 0xffff_ff00
        let number = "\(major):\(minor)"
        return MachineReading.Disk(
            device: devices[number] ?? number, usedBytes: room.usedBytes, bytes: room.totalBytes,
            availableBytes: room.freeBytes, inodes: room.totalInodes, freeInodes: room.freeInodes)
    }
}
