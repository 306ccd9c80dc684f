import ClusterModel
import ClusterState
import Primitives

/// Checks that a job run never repeats a completed slot.
struct JobChecker {
    private struct Place: Hashable {
        var slot: TaskSlot
        var run: UInt64
    }

    /// The task that completed each slot, and its node.
    private var done: [Place: (task: TaskID, node: NodeID?)] = [:]

    mutating func check(
        _ change: StateChange, _ nodes: NodeHistory, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard case .task(let task) = change.after, task.isOfJob else { return }
        let place = Place(slot: TaskSlot(of: task), run: task.serviceVersion)
        if task.status.state == .complete {
            if done[place] == nil { coverage.note(.jobSlotDone) }
            done[place] = done[place] ?? (task.id, task.nodeID)
            return
        }
        if case .task(let before) = change.before, before.desiredState == .running { return }
        guard task.desiredState == .running, let former = done[place] else { return }
        // The managers could not know the outcome of tasks on a node that was down.
        guard nodes.isSteady(former.node, tables) else { return }
        throw .safety("task \(task.id) is to do what \(former.task) has done in the same run of \(task.serviceName)")
    }
}
