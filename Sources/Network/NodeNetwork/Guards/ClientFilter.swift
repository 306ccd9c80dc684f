import ClusterModel
import Primitives

/// The host's rules for published ports with ``AllowedClients``. Only the host sees the client's address: the relay for
/// IPv6 and the way to another node both replace it.
struct ClientFilter: Hashable, Sendable {
    /// A port without a list has an entry only as an exception from the list of a port with its number.
    var ports: [BoundPort: [AddressBlock]?] = [:]

    /// The table gives new connections this TTL, which no forwarded packet has (RFC 5082). The node's namespace demands
    /// it, because the relays outlive a reload of the host's firewall, which may remove the table.
    private static let checkedTTL = 255
    /// Where the kernel cannot change the TTL, the table gives this source to connections from the host's end of the link,
    /// such as those of the relays.
    private static let checkedSource = IPv4Address(169, 254, 57, 5)
    /// The guarded ports in the node's namespace, as `tcp . 80`.
    private var innerPorts: [String] = []

    /// The rules for the node's namespace, before its DNAT.
    static func refusalsOfUnchecked(_ table: PortTable) -> [String] {
        PortProtocol.allCases.compactMap { kind -> String? in
            let numbers = table.ports.filter { $0.clients != nil && $0.protocol == kind }.map { "\($0.innerPort)" }
            if numbers.isEmpty { return nil }
            let verdict = kind == .tcp ? "reject with tcp reset" : "reject"
            let unchecked = Firewall.changesHeaders ? "ttl != \(checkedTTL)" : "saddr \(NetworkLimits.hostAddress)"
            return "\(kind.word) dport \(Rulesets.set(numbers)) ip \(unchecked) \(verdict)"
        }
    }

    init() {}

    init(_ table: PortTable) {
        let guarded = table.ports.filter { $0.clients != nil && !$0.isForeign }
        if !Firewall.changesHeaders { innerPorts = guarded.map { "\($0.protocol.word) . \($0.innerPort)" } }
        let numbers = Set(guarded.map(\.port))
        for port in table.ports where numbers.contains(port.port) {
            for address in port.foreignAddresses { ports.updateValue(nil, forKey: port.hostPort.at(.ipv4(address))) }
            if !port.binding.isWide { ports.updateValue(nil, forKey: port.hostPort) }
        }
        for port in guarded { ports.updateValue(port.clients, forKey: port.hostPort) }
    }

    /// The statements that mark a connection as checked.
    private var marks: [String] {
        if Firewall.changesHeaders { return ["ct state new ip ttl set \(Self.checkedTTL)"] }
        if innerPorts.isEmpty { return [] }
        // The host's table would masquerade loopback and hairpin connections with its own address.
        return ["ip saddr { 127.0.0.0/8, \(NetworkLimits.hostAddress) }", "iifname \"\(NetworkLimits.hostLink)\""].map {
            "\($0) meta l4proto . th dport \(Rulesets.set(innerPorts)) snat ip to \(Self.checkedSource)"
        }
    }

    var ruleset: String {
        let lists = Set(ports.values.compactMap { $0?.matches("saddr") }).sorted { $0.lexicographicallyPrecedes($1) }
        // A range of ports shares one rule.
        var groups: [[String]: [String]] = [:]
        for (port, clients) in ports {
            let index = clients.flatMap { lists.firstIndex(of: $0.matches("saddr")) }
            let verdict = index.map { "goto list\($0)" } ?? "accept"
            // IPv4 is filtered before its DNAT, and IPv6 before the relay's socket.
            var places: [(chain: String, match: String)] = []
            if port.binding.covers(.allIPv4) { places.append(("prerouting", "fib daddr type local ")) }
            if port.binding.covers(.allIPv6) { places.append(("input", "")) }
            if !port.binding.isWide, let text = port.binding.text {
                places = [
                    port.binding.ipv4Address == nil
                        ? ("input", "ip6 daddr \(text) ") : ("prerouting", "ip daddr \(text) ")
                ]
            }
            for (chain, match) in places {
                // Single addresses sort first.
                let key = [port.binding.isWide ? "1" : "0", "\(chain) \(port.protocol.word) dport", match + verdict]
                groups[key, default: []].append("\(port.number)")
            }
        }
        var rules = ["prerouting meta nfproto ipv6 accept", "input meta nfproto ipv4 accept"]
        for (key, numbers) in groups.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            rules.append("\(key[1]) \(Rulesets.set(numbers)) \(key[2])")
        }
        for (index, list) in lists.enumerated() {
            rules += (["iifname \"lo\"", "ct direction reply"] + list).map { "list\(index) \($0) accept" }
            rules.append("list\(index) \(RefusedTraffic.verdict)")
        }
        rules += marks.map { "postrouting ip daddr \(NetworkLimits.nodeAddress) \($0)" }
        let (kind, priority) = Firewall.changesHeaders ? ("filter", "filter") : ("nat", "srcnat - 1")
        let hooks = [
            ("postrouting", "{ type \(kind) hook postrouting priority \(priority); policy accept; }"),
            ("prerouting", "{ type filter hook prerouting priority dstnat - 10; policy accept; }"),
            ("input", "{ type filter hook input priority filter - 1; policy accept; }"),
        ]
        return RefusedTraffic.table(hooks + lists.indices.map { ("list\($0)", "") }, rules, recording: "saddr")
    }
}
