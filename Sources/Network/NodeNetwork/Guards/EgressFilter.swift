import ClusterModel
import NodeExchange
import Primitives

/// The rules of the node's namespace for containers with an ``EgressRule``.
///
/// A container can forge its addresses, so the bridge marks its packets by their port. Frames between the containers of
/// a network never reach the marking hook, so the bridge itself filters those that a neighbour would forward.
struct EgressFilter: Hashable, Sendable {
    struct Source: Hashable, Sendable {
        /// The service or plain container; empty if unknown.
        var name: String
        var rule: EgressRule
        /// Set for a link in the ingress network, in which the other nodes would route for the container.
        var ingress: IPv4Network?
        /// Whether the container runs without the rule on a kernel that cannot filter.
        var isOptional = false
        /// The link's subnet; nil if unknown.
        var subnet: IPv4Network?

        fileprivate var key: String { "\(name) \(rule)" }
    }

    /// The special-purpose ranges of RFC 6890 and multicast. The ranges for documentation count as public.
    private static let privateIPv4 =
        "{ 0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 169.254.0.0/16, 172.16.0.0/12, 192.0.0.0/24, "
        + "192.168.0.0/16, 198.18.0.0/15, 224.0.0.0/3 }"
    /// Global unicast, and the prefix of NAT64, which is only for public IPv4 addresses (RFC 6052).
    private static let publicIPv6 = "{ 64:ff9b::/96, 2000::/3 }"
    /// Keeps the marks apart from the small ones that choose a published port's target.
    private static let markBit: UInt32 = 1 << 31

    /// By the name of the link.
    var sources: [String: Source] = [:]
    /// The nodes' addresses, at which `public` opens only the front door.
    var nodes: [AddressBlock] = []
    /// The standard ports stay open after the front door has moved, because another proxy leads from there to it.
    var doorPorts = Set(FrontDoor.ports)
    /// The host's IPv6 LANs, whose addresses look public.
    var lans: [AddressBlock] = []
    /// This node's containers that may route for their neighbours; see ``ContainerSpec/isGateway``.
    var gateways: [IPv4Address: MACAddress] = [:]

    init() {}

    /// - Parameter closesMetadata: see ``KernelNetwork/closesMetadata``.
    init(_ endpoints: [DesiredEndpoint], tasks: [TaskID: LocalTask], view: NetworkView?, closesMetadata: Bool) {
        let rules: [TaskID: EgressRule] = tasks.compactMapValues { local in
            let container: ContainerSpec = local.task.spec.container
            return closesMetadata && container.labels[EgressRule.label] == nil
                ? EgressRule(.allButMetadata) : container.egress
        }
        if rules.isEmpty { return }
        let ingress = (view?.networks ?? []).filter(\.spec.isIngress).compactMap(\.allocation)
        for endpoint in endpoints {
            guard let rule = rules[endpoint.task], let task = tasks[endpoint.task]?.task else { continue }
            sources[endpoint.link] = Source(
                name: task.serviceName.isEmpty ? task.name : task.serviceName, rule: rule,
                ingress: ingress.first { endpoint.segment == .overlay($0.vni) }?.subnet,
                isOptional: task.spec.hasOptionalEgress || task.spec.container.egress == nil, subnet: endpoint.subnet)
        }
        for endpoint in endpoints where endpoint.isGateway { gateways[endpoint.address] = endpoint.mac }
        guard closesNodes else { return }
        nodes = (view?.peers ?? []).flatMap { [$0.endpoint] + $0.fallbackEndpoints }
            .compactMap { EgressDestination($0)?.block }
    }

    var closesNodes: Bool { sources.values.contains { $0.rule.reach == .internet } }

    /// The mark of each link: a hash (FNV-1a) of its source, so that recorded refusals keep their meaning.
    var marks: [String: UInt32] {
        let keys = sources.mapValues(\.key)
        var (found, taken): ([String: UInt32], Set<UInt32>) = ([:], [])
        for key in Set(keys.values).sorted() {
            var hash: UInt32 = 2_166_136_261
            for byte in key.utf8 { hash = (hash ^ UInt32(byte)) &* 16_777_619 }
            while !taken.insert(hash | Self.markBit).inserted { hash &+= 1 }
            found[key] = hash | Self.markBit
        }
        return keys.compactMapValues { found[$0] }
    }

