import ClusterModel
import NodeExchange
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct NetworkPathTests {
    static var reading: PathReading {
        var figures = PathFigures()
        (figures.roundTrip, figures.probes, figures.lost) = (.milliseconds(40), 100, 2)
        (figures.datagramBytes, figures.isNarrow) = (1_252, true)
        return PathReading(node: Example.other, endpoint: "198.51.100.2:1024", relay: Example.node, figures: figures)
    }

    private let now = Instant(nanoseconds: 0)

    @Test func `A path has the peer's name, the address in use, and the size of IP packets`() throws {
        var view = Example.view
        view.peers[0].hostname = "n2"
        let path = try #require(view.paths([Self.reading], unreachableSince: [:], now: now).first)
        #expect(path.hostname == "n2" && path.endpoint == "198.51.100.2:1024" && path.mtu == 1_280)
        #expect(path.state == .relayed(hostname: Example.node.description))
    }

    @Test func `Only the lasting silence of a node in a shared network counts`() {
        var view = Example.view
        func states(after seconds: Int) -> [NetworkPath.State] {
            view.paths([Self.reading], unreachableSince: [Example.other: now], now: now + .seconds(seconds))
                .map(\.state)
        }
        #expect(states(after: 4) == [.untested] && states(after: 5) == [.silent])
        view.endpoints = []
        #expect(states(after: 5) == [.silent])
        view.networks.removeAll { $0.spec.isIngress }
        #expect(states(after: 5) == [.untested])
    }

    @Test func `A silent peer behind NAT is named by its public address`() {
        var view = Example.view
        view.peers[0].fallbackEndpoints = ["198.51.100.2:4789"]
        #expect(view.paths([], unreachableSince: [Example.other: now], now: now).first?.endpoint == "198.51.100.2:4789")
    }

    @Test func `The longest report of paths leaves room for the counters`() throws {
        var longest = Self.reading
        longest.endpoint = "[2001:1db8:1111:2222:3333:4444:5555:6666]:65535"
        var counters = NetworkCounters()
        counters.paths = Array(repeating: longest, count: ProcessLimits.paths)
        counters.paths[0] = PathReading(node: Example.other, endpoint: "192.0.2.2:4789")
        let reply = ProcessReply.counted(1, counters)
        #expect(reply.bytes.count <= ProcessLimits.inlineBytes)
        #expect(try ProcessReply(bytes: reply.bytes) == reply)
    }
}
