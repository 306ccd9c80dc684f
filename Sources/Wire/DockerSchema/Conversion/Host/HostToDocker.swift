public import ClusterModel
import Primitives

extension Docker.HostConfig {
    /// The inverse of reading ``ClusterModel/HostSettings``. Fields with default values stay nil.
    public init(_ host: HostSettings) {
        self.init()
        Privileged = host.isPrivileged.ifTrue
        Devices = host.devices.map(Docker.DeviceMapping.init).nonEmpty
        DeviceCgroupRules = host.devicePermissions.map(\.description).nonEmpty
        DeviceRequests = host.deviceRequests.compactMap(Docker.DeviceRequest.init).nonEmpty
        Runtime = host.deviceRequests.contains(.ofRuntime) ? ClusterModel.DeviceRequest.runtimeName : nil
        PidMode = host.sharesProcesses ? "host" : nil
        IpcMode =
            switch host.interProcess {
            case .own: nil
            case .host: "host"
            case .none: "none"
            }
        UTSMode = host.sharesHostname ? "host" : nil
        ShmSize = host.sharedMemoryBytes.nonZero
        MaskedPaths = host.maskedPaths
        ReadonlyPaths = host.readOnlyPaths
        CpuShares = host.cpuShares.nonZero
        CpuQuota = host.cpuQuota.nonZero
        CpuPeriod = host.cpuPeriod.nonZero
        CpuRealtimeRuntime = host.realtimeRuntime.nonZero
        CpuRealtimePeriod = host.realtimePeriod.nonZero
        CgroupParent = host.cgroupParent.nonEmpty
        CpusetCpus = host.cpus.nonEmpty
        CpusetMems = host.memoryNodes.nonEmpty
        MemorySwappiness = host.swappiness
        OomKillDisable = host.survivesOutOfMemory.ifTrue
        BlkioWeight = UInt16(clamping: host.blockWeight).nonZero
        let weights = host.blockLimits.filter { $0.kind == .weight }
        BlkioWeightDevice = weights.map(Docker.WeightDevice.init).nonEmpty
        func rates(_ kind: BlockLimit.Kind) -> [Docker.ThrottleDevice]? {
            host.blockLimits.filter { $0.kind == kind }.map(Docker.ThrottleDevice.init).nonEmpty
        }
        BlkioDeviceReadBps = rates(.readBytes)
        BlkioDeviceWriteBps = rates(.writtenBytes)
        BlkioDeviceReadIOps = rates(.reads)
        BlkioDeviceWriteIOps = rates(.writes)
    }
}

extension Docker.DeviceMapping {
    fileprivate init(_ device: ClusterModel.HostDevice) {
        self.init()
        PathOnHost = device.path
        PathInContainer = device.target
        CgroupPermissions = device.access.description
    }
}

extension Docker.DeviceRequest {
    package init?(_ request: ClusterModel.DeviceRequest) {
        guard let written = request.written else { return nil }
        self.init()
        Driver = written.driver.nonEmpty
        Count = written.count
        DeviceIDs = written.ids.nonEmpty
        Capabilities = written.driver == ClusterModel.DeviceRequest.qualifiedDriver ? nil : [["gpu"]]
    }
}

extension Docker.WeightDevice {
    fileprivate init(_ limit: BlockLimit) {
        self.init()
        Path = limit.path
        Weight = UInt16(clamping: limit.value)
    }
}

extension Docker.ThrottleDevice {
    fileprivate init(_ limit: BlockLimit) {
        self.init()
        Path = limit.path
        Rate = limit.value
    }
}
