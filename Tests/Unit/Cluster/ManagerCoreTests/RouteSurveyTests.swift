import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct RouteSurveyTests {
    @Test func `Reported routes replace the initial ones, and are stored once`() throws {
        let own = try #require(IPv4Network("10.0.0.0/24"))
        let reported = try #require(IPv4Network("10.9.0.0/16"))
        let ids: [NodeID] = [NodeID(value: 1), NodeID(value: 2)]
        let description = NodeDescription(hostname: "n", resources: Resources())
        let nodes = ids.map { Node(id: $0, spec: NodeSpec(role: .worker), description: description) }
        let tables = ClusterTables(objects: nodes.map(ClusterObject.node), index: 1)
        var survey = RouteSurvey(initial: [own])
        survey.onReport(NodeRoutes([reported]), of: ids[0])
        let first = survey.settle(tables).map(\.node)
        #expect(first == [ids[0]] && survey.all == [reported] && survey.shared.destinations == [reported])
        #expect(!survey.hasHeardAll)
        survey.onReport(NodeRoutes([own]), of: ids[1])
        let second = survey.settle(tables).map(\.node)
        #expect(second == [ids[1]] && survey.all == [own, reported] && survey.hasHeardAll)
    }
}
