import DockerSchema
import HummingbirdCore
import Primitives

extension EngineAPI {
    func containerInspect(_ name: String, _ exchange: Exchange) async throws -> Response {
        let details = try await containers.container(name)
        var container = Docker.Container(details)
        if exchange.query.flag("size") {
            let sizes = try await files.sizes(of: details.id)
            container.SizeRw = sizes.writtenBytes
            container.SizeRootFs = sizes.totalBytes
        }
        return try Reply.json(try JSONValue(encoding: container).completed(with: container.defaultsWithNetworks))
    }
}

extension Docker.Container {
    init(_ container: ContainerDetails) {
        self.init(
            Id: container.id, Name: "/" + container.name, Created: container.created.rfc3339,
            State: Docker.ContainerState(container.state))
        Path = container.command.first ?? ""
        Args = Array(container.command.dropFirst())
        Image = container.imageID
        LogPath = container.logPath
        ExecIDs = container.execs.isEmpty ? nil : container.execs
        RestartCount = container.restartCount
        HostConfig = (container.definition.HostConfig ?? Docker.HostConfig()).withoutBlanks
        Mounts = container.mounts.map { Docker.MountPoint($0) }
        Config = container.definition.config
        if Config.Hostname?.isEmpty ?? true { Config.Hostname = String(container.id.prefix(12)) }
        NetworkSettings.Ports = container.allPorts
        NetworkSettings.Networks = container.networks
        if let main = container.networks["bridge"] {
            NetworkSettings.EndpointID = main.EndpointID ?? ""
            NetworkSettings.Gateway = main.Gateway ?? ""
            NetworkSettings.IPAddress = main.IPAddress ?? ""
            NetworkSettings.IPPrefixLen = main.IPPrefixLen ?? 0
            NetworkSettings.MacAddress = main.MacAddress ?? ""
            NetworkSettings.GlobalIPv6Address = main.GlobalIPv6Address ?? ""
            NetworkSettings.GlobalIPv6PrefixLen = main.GlobalIPv6PrefixLen ?? 0
            NetworkSettings.IPv6Gateway = main.IPv6Gateway ?? ""
        }
    }
}

extension Docker.ContainerState {
    init(_ state: ContainerState) {
        self.init(Status: state.phase.rawValue)
        Running = state.isActive
        Paused = state.phase == .paused
        Restarting = state.phase == .restarting
        Dead = state.phase == .dead
        OOMKilled = state.wasOutOfMemory
        Pid = state.pid
        ExitCode = state.exitCode
        Error = state.error
        StartedAt = state.startedAt?.rfc3339 ?? Docker.ContainerState.never
        FinishedAt = state.finishedAt?.rfc3339 ?? Docker.ContainerState.never
        Health = state.health
        Ready = state.isReady
    }
}

extension Docker.HostConfig {
    /// The configuration as sent, without the empty values that mean "default". ``Docker/Container/defaults`` fills
    /// those in.
    fileprivate var withoutBlanks: Docker.HostConfig {
        func filled(_ text: String?) -> String? { text.flatMap { $0.isEmpty ? nil : $0 } }
        var config = self
        config.NetworkMode = filled(NetworkMode)
        config.LogConfig?.driver = filled(LogConfig?.driver)
        config.RestartPolicy?.Name = filled(RestartPolicy?.Name)
        config.IpcMode = filled(IpcMode)
        config.CgroupnsMode = filled(CgroupnsMode)
        config.Runtime = filled(Runtime)
        if ShmSize == 0 { config.ShmSize = nil }
        return config
    }
}
