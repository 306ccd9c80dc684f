import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct RedirectionTests {
    private static let client = TrackedFlow.End(address: IPv4Address(192, 0, 2, 9), port: 40_000)
    private static let host = IPv4Address(192, 0, 2, 1)
    private let table = PortTable(view: Example.view, node: Example.node, tasks: Example.tasks)

    private func flow(
        to destination: IPv4Address, port: UInt16 = 8080, at receiver: IPv4Address, _ number: UInt16 = 80,
        transport: UInt8 = 6, isAnswered: Bool = false
    ) -> TrackedFlow {
        TrackedFlow(
            transport: transport, source: Self.client, destination: .init(address: destination, port: port),
            receiver: .init(address: receiver, port: number), isAnswered: isAnswered,
            isRedirected: destination != receiver)
    }

    @Test func `Only flows to a removed target are stale, and TCP flows only if unanswered`() {
        var view = Example.view
        view.endpoints[3].isServing = false
        let now = Redirections.node(PortTable(view: view, node: Example.node, tasks: Example.tasks))
        let (left, gone) = (IPv4Address(10, 0, 1, 21), IPv4Address(10, 0, 9, 22))
        let inner = NetworkLimits.nodeAddress
        #expect(!now.isStale(flow(to: inner, at: left), local: [inner]))
        #expect(now.isStale(flow(to: inner, at: gone), local: [inner]))
        #expect(!now.isStale(flow(to: inner, at: gone, isAnswered: true), local: [inner]))
        // The target's address and port now serve a different published port.
        #expect(now.isStale(flow(to: inner, port: 8081, at: left), local: [inner]))
        // A container's outgoing flow is not a redirection.
        #expect(!now.isStale(flow(to: Self.host, at: Self.host, 8080), local: [inner]))
    }

    /// A node that loses power does not close its connections.
    @Test func `Connections to a lost node's tasks last until the node is also silent on the overlay`() {
        var view = Example.view
        let gone = IPv4Address(10, 0, 9, 22)
        let inner = NetworkLimits.nodeAddress
        func node(silent: Set<NodeID> = []) -> Redirections {
            .node(PortTable(view: view, node: Example.node, tasks: Example.tasks, silent: silent))
        }
        (view.endpoints[3].isServing, view.endpoints[3].isLost) = (false, true)
        #expect(view.lostNodes(seenFrom: Example.node) == [Example.other: IPv4Address(10, 0, 9, 3)])
        #expect(view.lostNodes(seenFrom: NodeID(value: 3)).isEmpty, "it could not call them")
        let (lost, silent) = (node(), node(silent: [Example.other]))
        #expect(!lost.isStale(flow(to: inner, at: gone, isAnswered: true), local: [inner]))
        #expect(silent.isStale(flow(to: inner, at: gone, isAnswered: true), local: [inner]))
        #expect(!silent.isStale(flow(to: inner, at: IPv4Address(10, 0, 1, 21), isAnswered: true), local: [inner]))
        // A flow from this node itself to another node's task.
        #expect(!silent.isStale(flow(to: gone, at: gone, isAnswered: true), local: [inner]))
        #expect(silent.strand(flowsOf: lost) && silent.strandConnections(of: nil) && !lost.strandConnections(of: nil))
        #expect(!silent.strand(flowsOf: silent) && !lost.strand(flowsOf: silent))
    }

    /// `node rm --force` does not wait until the managers mark the node down.
    @Test func `Connections with tasks of a removed node end at once`() {
        let gone = IPv4Address(10, 0, 9, 22)
        let inner = NetworkLimits.nodeAddress
        func abandoned(
            _ view: NetworkView, after former: NetworkView, _ earlier: Set<IPv4Address> = []
        ) -> Set<IPv4Address> {
            view.abandonedAddresses(after: former, earlier, seenFrom: Example.node)
        }
        var ended = Example.view
        ended.endpoints.removeAll { $0.node == Example.other }
        #expect(abandoned(ended, after: Example.view).isEmpty, "its node is there, and ends them")
        var (leaving, removed) = (Example.view, ended)
        (leaving.peers, removed.peers) = ([], [])
        #expect(abandoned(removed, after: Example.view) == [gone])
        // Older managers remove the peer and its endpoints in two separate views.
        #expect(abandoned(leaving, after: Example.view).isEmpty && abandoned(removed, after: leaving) == [gone])
        #expect(abandoned(removed, after: removed, [gone]) == [gone])
        #expect(abandoned(leaving, after: removed, [gone]).isEmpty, "another task has the address")

        let now = Redirections.node(
            PortTable(view: removed, node: Example.node, tasks: Example.tasks, abandoned: [gone]))
        #expect(now.strandConnections(of: Redirections.node(table)))
        #expect(now.isStale(flow(to: inner, at: gone, isAnswered: true), local: [inner]))
        #expect(!now.isStale(flow(to: inner, at: IPv4Address(10, 0, 1, 21), isAnswered: true), local: [inner]))
    }

    @Test func `A UDP flow to a removed target is stale even if it was answered`() throws {
        let port = PortConfig(protocol: .udp, targetPort: 514, publishedPort: 514, mode: .host)
        let tasks = [TaskID(value: 1): Example.task(1, ports: [port])]
        let table = PortTable(view: nil, node: Example.node, tasks: tasks)
        let (inner, task) = (NetworkLimits.nodeAddress, IPv4Address(10, 0, 9, 1))
        func isStale(_ table: PortTable, _ address: IPv4Address) -> Bool {
            Redirections.node(table).isStale(
                flow(to: inner, port: 514, at: address, 514, transport: 17, isAnswered: true), local: [inner])
        }
        #expect(!isStale(table, task))
        #expect(isStale(table, IPv4Address(10, 0, 9, 2)))
        #expect(isStale(PortTable(), task))
    }

    @Test func `On the host, foreign DNAT flows are kept, and flows that missed our DNAT are stale`() {
        let now = Redirections.host(table)
        let (host, inner) = (Self.host, NetworkLimits.nodeAddress)
        #expect(!now.isStale(flow(to: host, at: inner, 8080), local: [host]))
        #expect(now.isStale(flow(to: host, at: inner, 20_000), local: [host]))
        #expect(!now.isStale(flow(to: host, at: IPv4Address(172, 17, 0, 2)), local: [host]))
        #expect(now.isStale(flow(to: host, at: host, 8080), local: [host]))
        let loopback = IPv4Address(127, 0, 0, 5)
        #expect(now.isStale(flow(to: loopback, at: loopback, 8080), local: [host]))
        // The flow is only forwarded through the host.
        #expect(!now.isStale(flow(to: host, at: host, 8080), local: []))
        #expect(!now.isStale(flow(to: host, port: 9, at: host, 9), local: [host]))
    }

    @Test func `Conntrack is scanned when a target is removed or a port gets its first target`() {
        var view = Example.view
        view.endpoints[3].isServing = false
        let fewer = PortTable(view: view, node: Example.node, tasks: Example.tasks)
        let (one, two) = (Redirections.node(fewer), Redirections.node(table))
        let none = Redirections.node(PortTable())
        #expect(one.strand(flowsOf: two) && !two.strand(flowsOf: one) && !two.strand(flowsOf: two))
        #expect(none.strand(flowsOf: one) && one.strand(flowsOf: none))
        #expect(!Redirections.host(fewer).strand(flowsOf: .host(table)))
    }

    @Test func `Flows to an exited host process become stale when the service takes over its port`() {
        let loopback = IPv4Address(127, 0, 0, 1)
        let flow = flow(to: loopback, at: loopback, 8080, transport: 6)
        let service = Redirections.host(table)
        var former = table
        former.ports[0].foreignAddresses = [loopback]
        var foreign = table
        foreign.ports[0].isForeign = true
        for program in [former, foreign].map(Redirections.host) {
            #expect(!program.isStale(flow, local: []) && service.isStale(flow, local: []))
            #expect(service.strand(flowsOf: program))
        }
    }
}
