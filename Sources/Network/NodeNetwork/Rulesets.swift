import ClusterModel
import NodeExchange
import Primitives
import SettingParsers

/// A published port of the node and its targets.
struct PortTranslation: Hashable, Sendable {
    struct Target: Hashable, Comparable, Sendable {
        var address: IPv4Address
        var port: UInt16

        static func < (a: Target, b: Target) -> Bool { (a.address, a.port) < (b.address, b.port) }
    }

    var `protocol`: PortProtocol
    var port: UInt16
    /// The host address.
    var binding = HostBinding.everywhere
    /// The port in the node's namespace that the host forwards to; see ``InnerPorts``.
    var innerPort: UInt16
    var targets: [Target]
    /// Whether it is a service's ingress port, published on all nodes.
    var isShared = false
    /// Whether a host program has the port, so that it is not forwarded.
    var isForeign = false
    /// Host addresses at which a program has the port.
    var foreignAddresses: [IPv4Address] = []
    /// ``AllowedClients``; nil admits all. During an update, the lists of all targets that have one are joined.
    var clients: [AddressBlock]?

    /// Whether the host's IPv4 rules forward the port. IPv6 traffic is relayed instead.
    var isLed: Bool { hostPort.led != nil }
    /// Nil means all IPv4 addresses.
    var hostAddress: IPv4Address? { binding.ipv4Address }
}

extension PortProtocol {
    /// The protocol's name in nft(8).
    var word: String { String(describing: self) }
}

/// The published ports of a node.
struct PortTable: Hashable, Sendable {
    private struct Key: Hashable, Comparable {
        var `protocol`: String
        var port: UInt16
        var binding: HostBinding

        static func < (a: Key, b: Key) -> Bool {
            (a.protocol, a.port, a.binding) < (b.protocol, b.port, b.binding)
        }
    }

    var ports: [PortTranslation] = []
    /// The ingress ports of services, even those without a serving task, so that the port stays free for the next task.
    private(set) var servicePorts: Set<BoundPort> = []
    /// Ingress ports that a local plain container holds, with that container's name.
    var containerPorts: [BoundPort: String] = [:]
    /// Addresses of tasks on this node. Connections to them keep the client's address.
    private(set) var localAddresses: [IPv4Address] = []
    /// Addresses of local containers whose default route is on a LAN. Their clients are masqueraded, or replies would
    /// bypass this node.
    private(set) var hiddenFromClients: [IPv4Address] = []
    /// Addresses of tasks that were lost with their node, and cannot close their connections.
    private(set) var lostAddresses: Set<IPv4Address> = []
    /// Addresses at which established connections may continue; nil while the node does not know them all.
    var liveAddresses: Set<IPv4Address>?
    private(set) var ingressBridge: String?
    /// This node's address on the ingress network; nil until the managers have allocated one.
    private(set) var ingressAddress: IPv4Address?

    init() {}

