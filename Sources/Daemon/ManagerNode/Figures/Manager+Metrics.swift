import ClusterState
import Consensus
import ManagerCore
import Primitives
public import Telemetry

extension Manager {
    /// Counts per service since this manager started.
    public var endedTasks: EndedTasks { raft.figures.endedTasks }

    /// Writes the Raft metrics and, on the leader, the agent metrics.
    public func write(to exposition: inout Exposition) async {
        let view = view
        exposition.add(RaftMetric.term, view.status.term)
        exposition.add(RaftMetric.commitIndex, max(raft.figures.commitIndex.value, view.index))
        exposition.add(RaftMetric.appliedIndex, view.index)
        exposition.add(RaftMetric.hasLeader, view.status.leader != nil)
        let voters = view.membership.voters
        exposition.add(RaftMetric.voters, UInt64(voters.count))
        if view.status.role == .leader {
            exposition.add(RaftMetric.reachableVoters, UInt64(view.peers.active.intersection(voters).count))
        }
        exposition.add(RaftMetric.transactionLatency, raft.figures.transactions)
        exposition.add(RaftMetric.syncLatency, raft.figures.syncs)
        exposition.add(RaftMetric.snapshotLatency, raft.figures.snapshots)
        exposition.add(RaftMetric.failedSnapshots, raft.figures.failedSnapshots.value)
        exposition.add(ClusterMetric.startDelay, raft.figures.startDelays)
        if let leader { exposition.add(ClusterMetric.sessions, UInt64(await leader.sessionCount)) }
    }
}
