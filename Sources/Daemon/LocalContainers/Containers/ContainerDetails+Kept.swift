import AgentCore
import ClusterModel
import ContainerAPI
import ContainerRuntime
import DockerSchema
import EnginePorts
import LaunchProtocol
import LinuxSystem
import NodeNetwork
import Primitives
import VolumeStore
import WorkerNode

extension PlainContainers {
    /// All plain containers, newest first.
    func details() async -> [ContainerDetails] {
        var result: [ContainerDetails] = []
        for container in engine.all.sorted(by: { ($1.record.created, $0.record.id) < ($0.record.created, $1.record.id) }
        ) {
            if let details = await details(container) { result.append(details) }
        }
        return result
    }

    var phases: [ContainerState.Phase] { engine.all.filter { kept[$0.record.id] != nil }.map { state(of: $0).phase } }

    func details(_ id: ContainerID) async throws -> ContainerDetails {
        guard let container = engine[id], let details = await details(container) else {
            throw ContainerNames.unknown("\(id)")
        }
        return details
    }

    private func details(_ container: PlainContainer) async -> ContainerDetails? {
        let id = container.record.id
        guard let kept = kept[id] else { return nil }
        var definition = kept.definition
        if definition.config.Hostname?.isEmpty ?? true { definition.config.Hostname = String(kept.id.prefix(12)) }
        definition.nameHiddenPaths()
        var details = ContainerDetails(
            id: kept.id, name: container.record.name, created: container.record.created, definition: definition,
            state: state(of: container))
        details.imageID = kept.image
        details.command = (definition.config.Entrypoint?.list ?? []) + (definition.config.Cmd?.list ?? [])
        details.restartCount = container.record.restarts
        // The definition was validated at creation, so errors are ignored.
        details.mounts = (try? maker.task(kept)).map { ContainerMount.all(of: $0, in: maker.volumes) } ?? []
        for (target, image) in kept.mountedImages ?? [:] {
            for index in details.mounts.indices where details.mounts[index].target == target {
                details.mounts[index].imageID = image
            }
        }
        details.networks = await maker.networks.endpoints(of: id.task)
        if let process = running[id], await process.hasRunOutOfMemory { details.state.wasOutOfMemory = true }
        if running[id] != nil, await maker.networks.hasReachablePorts(to: id.task) {
            details.ports = ContainerDetails.ports(kept.ports.map(\.config), hasIPv6: NodeNetwork.hasIPv6)
        }
        details.logPath = maker.runtime.folder(of: kept.id) + "/container-json.log"
        if container.record.startedAt != nil { details.filesFolder = maker.runtime.folder(of: kept.id) + "/etc" }
        return details
    }

    private func state(of container: PlainContainer) -> ContainerState {
        let record = container.record
        let phase: ContainerState.Phase =
            switch container.phase {
            case .starting where !container.isStartedByUser && record.startedAt != nil: .restarting
            case .resting, .starting: record.startedAt == nil ? .created : .exited
            case .running, .stopping: container.isPaused ? .paused : .running
            case .waiting: .restarting
            case .removing: container.isRemovalFailing ? .dead : .removing
            }
        var state = ContainerState(
            phase: phase, pid: running[record.id]?.pid ?? 0, startedAt: record.startedAt,
            finishedAt: record.end?.finishedAt)
        if running[record.id] == nil, let end = record.end {
            state.exitCode = end.code
            state.error = end.error
            state.wasOutOfMemory = end.wasOutOfMemory
        }
        state.health = health(of: record.id)
        return state
    }

    /// Returns nil if the container has never had a health check.
    func health(of id: ContainerID) -> Docker.Health? {
        let last = kept[id]?.health
        guard let health = engine[id]?.health else { return last }
        return Docker.Health(health, log: last?.Log ?? [])
    }
}

extension ContainerDetails {
    /// Port bindings in Docker's format, keyed like `80/tcp`. A port bound to all addresses has an IPv4 and an IPv6
    /// entry.
    static func ports(_ published: [PortConfig], hasIPv6: Bool) -> [String: [Docker.PortBinding]] {
        Dictionary(grouping: published) { "\($0.targetPort)/\($0.protocol.dockerName)" }.mapValues { ports in
            ports.flatMap { port in
                let all = hasIPv6 && port.protocol != .sctp ? ["0.0.0.0", "::"] : ["0.0.0.0"]
                return (port.binding?.text.map { [$0] } ?? all).map {
                    Docker.PortBinding(HostIp: $0, HostPort: String(port.publishedPort))
                }
            }
        }
    }
}

extension Docker.ContainerCreate {
    /// Fills in the default masked and read-only paths, unless the request sets them or the container is privileged.
    mutating func nameHiddenPaths() {
        var host = HostConfig ?? Docker.HostConfig()
        guard host.Privileged != true else { return }
        host.MaskedPaths = host.MaskedPaths ?? ContainerDefaults.maskedPaths
        host.ReadonlyPaths = host.ReadonlyPaths ?? ContainerDefaults.readOnlyPaths
        HostConfig = host
    }
}

extension ContainerMount {
    static func all(of task: ClusterTask, in volumes: NodeVolumes) -> [ContainerMount] {
        task.spec.container.mounts.map { mount in
            switch mount.source {
            case .bind(let path, let propagation, _):
                return ContainerMount(
                    kind: "bind", source: path, target: mount.target, isReadOnly: mount.readOnly,
                    propagation: volumes.propagation(propagation, ofBind: path).dockerName)
            case .volume(_, _, let definition):
                let name = volumes.name(of: mount, task: task.id) ?? ""
                var volume = ContainerMount(
                    kind: "volume", name: name, source: volumes.folder(of: name),
                    target: mount.target, isReadOnly: mount.readOnly)
                volume.driver = volumes.driver(of: name) ?? definition.driverName
                volume.subpath = mount.subpath
                return volume
            case .tmpfs:
                return ContainerMount(kind: "tmpfs", source: "", target: mount.target, isReadOnly: mount.readOnly)
            case .image(let name):
                var image = ContainerMount(kind: "image", source: name, target: mount.target, isReadOnly: true)
                image.subpath = mount.subpath
                return image
            }
        }
    }
}
