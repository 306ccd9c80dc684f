import ArgumentParser
import CommandSupport
import DockerSchema
import Primitives
import SwarmClient

/// Options for the host access of a service's containers, named as in `run`. Shared by `create` and `update`.
struct HostOptions: ParsableArguments {
    @Flag(inversion: .prefixedNo, help: "Give containers extended privileges: they can do everything that root can")
    var privileged: Bool?
    @Option(help: "PID namespace: host or private", completion: .list(["host", "private"])) var pid: String?
    @Option(help: "IPC namespace: host, private or none", completion: .list(["host", "private", "none"])) var ipc:
        String?
    @Option(help: "UTS namespace: host, or '' for their own") var uts: String?
    @Option(help: "User namespace: auto for one of their own, preferred, required, or host") var userns: String?
    /// The managers reject this hidden option with a specific error, unless the value matches the actual behavior.
    @Option(help: .hidden) var cgroupns: String?
    @Option(help: "Parent cgroup of the containers on each node, such as /batch or batch.slice") var cgroupParent:
        String?
    @Option(
        help:
            "Security option: seccomp=FILE|unconfined|builtin, no-new-privileges or systempaths=unconfined; repeatable")
    var securityOpt: [String] = []
    @Option(help: "Size of /dev/shm, such as 1g (default: 64m)") var shmSize: String?
    @Option(help: "Relative CPU weight when CPUs are busy (default: 1024)") var cpuShares: Int64?
    @Option(help: "CPU scheduling period, in microseconds") var cpuPeriod: Int64?
    @Option(parsing: .unconditional, help: "CPU time in each period, in microseconds; not with --limit-cpu")
    var cpuQuota: Int64?
    @Option(help: "Real-time scheduling period, in microseconds") var cpuRtPeriod: Int64?
    @Option(help: "Real-time CPU time in each period, in microseconds") var cpuRtRuntime: Int64?
    @Option(help: "CPUs to run on, such as 0-3 or 0,1") var cpusetCpus: String?
    @Option(help: "NUMA memory nodes to use, such as 0-3 or 0,1") var cpusetMems: String?
    @Option(parsing: .unconditional, help: "How readily memory is swapped out, 0 to 100; -1 for the node's setting")
    var memorySwappiness: Int64?
    @Flag(inversion: .prefixedNo, help: "Do not kill processes when memory runs out") var oomKillDisable: Bool?
    @Option(help: "Relative weight of disk I/O, 10 to 1000") var blkioWeight: UInt16?
    @Option(help: "Relative weight of I/O of a device: DEVICE:WEIGHT; replaces earlier values; repeatable")
    var blkioWeightDevice: [String] = []
    @Option(help: "Limit the read rate of a device: DEVICE:BYTES per second; replaces earlier values; repeatable")
    var deviceReadBps: [String] = []
    @Option(help: "Limit the write rate to a device: DEVICE:BYTES per second; replaces earlier values; repeatable")
    var deviceWriteBps: [String] = []
    @Option(help: "Limit reads from a device: DEVICE:NUMBER per second; replaces earlier values; repeatable")
    var deviceReadIops: [String] = []
    @Option(help: "Limit writes to a device: DEVICE:NUMBER per second; replaces earlier values; repeatable")
    var deviceWriteIops: [String] = []

    /// Applies only the options that were given.
    func apply(to task: inout Docker.TaskSpec) throws {
        var container = task.ContainerSpec ?? Docker.ContainerSpec()
        try container.changeHost { host in
            host.Privileged = privileged ?? host.Privileged
            host.PidMode = pid ?? host.PidMode
            host.IpcMode = ipc ?? host.IpcMode
            host.UTSMode = uts ?? host.UTSMode
            host.UsernsMode = userns ?? host.UsernsMode
            host.CgroupnsMode = cgroupns ?? host.CgroupnsMode
            host.CgroupParent = cgroupParent ?? host.CgroupParent
            host.ShmSize = try shmSize.map(FlagValue.bytes) ?? host.ShmSize
            host.CpuShares = cpuShares ?? host.CpuShares
            host.CpuPeriod = cpuPeriod ?? host.CpuPeriod
            host.CpuQuota = cpuQuota ?? host.CpuQuota
            host.CpuRealtimePeriod = cpuRtPeriod ?? host.CpuRealtimePeriod
            host.CpuRealtimeRuntime = cpuRtRuntime ?? host.CpuRealtimeRuntime
            host.CpusetCpus = cpusetCpus ?? host.CpusetCpus
            host.CpusetMems = cpusetMems ?? host.CpusetMems
            host.OomKillDisable = oomKillDisable ?? host.OomKillDisable
            host.BlkioWeight = blkioWeight ?? host.BlkioWeight
            func limits<Limit>(_ texts: [String], _ read: (String) throws -> Limit, _ old: [Limit]?) throws -> [Limit]?
            {
                texts.isEmpty ? old : try texts.map(read)
            }
            host.BlkioWeightDevice = try limits(blkioWeightDevice, DeviceLimitFlag.weight, host.BlkioWeightDevice)
            host.BlkioDeviceReadBps = try limits(deviceReadBps, DeviceLimitFlag.bytes, host.BlkioDeviceReadBps)
            host.BlkioDeviceWriteBps = try limits(deviceWriteBps, DeviceLimitFlag.bytes, host.BlkioDeviceWriteBps)
            host.BlkioDeviceReadIOps = try limits(deviceReadIops, DeviceLimitFlag.operations, host.BlkioDeviceReadIOps)
            host.BlkioDeviceWriteIOps = try limits(
                deviceWriteIops, DeviceLimitFlag.operations, host.BlkioDeviceWriteIOps)
        }
        try applySecurity(to: &container)
        task.ContainerSpec = container
        guard let memorySwappiness else { return }
        var resources = task.Resources ?? Docker.ResourceRequirements()
        resources.MemorySwappiness = memorySwappiness
        task.Resources = resources
    }

