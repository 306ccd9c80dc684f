import ArgumentParser
import CommandSupport
import DockerSchema
import SwarmClient

/// The resource limits of a container that `container update` can also change.
struct ResourceOptions: ParsableArguments {
    @Option(help: "CPU limit, such as 0.5") var cpus: String?
    @Option(name: [.customShort("c"), .long], help: "Relative CPU weight when CPUs are busy (default: 1024)")
    var cpuShares: Int64?
    @Option(help: "CPUs to run on, such as 0-3 or 0,1") var cpusetCpus: String?
    @Option(help: "NUMA memory nodes to use, such as 0-3 or 0,1") var cpusetMems: String?
    @Option(help: "CPU scheduling period, in microseconds") var cpuPeriod: Int64?
    @Option(help: "CPU time in each period, in microseconds") var cpuQuota: Int64?
    @Option(help: "Real-time scheduling period, in microseconds") var cpuRtPeriod: Int64?
    @Option(help: "Real-time CPU time in each period, in microseconds") var cpuRtRuntime: Int64?
    @Option(name: .shortAndLong, help: "Memory limit, such as 64M") var memory: String?
    @Option(help: "Limit of memory and swap together; -1 for unlimited swap") var memorySwap: String?
    @Option(help: "Memory that the container keeps when the machine runs short, such as 64M") var memoryReservation:
        String?
    @Option(help: "Limit of processes; -1 for unlimited", transform: { try FlagValue.integer($0, as: Int64.self) })
    var pidsLimit: Int64?
    @Option(help: "Relative weight of disk I/O, 10 to 1000") var blkioWeight: UInt16?

    func apply(to host: inout Docker.HostConfig) throws {
        host.NanoCpus = try cpus.map(FlagValue.nanoCPUs)
        host.CpuShares = cpuShares
        host.CpusetCpus = cpusetCpus
        host.CpusetMems = cpusetMems
        host.CpuPeriod = cpuPeriod
        host.CpuQuota = cpuQuota
        host.CpuRealtimePeriod = cpuRtPeriod
        host.CpuRealtimeRuntime = cpuRtRuntime
        host.Memory = try memory.map(FlagValue.bytes)
        host.MemorySwap = try memorySwap.map { $0 == "-1" ? -1 : try FlagValue.bytes($0) }
        host.MemoryReservation = try memoryReservation.map(FlagValue.bytes)
        host.PidsLimit = pidsLimit
        host.BlkioWeight = blkioWeight
    }
}

/// Limits that can only be set when a container is created.
struct FixedLimitOptions: ParsableArguments {
    @Option(help: "How readily the container's memory is swapped out, 0 to 100") var memorySwappiness: Int64?
    @Flag(help: "Do not kill its processes when memory runs out") var oomKillDisable = false
    @OptionGroup var settings: SettingOptions
    @Option(help: "Size of /dev/shm, such as 1g (default: 64m)") var shmSize: String?
    @Option(help: "Ulimit: NAME=SOFT[:HARD], such as nofile=1024; repeatable") var ulimit: [String] = []
    @Option(help: "Relative weight of I/O of a device: DEVICE:WEIGHT, 10 to 1000; repeatable") var blkioWeightDevice:
        [String] = []
    @Option(help: "Limit the read rate of a device: DEVICE:BYTES per second; repeatable") var deviceReadBps: [String] =
        []
    @Option(help: "Limit the write rate to a device: DEVICE:BYTES per second; repeatable") var deviceWriteBps:
        [String] = []
    @Option(help: "Limit reads from a device: DEVICE:NUMBER per second; repeatable") var deviceReadIops: [String] = []
    @Option(help: "Limit writes to a device: DEVICE:NUMBER per second; repeatable") var deviceWriteIops: [String] = []

    func apply(to host: inout Docker.HostConfig) throws {
        if let memorySwappiness, !(-1...100).contains(memorySwappiness) {
            throw CommandFailure("--memory-swappiness \(memorySwappiness) is not between 0 and 100")
        }
        host.MemorySwappiness = memorySwappiness
        host.OomKillDisable = oomKillDisable ? true : nil
        host.ShmSize = try shmSize.map(FlagValue.bytes)
        host.Ulimits = try ulimit.map(UlimitFlag.parse).nonEmptyList
        host.BlkioWeightDevice = try blkioWeightDevice.map(DeviceLimitFlag.weight).nonEmptyList
        host.BlkioDeviceReadBps = try deviceReadBps.map(DeviceLimitFlag.bytes).nonEmptyList
        host.BlkioDeviceWriteBps = try deviceWriteBps.map(DeviceLimitFlag.bytes).nonEmptyList
        host.BlkioDeviceReadIOps = try deviceReadIops.map(DeviceLimitFlag.operations).nonEmptyList
        host.BlkioDeviceWriteIOps = try deviceWriteIops.map(DeviceLimitFlag.operations).nonEmptyList
    }
}
