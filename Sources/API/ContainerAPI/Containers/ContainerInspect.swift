import Access
import ClusterModel
import ClusterState
package import DockerSchema
import EngineCore
package import EnginePorts
import HummingbirdCore
import Primitives

extension ContainerAPI {
    func containerInspect(_ name: String, _ exchange: Exchange) async throws -> Response {
        let found = try await containers.container(name)
        guard let details = shown(found) else {
            throw refuse(.outline, of: found.task?.stack, "GET /containers/\(name)/json")
        }
        var container = Docker.Container(details)
        if !exchange.target.isOlder(thanMinor: 45) { container.removeIDFromAliases() }
        if exchange.query.flag("service-ports") { container.addServicePorts(of: details) }
        if exchange.query.flag("size") {
            let sizes = try await files.sizes(of: found)
            container.SizeRw = sizes.writtenBytes
            container.SizeRootFs = sizes.totalBytes
        }
        let json = try JSONValue(encoding: container).completed(with: details.hostPaths)
            .completed(with: container.defaultsWithNetworks)
        guard let task = details.task, name == task.id.description, case .object(let own) = json,
            case .object(let added) = try await taskJSON(task)
        else { return try Reply.json(json) }
        // `docker inspect TASK` takes the first answer, and asks for a container first, as `exec` and `logs` do.
        return try Reply.json(JSONValue.object(own.merging(added) { own, _ in own }))
    }

    /// A task as the managers have it, or else as its node does.
    private func taskJSON(_ task: ClusterTask) async throws -> JSONValue {
        let membership = await cluster.membership()
        let tables = membership.isManager ? try? await tablesWithTimeout() : nil
        var task = tables?.tasks[task.id] ?? task
        if !caller.rights.mayDeploy(task.stack) { task = task.outline(in: tables) }
        return try JSONValue(encoding: Docker.Task(task) { tables?.networks[$0] })
    }
}

extension ContainerDetails {
    /// The fields that lead to the container's generated files and to its network namespace, as for `nsenter --net=`.
    fileprivate var hostPaths: JSONValue {
        func path(_ name: String) -> JSONValue { .string(filesFolder.map { "\($0)/\(name)" } ?? "") }
        let namespace = JSONValue.string(state.pid > 0 ? "/proc/\(state.pid)/ns/net" : "")
        return [
            "HostsPath": path("hosts"), "HostnamePath": path("hostname"), "ResolvConfPath": path("resolv.conf"),
            "NetworkSettings": ["SandboxKey": namespace],
        ]
    }
}

extension Docker.Container {
    /// Adds the ports that a task's service publishes by ingress. Docker's own answer lacks them.
    package mutating func addServicePorts(of container: ContainerDetails) {
        for port in container.task?.ports ?? [] where port.mode == .ingress && container.state.isActive {
            let name = "\(port.targetPort)/\(port.protocol.dockerName)"
            let binding = Docker.PortBinding(HostIp: port.binding?.text ?? "0.0.0.0", HostPort: "\(port.publishedPort)")
            let known: [Docker.PortBinding] = (NetworkSettings.Ports[name] ?? nil) ?? []
            NetworkSettings.Ports[name] = known + [binding]
        }
    }

    package init(_ container: ContainerDetails) {
        self.init(
            Id: container.id, Name: "/" + container.name, Created: container.created.rfc3339,
            State: Docker.ContainerState(container.state))
        Path = container.command.first ?? ""
        Args = Array(container.command.dropFirst())
        Image = container.imageID
        AppArmorProfile = container.appArmorProfile
        LogPath = container.logPath
        ExecIDs = container.execs.isEmpty ? nil : container.execs
        RestartCount = container.restartCount
        HostConfig = (container.definition.HostConfig ?? Docker.HostConfig()).withoutBlanks
        HostConfig.Links = HostConfig.shownLinks(of: container.name)
        Mounts = container.mounts.map { Docker.MountPoint($0) }
        Config = container.definition.config
        if Config.Hostname?.isEmpty ?? true { Config.Hostname = OwnHostLines.hostname(ofContainer: container.id) }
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

    /// Since API 1.45 the short id is in `DNSNames` only. Tools copy `Aliases` to the container that replaces this one.
    mutating func removeIDFromAliases() {
        let shortID = String(Id.prefix(12))
        for (network, endpoint) in NetworkSettings.Networks {
            NetworkSettings.Networks[network]?.Aliases = endpoint.Aliases?.filter { $0 != shortID }
        }
    }
}

extension Docker.ContainerState {
    package init(_ state: ContainerState) {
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
    /// The links in the form that Docker reports on its `bridge`: `/db:/web/sql`.
    func shownLinks(of container: String) -> [String]? {
        guard ["", "default", "bridge"].contains(NetworkMode ?? "") else { return Links }
        return Links?.map { link in
            let names = link.split(separator: ":").compactMap { $0.split(separator: "/").last }
            guard let target = names.first, let alias = names.last else { return link }
            return "/\(target):/\(container)/\(alias)"
        }
    }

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