    /// - Parameters:
    ///   - node: nil if the node is not in a cluster.
    ///   - unready: local tasks that ports must not forward to.
    ///   - silent: lost nodes that do not respond to this node.
    ///   - abandoned: addresses of tasks whose node was removed.
    init(
        view: NetworkView?, node: NodeID?, tasks: [TaskID: LocalTask], unready: Set<TaskID> = [],
        locals: [NetworkID: LocalNetwork] = [:], silent: Set<NodeID> = [], abandoned: Set<IPv4Address> = []
    ) {
        lostAddresses = abandoned
        var collected: [Key: (protocol: PortProtocol, targets: Set<PortTranslation.Target>)] = [:]
        var shared: Set<Key> = []
        var clients: [Key: Set<AddressBlock>] = [:]
        func add(_ port: PortConfig, at address: IPv4Address, _ labels: [String: String]) {
            // An invalid host address must not fall back to all addresses, so skip the port.
            guard port.publishedPort != 0, let binding = port.binding else { return }
            let key = Key(protocol: port.protocol.word, port: port.publishedPort, binding: binding)
            if port.mode == .ingress { shared.insert(key) }
            if let list = AllowedClients.of(port, in: labels) { clients[key, default: []].formUnion(list) }
            collected[key, default: (port.protocol, [])].targets
                .insert(PortTranslation.Target(address: address, port: port.targetPort))
        }
        let ways = PublishedAddressChooser(view: view, locals: locals)
        var (local, hidden): (Set<IPv4Address>, Set<IPv4Address>) = ([], [])
        func enter(_ task: LocalTask) -> IPv4Address? {
            guard let address = ways.address(of: task) else { return nil }
            local.insert(address)
            if ways.isPassed(by: task) { hidden.insert(address) }
            return address
        }
        // Ports published by a local plain container. A service that comes later does not take them over.
        let held = tasks.values.filter(\.isPlain).reduce(into: [BoundPort: String]()) { held, local in
            for port in local.task.ports where port.mode == .host && port.binding?.covers(.allIPv4) == true {
                held[BoundPort(protocol: port.protocol, number: port.publishedPort)] = local.title
            }
        }
        if let node, let ingress = view?.networks.first(where: { $0.spec.isIngress }),
            let allocation = ingress.allocation
        {
            ingressBridge = DesiredNetwork(ingress, allocation, node: node).bridge
            ingressAddress = allocation.nodeAddresses[node]
            for endpoint in view?.endpoints ?? [] where endpoint.network == ingress.id {
                if endpoint.isGone(silent) { lostAddresses.insert(endpoint.address) }
                let isLocal = endpoint.node == node
                if !isLocal && endpoint.keepsClientAddress { continue }
                let published = endpoint.ports.filter { port in
                    let all = BoundPort(protocol: port.protocol, number: port.publishedPort)
                    if let owner = held[all] { containerPorts[all] = owner }
                    return held[all] == nil
                }
                for port in published {
                    guard let binding = port.binding else { continue }
                    let all = BoundPort(protocol: port.protocol, number: port.publishedPort, binding: binding)
                    if let led = all.led { servicePorts.insert(led) }
                }
                // A container that has exited or not started yet cannot accept connections.
                let isReached = isLocal ? tasks[endpoint.task] != nil : ingressAddress != nil
                guard endpoint.isServing, isReached, !unready.contains(endpoint.task) else { continue }
                let address = (isLocal ? tasks[endpoint.task].flatMap(enter) : nil) ?? endpoint.address
                for port in published { add(port, at: address, endpoint.allowedClients) }
            }
        }
        for task in tasks.values where !task.awaitsStart && !unready.contains(task.task.id) {
            for port in task.task.ports where port.mode == .host {
                enter(task).map { add(port, at: $0, task.task.spec.container.labels) }
            }
        }
        (localAddresses, hiddenFromClients) = (local.sorted(), hidden.sorted())
        ports = collected.sorted { $0.key < $1.key }.map { key, value in
            PortTranslation(
                protocol: value.protocol, port: key.port, binding: key.binding, innerPort: key.port,
                targets: value.targets.sorted(), isShared: shared.contains(key),
                clients: clients[key]?.sorted { $0.description < $1.description })
        }
        // Assign provisional inner ports. ``KernelNetwork/claim(_:)`` replaces them, since it knows the previous ones.
        var numbers = InnerPorts()
        self = numbers.assign(self)
    }
}

/// Determines the address at which published ports reach each of this node's containers.
private struct PublishedAddressChooser {
    /// The cluster networks that have a subnet.
    private let networks: [NetworkID: Network]
    /// Macvlan networks, in which the host cannot reach its own containers.
    private let lans: Set<NetworkID>
    /// The networks with external access, except for macvlan networks.
    private let open: Set<NetworkID>

    init(view: NetworkView?, locals: [NetworkID: LocalNetwork]) {
        let known = view?.networks ?? []
        networks = Dictionary(known.filter { $0.allocation != nil }.map { ($0.id, $0) }) { first, _ in first }
        lans = Set(locals.values.filter { $0.parent != nil }.map(\.id) + known.filter { !$0.spec.isOverlay }.map(\.id))
        open = Set(
            locals.values.filter { !$0.isInternal }.map(\.id) + known.filter { !$0.spec.isInternal }.map(\.id)
        ).subtracting(lans)
    }

