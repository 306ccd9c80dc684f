import ClusterModel
import ClusterState
import ContainerAPI
import Crypto
import DockerSchema
import EngineCore
import EnginePorts
import FoundationEssentials
import Primitives

/// The members of a network.
extension NodeAPI {
    /// Adds this node's tasks to the containers of a predefined network, or of a cluster network as a worker sees it.
    func withTasks(_ network: Docker.Network) async throws -> Docker.Network {
        let isCluster = network.Scope == "swarm"
        guard isCluster || Docker.predefinedNetworks.contains(network.Name) else { return network }
        let length = network.IPAM.Config?.first?.Subnet?.drop { $0 != "/" } ?? ""
        var shown = network
        for container in try await containers.containers() where container.isTask && container.state.isActive {
            guard let place = container.networks[network.Name] else { continue }
            shown.Containers[container.id] = Docker.NetworkMember(
                Name: container.name, EndpointID: place.EndpointID ?? "", MacAddress: place.MacAddress ?? "",
                IPv4Address: place.IPAddress.flatMap { $0.isEmpty ? nil : $0 + length } ?? "")
        }
        return shown
    }

    /// Inspects a cluster network, with this node's containers in it.
    ///
    /// - Parameters:
    ///   - isAsked: the client asked for the swarm scope explicitly, which fails unless this node is a manager.
    ///   - isVerbose: include the services and the containers' names of all nodes.
    func overlay(_ name: String, isAsked: Bool, isVerbose: Bool) async throws -> Docker.Network {
        let known = isAsked ? try await managerTables() : try await clusterTables()
        guard let tables = known else { throw Failure(.notFound, "network \(name) not found") }
        if let predefined = Lookup.predefinedNetwork(name, in: tables) { return Docker.Network(predefined) }
        let network = try Lookup.network(name, in: tables)
        var shown = Docker.Network(network)
        let length = network.allocation?.subnet.prefixLength ?? 32
        let node = await cluster.membership().nodeID
        let places = tables.places(in: network.id)
        for (task, place) in places where task.nodeID == node {
            guard let container = task.status.container?.containerID else { continue }
            shown.Containers[container] = Docker.NetworkMember(
                Name: task.name, EndpointID: ContainerDetails.endpointID(of: container, in: shown.Id),
                MacAddress: place.mac.description,
                IPv4Address: "\(place.address)/\(length)",
                IPv6Address: network.dualSubnet?.place(of: place.address) ?? "")
        }
        let own = try await networks.networks().first { $0.Id == shown.Id }?.Containers ?? [:]
        shown.Containers.merge(own) { $1 }
        shown.Peers = tables.peers(in: network.id, with: places.map(\.task))
        if isVerbose {
            shown.Services = tables.services(in: network)
            let names = tables.nodes.sorted.flatMap(\.attachments).filter { $0.network == network.id }.flatMap(\.names)
            if !names.isEmpty { shown.ContainerNames = Set(names).sorted() }
        }
        return shown
    }

    /// Rejects network changes to a task's container. Its networks come from its service, so the next task would lose
    /// the change.
    func refuseTask(_ name: String, for network: String) async throws {
        // If the container is not found, the connect or disconnect call reports that.
        guard let details = try? await containers.container(name), details.isTask else { return }
        let service = details.definition.config.Labels?["com.docker.swarm.service.name"] ?? "SERVICE"
        throw Failure(
            .permissionDenied,
            "container \(details.name) belongs to a service: use `docker service update --network-add \(network) \(service)` or "
                + "--network-rm")
    }

    /// Rejects a container that shares another's network namespace, because the interface would be added there.
    func rejectSharedNetworkNamespace(_ name: String) async throws {
        do {
            guard try await containers.container(name).networkMode.hasPrefix("container:") else { return }
        } catch let failure as Failure where failure.code == .notFound {
            // The connect call reports the missing container.
            return
        }
        throw Failure(
            .invalidArgument,
            "container sharing network namespace with another container or host cannot be connected to any other network"
        )
    }
}

extension ClusterTables {
    /// The tasks that run in a network.
    fileprivate func places(in network: NetworkID) -> [(task: ClusterTask, place: NetworkAttachment)] {
        runningTasks(in: network).compactMap { task in
            task.networks.first { $0.network == network }.map { (task, $0) }
        }
    }

    /// The nodes that have a task or plain container in the network.
    fileprivate func peers(in network: NetworkID, with tasks: [ClusterTask]) -> [Docker.NetworkPeer] {
        let taskNodes = Set(tasks.compactMap(\.nodeID))
        return nodes.sorted.filter { node in
            taskNodes.contains(node.id)
                || node.attachments.contains { $0.network == network && $0.address != nil }
        }.map { Docker.NetworkPeer(Name: $0.hostname, IP: $0.status.address) }
    }
}
