import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct RulesTests {
    private func ports(_ tasks: [TaskID: LocalTask] = Example.tasks, view: NetworkView = Example.view) -> PortTable {
        PortTable(view: view, node: Example.node, tasks: tasks)
    }

    @Test func `The node's rules balance connections and masquerade those to other nodes`() {
        let state = DesiredState(view: Example.view, node: Example.node, tasks: Example.tasks)
        let text = Rulesets.node(ports(), networks: state.networks)
        #expect(
            text == """
                add table ip swarm
                add chain ip swarm prerouting { type nat hook prerouting priority dstnat; policy accept; }
                add chain ip swarm postrouting { type nat hook postrouting priority srcnat; policy accept; }
                add chain ip swarm forward { type filter hook forward priority filter; policy drop; }
                add chain ip swarm oversized { type filter hook prerouting priority dstnat + 1; policy accept; }
                flush table ip swarm
                add rule ip swarm prerouting iifname "uplink" meta mark set numgen random mod 2 dnat ip addr . port \
                to tcp dport . meta mark map { 8080 . 0 : 10.0.1.21 . 80, 8080 . 1 : 10.0.9.22 . 80 }
                add rule ip swarm forward ct state established,related accept
                add rule ip swarm forward ct status dnat accept
                add rule ip swarm forward oifname "uplink" ct state invalid drop
                add rule ip swarm forward iifname { "br001000", "br001001" } oifname "uplink" accept
                add rule ip swarm postrouting iifname "uplink" oifname "br001000" ip daddr != { 10.0.1.21 } \
                snat to 10.0.9.2
                add rule ip swarm postrouting oifname "uplink" masquerade
                add rule ip swarm oversized ip length > 1398 ip protocol udp ip frag-off & 0x4000 != 0 \
                iifname "uplink" ip id set numgen random mod 4294967295 ip frag-off set 0

                """)
    }

    @Test func `The host's rules DNAT published ports to the node's namespace`() {
        let text = Rulesets.host(ports())
        #expect(
            text == """
                add table ip swarm
                add chain ip swarm raw { type filter hook prerouting priority raw; policy accept; }
                add chain ip swarm prerouting { type nat hook prerouting priority dstnat; policy accept; }
                add chain ip swarm output { type nat hook output priority -100; policy accept; }
                add chain ip swarm postrouting { type nat hook postrouting priority srcnat; policy accept; }
                add chain ip swarm segments { type filter hook forward priority mangle; policy accept; }
                add chain ip swarm oversized { type filter hook prerouting priority dstnat + 1; policy accept; }
                flush table ip swarm
                add rule ip swarm raw iifname != "lo" ip daddr 127.0.0.0/8 drop
                add rule ip swarm raw iifname != { "lo", "swarm0" } ip daddr 169.254.57.0/30 drop
                add rule ip swarm prerouting fib daddr type local dnat ip addr . port to tcp dport \
                map { 8080 : 169.254.57.2 . 8080 }
                add rule ip swarm output fib daddr type local dnat ip addr . port to tcp dport \
                map { 8080 : 169.254.57.2 . 8080 }
                add rule ip swarm postrouting ip saddr 169.254.57.2 masquerade
                add rule ip swarm postrouting oifname "swarm0" ip saddr 127.0.0.0/8 masquerade
                add rule ip swarm segments iifname "swarm0" tcp flags syn tcp option maxseg size set rt mtu
                add rule ip swarm segments oifname "swarm0" tcp flags syn tcp option maxseg size set rt mtu
                add rule ip swarm oversized ip length > 1500 ip protocol udp ip frag-off & 0x4000 != 0 \
                fib daddr oifname "swarm0" ip id set numgen random mod 4294967295 ip frag-off set 0

                """)
    }

    @Test func `A task that does not serve, or is not attached yet, gets no connection`() {
        var view = Example.view
        view.endpoints[3].isServing = false
        #expect(
            ports(view: view).ports.map(\.targets) == [
                [PortTranslation.Target(address: IPv4Address(10, 0, 1, 21), port: 80)]
            ])
        #expect(
            ports([:]).ports.map(\.targets) == [[PortTranslation.Target(address: IPv4Address(10, 0, 9, 22), port: 80)]])
        #expect(ports([:], view: view).ports.isEmpty)
    }

    @Test func `Without an address of its own on the ingress network a node serves its own tasks only`() {
        var view = Example.view
        view.networks[1].allocation?.nodeAddresses = [:]
        #expect(ports(view: view).ports.map(\.targets.count) == [1])
    }

    @Test func `A service that preserves client addresses is routed only to local tasks`() {
        var view = Example.view
        for index in view.endpoints.indices { view.endpoints[index].keepsClientAddress = true }
        let own = ports(view: view)
        #expect(own.ports.map(\.targets) == [[PortTranslation.Target(address: IPv4Address(10, 0, 1, 21), port: 80)]])
        // Connections to a task on this node keep their source address.
        #expect(own.localAddresses == [IPv4Address(10, 0, 1, 21)])
        #expect(ports([:], view: view).ports.isEmpty)
    }

    /// Otherwise the LAN's router would deliver replies from an address that the client never contacted.
    @Test func `Connections to a task whose default route is on a LAN are masqueraded`() {
        let lan = NetworkID(value: 12)
        var view = Example.view
        view.networks.append(Example.network(lan, "lan", vni: 4098, third: 7))
        view.networks[2].spec.configuration = "office"
        var local = Example.task(21, ports: [PortConfig(targetPort: 81, publishedPort: 9000, mode: .host)])
        local.task.networks[1] = NetworkAttachment(network: lan, address: IPv4Address(10, 0, 7, 21))
        let table = PortTable(view: view, node: Example.node, tasks: [local.task.id: local])
        #expect(
            table.ports.map { $0.targets.map(\.address).filter { $0 != IPv4Address(10, 0, 9, 22) } }
                == [[IPv4Address(10, 0, 9, 21)], [IPv4Address(10, 0, 9, 21)]], "the LAN is out of the node's reach")
        let text = Rulesets.node(table, networks: [])
        #expect(text.contains("postrouting iifname \"uplink\" ip daddr { 10.0.9.21 } masquerade"), "\(text)")
    }

    @Test func `No port leads to a task of this node that is not ready`() {
        let local = Example.task(21, ports: [PortConfig(targetPort: 81, publishedPort: 9000, mode: .host)])
        func targets(_ unready: Set<TaskID>) -> [UInt16: [IPv4Address]] {
            let table = PortTable(
                view: Example.view, node: Example.node, tasks: [local.task.id: local], unready: unready)
            return Dictionary(uniqueKeysWithValues: table.ports.map { ($0.port, $0.targets.map(\.address)) })
        }
        let (own, other) = (IPv4Address(10, 0, 1, 21), IPv4Address(10, 0, 9, 22))
        #expect(targets([]) == [8080: [own, other], 9000: [own]])
        #expect(targets([local.task.id]) == [8080: [other]])
    }

    @Test func `Host ports of one number on two host addresses stay apart`() {
        let one = PortConfig(targetPort: 80, publishedPort: 9000, mode: .host, hostAddress: "127.0.0.1")
        let two = PortConfig(targetPort: 80, publishedPort: 9000, mode: .host, hostAddress: "192.0.2.1")
        let tasks = [TaskID(value: 1): Example.task(1, ports: [one]), TaskID(value: 2): Example.task(2, ports: [two])]
        let table = PortTable(view: nil, node: Example.node, tasks: tasks)
        #expect(table.ports.map(\.innerPort) == [20_000, 20_001])
        let text = Rulesets.host(table)
        let map = "{ 127.0.0.1 . 9000 : 169.254.57.2 . 20000, 192.0.2.1 . 9000 : 169.254.57.2 . 20001 }"
        #expect(text.contains("prerouting dnat ip addr . port to ip daddr . tcp dport map \(map)"), "\(text)")
    }

    @Test func `An ingress port on one host address answers there alone, on every node`() {
        func rules(_ address: String) -> String {
            var view = Example.view
            for index in view.endpoints.indices {
                view.endpoints[index].ports = [
                    PortConfig(targetPort: 80, publishedPort: 8080, hostAddress: address)
                ]
            }
            return Rulesets.host(ports(view: view))
        }
        let text = rules("127.0.0.1")
        let map = "{ 127.0.0.1 . 8080 : 169.254.57.2 . 20000 }"
        #expect(text.contains("prerouting dnat ip addr . port to ip daddr . tcp dport map \(map)"), "\(text)")
        #expect(!text.contains("fib daddr type local"))
        #expect(rules("0.0.0.0").contains("fib daddr type local dnat ip addr . port to tcp dport map { 8080 :"))
        #expect(!rules("::1").contains("8080"))
    }

    @Test func `A published port is relayed from IPv6 unless it is bound to an IPv4 address`() {
        func port(_ address: String?, _ kind: PortProtocol = .tcp) -> PortConfig {
            PortConfig(protocol: kind, targetPort: 80, publishedPort: 9000, mode: .host, hostAddress: address)
        }
        func table(_ ports: [PortConfig]) -> PortTable {
            PortTable(view: nil, node: Example.node, tasks: [TaskID(value: 1): Example.task(1, ports: ports)])
        }
        let (all, loopback) = (IPv6Address(value: 0), IPv6Address(value: 1))
        #expect(
            table([port(nil), port("", .udp)]).relays == [
                .init(.tcp, 9000, at: all): 9000, .init(.udp, 9000, at: all): 9000,
            ])
        #expect(table([port("0.0.0.0"), port("127.0.0.1"), port(nil, .sctp), port("nowhere")]).relays.isEmpty)
        let apart = table([port("0.0.0.0"), port("::"), port("::1")])
        #expect(apart.relays == [.init(.tcp, 9000, at: all): 20_000, .init(.tcp, 9000, at: loopback): 20_001])
        // The host's IPv4 rules do not mention the IPv6 bindings.
        #expect(
            !Rulesets.host(apart).contains("20000") && Rulesets.host(apart).contains("{ 9000 : 169.254.57.2 . 9000 }"))
        #expect(Rulesets.node(apart, networks: []).contains(", 20001 : 10.0.9.1 . 80"))
    }

    @Test(arguments: [
        (nil, "::1", true), (nil, "0.0.0.0", true), ("0.0.0.0", "::", false), ("0.0.0.0", "10.0.0.1", true),
        ("10.0.0.1", "10.0.0.2", false), ("::", "::1", true), ("::1", "0:0::1", true), ("::1", "::2", false),
    ])
    func `Host bindings overlap when they share an address`(one: String?, other: String, isSo: Bool) throws {
        let (one, other) = (try #require(HostBinding(one)), try #require(HostBinding(other)))
        #expect(one.overlaps(other) == isSo && other.overlaps(one) == isSo)
    }

    @Test func `A changed ruleset is examined once, when it has stopped changing`() {
        var watch = RulesetWatch()
        let polls: [UInt32] = [7, 7, 7, 8, 9, 9, 9]
        #expect(polls.map { watch.hasSettled(at: $0) } == [false, true, false, false, false, true, false])
    }
}