    /// The container's address, preferably in the network of its default route. Its datagrams to external clients have
    /// that source, and a reply must come from the address that the request was sent to.
    func address(of local: LocalTask) -> IPv4Address? {
        switch local.place {
        case .cluster:
            let places = local.task.networks.filter { !lans.contains($0.network) }
            let exit = DesiredState.defaultNetwork(of: local.task, networks: networks)
            return (places.first { $0.network == exit } ?? places.first)?.address
        case .lone(let address): return address
        case .plain(let container): return container.publishedAddress(open)
        }
    }

    /// Whether replies to external clients would leave through a LAN's router.
    func isPassed(by local: LocalTask) -> Bool {
        switch local.place {
        case .cluster: DesiredState.defaultNetwork(of: local.task, networks: networks).map(lans.contains) ?? false
        case .lone: false
        case .plain(let container): container.endpoints.contains { $0.isExit && lans.contains($0.network) }
        }
    }
}

/// Rulesets for nft(8). Each is one transaction that replaces a table's rules without affecting existing connections.
enum Rulesets {
    private static let chains = (
        prerouting: "{ type nat hook prerouting priority dstnat; policy accept; }",
        postrouting: "{ type nat hook postrouting priority srcnat; policy accept; }",
        output: "{ type nat hook output priority -100; policy accept; }",
        segments: "{ type filter hook forward priority mangle; policy accept; }",
        // Runs after DNAT, when the destination is known.
        oversized: "{ type filter hook prerouting priority dstnat + 1; policy accept; }"
    )

    static func table(_ table: String, _ chains: [(String, String)], _ rules: [String]) -> String {
        var lines = ["add table \(table)"]
        lines += chains.map { "add chain \(table) \($0.0) \($0.1)" }
        lines.append("flush table \(table)")
        lines += rules.map { "add rule \(table) \($0)" }
        return lines.joined(separator: "\n") + "\n"
    }

    /// A rule that clears the DF flag of oversized UDP datagrams, so that they are fragmented. Linux sets the flag for
    /// most programs, which would lose their first large datagram to learn the path MTU. The fragments stay within this
    /// host and the overlay, where they are not dropped.
    ///
    /// - Parameter match: an nft(8) expression that selects the packets.
    private static func fragmentation(_ match: String, above bytes: UInt32) -> String {
        // Randomize the id, because a sender that sets DF may use the same one for all datagrams (RFC 6864). nft takes
        // the upper 16 bits of the 32-bit random number.
        let changes = "ip id set numgen random mod 4294967295 ip frag-off set 0"
        // The expensive match comes last, because most packets are small.
        return "oversized ip length > \(bytes) ip protocol udp ip frag-off & 0x4000 != 0 \(match) \(changes)"
    }

    static func removal(of table: String) -> String { "add table \(table)\ndelete table \(table)\n" }

