import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import ClusterWire

/// How a worker decides which peers to accept.
@Suite struct KnownMembersTests {
    private func peer(_ node: UInt128, _ role: NodeRole) -> PeerIdentity {
        PeerIdentity(node: NodeID(value: node), role: role, cluster: ClusterID(value: 5))
    }

    private func message(_ sequence: UInt64, managers: [UInt128], removed: [UInt128]) -> AssignmentMessage {
        AssignmentMessage(
            kind: sequence == 1 ? .complete : .incremental, sequence: sequence, updates: [], managers: [],
            managerNodes: managers.map { NodeID(value: $0) }, removedNodes: removed.map { NodeID(value: $0) },
            heartbeatPeriod: .seconds(5))
    }

    @Test func removedNodesAreRevokedAndFormerManagersDemoted() {
        var members = KnownMembers()
        #expect(members.standing(of: peer(1, .manager)) == .member(.manager))
        members.take(message(1, managers: [1, 2], removed: [8]))
        members.take(message(2, managers: [2], removed: [9]))
        #expect(members.standing(of: peer(1, .manager)) == .demoted())
        #expect(members.standing(of: peer(2, .manager)) == .member(.manager))
        #expect(members.standing(of: peer(3, .worker)) == .member(.worker))
        for node in [8, 9] as [UInt128] { #expect(members.standing(of: peer(node, .worker)) == .revoked) }
        // The cluster was restored from a backup taken before the removal.
        members.take(message(1, managers: [2], removed: [8]))
        #expect(members.standing(of: peer(9, .worker)) == .member(.worker))
        // A leader of an older version sends no member lists.
        members.take(message(1, managers: [], removed: []))
        #expect(members.standing(of: peer(1, .manager)) == .member(.manager))
    }

    @Test func aDemotedManagerMayCallOnlyWorkerAndRaftMethods() {
        for (method, callers) in AuthorizationTable.callers {
            let isOfRaft = [AuthorizationTable.link, "swarm.v1.Raft/InstallSnapshot"].contains(method)
            #expect(callers.contains(.demoted) == (callers.contains(.worker) || isOfRaft), "\(method)")
        }
    }
}
