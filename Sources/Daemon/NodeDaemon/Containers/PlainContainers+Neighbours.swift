import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import LaunchProtocol
import Primitives
import WorkerNode

/// Sharing namespaces with other containers, plain or of tasks.
extension PlainContainers {
    /// Finds a plain or task container by id, name or id prefix.
    func findAny(_ name: String) throws(Failure) -> NodeContainers.Found {
        let own = engine.all.map(\.record)
        let others = tasks.containers
        let entries =
            own.map { ContainerNames.Entry(id: $0.id.description, names: [$0.name]) } + others.map(\.entry)
        let place = try ContainerNames.find(name, in: entries)
        return place < own.count ? .plain(own[place].id) : .task(others[place - own.count])
    }

    /// The containers whose namespaces this one shares.
    func neighbours(of definition: Docker.ContainerCreate, mustRun: Bool = true) throws -> Neighbours {
        let host = definition.HostConfig
        var neighbours: Neighbours = [:]
        for mode in [host?.NetworkMode, host?.PidMode, host?.IpcMode] {
            guard let name = mode.flatMap(ContainerNamespaces.container) else { continue }
            let neighbour = neighbour(try findAny(name))
            if neighbour.pid == 0, mustRun {
                throw Failure(
                    .conflict, "cannot join the namespace of a non running container: \(name): start it first")
            }
            neighbours[name] = neighbour
        }
        return neighbours
    }

    /// The environment variables and /etc/hosts lines for the container's links.
    func links(of container: StoredContainer) async throws -> (variables: [String], hosts: [String]) {
        let host = container.definition.HostConfig
        guard let texts = host?.Links, !texts.isEmpty, let id = ContainerID(container.id),
            ["", "default", NetworkDefinition.bridgeName].contains(host?.NetworkMode ?? "")
        else { return ([], []) }
        let links = try await maker.networks.bridgeLinks(of: id.task, texts)
        let variables = links.flatMap { link in
            let config = ContainerID(link.id).flatMap { kept[$0]?.definition.config }
            return config.map { link.variables(for: container.name, $0) } ?? []
        }
        return (variables, links.map(\.hostsLine))
    }

    private func neighbour(_ found: NodeContainers.Found) -> Neighbour {
        switch found {
        case .plain(let id):
            let hostname = kept[id]?.definition.config.Hostname ?? ""
            return Neighbour(
                pid: running[id]?.pid ?? 0, hostname: hostname.isEmpty ? String(id.description.prefix(12)) : hostname,
                files: maker.runtime.folder(of: id.description) + "/etc")
        case .task(let container):
            let hostname = container.record.task.spec.container.hostname
            return Neighbour(
                pid: (try? container.process().pid) ?? 0,
                hostname: hostname.isEmpty ? String(container.id.prefix(12)) : hostname,
                files: container.tasks.folder(of: container.record.task.id) + "/etc")
        }
    }

    /// Replaces the names in `container:NAME` modes with ids, which survive a rename.
    func pinNeighbours(of definition: inout Docker.ContainerCreate) throws(Failure) {
        for mode in [\Docker.HostConfig.NetworkMode, \.PidMode, \.IpcMode] {
            guard let name = definition.HostConfig?[keyPath: mode].flatMap(ContainerNamespaces.container) else {
                continue
            }
            definition.HostConfig?[keyPath: mode] = "container:\(try findAny(name).id)"
        }
    }
}
