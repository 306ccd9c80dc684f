import ClusterModel
public import ClusterState
import Consensus
import Synchronization

/// What the daemon needs of a manager to follow repositories and to send notifications.
extension Manager {
    /// Reads the locally applied state without a copy. `body` must be brief, because it holds up Raft.
    public func read<Result>(_ body: (ClusterTables) -> Result) -> Result { replica.look(body) }

    /// Runs `body`, and meanwhile calls `ring` after each change of a stack's record, a manager or its leadership.
    /// `ring` must not block.
    public func observingSources(_ ring: @escaping @Sendable () -> Void, during body: @Sendable () async -> Void) async
    {
        let wasLeader = Atomic(isLeader)
        let observer = replica.observe { changes, view in
            let isLeader = view.status.role == .leader
            if wasLeader.exchange(isLeader, ordering: .relaxed) != isLeader
                || changes.contains(where: Manager.concernsSources)
            {
                ring()
            }
        }
        await body()
        replica.endObservation(observer)
    }

    /// Runs `body`, and meanwhile passes the changes to `observe` whenever this manager leads. `observe` must not block.
    public func observingAsLeader(
        _ observe: @escaping @Sendable ([StateChange], _ isNewLeader: Bool) -> Void,
        during body: @Sendable () async -> Void
    ) async {
        let wasLeader = Atomic(false)
        let observer = replica.observe { changes, view in
            let isLeader = view.status.role == .leader
            let isNew = !wasLeader.exchange(isLeader, ordering: .relaxed)
            if isLeader { observe(changes, isNew) }
        }
        await body()
        replica.endObservation(observer)
    }

    private static func concernsSources(_ change: StateChange) -> Bool {
        switch change.before ?? change.after {
        case .stack: true
        case .node(let node): node.spec.role == .manager
        default: false
        }
    }
}