    /// Both tables in one transaction.
    func ruleset(metadata: [AddressBlock]) -> String {
        let marks = marks
        let kinds = Set(sources.values.map(\.rule)).sorted { $0.description < $1.description }
        var rules = [
            "input icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept",
            // Broadcasts are meant for the container's neighbours.
            "input meta pkttype != host accept",
        ]
        var jumps: Set<String> = []
        for (index, kind) in kinds.enumerated() {
            // Not `established`: a container could continue the connection of another one by using its address.
            rules.append("rule\(index) ct direction reply accept")
            rules += texts(of: kind, metadata: metadata, refusal: RefusedTraffic.verdict).map { "rule\(index) \($0)" }
            for (link, mark) in marks where sources[link]?.rule == kind { jumps.insert("\(mark) : goto rule\(index)") }
        }
        var bridge: [String] = []
        if !sources.isEmpty {
            rules += ["input", "forward"].map { "\($0) meta mark vmap \(Rulesets.set(Array(jumps)))" }
            bridge.append("input meta mark set iifname map " + Rulesets.set(marks.map { "\"\($0)\" : \($1)" }))
        }
        for subnet in Set(sources.values.compactMap(\.ingress)).sorted(by: { $0.address < $1.address }) {
            let links = Rulesets.set(sources.filter { $0.value.ingress == subnet }.map { "\"\($0.key)\"" })
            bridge += ["ether type != { ip, arp }", "ip daddr != \(subnet)"].map {
                "forward iifname \(links) \($0) drop"
            }
        }
        let hooks = ["input", "forward"].map { ($0, "{ type filter hook \($0) priority filter - 1; policy accept; }") }
        let chains = hooks + kinds.indices.map { ("rule\($0)", "") }
        let detours = detours(kinds, metadata: metadata)
        return RefusedTraffic.table(chains, rules, recording: "daddr")
            + Rulesets.table(NetworkLimits.markingTable, chains + detours.chains, bridge + detours.rules)
    }

    /// The bridge's rules for IPv4 packets that a container hands to a neighbour, although their destination is outside
    /// the subnet. Every neighbour with NET_ADMIN is a router.
    private func detours(
        _ kinds: [EgressRule], metadata: [AddressBlock]
    ) -> (chains: [(String, String)], rules: [String]) {
        var (chains, rules, jumps): ([(String, String)], [String], [String]) = ([], [], [])
        for (index, kind) in kinds.enumerated() {
            // A VLAN tag would hide the destination.
            if kind.reach == .internet { rules.append("rule\(index) ether type != ip drop") }
            rules += texts(of: kind, metadata: metadata, refusal: "drop").map { "rule\(index) \($0)" }
            let own = sources.filter { $0.value.rule == kind }
            for subnet in Set(own.values.compactMap(\.subnet)).sorted(by: { "\($0)" < "\($1)" }) {
                let chain = "subnet\(chains.count)"
                chains.append((chain, ""))
                let macs = Set(gateways.filter { subnet.contains($0.key) }.map(\.value.description))
                if !macs.isEmpty { rules.append("\(chain) ether daddr \(Rulesets.set(Array(macs))) accept") }
                rules += ["\(chain) ip daddr \(subnet) accept", "\(chain) goto rule\(index)"]
                jumps += own.filter { $0.value.subnet == subnet }.map { "\"\($0.key)\" : goto \(chain)" }
            }
        }
        if jumps.isEmpty { return (chains, rules) }
        // Routers forward no multicast frames.
        let unicast = "ether daddr & 01:00:00:00:00:00 == 00:00:00:00:00:00"
        rules.append("forward \(unicast) ether type { ip, 0x8100, 0x88a8 } iifname vmap \(Rulesets.set(jumps))")
        return (chains, rules)
    }

    private func texts(of rule: EgressRule, metadata: [AddressBlock], refusal: String) -> [String] {
        func to(_ blocks: [AddressBlock], _ rest: String) -> [String] {
            blocks.matches("daddr").map { "\($0) \(rest)" }
        }
        var texts: [String] = []
        // Some providers' name servers have the address of the metadata service.
        if rule != EgressRule(.nothing) { texts += to(metadata, "meta l4proto { tcp, udp } th dport 53 accept") }
        texts += to(metadata, rule.opensMetadata ? "accept" : refusal)
        for destination in rule.destinations {
            let kinds = destination.transport?.word ?? RefusedTraffic.protocols
            let ports = destination.portsText.map { "meta l4proto \(kinds) th dport \($0) " } ?? ""
            texts += to([destination.block], ports + "accept")
        }
        switch rule.reach {
        case .nothing: texts.append(refusal)
        case .internet:
            texts.append("ip daddr \(Self.privateIPv4) \(refusal)")
            texts.append("ip6 daddr != \(Self.publicIPv6) \(refusal)")
            // Applications call each other by their public host names, as for a login.
            texts += to(nodes, "tcp dport \(Rulesets.set(doorPorts.sorted().map { "\($0)" })) accept")
            texts += to(nodes + lans, refusal)
        case .allButMetadata, .everything: break
        }
        return texts
    }
}

extension [AddressBlock] {
    /// An nft(8) expression for each family that occurs. Older versions of nft refuse overlapping elements.
    func matches(_ field: String) -> [String] {
        let widest = Set(self).filter { block in !contains { $0 != block && $0.contains(block) } }
        return [AddressFamily.ipv4, .ipv6].compactMap { family in
            let own = widest.filter { $0.isIPv6 == (family == .ipv6) }.map(\.description)
            return own.isEmpty ? nil : "\(family) \(field) \(Rulesets.set(own))"
        }
    }
}
