import ClusterModel
import ClusterState
import Primitives

/// An agenda of slots: a task change affects only the task's slot.
struct SlotAgenda: Sendable {
    private var agenda = Agenda<TaskSlot>()

    /// The slots to check, sorted. A service change affects all its slots; a node change affects the slots with a task
    /// on that node.
    mutating func take(_ tables: ClusterTables, _ changes: [StateChange]?, now: Timestamp) -> [TaskSlot] {
        var touched: Set<TaskSlot> = []
        var services: Set<ServiceID> = []
        var nodes: Set<NodeID> = []
        var isEverything = changes == nil
        for change in changes ?? [] {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                guard SlotAgenda.isNews(before, after, tables) else { continue }
                touched.insert(TaskSlot(of: after))
                // In a global service the slot is the task's node, which this change may have set.
                if before.slot == 0 { touched.insert(TaskSlot(of: before)) }
            case (nil, .task(let task)): if SlotAgenda.isNews(nil, task, tables) { touched.insert(TaskSlot(of: task)) }
            case (.task(let task), nil): touched.insert(TaskSlot(of: task))
            case (.node(let before), .node(let after)):
                if !before.takesTasks(like: after) { nodes.insert(after.id) }
            case (.node(let node), _), (_, .node(let node)): nodes.insert(node.id)
            case (.service(let service), _), (_, .service(let service)): services.insert(service.id)
            case (.cluster, _), (_, .cluster): isEverything = true
            default: break
            }
        }
        if isEverything {
            touched.formUnion(tables.slotsWithTasks)
        } else {
            for service in services { for task in tables.tasks(of: service) { touched.insert(TaskSlot(of: task)) } }
            for node in nodes { for task in tables.tasks(on: node) { touched.insert(TaskSlot(of: task)) } }
        }
        return agenda.take(touched, now: now)
    }

    /// Whether a task change needs a check. A task that should run and has not ended needs nothing itself, but others
    /// in its slot may be waiting for it. Each task changes half a dozen times before it runs, and most are alone in
    /// their slot.
    private static func isNews(_ before: ClusterTask?, _ after: ClusterTask, _ tables: ClusterTables) -> Bool {
        guard after.desiredState == .running, !after.status.state.isTerminal else { return true }
        let isFurther =
            before.map {
                $0.desiredState == after.desiredState && $0.awaitsSuccessor == after.awaitsSuccessor
                    && $0.isUnassigned == after.isUnassigned && $0.isUnallocated == after.isUnallocated
            } ?? false
        return !isFurther && tables.taskCount(in: TaskSlot(of: after)) > 1
    }

    mutating func repeatNextRun(_ slot: TaskSlot) { agenda.repeatNextRun(slot) }
    mutating func wake(_ slot: TaskSlot, at time: Timestamp?) { agenda.wake(slot, at: time) }
    var nextWake: Timestamp? { agenda.nextWake }
}