    private func applySecurity(to container: inout Docker.ContainerSpec) throws {
        if securityOpt.isEmpty { return }
        let flags = try SecurityFlags(securityOpt, Surroundings.current)
        if flags.showsSystemPaths {
            container.changeHost { host in
                host.MaskedPaths = []
                host.ReadonlyPaths = []
            }
        }
        let asked: Docker.SecurityOptions
        do throws(Failure) {
            asked = try Docker.SecurityOptions(flags.options)
        } catch { throw CommandFailure(error.message) }
        if let label = asked.label {
            throw CommandFailure("--security-opt \"\(label)\": SELinux labels are not supported: remove it")
        }
        let names = Set(flags.options.map { $0.prefix { $0 != "=" && $0 != ":" } })
        var privileges = container.Privileges ?? Docker.Privileges()
        if names.contains("seccomp") { privileges.Seccomp = Docker.SeccompOptions(asked.systemCalls) }
        if names.contains("apparmor") { privileges.AppArmor = Docker.AppArmorOptions(profile: asked.appArmorProfile) }
        if names.contains("no-new-privileges") { privileges.NoNewPrivileges = asked.noNewPrivileges }
        container.Privileges = privileges
    }
}

/// The devices of a new service's containers.
struct DeviceOptions: ParsableArguments {
    @Option(help: "Add a device of the node: HOST-PATH[:CONTAINER-PATH][:rwm], or a CDI name; repeatable")
    var device: [String] = []
    @Option(help: "GPUs to share: all, a number, or device=ID; repeatable") var gpus: [String] = []
    @Option(help: "Allow access to devices: 'TYPE MAJOR:MINOR ACCESS', such as 'c 1:3 rwm'; repeatable")
    var deviceCgroupRule: [String] = []

    func apply(to container: inout Docker.ContainerSpec) throws {
        try container.changeHost { host in
            host.Devices = try DeviceFlag.ofNodes(device).nonEmptyList
            host.DeviceRequests = try GPUFlag.requests(gpus, devices: device).nonEmptyList
            host.DeviceCgroupRules = deviceCgroupRule.nonEmptyList
        }
    }
}

/// Changes to the devices of an existing service.
struct DeviceChanges: ParsableArguments {
    @Option(
        name: [.customLong("device-add"), .customLong("device")],
        help: "Add a device of the node: HOST-PATH[:CONTAINER-PATH][:rwm], or a CDI name")
    var deviceAdd: [String] = []
    @Option(help: "Remove a device, by its path in the container or its CDI name") var deviceRm: [String] = []
    @Option(help: "GPUs to share: all, a number, or device=ID; replaces all GPUs and CDI devices, and 0 removes them")
    var gpus: [String] = []
    @Option(
        name: [.customLong("device-cgroup-rule-add"), .customLong("device-cgroup-rule")],
        help: "Allow access to devices: 'TYPE MAJOR:MINOR ACCESS', such as 'c 1:3 rwm'")
    var deviceCgroupRuleAdd: [String] = []
    @Option(help: "Remove a rule for devices, written as when it was added") var deviceCgroupRuleRm: [String] = []

    func apply(to container: inout Docker.ContainerSpec) throws {
        try container.changeHost { host in
            host.Devices = try ListChange.keyed(
                host.Devices, adding: try DeviceFlag.ofNodes(deviceAdd),
                removing: deviceRm.filter { !DeviceFlag.isQualifiedName($0) }, by: "device-rm"
            ) { $0.PathInContainer ?? "" }
            if !gpus.isEmpty {
                host.DeviceRequests = try GPUFlag.requests(gpus, devices: [])
                host.Runtime = nil
            }
            // The managers give each CDI name a request of its own.
            host.DeviceRequests = try ListChange.keyed(
                host.DeviceRequests, adding: try deviceAdd.flatMap { try GPUFlag.requests([], devices: [$0]) },
                removing: deviceRm.filter(DeviceFlag.isQualifiedName), by: "device-rm"
            ) { $0.DeviceIDs?.first ?? "" }
            host.DeviceCgroupRules = try ListChange.keyed(
                host.DeviceCgroupRules, adding: deviceCgroupRuleAdd, removing: deviceCgroupRuleRm,
                by: "device-cgroup-rule-rm"
            ) { $0 }
        }
    }
}

extension Docker.ContainerSpec {
    /// Leaves `HostConfig` nil if the change sets nothing.
    fileprivate mutating func changeHost(_ change: (inout Docker.HostConfig) throws -> Void) rethrows {
        var host = HostConfig ?? Docker.HostConfig()
        try change(&host)
        if HostConfig != nil || host != Docker.HostConfig() { HostConfig = host }
    }
}

extension DeviceFlag {
    /// Parses those that are no CDI names.
    fileprivate static func ofNodes(_ texts: [String]) throws -> [Docker.DeviceMapping] {
        try texts.filter { !isQualifiedName($0) }.map { try ofNode($0) }
    }

    /// Patterns are rejected, because the nodes' devices cannot be listed here.
    private static func ofNode(_ text: String) throws -> Docker.DeviceMapping {
        var elsewhere = Surroundings.current
        elsewhere.devices = { folder in
            throw CommandFailure(
                "device \"\(text)\": patterns are not supported, as nodes may differ: use \(folder) for all devices in it"
            )
        }
        let found = try parse(text, elsewhere)
        guard let device = found.first else { throw CommandFailure("device \"\(text)\": there is none") }
        return device
    }
}
