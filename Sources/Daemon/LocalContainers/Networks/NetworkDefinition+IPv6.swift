import ClusterModel
import DockerSchema
import NodeNetwork
package import Primitives

/// IPv6 in local networks.
extension NetworkDefinition {
    /// - Parameters:
    ///   - addresses: the requested IPv4 addresses.
    ///   - taken: subnets that must not be overlapped, with their owners.
    mutating func takeIPv6(
        _ request: Docker.NetworkCreate, beside addresses: GivenAddresses,
        besides taken: [(subnet: IPv6Network, owner: String)]
    ) throws(Failure) {
        let mtu = NetworkOption.mtu.value(in: options).flatMap { UInt16($0) }
        guard let asked = try GivenIPv6(request, mtu: mtu, beside: addresses) else { return }
        if asked.subnet == nil, kind != .bridge {
            throw Failure(.invalidArgument, "EnableIPv6: the subnet of IPv6 of the LAN is needed, too (--subnet)")
        }
        // The network id is random, so a subnet derived from it is unique.
        guard let subnet = asked.subnet ?? IPv6Network.unique(networkID.value) else { return }
        if let other = taken.first(where: { $0.subnet.overlaps(subnet) }) {
            throw Failure.overlap(of: subnet, other.subnet, other.owner)
        }
        options[NetworkSpec.ipv6Option] = subnet.description
    }

    /// Throws if the subnet would cover one of the host's IPv6 routes. A subnet inside a larger route is allowed,
    /// because that is how prefixes routed to the host are used.
    func checkIPv6Routes() throws(Failure) {
        // A macvlan network shares the host's subnet.
        guard kind == .bridge, let subnet = dualSubnet?.ipv6 else { return }
        let lost = try NodeNetwork.hostIPv6Subnets().first {
            $0.prefixLength >= subnet.prefixLength && subnet.contains($0.address)
        }
        if let lost { throw Failure.overlap(of: subnet, lost, "a route of this machine") }
    }

    /// - Throws: ``Failure`` if a container cannot have the requested address.
    func checkIPv6(_ addresses: Docker.EndpointAddresses?) throws(Failure) {
        if addresses?.LinkLocalIPs?.isEmpty == false {
            throw Failure(.unimplemented, "IPAMConfig: link-local addresses are not supported")
        }
        guard let text = addresses?.IPv6Address, !text.isEmpty else { return }
        if kind == .overlay {
            throw Failure(
                .unimplemented, "IPv6Address: in the overlay \(name) it follows from the IPv4 address: ask for that")
        }
        guard let subnet = dualSubnet, let address = IPv6Address(text), subnet.ipv6.contains(address),
            address != subnet.ipv6.address
        else {
            throw Failure(
                .invalidArgument,
                "no configured subnet contains IP address \(text): network \(name) has "
                    + (dualSubnet?.ipv6.description ?? "no IPv6 (--ipv6)"))
        }
        guard address != self.addresses.map({ subnet.address(of: $0.gateway) }) else {
            throw Failure(.invalidArgument, "IPv6Address: \(text) is the gateway of network \(name)")
        }
    }
}

extension NetworkDefinition {
    /// The default IPv6 subnet of Docker's `bridge`. It is the same on every machine, because it is not visible from
    /// outside.
    package static let bridgeIPv6 = IPv6Network.unique(predefined(bridgeName, .bridge).networkID.value)
}

extension NetworkTable {
    /// Sets or removes the IPv6 subnet of Docker's `bridge`.
    ///
    /// - Returns: the bridge, if it changed.
    /// - Throws: ``Failure`` if the subnet is in use. The bridge is then left without IPv6.
    mutating func setBridgeIPv6(_ subnet: IPv6Network?) throws(Failure) -> NetworkDefinition? {
        guard var bridge = networks[NetworkDefinition.predefinedID(NetworkDefinition.bridgeName)],
            bridge.addresses != nil, bridge.dualSubnet?.ipv6 != subnet
        else { return nil }
        bridge.options[NetworkSpec.ipv6Option] = nil
        add(bridge)
        guard let subnet else { return bridge }
        if let other = ipv6Subnets.first(where: { $0.subnet.overlaps(subnet) }) {
            throw Failure.overlap(of: subnet, other.subnet, other.owner)
        }
        bridge.options[NetworkSpec.ipv6Option] = subnet.description
        try bridge.checkIPv6Routes()
        add(bridge)
        return bridge
    }
}

extension Failure {
    fileprivate static func overlap(of subnet: IPv6Network, _ other: IPv6Network, _ owner: String) -> Failure {
        Failure(
            .permissionDenied,
            "Pool overlaps with other one on this address space: \(subnet) overlaps \(other) of \(owner)")
    }
}

extension NetworkMember.Endpoint {
    var askedIPv6: IPv6Address? { settings.IPAMConfig?.IPv6Address.flatMap { IPv6Address($0) } }

    /// The requested IPv6 address, or else the one derived from the IPv4 address.
    func ipv6(in subnet: DualSubnet?) -> IPv6Address? {
        guard let subnet, let ipv4 else { return nil }
        return askedIPv6 ?? subnet.address(of: ipv4)
    }
}

extension NetworkTable {
    var ipv6Subnets: [(subnet: IPv6Network, owner: String)] {
        sorted.filter { !$0.isConfigOnly }.compactMap { network in
            network.dualSubnet.map { ($0.ipv6, "network \(network.name)") }
        }
    }

    /// IPv4 addresses that must not be allocated, because other containers requested the IPv6 addresses derived from
    /// them.
    func ipv4AddressesBlockedByIPv6(in network: NetworkDefinition, besides container: TaskID) -> Set<IPv4Address> {
        guard let subnet = network.dualSubnet else { return [] }
        let others = members.filter { $0.key != container }.values.flatMap(\.endpoints)
        return Set(others.filter { $0.network == network.id }.compactMap(\.askedIPv6).compactMap(subnet.ipv4))
    }

    /// - Throws: ``Failure`` if another running container has the requested address.
    func checkIPv6(of endpoint: NetworkMember.Endpoint, of container: TaskID) throws(Failure) {
        guard let network = networks[endpoint.network], let subnet = network.dualSubnet,
            let asked = endpoint.askedIPv6 ?? endpoint.asked.map(subnet.address)
        else { return }
        let isTaken = members.contains { id, member in
            id != container && running.contains(id)
                && member.endpoints.contains { other in
                    other.network == network.id && other.ipv6(in: subnet) == asked
                }
        }
        if isTaken { throw Failure(.permissionDenied, "Address already in use: \(asked) in network \(network.name)") }
    }
}

extension Docker.EndpointSettings {
    /// - Parameters:
    ///   - subnet: nil if the network is IPv4 only.
    ///   - gateway: the IPv4 gateway; nil if the network is internal.
    mutating func showIPv6(_ address: IPv6Address?, in subnet: DualSubnet?, gateway: IPv4Address?) {
        guard let subnet, let address else { return }
        GlobalIPv6Address = address.description
        GlobalIPv6PrefixLen = Int(subnet.ipv6.prefixLength)
        IPv6Gateway = gateway.map { subnet.address(of: $0).description } ?? ""
    }
}
