import ClusterModel
import NodeExchange
import Primitives
import SettingParsers

/// The layer 2 segment that a container interface is attached to. It determines the link names.
enum LinkSegment: Hashable, Sendable {
    /// A cluster network, by its VNI.
    case overlay(UInt32)
    /// The node-local bridge for tasks that are in no network, or in Docker's `bridge`.
    case lone
    /// A local network, identified by its subnet's first address, since subnets never overlap.
    case local(IPv4Address)
    /// The LAN of a host interface. It has no bridge, and its links exist only in the containers' namespaces.
    case lan(String)

    var bridge: String {
        switch self {
        case .overlay(let vni): "br" + hexadecimal(vni, digits: 6)
        case .lone: NetworkLimits.localBridge
        case .local(let first): "lan" + hexadecimal(first.value, digits: 8)
        case .lan(let parent): parent
        }
    }

    /// The name of the outer end of a container's veth. It contains the network and the address, so it is unique among
    /// existing links.
    func link(to address: IPv4Address) -> String {
        let end = hexadecimal(address.value, digits: 8)
        return switch self {
        case .overlay(let vni): "c" + hexadecimal(vni, digits: 6) + end
        case .lone: "c000000" + end
        case .local: "plain" + end
        case .lan: ""
        }
    }

    /// Whether the link leads to a container on the node-local bridge.
    static func isLone(_ link: String) -> Bool { link.hasPrefix("c000000") }

    /// Whether the link belongs to a local network, which only this machine knows about.
    static func isLocal(_ link: String) -> Bool { link.hasPrefix("lan") || link.hasPrefix("plain") }
}

/// A bridge, with its connection to other nodes or to the host.
struct DesiredNetwork: Hashable, Sendable {
    struct Address: Hashable, Sendable {
        var address: IPv4Address
        var prefixLength: UInt8
    }

    var segment: LinkSegment
    var mac: MACAddress
    var mtu: UInt32
    var addresses: [Address]
    var isInternal: Bool
    /// Set for a local network. The host is its gateway, and reaches the containers at their own addresses.
    var local: LocalNetwork?
    /// Set if the network has IPv6.
    var dualSubnet: DualSubnet?

    var bridge: String { segment.bridge }
    /// The VNI, if the network spans nodes.
    var vni: UInt32? {
        if case .overlay(let vni) = segment { vni } else { nil }
    }
    var tap: String? { vni.map { "tap" + hexadecimal($0, digits: 6) } }
}

/// A container's interface.
struct DesiredEndpoint: Hashable, Sendable {
    var task: TaskID
    var segment: LinkSegment
    /// Its name inside the container.
    var name: String
    var address: IPv4Address
    var mac: MACAddress
    var prefixLength: UInt8
    var mtu: UInt32
    /// The gateway, if the default route uses this interface.
    var gateway: IPv4Address?
    /// Set if the network has IPv6.
    var dualSubnet: DualSubnet?
    /// Overrides the IPv6 address derived from the IPv4 address.
    var givenIPv6: IPv6Address?
    /// The IPv6 gateway, if the IPv6 default route uses this interface.
    var ipv6Gateway: IPv6Address?
    /// Interface sysctls, applied after the network's own settings.
    var parameters: [InterfaceParameter] = []
    /// ``ContainerSpec/isGateway``.
    var isGateway = false

    var link: String { segment.link(to: address) }
    var subnet: IPv4Network? { IPv4Network(address: address, prefixLength: prefixLength) }
    var isOnLAN: Bool {
        if case .lan = segment { true } else { false }
    }
}

/// The desired contents of the node's network namespace.
struct DesiredState: Hashable, Sendable {
    var networks: [DesiredNetwork] = []
    var endpoints: [DesiredEndpoint] = []
    /// The macvlan endpoints on the host's LANs.
    var lanEndpoints: [DesiredEndpoint] = []
    /// Whether unlisted cluster links may be treated as leftovers. False while a cluster member waits for its view.
    var isComplete = false
    /// Links of exited containers, which the kernel removes together with their namespaces.
    var departing: Set<String> = []
    /// Nil while a cluster member waits for its view: the rules stay as they are.
    var isolation: IngressIsolation?
    var egress = EgressFilter()
    /// False for a single node without /dev/net/tun: TAPs carry only the traffic to other nodes.
    var needsTAPs = true

    var locals: [LocalNetwork] { networks.compactMap(\.local) }
}

/// A container that runs on this node.
struct LocalTask: Hashable, Sendable {
    enum Place: Hashable, Sendable {
        /// In the cluster networks that its task lists.
        case cluster
        /// On the node-local bridge, like a task without networks, in addition to any cluster networks that its task
        /// lists.
        case lone(IPv4Address)
        case plain(LocalContainer)
    }

    var task: ClusterTask
    var place = Place.cluster
    /// The task is prepared and starts later, so its host-mode ports may still lead to the task that it replaces.
    var awaitsStart = false

