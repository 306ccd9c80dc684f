import ClusterModel
import NodeExchange
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct ViewTests {
    @Test func `A stored view round-trips`() throws {
        #expect(try StoredView.decode(StoredView.encode(Example.view)) == Example.view)
        var view = Example.view
        view.services = [
            ServiceEndpoint(
                network: Example.shop, service: ServiceID(value: 7),
                virtualIPs: [5, 6].map { IPv4Address(10, 0, 1, $0) }, name: "web", aliases: ["www"], stack: "shop"),
            ServiceEndpoint(network: Example.shop, service: ServiceID(value: 8), virtualIPs: [], name: "idle"),
        ]
        view.services[0].slotNames = [SlotName(name: "m1", address: IPv4Address(10, 0, 1, 9))]
        (view.endpoints[0].isLost, view.endpoints[0].isStopping) = (true, true)
        #expect(try StoredView.decode(StoredView.encode(view)) == view)
    }

    @Test func `A network keeps its subnet of IPv6`() throws {
        var view = Example.view
        view.networks[0].spec.ipv6Subnet = IPv6Network("fd00:1::/64")
        #expect(try StoredView.decode(StoredView.encode(view)) == view)
        #expect(OverlayTables(view: view, node: Example.node).networks[0].dualSubnet != nil)
        let state = DesiredState(view: view, node: Example.node, tasks: Example.tasks)
        // The ingress network has no IPv6 subnet.
        #expect(state.endpoints.map { $0.dualSubnet?.place(of: $0.address) } == [nil, "fd00:1::15/64"])
    }

    @Test func `A view that an earlier version has stored is read`() throws {
        var view = Example.view
        (view.endpoints, view.peers) = ([Example.endpoint(Example.shop, task: 21, node: Example.node, third: 1)], [])
        // Version 2 lacks the port's host address, the endpoint flags, and the count of services at the end.
        let second = [2] + StoredView.encode(view).dropFirst().dropLast(5 + 4 + 4) + [0, 0, 0, 0]
        #expect(try StoredView.decode(second) == view)
        // Version 1 also lacks the endpoint's own names, its stack and its virtual IP.
        let first = [1] + second.dropFirst().dropLast(12 + 4) + [0, 0, 0, 0]
        #expect(try StoredView.decode(first) == view)
        view.endpoints[0].ports[0].hostAddress = "127.0.0.1"
        view.endpoints[0].keepsClientAddress = true
        view.endpoints[0].ownNames = ["a", "b"]
        view.endpoints[0].stack = "shop"
        view.endpoints[0].virtualIPs = [IPv4Address(10, 0, 1, 5)]
        let bytes = StoredView.encode(view)
        #expect(try StoredView.decode(bytes) == view)
        // Version 3 has no count of virtual IPs. They precede the port's host address, the flags and two more counts.
        let tail = 4 + "127.0.0.1".utf8.count + 1 + 4 + 4 + 4
        #expect(try StoredView.decode([3] + bytes.dropFirst().dropLast(tail + 4) + bytes.suffix(tail)) == view)
        view.endpoints[0].virtualIPs.append(IPv4Address(10, 0, 1, 6))
        #expect(try StoredView.decode(StoredView.encode(view)) == view)
    }

    @Test func `A peer's details are stored in the version that the last release reads`() throws {
        var view = Example.view
        view.peers[0].fallbackEndpoints = ["198.51.100.1:4789", "198.51.100.2:4789"]
        (view.peers[0].isRelay, view.peers[0].hostname) = (true, "n2")
        view.peers.append(OverlayPeer(node: NodeID(value: 77), key: [2], endpoint: "192.0.2.3:4789"))
        view.peers[1].isUnheard = true
        let bytes = StoredView.encode(view)
        #expect(try StoredView.decode(bytes) == view)
        #expect(bytes[0] == 4)
    }

    @Test func `A peer with this node's own private address is tried at its public one`() {
        var view = Example.view
        view.peers[0].fallbackEndpoints = ["198.51.100.1:4789"]
        func endpoints(own: String) -> [String] {
            let tables = OverlayTables(view: view, node: Example.node, own: UnderlayEndpoint(text: own))
            return tables.peers.flatMap { [$0.endpoint] + $0.fallbacks }.map(\.description)
        }
        #expect(endpoints(own: "192.0.2.1:4789") == ["192.0.2.2:4789", "198.51.100.1:4789"])
        #expect(endpoints(own: "192.0.2.2:4789") == ["198.51.100.1:4789"])
    }

    @Test func `A truncated view is rejected`() {
        let bytes = StoredView.encode(Example.view)
        for length in 0..<bytes.count {
            #expect(throws: DecodeError.self) { try StoredView.decode(Array(bytes.prefix(length))) }
        }
    }

    @Test func `The overlay knows the nodes' ingress addresses as endpoints`() {
        let tables = OverlayTables(view: Example.view, node: Example.node)
        #expect(tables.peers.map(\.endpoint.description) == ["192.0.2.2:4789"])
        #expect(tables.endpoints.count == 6)
        let own = tables.endpoints.filter { $0.address == IPv4Address(10, 0, 9, 2) }
        #expect(own.map(\.node) == [Example.node])
        #expect(own.map(\.mac) == [MACAddress(container: IPv4Address(10, 0, 9, 2))])
    }

    @Test func `A network whose MTU exceeds what the underlay carries is reported`() {
        #expect(Example.view.fragmentedNetworks(underlay: 1_480).isEmpty)
        #expect(Example.view.fragmentedNetworks(underlay: 1_480, isIPv6: true).count == 2)
        let texts = Example.view.fragmentedNetworks(underlay: 1_479)
        #expect(
            texts.count == 2 && texts[0].hasPrefix("network shop has an MTU of 1398, but packets of more than 1479 "))
    }

    @Test func `r16 A network whose subnet overlaps a host route is reported`() throws {
        let routes = try ["10.0.0.0/23", "10.0.2.0/24", "192.168.0.0/16"].map { try #require(IPv4Network($0)) }
        let texts = Example.view.hidden(routes)
        #expect(texts.count == 1)
        #expect(
            texts.first?.hasPrefix(
                "network shop has the subnet 10.0.1.0/24, which overlaps this node's route to 10.0.0.0/23:") == true)
    }

    @Test(arguments: [
        ("192.0.2.1:4789", "192.0.2.1:4789"), ("[2001:db8:0::1]:5", "[2001:db8::1]:5"),
        ("[::]:1", "[::]:1"), ("[1:2:3:4:5:6:7:8]:1", "[1:2:3:4:5:6:7:8]:1"),
    ])
    func `Underlay endpoints are parsed`(text: String, meaning: String) {
        #expect(UnderlayEndpoint(text: text)?.description == meaning)
    }

    @Test(arguments: ["", "192.0.2.1", "192.0.2.1:x", "[::1:5", "[1:2]:5", "[1::2::3]:5", "[::12345]:5", "::1:5"])
    func `Malformed underlay endpoints are rejected`(text: String) {
        #expect(UnderlayEndpoint(text: text) == nil)
    }
}
