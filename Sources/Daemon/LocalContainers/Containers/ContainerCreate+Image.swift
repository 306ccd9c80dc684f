import ClusterModel
import DockerSchema
import ImageStore
import Primitives
import SettingParsers
import WorkerNode

extension Docker.ContainerCreate {
    /// Fills unset fields with the image's defaults.
    ///
    /// - Throws: ``Failure`` if neither the request nor the image specifies a command.
    mutating func complete(with image: ImageConfig) throws(Failure) {
        config.User = config.User.flatMap { $0.isEmpty ? nil : $0 } ?? image.user
        config.WorkingDir = config.WorkingDir.flatMap { $0.isEmpty ? nil : $0 } ?? image.workingDirectory
        config.StopSignal =
            config.StopSignal.flatMap { $0.isEmpty ? nil : $0 } ?? (image.stopSignal.isEmpty ? nil : image.stopSignal)
        // Docker's client refuses `--userns auto`.
        if let mode = config.Labels?[UserNamespace.label], (HostConfig?.UsernsMode ?? "").isEmpty {
            var host = HostConfig ?? Docker.HostConfig()
            host.UsernsMode = mode
            HostConfig = host
        }
        // A committed image has the guards of its container, which were meant for other networks and ports.
        let inherited = image.labels.filter { !ClusterModel.ContainerSpec.isGuard($0) && $0.key != UserNamespace.label }
        config.Labels = inherited.merging(config.Labels ?? [:]) { $1 }
        for port in image.exposedPorts { config.ExposedPorts = (config.ExposedPorts ?? [:]).adding(port) }
        // The runtime's own mounts confine the container, so an image must not replace them.
        for target in image.volumes where target.hasPrefix("/") && !ContainerPlan.isOfRuntime(target.pathNames) {
            config.Volumes = (config.Volumes ?? [:]).adding(target)
        }
        let own = config.Env ?? []
        let names = Set(own.map { $0.prefix { $0 != "=" } })
        config.Env = own + image.environment.filter { !names.contains($0.prefix { $0 != "=" }) }
        completeCommand(with: image)
        if let check = image.healthcheck { completeHealthcheck(with: check) }
        let words = (config.Entrypoint?.list ?? []) + (config.Cmd?.list ?? [])
        guard words.first?.isEmpty == false else {
            throw Failure(.invalidArgument, "no command specified: neither the request nor the image contains one")
        }
    }

    /// Stores the effective log settings with the container, so that changed node defaults only affect later
    /// containers.
    mutating func complete(with logs: LogDefaults) {
        let own = HostConfig?.LogConfig
        let driver = logs.driver(named: own?.driver.flatMap { $0.isEmpty ? nil : $0 }, options: own?.Config ?? [:])
        var host = HostConfig ?? Docker.HostConfig()
        host.LogConfig = Docker.LogConfig(driver: driver.name, Config: driver.options)
        HostConfig = host
    }

    /// An entrypoint in the request also discards the image's command. `[""]` clears the entrypoint without setting a
    /// new one.
    private mutating func completeCommand(with image: ImageConfig) {
        if config.Entrypoint?.list.isEmpty ?? true {
            if config.Cmd?.list.isEmpty ?? true, !image.command.isEmpty { config.Cmd = Docker.Words(image.command) }
            if config.Entrypoint == nil, !image.entrypoint.isEmpty {
                config.Entrypoint = Docker.Words(image.entrypoint)
            }
        }
        if config.Entrypoint?.list == [""] { config.Entrypoint = nil }
    }

    private mutating func completeHealthcheck(with image: ImageHealthcheck) {
        var check = config.Healthcheck ?? Docker.HealthConfig()
        func value(_ own: Int64?, _ other: Duration?) -> Int64? {
            own.flatMap { $0 == 0 ? nil : $0 } ?? other?.wholeNanoseconds
        }
        if check.Test?.isEmpty ?? true { check.Test = image.test }
        check.Interval = value(check.Interval, image.interval)
        check.Timeout = value(check.Timeout, image.timeout)
        check.StartPeriod = value(check.StartPeriod, image.startPeriod)
        check.StartInterval = value(check.StartInterval, image.startInterval)
        check.Retries = check.Retries.flatMap { $0 == 0 ? nil : $0 } ?? image.retries
        config.Healthcheck = check
    }
}

extension [String: Docker.Empty] {
    fileprivate func adding(_ key: String) -> Self { merging([key: Docker.Empty()]) { own, _ in own } }
}
