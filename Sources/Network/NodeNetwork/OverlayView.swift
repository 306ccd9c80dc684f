import ClusterModel
import NameService
import NodeExchange
import OverlayProtocol
import Primitives

extension OverlayTables {
    /// The data path's tables for a view.
    ///
    /// - Parameter own: the endpoint that this node has bound. A peer behind another router may have bound the same.
    init(view: NetworkView, node: NodeID, own: UnderlayEndpoint? = nil) {
        var vnis: [NetworkID: UInt32] = [:]
        var networks: [OverlayNetwork] = []
        var endpoints: [OverlayEndpoint] = []
        var nodeAddresses: IngressAddresses?
        for network in view.networks {
            guard let allocation = network.allocation, network.spec.isOverlay else { continue }
            vnis[network.id] = allocation.vni
            let isIngress = network.spec.isIngress
            // On the ingress network the bridge has an endpoint's MAC and answers for the gateway itself, so the table
            // has no gateway address or MAC.
            networks.append(
                OverlayNetwork(
                    vni: allocation.vni, gateway: isIngress ? IPv4Address(value: 0) : allocation.gateway,
                    gatewayMAC: isIngress
                        ? MACAddress(value: 0) : DesiredNetwork.gatewayMAC(node: node, vni: allocation.vni),
                    dualSubnet: network.dualSubnet))
            if isIngress { nodeAddresses = IngressAddresses(vni: allocation.vni, allocation.nodeAddresses) }
            for (owner, address) in allocation.nodeAddresses.sorted(by: { $0.key < $1.key }) where isIngress {
                endpoints.append(
                    OverlayEndpoint(
                        vni: allocation.vni, mac: MACAddress(container: address), address: address, node: owner))
            }
        }
        for endpoint in view.endpoints {
            guard let vni = vnis[endpoint.network] else { continue }
            endpoints.append(
                OverlayEndpoint(
                    vni: vni, mac: MACAddress(container: endpoint.address), address: endpoint.address,
                    node: endpoint.node))
        }
        let peers = view.peers.compactMap { peer -> PeerEntry? in
            let announced = ([peer.endpoint] + peer.fallbackEndpoints).compactMap { UnderlayEndpoint(text: $0) }
            let others = announced.filter { $0 != own }
            guard let key = PublicKey(bytes: peer.key), let endpoint = others.first ?? announced.first else {
                return nil
            }
            var entry = PeerEntry(node: peer.node, publicKey: key, endpoint: endpoint)
            entry.fallbacks = Array(others.dropFirst())
            entry.isRelay = peer.isRelay
            return entry
        }
        self.init(peers: peers, networks: networks, endpoints: endpoints, nodeAddresses: nodeAddresses)
    }
}

extension UnderlayEndpoint {
    /// Reads `1.2.3.4:4789` and `[2001:db8::1]:4789`.
    init?(text: String) {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]) else {
            return nil
        }
        let host = text[..<colon]
        if let address = IPv4Address(String(host)) {
            self.init(address, port: port)
        } else if host.first == "[", host.last == "]", let address = IPv6Address(String(host.dropFirst().dropLast())) {
            self.init(address: .v6(address), port: port)
        } else {
            return nil
        }
    }
}

extension NetworkView {
    /// The name table of each network.
    func nameTables() -> [NetworkID: NameTable] {
        var entries: [NetworkID: [NameTable.Entry]] = [:]
        for endpoint in endpoints where !endpoint.isAddressOnly {
            // A plain container has no service name.
            let entry =
                endpoint.serviceName.isEmpty
                ? NameTable.Entry(address: endpoint.address, names: [endpoint.taskName] + endpoint.aliases)
                : NameTable.Entry(
                    address: endpoint.address, service: endpoint.serviceName, task: endpoint.taskName,
                    aliases: endpoint.aliases, isServing: endpoint.isServing, ownNames: endpoint.ownNames,
                    stack: endpoint.stack, virtualIPs: endpoint.virtualIPs, isStopping: endpoint.isStopping,
                    isMember: endpoint.isMember)
            entries[endpoint.network, default: []].append(entry)
        }
        let services = Dictionary(grouping: services, by: \.network).mapValues { found in
            found.map {
                NameTable.Service(
                    name: $0.name, aliases: $0.aliases, stack: $0.stack, virtualIPs: $0.virtualIPs,
                    slotNames: Dictionary($0.slotNames.map { ($0.name, $0.address) }) { first, _ in first })
            }
        }
        var tables: [NetworkID: NameTable] = [:]
        for network in networks {
            // The ingress network is hidden: it only serves published ports, and services of different stacks share it.
            tables[network.id] = NameTable(
                entries[network.id] ?? [], services: services[network.id] ?? [], networkName: network.spec.name,
                isInternal: network.spec.isInternal, isHidden: network.spec.isIngress, dualSubnet: network.dualSubnet)
        }
        return tables
    }
}
