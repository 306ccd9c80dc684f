public import ClusterModel

extension Docker.ContainerCreate {
    /// Describes a task's container as a plain container's definition.
    ///
    /// - Parameter labels: the container's labels.
    public init(_ task: ClusterTask, labels: [String: String]) {
        let spec = task.spec.container
        var service = Docker.ContainerSpec(spec)
        var config = Docker.ContainerConfig()
        config.Image = service.Image
        config.Labels = labels
        config.Entrypoint = service.Command.map(Docker.Words.init)
        config.Cmd = service.Args.map(Docker.Words.init)
        config.Env = service.Env
        config.StopTimeout = Int(spec.stopGracePeriod / .seconds(1))
        config.Healthcheck = service.Healthcheck
        var host = Docker.HostConfig(spec.host)
        host.CapAdd = service.CapabilityAdd.map(Docker.Words.init)
        host.CapDrop = service.CapabilityDrop.map(Docker.Words.init)
        host.Sysctls = service.Sysctls
        host.Ulimits = service.Ulimits
        host.Mounts = service.Mounts
        host.ExtraHosts =
            spec.hosts.flatMap { line in
                let parts = line.split(whereSeparator: \.isWhitespace)
                return parts.dropFirst().map { "\($0):\(parts[0])" }
            }.nonEmpty
        host.SecurityOpt = Docker.SecurityOptions(spec).texts.nonEmpty
        host.Memory = task.spec.limits.memoryBytes.nonZero
        host.MemoryReservation = task.spec.reservations.memoryBytes.nonZero
        host.NanoCpus = task.spec.limits.nanoCPUs.nonZero
        host.PidsLimit = task.spec.limits.pids.nonZero
        host.LogConfig = task.spec.logDriver.map { Docker.LogConfig(driver: $0.name, Config: $0.options) }
        host.NetworkMode = task.spec.predefinedNetwork?.rawValue ?? "default"
        for setting in ContainerSettings.all { setting.copy(&service, into: &config, &host) }
        self.init(config: config, HostConfig: host)
    }
}
