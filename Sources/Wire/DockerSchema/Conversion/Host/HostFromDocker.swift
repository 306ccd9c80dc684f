package import ClusterModel
package import Primitives
import SettingParsers

extension ClusterModel.HostSettings {
    /// Reads the host settings that plain containers and services share.
    ///
    /// - Parameter isPlain: the settings are a plain container's, which may join another container's namespaces. That
    ///   choice is not stored in these settings.
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field, with Docker's message if there is one.
    init(_ docker: Docker.HostConfig, isPlain: Bool) throws(Failure) {
        self.init()
        try docker.rejectUnsupportedOptions()
        isPrivileged = docker.Privileged ?? false
        for mapping in docker.Devices ?? [] { devices.append(try HostDevice(mapping)) }
        for text in docker.DeviceCgroupRules ?? [] {
            guard let permission = DevicePermission(text) else {
                throw Failure(
                    .invalidArgument, "invalid device cgroup rule format: '\(text)': use one such as 'c 13:* rwm'")
            }
            devicePermissions.append(permission)
        }
        for request in docker.DeviceRequests ?? [] { deviceRequests += try request.translated() }
        if docker.Runtime == DeviceRequest.runtimeName { deviceRequests.addRuntime() }
        try readNamespaces(docker, isPlain: isPlain)
        if let size = docker.ShmSize, size < 0 { throw Failure(.invalidArgument, "SHM size can not be less than 0") }
        sharedMemoryBytes = docker.ShmSize ?? 0
        try docker.checkHiddenPaths()
        maskedPaths = docker.MaskedPaths
        readOnlyPaths = docker.ReadonlyPaths
        if let parent = docker.CgroupParent?.nonEmpty {
            guard CgroupParent(parent) != nil else {
                throw Failure(
                    .invalidArgument,
                    "CgroupParent: \"\(parent)\" is not a cgroup: use one such as /batch or batch.slice"
                )
            }
            cgroupParent = parent
        }
        try readProcessors(docker)
        swappiness = try Docker.swappiness(docker.MemorySwappiness)
        survivesOutOfMemory = docker.OomKillDisable ?? false
        try readBlockLimits(docker, isPlain: isPlain)
    }

    private mutating func readNamespaces(_ docker: Docker.HostConfig, isPlain: Bool) throws(Failure) {
        func isHost(_ field: String, _ mode: String?, own: [String], others: Bool) throws(Failure) -> Bool {
            let mode = mode ?? ""
            if own.contains(mode) || others && mode.hasPrefix("container:") { return false }
            if mode == "host" { return true }
            throw Failure(
                .invalidArgument,
                "\(field): \"\(mode)\" is not supported: leave it out, or use host"
                    + (others ? " or container:NAME" : "")
            )
        }
        sharesProcesses = try isHost("PidMode", docker.PidMode, own: ["", "private"], others: isPlain)
        // `private` and `shareable` are equivalent: each container has its own /dev/shm, and others may always join.
        let isShared = try isHost(
            "IpcMode", docker.IpcMode, own: ["", "private", "shareable", "none"], others: isPlain)
        interProcess = isShared ? .host : docker.IpcMode == "none" ? .none : .own
        sharesHostname = try isHost("UTSMode", docker.UTSMode, own: [""], others: false)
    }

    private mutating func readProcessors(_ docker: Docker.HostConfig) throws(Failure) {
        realtimePeriod = try FieldCheck.notNegative(docker.CpuRealtimePeriod, "CpuRealtimePeriod")
        realtimeRuntime = try FieldCheck.notNegative(docker.CpuRealtimeRuntime, "CpuRealtimeRuntime")
        guard realtimePeriod == 0 || realtimeRuntime <= realtimePeriod else {
            throw Failure(.invalidArgument, "cpu real-time runtime cannot be higher than cpu real-time period")
        }
        cpuShares = try FieldCheck.notNegative(docker.CpuShares, "CpuShares")
        cpuPeriod = docker.CpuPeriod ?? 0
        guard cpuPeriod == 0 || (1000...1_000_000).contains(cpuPeriod) else {
            throw Failure(
                .invalidArgument,
                "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)")
        }
        cpuQuota = docker.CpuQuota ?? 0
        guard cpuQuota <= 0 || (1000...Docker.maximumCPUQuota).contains(cpuQuota) else {
            throw Failure(
                .invalidArgument,
                "CPU cfs quota can not be less than 1ms (i.e. 1000), or above \(Docker.maximumCPUQuota)")
        }
        for (text, what) in [(docker.CpusetCpus, "CPUs"), (docker.CpusetMems, "memory nodes")] {
            guard let text = text?.nonEmpty, ProcessorList(text) == nil else { continue }
            throw Failure(.invalidArgument, "Invalid value \(text) for cpuset: use a list of \(what) such as 0-3,5")
        }
        cpus = docker.CpusetCpus ?? ""
        memoryNodes = docker.CpusetMems ?? ""
    }

