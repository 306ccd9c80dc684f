import ClusterModel
import DockerSchema
import Primitives

/// Cluster networks, whose addresses the managers allocate.
extension NetworkTable {
    /// A container's attachments to cluster networks.
    func clusterPlaces(of container: TaskID) -> [ContainerAttachment] {
        guard let member = members[container] else { return [] }
        return member.endpoints.compactMap { endpoint in
            guard let network = networks[endpoint.network], network.kind == .overlay else { return nil }
            return ContainerAttachment(
                container: container, network: network.networkID, names: member.names(at: endpoint),
                asked: endpoint.asked)
        }
    }

    /// Like ``clusterPlaces(of:)``, with the addresses that the running container has.
    func heldClusterPlaces(of container: TaskID) -> [ContainerAttachment] {
        clusterPlaces(of: container).map { place in
            var place = place
            let endpoint = members[container]?.endpoints.first { networks[$0.network]?.networkID == place.network }
            if let address = endpoint?.ipv4 { (place.asked, place.outcome) = (address, .given(address)) }
            return place
        }
    }

    mutating func take(_ places: [ContainerAttachment], for container: TaskID) throws(Failure) {
        var member = try member(container)
        for index in member.endpoints.indices {
            let network = networks[member.endpoints[index].network]?.networkID
            guard let address = places.first(where: { $0.network == network })?.address else { continue }
            member.endpoints[index].address = address.description
        }
        members[container] = member
    }

    func overlays(of container: TaskID) -> [NetworkDefinition] {
        (members[container]?.endpoints ?? []).compactMap { networks[$0.network] }.filter { $0.kind == .overlay }
    }

    /// Moves a stopped container's endpoint to another network.
    mutating func move(_ container: TaskID, from old: String, to new: String) {
        guard var member = members[container],
            let index = member.endpoints.firstIndex(where: { $0.network == old })
        else { return }
        member.endpoints[index].network = new
        member.endpoints[index].address = member.endpoints[index].asked?.description
        members[container] = member
    }

    /// Cluster networks that no container is connected to.
    var unusedOverlays: [NetworkDefinition] {
        let used = Set(members.values.flatMap { $0.endpoints.map(\.network) })
        return sorted.filter { $0.kind == .overlay && !used.contains($0.id) }
    }

    /// The network names in a definition that are not local networks.
    func foreignNetworks(of definition: Docker.ContainerCreate) -> [String] {
        let mode = definition.HostConfig?.NetworkMode ?? ""
        if mode.hasPrefix("container:") || definition.config.NetworkDisabled == true { return [] }
        let named = [mode] + (definition.NetworkingConfig?.EndpointsConfig ?? [:]).keys.sorted()
        return named.filter(isForeign)
    }

    func isForeign(_ text: String) -> Bool {
        if text.isEmpty || text == "default" { return false }
        return !networks.values.contains { $0.kind != .overlay && ($0.id == text || $0.name == text) }
    }
}

extension NetworkDefinition {
    /// Converts a cluster network. Returns nil if it has no subnet yet.
    init?(overlay network: ClusterModel.Network) {
        guard let allocation = network.allocation else { return nil }
        self.init(
            id: network.id.description, name: network.spec.name, created: network.meta.createdAt, kind: .overlay,
            addresses: Addresses(
                subnet: allocation.subnet, range: network.spec.range, gateway: allocation.gateway,
                reserved: network.spec.reserved),
            isInternal: network.spec.isInternal, isAttachable: true,
            options: network.spec.driverOptions.filter {
                [NetworkSpec.ipv6Option, NetworkSpec.configurationOption].contains($0.key)
            },
            labels: network.spec.labels)
    }
}
