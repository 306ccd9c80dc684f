import DockerSchema
import EnginePorts
import ImageBuild
import ImageStore
import Primitives

extension ImageConfig {
    /// The configuration of an image committed from a container: the container's, overridden by the request.
    init(committing container: Docker.ContainerConfig, _ request: CommitRequest) throws(Failure) {
        let running = ImageConfig(container)
        self = request.definition.map { ImageConfig($0) } ?? running
        try apply(instructions: request.changes)
        if request.definition != nil { complete(with: running) }
        author = request.author
    }

    /// Copies the container settings that also exist in an image configuration.
    init(_ config: Docker.ContainerConfig) {
        self.init()
        user = config.User ?? ""
        workingDirectory = config.WorkingDir ?? ""
        environment = config.Env ?? []
        entrypoint = config.Entrypoint?.list ?? []
        command = config.Cmd?.list ?? []
        stopSignal = config.StopSignal ?? ""
        exposedPorts = (config.ExposedPorts ?? [:]).keys.sorted()
        volumes = (config.Volumes ?? [:]).keys.sorted()
        labels = config.Labels ?? [:]
        healthcheck = config.Healthcheck.map { check in
            func duration(_ nanoseconds: Int64?) -> Duration? {
                nanoseconds.flatMap { $0 > 0 ? .nanoseconds($0) : nil }
            }
            return ImageHealthcheck(
                test: check.Test ?? [], interval: duration(check.Interval), timeout: duration(check.Timeout),
                startPeriod: duration(check.StartPeriod), startInterval: duration(check.StartInterval),
                retries: check.Retries.flatMap { $0 > 0 ? $0 : nil })
        }
    }
}