    private mutating func readBlockLimits(_ docker: Docker.HostConfig, isPlain: Bool) throws(Failure) {
        func checked(_ weight: UInt16?) throws(Failure) -> UInt32 {
            guard let weight, weight != 0 else { return 0 }
            guard (10...1000).contains(weight) else {
                throw Failure(.invalidArgument, "Range of blkio weight is from 10 to 1000")
            }
            return UInt32(weight)
        }
        blockWeight = try checked(docker.BlkioWeight)
        for device in docker.BlkioWeightDevice ?? [] {
            // Existing plain containers were created with unchecked weights, and must still start.
            let weight = isPlain ? UInt32(device.Weight ?? 0) : try checked(device.Weight)
            blockLimits.append(BlockLimit(.weight, path: try Docker.device(device.Path), value: UInt64(weight)))
        }
        let rates: [(BlockLimit.Kind, [Docker.ThrottleDevice]?)] = [
            (.readBytes, docker.BlkioDeviceReadBps), (.writtenBytes, docker.BlkioDeviceWriteBps),
            (.reads, docker.BlkioDeviceReadIOps), (.writes, docker.BlkioDeviceWriteIOps),
        ]
        for (kind, devices) in rates {
            for device in devices ?? [] {
                blockLimits.append(BlockLimit(kind, path: try Docker.device(device.Path), value: device.Rate ?? 0))
            }
        }
    }
}

extension ClusterModel.HostDevice {
    fileprivate init(_ docker: Docker.DeviceMapping) throws(Failure) {
        let source = docker.PathOnHost ?? ""
        let target = docker.PathInContainer?.nonEmpty ?? source
        guard source.hasPrefix("/"), target.hasPrefix("/") else {
            throw Failure(.invalidArgument, "Devices: \"\(source):\(target)\" is not a pair of absolute paths")
        }
        guard let letters = docker.CgroupPermissions?.nonEmpty else {
            self.init(path: source, target: target)
            return
        }
        guard let access = DeviceAccess(letters) else {
            throw Failure(
                .invalidArgument, "invalid device mode: \(letters) in \(source):\(target): use letters of rwm")
        }
        self.init(path: source, target: target, access: access)
    }
}

extension Docker {
    /// The kernel's limit: 44 bits of microseconds.
    fileprivate static let maximumCPUQuota: Int64 = 1 << 44 - 1

    /// Returns nil for -1, which keeps the node's setting.
    static func swappiness(_ value: Int64?) throws(Failure) -> Int64? {
        guard let value, value != -1 else { return nil }
        guard (0...100).contains(value) else {
            throw Failure(.invalidArgument, "Invalid value: \(value), valid memory swappiness range is 0-100")
        }
        return value
    }

    fileprivate static func device(_ path: String?) throws(Failure) -> String {
        guard let path, path.hasPrefix("/") else {
            throw Failure(.invalidArgument, "\"\(path ?? "")\" is not the path of a block device, such as /dev/sda")
        }
        return path
    }
}

extension Docker.HostConfig {
    func checkHiddenPaths() throws(Failure) {
        for (field, paths) in [("MaskedPaths", MaskedPaths), ("ReadonlyPaths", ReadonlyPaths)] {
            if let path = paths?.first(where: { !$0.hasPrefix("/") }) {
                throw Failure(.invalidArgument, "\(field): \"\(path)\" is not an absolute path")
            }
        }
    }

    /// Rejects options that would have no effect.
    fileprivate func rejectUnsupportedOptions() throws(Failure) {
        func refuse(_ field: String, _ value: String, _ advice: String) throws(Failure) {
            throw Failure(.invalidArgument, "\(field) \"\(value)\" is not supported: \(advice)")
        }
        if let group = Cgroup?.nonEmpty { try refuse("Cgroup", group, "each container has a cgroup of its own") }
        if let mode = CgroupnsMode, !["", "private"].contains(mode) {
            try refuse("CgroupnsMode", mode, "each container has a private cgroup namespace")
        }
        if let mode = UsernsMode?.nonEmpty, UserNamespace(rawValue: mode) == nil {
            try refuse("UsernsMode", mode, "use \(UserNamespace.choices)")
        }
        if let options = StorageOpt?.nonEmpty {
            try refuse(
                "StorageOpt", options.keys.sorted().joined(separator: ", "),
                "containers share the space on the node's disk")
        }
        if let runtime = Runtime, !Docker.runtimeNames.contains(runtime) {
            try refuse("Runtime", runtime, "use \(Docker.runtimeName) or \(DeviceRequest.runtimeName)")
        }
        if let isolation = Isolation, !["", "default"].contains(isolation) {
            try refuse("Isolation", isolation, "it exists on Windows only")
        }
    }
}

extension Docker.DeviceRequest {
    /// - Throws: ``Failure`` with code `invalidArgument` unless it asks for GPUs or CDI devices.
    package func translated() throws(Failure) -> [ClusterModel.DeviceRequest] {
        let capabilities: [String] = Capabilities?.flatMap { $0 } ?? []
        guard ClusterModel.DeviceRequest.isMeant(driver: Driver ?? "", capabilities: capabilities) else {
            throw Failure(
                .invalidArgument,
                "could not select device driver \"\" with capabilities: [\(capabilities.joined(separator: ","))]: ask for "
                    + "the capability gpu, or for a device by its CDI name")
        }
        if let option = Options?.keys.min() {
            throw Failure(.invalidArgument, "DeviceRequests: the option \"\(option)\" is not supported: remove it")
        }
        return try ClusterModel.DeviceRequest.all(driver: Driver ?? "", count: Count ?? 0, ids: DeviceIDs ?? [])
    }
}

extension Docker {
    fileprivate static let runtimeName = "container-init"
    /// Docker's names for its default runtime are accepted too.
    fileprivate static let runtimeNames: Set = [
        "", runtimeName, "runc", "io.containerd.runc.v2", ClusterModel.DeviceRequest.runtimeName,
    ]
}
