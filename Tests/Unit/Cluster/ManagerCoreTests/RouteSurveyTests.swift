import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct RouteSurveyTests {
    @Test func `Unguarded ports are stored once the last older node has gone`() throws {
        func tables(_ versions: String...) throws -> ClusterTables {
            let changes = versions.enumerated().map { index, version -> Change in
                let description = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
                let id = index == 0 ? NodeID(value: 1) : NodeID(value: 2)
                return .create(.node(Node(id: id, spec: NodeSpec(role: .worker), description: description)))
            }
            var state = ClusterTables()
            _ = try state.apply(Transaction(changes, time: .zero), at: 1).get()
            return state
        }
        let plain = NodeRoutes(localOverlaps: [.init(network: "a", subnet: .everything, route: .everything)])
        var report = plain
        report.unguardedPorts = [UnguardedPorts(.tcp, first: 1, last: 21, tool: .ufw)]
        var whole = report
        whole.shortfalls = [.ofEgressRules]
        var survey = RouteSurvey(initial: [])
        survey.onReport(whole, of: NodeID(value: 1))
        let mixed = survey.settle(try tables("0.7.0", "0.6.0")).map(\.routes)
        let upgraded = survey.settle(try tables("0.7.0")).map(\.routes)
        let newest = survey.settle(try tables("0.8.0")).map(\.routes)
        #expect(mixed == [plain] && upgraded == [report] && newest == [whole])
    }

    /// Stored routes keep older nodes from joining.
    @Test(arguments: ["0.5.0", "0.6.0"])
    func `Routes count at once, and are stored for an overlap that all nodes can read`(other: String) throws {
        let subnet = try #require(IPv4Network("10.0.0.0/24"))
        let apart = try #require(IPv4Network("10.9.0.0/16"))
        let id = NodeID(value: 1)
        var network = Network(id: NetworkID(value: 3), spec: NetworkSpec(name: "back"))
        network.allocation = NetworkAllocation(vni: 4096, subnet: subnet, gateway: IPv4Address(10, 0, 0, 1), mtu: 1398)
        var changes: [Change] = [.create(.network(network))]
        for (node, version) in [(id, "0.6.0"), (NodeID(value: 2), other)] {
            let description = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
            changes.append(.create(.node(Node(id: node, spec: NodeSpec(role: .worker), description: description))))
        }
        var tables = ClusterTables()
        _ = try tables.apply(Transaction(changes, time: .zero), at: 1).get()
        var survey = RouteSurvey(initial: [subnet])
        survey.onReport(NodeRoutes([apart]), of: id)
        let before = survey.settle(tables)
        #expect(before.isEmpty && survey.all == [apart] && survey.shared.destinations == [apart])
        survey.onReport(NodeRoutes([subnet]), of: id)
        let stored = survey.settle(tables).map(\.node)
        #expect(survey.all == [subnet])
        #expect(stored == (other == "0.6.0" ? [id] : []))
    }
}
