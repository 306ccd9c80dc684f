import ClusterModel
import DockerSchema
import NodeNetwork
import Primitives

extension NetworkTable {
    var locals: [LocalNetwork] { sorted.compactMap(\.local) }
    /// The LAN settings, by name of the config-only network.
    var lans: [String: ParentLAN] {
        Dictionary(sorted.compactMap { network in network.lan.map { (network.name, $0) } }) { first, _ in first }
    }

    /// The interfaces of a container whose addresses are allocated.
    func place(_ task: ClusterTask, _ member: NetworkMember) -> LocalContainer {
        let exit = exit(of: member)
        let endpoints = member.endpoints.compactMap { endpoint -> LocalEndpoint? in
            guard let network = networks[endpoint.network], network.addresses != nil, let address = endpoint.ipv4,
                let mac = member.mac(at: endpoint)
            else { return nil }
            return LocalEndpoint(
                network: network.networkID, interface: member.interface(at: endpoint), address: address, mac: mac,
                names: member.names(at: endpoint), isExit: network.id == exit,
                givenIPv6: network.dualSubnet == nil ? nil : endpoint.askedIPv6,
                parameters: endpoint.settings.parameters(of: member.interface(at: endpoint)) ?? [])
        }
        return LocalContainer(task: task, endpoints: endpoints, links: member.allLinks)
    }

    /// The network for the default route: highest priority first, then by name.
    private func exit(of member: NetworkMember) -> String? {
        let outward = member.endpoints.compactMap { endpoint -> (priority: Int, name: String, id: String)? in
            guard let network = networks[endpoint.network], network.addresses != nil, !network.isInternal else {
                return nil
            }
            return (-(endpoint.settings.GwPriority ?? 0), network.name, network.id)
        }
        return outward.min { ($0.priority, $0.name) < ($1.priority, $1.name) }?.id
    }

    /// Whether the container's published ports are reachable, which needs a network that is neither internal nor
    /// macvlan.
    func hasReachablePorts(to container: TaskID) -> Bool {
        let own = (members[container]?.endpoints ?? []).compactMap { networks[$0.network] }
        return own.contains { network in
            [.bridge, .overlay].contains(network.kind) && !network.isInternal
                && network.options[NetworkSpec.configurationOption] == nil
        }
    }

    // MARK: Docker's representation

    /// The container's endpoints by network name.
    func endpoints(of container: TaskID) -> [String: Docker.EndpointSettings] {
        guard let member = members[container] else { return [:] }
        var found: [String: Docker.EndpointSettings] = [:]
        for endpoint in member.endpoints {
            guard let network = networks[endpoint.network] else { continue }
            found[network.name] = shown(endpoint, member, network, isRunning: running.contains(container))
        }
        return found
    }

    private func shown(
        _ endpoint: NetworkMember.Endpoint, _ member: NetworkMember, _ network: NetworkDefinition, isRunning: Bool
    ) -> Docker.EndpointSettings {
        var shown = endpoint.settings
        shown.NetworkID = network.id
        let isAddressed = isRunning && network.addresses != nil
        shown.EndpointID = isRunning ? member.endpointID(in: network.id) : ""
        shown.Gateway = isAddressed && !network.isInternal ? network.addresses?.gateway.description : ""
        shown.IPAddress = isAddressed ? endpoint.address : ""
        shown.IPPrefixLen = isAddressed ? network.addresses.map { Int($0.subnet.prefixLength) } : 0
        shown.MacAddress = isAddressed ? member.mac(at: endpoint)?.description : endpoint.settings.MacAddress ?? ""
        (shown.IPv6Gateway, shown.GlobalIPv6Address, shown.GlobalIPv6PrefixLen) = ("", "", 0)
        if isAddressed {
            shown.showIPv6(
                endpoint.ipv6(in: network.dualSubnet), in: network.dualSubnet,
                gateway: network.isInternal ? nil : network.addresses?.gateway)
        }
        if [.bridge, .macvlan, .overlay].contains(network.kind), !network.isPredefined {
            // Compose recreates an endpoint whose aliases lack the short id.
            let aliases = endpoint.settings.Aliases ?? []
            shown.Aliases = aliases.contains(member.shortID) ? aliases : aliases + [member.shortID]
            shown.DNSNames = member.names(at: endpoint)
        }
        return shown
    }

    /// A network with its running containers.
    func shown(_ network: NetworkDefinition) -> Docker.Network {
        var shown = network.docker
        shown.Options[NetworkSpec.ipv6Option] = nil
        if let configuration = network.options[NetworkSpec.configurationOption] {
            shown.Driver = NetworkDefinition.Kind.macvlan.rawValue
            shown.ConfigFrom = Docker.ConfigSource(Network: configuration)
            shown.Options[NetworkSpec.configurationOption] = nil
        }
        for (container, member) in members(of: network.id) where running.contains(container) {
            guard let endpoint = member.endpoints.first(where: { $0.network == network.id }) else { continue }
            let length = network.addresses.map { "/\($0.subnet.prefixLength)" } ?? ""
            shown.Containers[member.id] = Docker.NetworkMember(
                Name: member.name, EndpointID: member.endpointID(in: network.id),
                MacAddress: member.mac(at: endpoint)?.description ?? "",
                IPv4Address: endpoint.address.map { $0 + length } ?? "",
                IPv6Address: endpoint.ipv6(in: network.dualSubnet).map { address in
                    "\(address)/\(network.dualSubnet?.ipv6.prefixLength ?? 0)"
                } ?? "")
        }
        return shown
    }
}