    var isPlain: Bool {
        if case .plain = place { true } else { false }
    }

    /// Whether the container may have per-interface sysctls.
    var hasParameters: Bool {
        if !task.spec.container.sysctls.isEmpty { return true }
        guard case .plain(let container) = place else { return false }
        return container.endpoints.contains { !$0.parameters.isEmpty }
    }

    /// The container's cluster networks and local networks.
    var networks: Set<NetworkID> {
        switch place {
        case .cluster, .lone: Set(task.networks.map(\.network))
        case .plain(let container): Set(container.endpoints.map(\.network))
        }
    }
}

func hexadecimal(_ value: UInt32, digits: Int) -> String {
    let text = String(value, radix: 16)
    return String(repeating: "0", count: max(0, digits - text.utf8.count)) + text
}

extension DesiredState {
    /// Computes the desired state from the view of the cluster's networks and this node's containers.
    ///
    /// - Parameters:
    ///   - node: nil if the node is not in a cluster.
    ///   - kept: networks whose bridges are kept even without containers.
    ///   - lans: keyed by the name of the config-only network.
    init(
        view: NetworkView?, node: NodeID?, tasks: [TaskID: LocalTask], locals: [NetworkID: LocalNetwork] = [:],
        kept: Set<NetworkID> = [], lans: [String: ParentLAN] = [:]
    ) {
        isComplete = view != nil || node == nil
        var byID: [NetworkID: Network] = [:]
        var segments: [NetworkID: LinkSegment] = [:]
        if let node {
            for network in (view?.networks ?? []).sorted(by: { $0.id < $1.id }) {
                guard let allocation = network.allocation else { continue }
                byID[network.id] = network
                if let configuration = network.spec.configuration {
                    segments[network.id] = .lan(lans[configuration]?.parent ?? "")
                } else {
                    segments[network.id] = .overlay(allocation.vni)
                    networks.append(DesiredNetwork(network, allocation, node: node))
                }
            }
        }
        var used = kept
        var isLoneUsed = false
        for (id, local) in tasks.sorted(by: { $0.key < $1.key }) {
            let others = endpoints.count
            defer { addParameters(of: local.task.spec.container, from: others) }
            switch local.place {
            case .cluster: endpoints += DesiredState.endpoints(of: local.task, networks: byID, segments)
            case .lone(let address):
                isLoneUsed = true
                endpoints += DesiredState.endpoints(of: local.task, networks: byID, segments, hasOtherExit: true)
                endpoints.append(DesiredEndpoint(lone: local.task, address))
            case .plain(let container):
                used.formUnion(container.endpoints.map(\.network))
                let own: [DesiredEndpoint] = container.endpoints.compactMap { endpoint in
                    locals[endpoint.network].map { DesiredEndpoint(id, endpoint, in: $0) }
                        ?? byID[endpoint.network].flatMap { DesiredEndpoint(id, endpoint, in: $0, segments[$0.id]) }
                }
                endpoints += own.withOneIPv6Exit
            }
        }
        if isLoneUsed { networks.append(.lone(node: node ?? NodeID(value: 0))) }
        lanEndpoints = endpoints.filter(\.isOnLAN)
        endpoints.removeAll(where: \.isOnLAN)
        for network in locals.values.filter({ $0.parent == nil }).sorted(by: { $0.subnet.address < $1.subnet.address })
        where used.contains(network.id) || (network.isDefault && !used.isEmpty) {
            networks.append(DesiredNetwork(network))
        }
        // Keep the ingress network, because the node itself is in it.
        leaveOutUnused(besides: byID.values.filter(\.spec.isIngress).compactMap { segments[$0.id] })
    }

    /// - Parameter first: the index of the container's first endpoint.
    private mutating func addParameters(of container: ContainerSpec, from first: Int) {
        if container.sysctls.isEmpty { return }
        let parameters = container.interfaceParameters
        for index in first..<endpoints.count {
            let name = endpoints[index].name
            endpoints[index].isGateway = container.isGateway
            endpoints[index].parameters.insert(contentsOf: parameters.filter { $0.interface == name }, at: 0)
        }
    }

    private static func endpoints(
        of task: ClusterTask, networks: [NetworkID: Network], _ segments: [NetworkID: LinkSegment],
        hasOtherExit: Bool = false
    ) -> [DesiredEndpoint] {
        let exit = hasOtherExit ? nil : defaultNetwork(of: task, networks: networks)
        // Clients of host-mode ports arrive through the gateway, even in an internal network.
        let hasClientsOutside = task.ports.contains { $0.mode == .host }
        let found: [DesiredEndpoint] = task.networks.enumerated().compactMap { index, attachment in
            guard let network = networks[attachment.network], let allocation = network.allocation,
                let segment = segments[attachment.network]
            else { return nil }
            let isExit = attachment.network == exit && (!network.spec.isInternal || hasClientsOutside)
            return DesiredEndpoint(
                task: task.id, segment: segment, name: "eth\(index)", address: attachment.address,
                mac: attachment.mac, prefixLength: allocation.subnet.prefixLength, mtu: UInt32(allocation.mtu),
                gateway: isExit ? allocation.gateway : nil, dualSubnet: network.dualSubnet,
                ipv6Gateway: network.ipv6Exit)
        }
        return found.withOneIPv6Exit
    }

