import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

/// IPv6 egress of containers, and isolation between their networks.
@Suite struct IPv6WayTests {
    private static func local(_ number: UInt8, isInternal: Bool = false) throws -> LocalNetwork {
        let subnet = try #require(IPv4Network("172.\(number).0.0/16"))
        return LocalNetwork(
            id: NetworkID(value: UInt128(number)), name: "n\(number)", subnet: subnet,
            gateway: IPv4Address(172, number, 0, 1), isInternal: isInternal,
            dualSubnet: DualSubnet(subnet, try #require(IPv6Network("fd\(number)::/64"))))
    }

    private static func overlay() -> Network {
        var network = Example.network(NetworkID(value: 12), "dual", vni: 4_098, third: 5)
        network.spec.ipv6Subnet = IPv6Network("fd50::/64")
        return network
    }

    private static func networks() throws -> [DesiredNetwork] {
        let overlay = overlay()
        let allocation = try #require(overlay.allocation)
        return [
            DesiredNetwork(overlay, allocation, node: Example.node), DesiredNetwork(try local(20)),
            DesiredNetwork(try local(21, isInternal: true)),
        ]
    }

    @Test func `IPv6 rules isolate and masquerade networks as IPv4 rules do`() throws {
        #expect(
            Rulesets.node(PortTable(), networks: try Self.networks(), .ipv6) == """
                add table ip6 swarm
                add chain ip6 swarm prerouting { type nat hook prerouting priority dstnat; policy accept; }
                add chain ip6 swarm postrouting { type nat hook postrouting priority srcnat; policy accept; }
                add chain ip6 swarm forward { type filter hook forward priority filter; policy drop; }
                flush table ip6 swarm
                add rule ip6 swarm prerouting iifname "uplink" ip6 daddr != fd73:7761:726d:57::2 accept
                add rule ip6 swarm forward ct state established,related accept
                add rule ip6 swarm forward ct status dnat accept
                add rule ip6 swarm forward oifname "uplink" ct state invalid drop
                add rule ip6 swarm forward iifname { "br001002", "lanac140000" } oifname "uplink" accept
                add rule ip6 swarm forward iifname "uplink" oifname "lanac140000" accept
                add rule ip6 swarm forward iifname "uplink" oifname "lanac150000" accept
                add rule ip6 swarm forward iifname "lanac150000" oifname "uplink" ip6 daddr fd21::1 accept
                add rule ip6 swarm postrouting oifname "uplink" ip6 saddr { fd20::/64, fd21::/64 } accept
                add rule ip6 swarm postrouting oifname "uplink" masquerade

                """)
        var seen = try Self.local(22)
        seen.isMasqueraded = false
        let text = Rulesets.host(PortTable(), locals: [try Self.local(20), seen], .ipv6)
        #expect(
            text.split(separator: "\n").filter { $0.hasPrefix("add rule") }.map(String.init) == [
                #"add rule ip6 swarm raw iifname != { "lo", "swarm0" } ip6 daddr fd73:7761:726d:57::/126 drop"#,
                #"add rule ip6 swarm raw iifname != { "lo", "swarm0" } ip6 daddr { fd20::/64 } drop"#,
                "add rule ip6 swarm postrouting ip6 saddr fd73:7761:726d:57::2 masquerade",
                #"add rule ip6 swarm postrouting iifname "swarm0" oifname "swarm0" ip6 saddr { fd20::/64, fd22::/64 } masquerade"#,
                #"add rule ip6 swarm postrouting oifname != "swarm0" ip6 saddr { fd20::/64 } masquerade"#,
                #"add rule ip6 swarm segments iifname "swarm0" tcp flags syn tcp option maxseg size set rt mtu"#,
                #"add rule ip6 swarm segments oifname "swarm0" tcp flags syn tcp option maxseg size set rt mtu"#,
            ])
    }

    /// br_netfilter passes bridged frames through the forward chain.
    @Test func `The forward chain accepts frames that stay within a host bridge`() {
        let text = Rulesets.forwarding(besides: [], bridges: ["br0"], .ipv6)
        let rules = text.split(separator: "\n").filter { $0.hasPrefix("add rule") }
        #expect(rules[2] == #"add rule ip6 swarm_forward forward iifname "br0" oifname "br0" accept"#)
        #expect(rules.last?.hasSuffix("drop") == true)
    }

    @Test func `A container gets its IPv6 default route from one non-internal dual-stack network`() throws {
        var view = Example.view
        view.networks.append(Self.overlay())
        var local = Example.task(21)
        local.task.networks.append(
            NetworkAttachment(network: NetworkID(value: 12), address: IPv4Address(10, 0, 5, 21)))
        func ways() -> [String] {
            DesiredState(view: view, node: Example.node, tasks: [local.task.id: local]).endpoints.map { endpoint in
                "\(endpoint.name) \(endpoint.ipv6?.description ?? "-") \(endpoint.ipv6Gateway?.description ?? "-")"
            }
        }
        #expect(ways() == ["eth0 - -", "eth1 - -", "eth2 fd50::15 fd50::1"])
        // If the network with the IPv4 default route is dual-stack, it also gets the IPv6 default route.
        view.networks[0].spec.ipv6Subnet = IPv6Network("fd10::/64")
        #expect(ways() == ["eth0 - -", "eth1 fd10::15 fd10::1", "eth2 fd50::15 -"])
        view.networks[0].spec.isInternal = true
        view.networks[2].spec.isInternal = true
        #expect(ways() == ["eth0 - -", "eth1 fd10::15 -", "eth2 fd50::15 -"])
    }

    @Test func `Interfaces with kernel parameters of their own are not set up again`() throws {
        var view = Example.view
        view.networks.append(Self.overlay())
        var local = Example.task(21)
        local.task.networks.append(
            NetworkAttachment(network: NetworkID(value: 12), address: IPv4Address(10, 0, 5, 21)))
        func uncertain() -> [String] {
            DesiredState(view: view, node: Example.node, tasks: [local.task.id: local]).endpoints
                .filter(\.mayLackIPv6).map(\.name)
        }
        #expect(uncertain() == ["eth2"])
        local.task.spec.container.sysctls = ["net.ipv6.conf.eth2.accept_dad": "1"]
        #expect(uncertain() == [])
    }

    @Test func `IPv6 reconciliation adds missing and removes stale routes and proxies, and is idempotent`() throws {
        let networks = try Self.networks()
        let links: [String: Int32] = ["uplink": 2, "br001002": 3, "lanac140000": 4, "lanac150000": 5]
        let wanted = IPv6NamespaceState(node: networks, links: links)
        #expect(
            Set(wanted.addresses.map { "\($0.address)/\($0.prefixLength) \($0.link)" }) == [
                "fd73:7761:726d:57::2/126 2", "fd50::1/64 3",
            ])
        #expect(Set(wanted.proxies.map { "\($0.address) \($0.link)" }) == ["fd20::1 4", "fd21::1 5"])
        #expect(wanted.requests(after: wanted).isEmpty && wanted.missing(in: wanted).isEmpty)
        let fewer = IPv6NamespaceState(node: [networks[0]], links: links)
        // Two routes and a proxy for each local network.
        #expect(wanted.requests(after: fewer).count == 6 && fewer.requests(after: wanted).count == 6)
        #expect(wanted.missing(in: fewer).contains("the route to fd20::/64 is missing"))
    }
}
