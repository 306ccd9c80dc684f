import ClusterModel
import ClusterState
public import ClusterWire
import Consensus
import LinuxSystem
import Logging
import ManagerCore
import Orchestration
import Primitives

extension Manager {
    /// The peer's standing according to the state.
    public func standing(of peer: PeerIdentity) -> Standing { roster.standing(of: peer) }

    /// Why a node is rejected because of the version in its description; nil if it is accepted.
    func refusal(of node: NodeDescription?) -> Failure? { replica.look { $0.refusal(ofAdmitting: node) } }

    var rolePlan: RolePlan { rolePlan(\.active) }

    private func rolePlan(_ active: (KnownPeers) -> Set<RaftID>) -> RolePlan {
        let view = view
        return RolePlan(
            roster: view.roster, membership: view.membership, own: settings.raftID, active: active(view.peers),
            ready: view.peers.ready)
    }

    /// While this manager leads, reconciles the Raft membership with the roles in the nodes' specs.
    func keepRoles() async {
        var pace = RolePace()
        // The plan depends only on the view, so an idle leader need not wake up for it.
        let bell = Bell()
        let observer = replica.observe { _, _ in bell.ring() }
        defer { replica.endObservation(observer) }
        bell.ring()
        for await _ in bell.rings {
            do { try await Clock.sleep(for: LeaderLimits.tick) } catch { return }
            let plan = rolePlan
            if plan.next() != nil { bell.ring() }
            if let step = pace.next(of: rolesArePaused ? nil : plan) {
                do {
                    try await perform(step, of: plan)
                } catch {
                    if Task.isCancelled { return }
                    log.debug("managers: \(step) not done yet: \(error)")
                }
            }
        }
    }

    private func perform(_ step: RolePlan.Step, of plan: RolePlan) async throws {
        switch step {
        case .handOver(let successor):
            log.info("this manager is to be a worker: it hands the lead over")
            receive(.transferLeadership(successor))
        case .change(let changes):
            _ = try await changeMembership(changes, from: plan.membership)
            log.info("managers: \(changes.map { "\($0)" }.joined(separator: ", ")) in one change")
        case .retire(let id):
            guard let retirement = roster.retirement(of: id) else { return }
            _ = try await proposeHere(Transaction([retirement], time: Clock.wallTime))
            log.info("node \(id) is no longer a manager")
        }
    }

    /// Throws if the remaining managers would lose their quorum. First waits briefly for managers that a new leader has
    /// not heard from yet.
    func checkRoles(_ transaction: Transaction) async throws {
        let deadline = Clock.now + ManagerLimits.signOfLife
        try await Clock.sleep(for: ManagerLimits.livenessProbeDuration)
        while let refusal = rolePlan(\.answering).refusal(of: transaction) {
            // Only the leader knows which members respond, so the new leader must decide.
            guard isLeader else { throw Failure.noLongerLeading }
            guard Clock.now < deadline else { throw refusal }
            try await Clock.sleep(for: LeaderLimits.tick)
        }
    }

    /// Handles a node that leaves: removes it from Raft first, then marks it down.
    ///
    /// - Returns: whether the node has left; if not, the node repeats its request shortly.
    func release(_ id: NodeID, _ leader: Leader) async throws -> Bool {
        guard var node = roster.nodes[id] else { return true }
        if node.spec.role == .manager {
            node.spec.role = .worker
            do {
                _ = try await proposeHere(Transaction([.update(.node(node), bySpec: true)], time: Clock.wallTime))
            } catch let failure as Failure where failure.code == .conflict {
                return false
            }
        }
        if node.manager != nil { return false }
        await leader.leave(id)
        return true
    }
}