    /// The rules of the host's namespace: published ports go to the node's namespace, and traffic from there is
    /// masqueraded.
    static func host(_ ports: PortTable, locals all: [LocalNetwork] = [], _ family: AddressFamily = .ipv4) -> String {
        let link = NetworkLimits.hostLink
        let node = family.node
        var rules: [String] = []
        if let loopback = family.loopback {
            // The kernel drops outside packets to a loopback address too, but only after DNAT. Without this rule, LAN
            // neighbours could reach ports published on 127.0.0.1, and containers could reach the host's loopback.
            rules.append("raw iifname != \"lo\" \(family) daddr \(loopback) drop")
        }
        // Direct access to the node's namespace would expose all ports, regardless of their host address.
        rules.append("raw iifname != { \"lo\", \"\(link)\" } \(family) daddr \(family.uplinkNetwork) drop")
        let locals = all.filter { family.subnet(of: $0) != nil }
        let subnets = set(locals.compactMap(family.subnet))
        let hidden = set(locals.filter(\.isMasqueraded).compactMap(family.subnet))
        // Only the host may reach containers at their addresses, even if another machine routes to them through it.
        // Networks without masquerading are exempt, because replies arrive at those addresses.
        if locals.contains(where: \.isMasqueraded) {
            rules.append("raw iifname != { \"lo\", \"\(link)\" } \(family) daddr \(hidden) drop")
        }
        let portTexts = PortRules(ports).texts
        for chain in ["prerouting", "output"] { rules += portTexts.map { "\(chain) \($0)" } }
        rules.append("postrouting \(family) saddr \(node) masquerade")
        if let loopback = family.loopback {
            rules.append("postrouting oifname \"\(link)\" \(family) saddr \(loopback) masquerade")
        }
        if !locals.isEmpty {
            // Hairpin: when a container connects to a published port, the reply has to return through the host,
            // whichever container sends it.
            rules.append("postrouting iifname \"\(link)\" oifname \"\(link)\" \(family) saddr \(subnets) masquerade")
        }
        if locals.contains(where: \.isMasqueraded) {
            rules.append("postrouting oifname != \"\(link)\" \(family) saddr \(hidden) masquerade")
        }
        // The machine's link may be narrower than a container's, and drop larger packets without a notice. The kernel
        // only lowers the size, to the smaller MTU of both directions.
        for side in ["iifname", "oifname"] where Firewall.changesOptions {
            rules.append("segments \(side) \"\(link)\" tcp flags syn tcp option maxseg size set rt mtu")
        }
        if family == .ipv4, Firewall.changesHeaders {
            rules.append(fragmentation("fib daddr oifname \"\(link)\"", above: NetworkLimits.uplinkMTU))
        }
        return table(
            family.table,
            [
                ("raw", "{ type filter hook prerouting priority raw; policy accept; }"),
                ("prerouting", chains.prerouting), ("output", chains.output), ("postrouting", chains.postrouting),
                ("segments", chains.segments),
            ] + (family == .ipv4 ? [("oversized", chains.oversized)] : []), rules)
    }

    static func set(_ elements: [String]) -> String { "{ \(elements.sorted().joined(separator: ", ")) }" }

    static let refused = "refused"

