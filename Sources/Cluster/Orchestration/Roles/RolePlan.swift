public import ClusterModel
public import ClusterState
public import Consensus
public import Primitives

/// Reconciles the Raft membership with the nodes' specs one step at a time, and refuses changes that would lose the
/// quorum.
///
/// A pure function of the state and the leader's view of Raft. Managers enter Raft as learners when they request their
/// certificates. The plan promotes them, removes them, and re-adds them if a demotion is reverted. Simultaneous
/// additions and removals form one change, which is joint if it affects more than one voter.
public struct RolePlan: Sendable {
    public enum Step: Hashable, Sendable {
        /// The leader itself is to be demoted, so it transfers leadership first.
        case handOver(to: RaftID)
        /// Change the Raft membership. Valid only for the membership that the plan was computed from.
        case change([MembershipChange])
        /// The node's member has been removed from Raft: make the node a worker.
        case retire(NodeID)
    }

    public let roster: Roster
    /// The membership in effect on the leader.
    public let membership: Membership
    /// The leader's raft id.
    private let own: RaftID
    private let active: Set<RaftID>
    private let ready: Set<RaftID>

    /// - Parameters:
    ///   - own: the leader.
    ///   - active: members that the leader heard from recently.
    ///   - ready: other members that may vote or lead, since they lag by at most
    ///     ``OrchestrationLimits/followerLagEntries``.
    public init(
        roster: Roster, membership: Membership, own: RaftID, active: Set<RaftID>, ready: Set<RaftID> = []
    ) {
        self.roster = roster
        self.membership = membership
        self.own = own
        self.active = active
        self.ready = ready
    }

    /// Managers that are to be workers, ordered by node.
    private var leaving: [(node: NodeID, member: RaftID)] {
        managers { $0.spec.role == .worker }
    }

    private func managers(_ isMeant: (Node) -> Bool) -> [(node: NodeID, member: RaftID)] {
        roster.managers.filter(isMeant).compactMap { node in node.manager.map { (node: node.id, member: $0.raftID) } }
            .sorted { $0.node < $1.node }
    }

    /// The next step; nil when nothing is to be done, or nothing can be done now.
    public func next() -> Step? {
        let leaving = leaving
        if isMutant("RETIRED_BEFORE_REMOVED"), let gone = leaving.first(where: { $0.member != own }) {
            return .retire(gone.node)
        }
        if let gone = leaving.first(where: { !membership.contains($0.member) }) { return .retire(gone.node) }
        // Raft leaves a joint membership automatically; outgoing members vote until then.
        if membership.isJoint { return nil }
        let members = leaving.map(\.member)
        let changes = changes(leaving: members)
        if !changes.isEmpty { return .change(changes) }
        guard members.contains(own) else { return nil }
        return membership.voters.first { $0 != own && ready.contains($0) && !members.contains($0) }.map(Step.handOver)
    }

    /// The members to add and remove now. Promotions come first, so that there is always a voter.
    private func changes(leaving: [RaftID]) -> [MembershipChange] {
        let promoted = membership.learners.filter { ready.contains($0) && !leaving.contains($0) }
        let isAffordable = lossOfQuorum(without: Set(leaving), with: promoted) == nil
        let removed = leaving.filter { $0 != own && (isAffordable || !membership.isVoter($0)) }
        var changes = promoted.map(MembershipChange.addVoter) + removed.map(MembershipChange.remove)
        if isMutant("LEFT_OUTSIDE") { return changes }
        // The demotion was reverted just after Raft removed the member. It is not a worker yet, so it still has its
        // log.
        let back = managers { $0.spec.role == .manager }.map(\.member).filter { !membership.contains($0) }
        changes += back.map(MembershipChange.addLearner)
        return changes
    }

    // MARK: Refusals

    /// Why this member cannot be removed; nil if it can.
    public func refusal(without member: RaftID) -> Failure? { refusal(without: [member]) }

    private func refusal(without members: [RaftID]) -> Failure? {
        guard members.contains(where: membership.isVoter) else { return nil }
        return lossOfQuorum(without: Set(leaving.map(\.member) + members))
    }

    /// An error if the remaining voters would have no quorum, judged by which ones responded recently.
    private func lossOfQuorum(without gone: Set<RaftID>, with promoted: [RaftID] = []) -> Failure? {
        let rest = (membership.voters + promoted).filter { !gone.contains($0) }
        guard !rest.isEmpty else {
            return Failure(.failedPrecondition, "attempting to demote the last manager of the swarm")
        }
        let reachable = rest.count { $0 == own || active.contains($0) }
        guard reachable > rest.count / 2 else {
            return Failure(
                .failedPrecondition,
                "can't remove member from the raft: this would result in a loss of quorum (\(reachable) of the remaining "
                    + "\(rest.count) managers are reachable); start the others, or demote the one that is lost first")
        }
        return nil
    }

    /// Whether the transaction removes managers, so that ``refusal(of:)`` must check it.
    public static func concerns(_ transaction: Transaction, _ roster: Roster) -> Bool {
        transaction.changes.contains { leaver(in: $0, roster) != nil }
    }

    /// Why the transaction must not be proposed; nil if it may. All managers that it removes are checked together.
    public func refusal(of transaction: Transaction) -> Failure? {
        var members: [RaftID] = []
        for change in transaction.changes {
            guard let (node, member) = RolePlan.leaver(in: change, roster) else { continue }
            if case .delete = change {
                return Failure(
                    .failedPrecondition,
                    "node \(node) is a cluster manager and is a member of the raft cluster. It must be demoted to worker "
                        + "before removal")
            }
            members.append(member)
        }
        return refusal(without: members)
    }

    private static func leaver(in change: Change, _ roster: Roster) -> (node: NodeID, member: RaftID)? {
        switch change {
        case .update(.node(let node), bySpec: true):
            guard let stored = roster.nodes[node.id], let member = stored.manager?.raftID,
                stored.spec.role == .manager, node.spec.role == .worker
            else { return nil }
            return (node.id, member)
        case .delete(.node(let id), _): return roster.nodes[id]?.manager.map { (id, $0.raftID) }
        default: return nil
        }
    }
}

extension Roster {
    /// The change that makes a node a worker after its removal from Raft; nil if the node no longer exists.
    public func retirement(of id: NodeID) -> Change? {
        guard var node = nodes[id] else { return nil }
        node.manager = nil
        return .update(.node(node), bySpec: false)
    }
}

/// Paces the steps that a leader takes from its plan.
///
/// A membership change is delayed by one call, so that managers that join or leave together can share one change: their
/// requests arrive, and they catch up, one after the other.
public struct RolePace: Sendable {
    private var hasWaited = false

    public init() {}

    /// The step to take now; nil if there is none or it has to wait.
    ///
    /// - Parameter plan: nil while role changes are paused.
    public mutating func next(of plan: RolePlan?) -> RolePlan.Step? {
        guard let step = plan?.next() else {
            hasWaited = false
            return nil
        }
        if case .change = step, !hasWaited {
            hasWaited = true
            return nil
        }
        hasWaited = false
        return step
    }
}
