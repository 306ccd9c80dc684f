import ClusterModel
import ClusterState
import Primitives

/// Checks that a job run never repeats a completed slot, and is not stopped before its timeout.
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
        if case .service(let before) = change.before, case .service(let after) = change.after,
            let timeout = after.spec.schedule?.timeout, before.job?.startedAt != nil, after.job?.startedAt == nil
        {
            let run = tables.tasks(of: after.id).filter { $0.serviceVersion == before.taskVersion }
            guard after.job?.setback?.hasTimedOut == true,
                run.contains(where: { $0.meta.createdAt + timeout <= after.meta.updatedAt })
            else { throw .safety("a run of \(after.spec.name) is stopped before its timeout, or without a record") }
            coverage.note(.jobTimedOut)
        }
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
