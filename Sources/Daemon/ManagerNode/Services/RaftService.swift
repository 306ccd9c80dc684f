import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import Consensus
import GRPCCore
import ManagerCore
import Primitives

/// Receives snapshots from other managers.
struct RaftService: RegistrableRPCService {
    let slot: ManagerSlot

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.exchange(NodeCalls.installSnapshot) { request, response, caller in
            try await install(request, try caller.member())
            try await response.write(EmptyMessage())
        }
    }

    private func install(_ request: RPCAsyncSequence<RaftSnapshotPiece, any Error>, _ sender: NodeID) async throws {
        let manager = try slot.require()
        var loader = Snapshot.Loader()
        for try await piece in request {
            switch piece {
            case .data(let data):
                guard loader.bytes + data.count <= ManagerLimits.snapshotBytes else {
                    throw RPCError(
                        code: .resourceExhausted, message: "a snapshot above \(ManagerLimits.snapshotBytes) bytes")
                }
                try loader.append(data)
            case .message(let message):
                // Verify that the snapshot is complete and decodable before Raft sees it.
                let tables = try loader.finish()
                try manager.require(message, from: sender)
                guard case .installSnapshot(let metadata) = message.payload, metadata.index == tables.index else {
                    throw RPCError(code: .invalidArgument, message: "a snapshot of another index than its message's")
                }
                // Once this returns, the sender continues with the entries after the snapshot.
                try await manager.install(tables, message)
                return
            }
        }
        throw RPCError(code: .dataLoss, message: "the snapshot was cut short")
    }
}

extension Manager {
    func require(_ message: Consensus.Message, from sender: NodeID) throws {
        let view = view
        let rule = PeerRule(own: settings.raftID, membership: view.membership, roster: view.roster)
        if let refusal = rule.refusal(of: message, from: sender) { throw refusal }
    }
}

/// Accepts only messages addressed to this member and sent by the node that owns their raft id. The recipient is
/// checked because an address may have passed to another node.
///
/// A demoted manager still has its certificate, so revoked raft ids are looked up in the state. An unknown raft id is
/// accepted: it may be newer than this manager's state.
struct PeerRule {
    var own: RaftID
    var membership: Membership
    var roster: Roster

    func refusal(of message: Consensus.Message, from sender: NodeID) -> RPCError? {
        guard message.to == own else {
            return RPCError(code: .failedPrecondition, message: "this is raft id \(own), not \(message.to)")
        }
        let id = message.from
        if let owner = roster.node(ofMember: id)?.id, owner != sender {
            return RPCError(
                code: .permissionDenied, message: "raft id \(id) is node \(owner)'s, not node \(sender)'s")
        }
        if membership.contains(id) || !roster.isRevoked(member: id) { return nil }
        return RPCError(code: .permissionDenied, message: "raft id \(id) takes part in Raft no more")
    }
}
