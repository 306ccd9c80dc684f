import ClusterModel
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct ViewAmendmentTests {
    private let start = Instant(nanoseconds: 1_000)
    private var end: Instant { start + .seconds(NetworkLimits.lastPacketsSeconds) }
    private let own = IPv4Address(10, 0, 1, 21)
    private let remote = IPv4Address(10, 0, 1, 22)
    private var withoutRemote: NetworkView {
        var view = Example.view
        view.endpoints.removeAll { $0.node == Example.other }
        return view
    }

    private func amendments() -> ViewAmendments {
        var amendments = ViewAmendments()
        let view = amendments.amend(Example.view, on: Example.node, now: start)
        #expect(view == Example.view && amendments.nextChange == nil)
        return amendments
    }

    private func serving(_ view: NetworkView) -> [IPv4Address] {
        view.endpoints.filter { $0.network == Example.shop && $0.isServing }.map(\.address)
    }

    @Test func `An ended task keeps only its address, and only for a while`() {
        var amendments = amendments()
        let view = amendments.amend(withoutRemote, on: Example.node, now: start)
        #expect(OverlayTables(view: view, node: Example.node) == OverlayTables(view: Example.view, node: Example.node))
        #expect(view.nameTables() == withoutRemote.nameTables() && serving(view) == [own])
        #expect(VirtualIPTable(view.endpoints).containers.contains(remote) && amendments.nextChange == end)
        let later = amendments.amend(withoutRemote, on: Example.node, now: start + .seconds(1))
        let last = amendments.amend(withoutRemote, on: Example.node, now: end)
        #expect(later == view && last == withoutRemote && amendments.nextChange == nil)
        // The next daemon reads the amended view from its file.
        var next = ViewAmendments()
        let restored = next.amend(view, on: Example.node, now: start)
        #expect(restored == withoutRemote)
    }

    @Test func `An ended task yields its address to a successor, and goes with its node`() {
        var (reused, removed) = (Example.view, withoutRemote)
        for index in 2...3 { reused.endpoints[index].task = TaskID(value: 99) }
        removed.peers = []
        for given in [reused, removed] {
            var amendments = amendments()
            _ = amendments.amend(withoutRemote, on: Example.node, now: start)
            let view = amendments.amend(given, on: Example.node, now: start)
            #expect(view == given)
        }
    }

    @Test func `Without a manager no client goes to an own task that has ended or is not ready`() {
        var amendments = amendments()
        let unready = amendments.amend(Example.view, on: Example.node, unready: [TaskID(value: 21)], now: start)
        #expect(serving(unready) == [remote] && unready.endpoints[0].ownNames == ["tasks.web"])
        amendments.ended = [TaskID(value: 21), TaskID(value: 7)]
        let ended = amendments.amend(Example.view, on: Example.node, now: start)
        #expect(serving(ended) == [remote] && amendments.ended == [TaskID(value: 21)])
        let later = amendments.amend(Example.view, on: Example.node, now: end)
        #expect(later.endpoints.allSatisfy { $0.node == Example.other })
    }

    @Test func `A task that stays on a lost node serves as long as the overlay reaches it`() {
        var (amendments, given) = (amendments(), Example.view)
        given.endpoints[2].isLost = true
        let reached = amendments.amend(given, on: Example.node, now: start)
        let silent = amendments.amend(given, on: Example.node, silent: [Example.other], now: start)
        #expect(serving(reached) == [own, remote] && serving(silent) == [own])
    }

    @Test func `The data path learns an address before a virtual IP leads there`() throws {
        var new = Example.view
        new.endpoints[2].virtualIPs = [IPv4Address(10, 0, 1, 5)]
        let transition = try #require(ViewAmendments.transition(from: withoutRemote, to: new))
        #expect(OverlayTables(view: transition, node: Example.node).endpoints.contains { $0.address == remote })
        #expect(transition.nameTables() == withoutRemote.nameTables())
        #expect(ViewAmendments.transition(from: Example.view, to: new) == nil)
    }

    @Test func `Connections at a published port end with their task`() {
        func redirections(_ live: Set<IPv4Address>?) -> Redirections {
            var table = PortTable()
            table.liveAddresses = live
            return .node(table)
        }
        let flow = TrackedFlow(
            transport: TrackedFlow.tcp, source: .init(address: IPv4Address(192, 0, 2, 9), port: 40_000),
            destination: .init(address: NetworkLimits.nodeAddress, port: 8080),
            receiver: .init(address: remote, port: 80), isAnswered: true, isRedirected: true)
        let (both, one, unknown) = (redirections([own, remote]), redirections([own]), redirections(nil))
        #expect(one.isStale(flow, local: []) && !both.isStale(flow, local: []) && !unknown.isStale(flow, local: []))
        #expect(one.strand(flowsOf: both) && one.strandConnections(of: nil) && one.strandConnections(of: unknown))
        #expect(!both.strand(flowsOf: one) && !unknown.strand(flowsOf: both))
    }
}