    /// The host's rules while forwarding is enabled only for containers. Other traffic is dropped, unless it comes in
    /// through `links`.
    ///
    /// - Parameter bridges: the host's bridges. The kernel passes their frames through these rules, although traffic
    ///   within one bridge is not routed.
    static func forwarding(
        besides links: [String], bridges: [String] = [], _ family: AddressFamily = .ipv4
    ) -> String {
        let link = NetworkLimits.hostLink
        var rules = ["forward iifname \"\(link)\" accept", "forward oifname \"\(link)\" accept"]
        if !links.isEmpty {
            rules.append("forward iifname { \(links.map { "\"\($0)\"" }.joined(separator: ", ")) } accept")
        }
        rules += bridges.map { "forward iifname \"\($0)\" oifname \"\($0)\" accept" }
        rules.append("forward counter name \"\(refused)\" drop")
        let table = family.forwardingTable
        return "add table \(table)\nadd counter \(table) \(refused)\n"
            + self.table(
                table, [("forward", "{ type filter hook forward priority filter; policy accept; }")], rules)
    }

    /// The rules of the node's namespace: published ports go to tasks, networks are isolated, and outbound traffic is
    /// masqueraded.
    static func node(
        _ ports: PortTable, networks: [DesiredNetwork], endpoints: [DesiredEndpoint] = [],
        _ family: AddressFamily = .ipv4
    ) -> String {
        let uplink = "\"\(NetworkLimits.uplink)\""
        var rules: [String] = []
        let locals = networks.compactMap(\.local)
        // Traffic that the host sends directly to a container is not for a published port.
        if !locals.isEmpty {
            rules.append("prerouting iifname \(uplink) \(family) daddr != \(family.node) accept")
        }
        rules += (ClientFilter.refusalsOfUnchecked(ports) + ports.targetTexts).map {
            "prerouting iifname \(uplink) \($0)"
        }
        rules += [
            "forward ct state established,related accept", "forward ct status dnat accept",
            // An invalid packet would leave untranslated, which is useless and reveals a container's address.
            "forward oifname \(uplink) ct state invalid drop",
        ]
        let outward = networks.filter { !$0.isInternal }.map { "\"\($0.bridge)\"" }.sorted()
        rules += detours(networks, endpoints).map { "forward iifname \(set(outward)) \($0) drop" }
        if !outward.isEmpty {
            rules.append("forward iifname { \(outward.joined(separator: ", ")) } oifname \(uplink) accept")
        }
        rules += passages(networks.filter { $0.local != nil }, family)
        if !ports.hiddenFromClients.isEmpty {
            let hidden = set(ports.hiddenFromClients.map(\.description))
            rules.append("postrouting iifname \(uplink) ip daddr \(hidden) masquerade")
        }
        if let bridge = ports.ingressBridge, let own = ports.ingressAddress {
            let local = ports.localAddresses.map(\.description).joined(separator: ", ")
            let elsewhere = local.isEmpty ? "" : "ip daddr != { \(local) } "
            rules.append("postrouting iifname \(uplink) oifname \"\(bridge)\" \(elsewhere)snat to \(own)")
        }
        // As in Docker, the host sees the real addresses of plain containers.
        if !locals.isEmpty {
            let subnets = set(locals.compactMap(family.subnet))
            rules.append("postrouting oifname \(uplink) \(family) saddr \(subnets) accept")
        }
        rules.append("postrouting oifname \(uplink) masquerade")
        let least = networks.map(\.mtu).min() ?? NetworkLimits.uplinkMTU
        if family == .ipv4, least < NetworkLimits.uplinkMTU, Firewall.changesHeaders {
            rules.append(fragmentation("iifname \(uplink)", above: least))
        }
        return table(
            family.table,
            [
                ("prerouting", chains.prerouting), ("postrouting", chains.postrouting),
                ("forward", "{ type filter hook forward priority filter; policy drop; }"),
            ] + (family == .ipv4 ? [("oversized", chains.oversized)] : []), rules)
    }

    /// Matches the packets that a container with a way out has forwarded for its neighbours in an internal network,
    /// unless that network has a gateway here.
    private static func detours(_ networks: [DesiredNetwork], _ endpoints: [DesiredEndpoint]) -> [String] {
        let (closed, open) = (networks.filter(\.isInternal), networks.filter { !$0.isInternal })
        if closed.isEmpty { return [] }
        let (inner, outer) = (Set(closed.map(\.segment)), Set(open.map(\.segment)))
        let routers = Set(endpoints.filter { outer.contains($0.segment) }.map(\.task))
        let exits = endpoints.filter { inner.contains($0.segment) && routers.contains($0.task) }
        let opened = Set(exits.filter(\.isGateway).map(\.segment))
        let own = exits.filter { !opened.contains($0.segment) }
        return own.compactMap { $0.subnet.flatMap { AddressBlock("\($0)") } }.matches("saddr")
            .map { "\($0) ip saddr != \(set(own.map(\.address.description)))" }
    }

    /// Rules between the host and local networks. Inbound, the host's own traffic is accepted, since its rules block
    /// other machines. Outbound, an internal network may reach only the gateway address.
    private static func passages(_ networks: [DesiredNetwork], _ family: AddressFamily) -> [String] {
        let uplink = "\"\(NetworkLimits.uplink)\""
        return networks.flatMap { network -> [String] in
            guard let local = network.local, let gateway = family.gateway(of: local) else { return [] }
            let bridge = "\"\(network.bridge)\""
            // Without masquerading the host's rules do not block other machines, so match the source here.
            let host = local.isMasqueraded ? "" : "\(family) saddr \(gateway) "
            let inward = "forward iifname \(uplink) oifname \(bridge) \(host)accept"
            if !local.isInternal { return [inward] }
            return [inward, "forward iifname \(bridge) oifname \(uplink) \(family) daddr \(gateway) accept"]
        }
    }

    /// The rules of a container's namespace: port 53 of the resolver address is redirected to the node's resolver,
    /// which leaves the port free for the container itself.
    static func container(udp: UInt16, tcp: UInt16) -> String {
        let address = NetworkLimits.resolverAddress
        return table(
            NetworkLimits.containerTable, [("output", chains.output)],
            [
                "output ip daddr \(address) udp dport 53 dnat to \(address):\(udp)",
                "output ip daddr \(address) tcp dport 53 dnat to \(address):\(tcp)",
            ])
    }
}
