import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

/// `Tests/scenarios/apps/test_egress.py` runs the rules.
@Suite struct GuardTests {
    private func view(_ lists: [String?]) throws -> NetworkView {
        let allocation = NetworkAllocation(
            vni: 1, subnet: try #require(IPv4Network("10.0.0.0/20")), gateway: IPv4Address(10, 0, 0, 1), mtu: 1400,
            nodeAddresses: [NodeID(value: 1): IPv4Address(10, 0, 0, 2)])
        let ingress = Network(
            id: NetworkID(value: 1), spec: NetworkSpec(name: "ingress", isIngress: true), allocation: allocation)
        let endpoints = lists.enumerated().map { index, list in
            var endpoint = NetworkEndpoint(
                network: ingress.id, task: TaskID(value: UInt128(index)), node: NodeID(value: 2),
                address: IPv4Address(10, 0, 1, UInt8(index)), serviceName: "db", taskName: "db", aliases: [],
                isServing: true, ports: [PortConfig(targetPort: 80, publishedPort: 8080)])
            endpoint.allowedClients["swarm.allow.80"] = list
            return endpoint
        }
        return NetworkView(networks: [ingress], endpoints: endpoints, peers: [])
    }

    private func filter(_ view: NetworkView) -> ClientFilter {
        ClientFilter(PortTable(view: view, node: NodeID(value: 1), tasks: [:]))
    }

    @Test func aPortIsGuardedOnceOneOfItsTasksHasAList() throws {
        #expect(filter(try view([nil])).ports.isEmpty)
        let rules = filter(try view([nil, "192.0.2.0/24", "192.0.2.9,198.51.100.1"])).ruleset
        #expect(rules.contains("list0 ip saddr { 192.0.2.0/24, 198.51.100.1 } accept"))
        #expect(rules.contains("input tcp dport { 8080 } goto list0") && !rules.contains("list0 ip6 saddr"))
    }

    @Test func theStoredViewKeepsTheLists() throws {
        var view = try view([nil, "192.0.2.0/24", "2001:db8::/32"])
        view.endpoints[2].ports[0].hostAddress = "192.0.2.1"
        #expect(try StoredView.decode(StoredView.encode(view)).endpoints == view.endpoints)
    }

    @Test func sendersWithEqualHashesGetDifferentMarks() {
        var filter = EgressFilter()
        // The first two collide in FNV-1a.
        for (link, name) in ["a": "costarring", "b": "liquid", "c": "liquid"] {
            filter.sources[link] = EgressFilter.Source(name: name, rule: EgressRule(.nothing))
        }
        #expect(filter.marks["a"].map { $0 + 1 } == filter.marks["b"] && filter.marks["b"] == filter.marks["c"])
    }

    @Test func theBridgeAppliesARuleToWhatANeighbourWouldForward() {
        var filter = EgressFilter()
        for (link, subnet) in ["a": "10.1.0.0/24", "b": "10.1.0.0/24", "c": "10.2.0.0/24"] {
            filter.sources[link] = EgressFilter.Source(
                name: link, rule: EgressRule(.nothing), subnet: IPv4Network(subnet))
        }
        filter.gateways[IPv4Address(10, 2, 0, 9)] = MACAddress(container: IPv4Address(10, 2, 0, 9))
        let rules = filter.ruleset(metadata: []).split(separator: "\n").filter { $0.hasPrefix("add rule bridge") }
        #expect(!rules.contains { $0.contains("subnet0 ether") })
        let ends = [
            "subnet1 ether daddr { 02:42:0a:02:00:09 } accept", "rule0 drop", "subnet0 ip daddr 10.1.0.0/24 accept",
            "subnet1 ip daddr 10.2.0.0/24 accept",
            "subnet1 goto rule0", #"{ "a" : goto subnet0, "b" : goto subnet0, "c" : goto subnet1 }"#,
        ]
        for end in ends { #expect(rules.contains { $0.hasSuffix(end) }, "\(end)") }
    }

    @Test func theUsualMetadataAddressesCanBeRead() throws {
        #expect(try AddressBlock.list(NetworkLimits.metadataAddresses).matches("daddr").count == 2)
    }

    @Test func refusalsAreReadFromAListing() {
        let found = RefusedTraffic.all(
            in: """
                elements = { 0x80000001 . 192.0.2.2 . tcp . 90 counter packets 2 bytes 120 expires 59m58s500ms,
                    0x00000000 . fd02::2 . 17 . 53 counter packets 1 bytes 80 expires 1h }
                update @refused_ip { meta mark . ip daddr . meta l4proto . th dport counter }
                """)
        #expect(
            found.map { "\($0.address) \($0.port)/\($0.transport) \($0.packets)" } == [
                "192.0.2.2 90/tcp 2", "fd02::2 53/udp 1",
            ])
        #expect(found.map(\.age) == [.milliseconds(1_500), .zero] && found.first?.mark == 0x8000_0001)
    }
}
