import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct UnderlaySurveyTests {
    private let start = Instant(nanoseconds: 1_000_000_000)

    private func tables(_ states: [NodeState]) throws -> ClusterTables {
        var tables = ClusterTables()
        let nodes = states.enumerated().map { index, state in
            Change.create(
                .node(
                    Node(
                        id: NodeID(value: UInt128(index + 1)), spec: NodeSpec(role: .worker),
                        status: NodeStatus(state: state))))
        }
        _ = try tables.apply(Transaction(nodes, time: .zero), at: 1).get()
        return tables
    }

    @Test func aNewLeaderWaitsForAllReadyNodesAndUsesTheSmallestMTU() throws {
        let tables = try tables([.ready, .ready, .down, .unknown])
        var survey = UnderlaySurvey(own: 1_398)
        #expect(survey.mtu(tables, now: start) == nil)
        survey.onTold(1_500, by: NodeID(value: 1), tables)
        #expect(survey.mtu(tables, now: start) == nil)
        survey.onTold(1_400, by: NodeID(value: 2), tables)
        #expect(survey.mtu(tables, now: start) == NetworkAllocation.mtu(underlay: 1_400))
        survey.onTold(1_300, by: NodeID(value: 3), tables)
        #expect(survey.mtu(tables, now: start) == NetworkAllocation.mtu(underlay: 1_300))
    }

    /// The previous leader's node may be down and never answer.
    @Test func theSurveyTimesOutAndDoesNotRestartForANewNode() throws {
        let tables = try tables([.ready, .ready])
        var survey = UnderlaySurvey(own: 1_398)
        survey.onTold(0, by: NodeID(value: 1), tables)
        #expect(survey.mtu(tables, now: start) == nil)
        let end = start + LeaderLimits.underlaySurvey
        #expect(survey.mtu(tables, now: start + (LeaderLimits.underlaySurvey - .nanoseconds(1))) == nil)
        #expect(survey.mtu(tables, now: end) == 1_398)
        #expect(survey.mtu(try self.tables([.ready, .ready, .ready]), now: end) == 1_398)
    }

    @Test func aRemovedNodesMTUIsForgotten() throws {
        let all = try tables([.ready, .ready])
        var survey = UnderlaySurvey(own: 1_398)
        survey.onTold(1_300, by: NodeID(value: 2), all)
        survey.onTold(1_500, by: NodeID(value: 1), try tables([.ready]))
        #expect(survey.mtu(all, now: start + .seconds(60)) == nil)
        #expect(survey.mtu(try tables([.ready]), now: start + .seconds(60)) == 1_398)
    }
}
