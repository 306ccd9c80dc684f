import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct RouteSurveyTests {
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