    /// The network for the default route. Non-internal networks are preferred, and among them ingress comes last.
    static func defaultNetwork(of task: ClusterTask, networks: [NetworkID: Network]) -> NetworkID? {
        let attached = task.networks.compactMap { networks[$0.network] }
        let outward = attached.filter { !$0.spec.isInternal }
        return (outward.first { !$0.spec.isIngress } ?? outward.first ?? attached.first)?.id
    }
}

extension DesiredEndpoint {
    fileprivate init(lone task: ClusterTask, _ address: IPv4Address) {
        self.init(
            task: task.id, segment: .lone, name: "eth\(task.networks.count)", address: address,
            mac: MACAddress(container: address), prefixLength: NetworkLimits.localPrefix, mtu: NetworkLimits.uplinkMTU,
            gateway: NetworkLimits.localGateway)
    }

    /// The endpoint of a plain container in a cluster network. Nil if the network has no subnet yet.
    init?(_ task: TaskID, _ endpoint: LocalEndpoint, in network: Network, _ segment: LinkSegment?) {
        guard let allocation = network.allocation, let segment else { return nil }
        self.init(
            task: task, segment: segment, name: endpoint.interface, address: endpoint.address,
            mac: endpoint.mac, prefixLength: allocation.subnet.prefixLength, mtu: UInt32(allocation.mtu),
            gateway: endpoint.isExit && !network.spec.isInternal ? allocation.gateway : nil,
            dualSubnet: network.dualSubnet, ipv6Gateway: network.ipv6Exit, parameters: endpoint.parameters)
    }

    init(_ task: TaskID, _ endpoint: LocalEndpoint, in network: LocalNetwork) {
        self.init(
            task: task, segment: network.parent.map { .lan($0) } ?? .local(network.subnet.address),
            name: endpoint.interface, address: endpoint.address,
            mac: endpoint.mac, prefixLength: network.subnet.prefixLength, mtu: network.mtu,
            gateway: endpoint.isExit && !network.isInternal ? network.gateway : nil, dualSubnet: network.dualSubnet,
            givenIPv6: endpoint.givenIPv6, ipv6Gateway: network.isInternal ? nil : network.ipv6Gateway,
            parameters: endpoint.parameters)
    }
}

extension DesiredNetwork {
    init(_ network: Network, _ allocation: NetworkAllocation, node: NodeID) {
        let length = allocation.subnet.prefixLength
        let gateway = Address(address: allocation.gateway, prefixLength: length)
        self.init(
            segment: .overlay(allocation.vni), mac: DesiredNetwork.gatewayMAC(node: node, vni: allocation.vni),
            mtu: UInt32(allocation.mtu), addresses: [gateway], isInternal: network.spec.isInternal,
            dualSubnet: network.dualSubnet)
        // The node talks to other nodes' tasks on the ingress network, so it has an endpoint's address and MAC there.
        // Local containers find the gateway on the same interface.
        if network.spec.isIngress, let own = allocation.nodeAddresses[node] {
            mac = MACAddress(container: own)
            addresses = [
                Address(address: own, prefixLength: length), Address(address: allocation.gateway, prefixLength: 32),
            ]
        }
    }

    /// The bridge of a local network has no address: the host has the gateway address, and the bridge answers ARP for
    /// it. Its MAC does not change when the node joins a cluster.
    init(_ network: LocalNetwork) {
        self.init(
            segment: .local(network.subnet.address), mac: MACAddress(container: network.gateway), mtu: network.mtu,
            addresses: [], isInternal: network.isInternal, local: network, dualSubnet: network.dualSubnet)
    }

    static func lone(node: NodeID) -> DesiredNetwork {
        DesiredNetwork(
            segment: .lone, mac: gatewayMAC(node: node, vni: 0), mtu: NetworkLimits.uplinkMTU,
            addresses: [Address(address: NetworkLimits.localGateway, prefixLength: NetworkLimits.localPrefix)],
            isInternal: false)
    }

    /// The node's gateway MAC in a network: locally administered, and outside the containers' prefix 02:42.
    static func gatewayMAC(node: NodeID, vni: UInt32) -> MACAddress {
        let folded = UInt32(truncatingIfNeeded: node.value ^ node.value >> 32 ^ node.value >> 64 ^ node.value >> 96)
        return MACAddress(value: 0x0253_0000_0000 | UInt64(folded ^ vni &* 0x9e37_79b9))
    }
}
