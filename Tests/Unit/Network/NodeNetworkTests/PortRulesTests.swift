import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct PortRulesTests {
    private static func port(
        _ kind: PortProtocol, _ number: UInt16, at address: String? = nil, to inner: UInt16, targets: UInt8 = 1
    ) -> PortTranslation {
        PortTranslation(
            protocol: kind, port: number, binding: HostBinding(address) ?? .everywhere, innerPort: inner,
            targets: (0..<targets).map { PortTranslation.Target(address: IPv4Address(10, 0, 1, 2 + $0), port: 80) })
    }

    private static func hostPort(_ kind: PortProtocol, _ number: UInt16, _ address: String = "0.0.0.0") -> BoundPort {
        BoundPort(protocol: kind, number: number, binding: HostBinding(address) ?? .everywhere)
    }

    /// Ports of all kinds, `count` of each.
    private static func table(_ count: UInt16) -> PortTable {
        var table = PortTable()
        for number in 0..<count {
            var shared = port(.tcp, 3_000 + number, to: 3_000 + number, targets: 3)
            shared.foreignAddresses = [IPv4Address(127, 0, 0, 1)]
            var foreign = port(.tcp, 6_000 + number, to: 6_000 + number)
            foreign.isForeign = true
            table.ports += [
                shared, foreign, port(.udp, 3_000 + number, to: 3_000 + number),
                port(.tcp, 9_000 + number, at: "127.0.0.1", to: 20_000 + number),
                port(.tcp, 9_000 + number, at: "::1", to: 30_000 + number),
            ]
        }
        return table
    }

    @Test func `The number of rules is the same for one port and for a thousand`() {
        func count(_ text: String) -> Int { text.split(separator: "\n").count { $0.hasPrefix("add rule") } }
        #expect(count(Rulesets.host(Self.table(1_000))) == count(Rulesets.host(Self.table(1))))
        let (many, one) = (Self.table(1_000), Self.table(1))
        #expect(count(Rulesets.node(many, networks: [])) == count(Rulesets.node(one, networks: [])))
    }

    @Test func `A port published on one address takes precedence over a host process on that address`() {
        var table = PortTable()
        var wide = Self.port(.tcp, 80, to: 80)
        wide.foreignAddresses = [IPv4Address(127, 0, 0, 1), IPv4Address(127, 0, 0, 2)]
        table.ports = [wide, Self.port(.tcp, 80, at: "127.0.0.1", to: 20_000)]
        let rules = PortRules(table)
        #expect(rules.led == [Self.hostPort(.tcp, 80): 80, Self.hostPort(.tcp, 80, "127.0.0.1"): 20_000])
        #expect(rules.left == [Self.hostPort(.tcp, 80, "127.0.0.2")])
    }

    @Test func `Port rules written by an earlier version are parsed`() {
        let listing = """
            table ip swarm {
            \tchain prerouting {
            \t\ttype nat hook prerouting priority dstnat; policy accept;
            \t\tip daddr 127.0.0.1 tcp dport 9000 dnat to 169.254.57.2:20000
            \t\tip daddr 127.0.0.1 tcp dport 8080 accept
            \t\tfib daddr type local tcp dport 8080 dnat to 169.254.57.2:8080
            \t\tfib daddr type local udp dport 53 accept
            \t}
            }
            """
        let rules = PortRules(listing)
        #expect(rules.led == [Self.hostPort(.tcp, 9_000, "127.0.0.1"): 20_000, Self.hostPort(.tcp, 8_080): 8_080])
        #expect(rules.left == [Self.hostPort(.tcp, 8_080, "127.0.0.1"), Self.hostPort(.udp, 53)])
    }

    @Test(.enabled(if: getuid() == 0, "nftables needs root"), arguments: [1, 1_000] as [UInt16])
    func `Port rules round-trip through the kernel`(count: UInt16) async throws {
        let table = Self.table(count)
        let thread = try NamespaceThread()
        try thread.start(name: "rules")
        defer { thread.stop() }
        let (host, node) = try await thread.run {
            // The namespace is destroyed when the thread exits.
            try Namespaces.network.unshare()
            try Firewall.apply(Rulesets.host(table))
            let host = Firewall.listing(of: NetworkLimits.table)
            try Firewall.apply(Rulesets.node(table, networks: []))
            return (host, Firewall.listing(of: NetworkLimits.table))
        }
        let listed = PortRules(try #require(host))
        #expect(listed == PortRules(table))
        #expect(PortRules(table).led.count == 3 * Int(count) && PortRules(table).left.count == 2 * Int(count))
        #expect(node?.contains("10.0.1.4 . 80") == true)
    }
}
