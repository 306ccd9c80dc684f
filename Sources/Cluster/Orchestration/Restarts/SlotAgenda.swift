import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// An agenda of slots: a task change affects only the task's slot.
struct SlotAgenda: Sendable {
    private var agenda = Agenda<TaskSlot>()
    /// The slots that may have a task to replace or to start, by service. No other slot needs a check.
    private var open: [ServiceID: Set<TaskSlot>] = [:]

    /// The slots to check, sorted. A service change affects its open slots; a node change affects those with a task on
    /// that node.
    mutating func take(_ tables: ClusterTables, _ changes: [StateChange]?, now: Timestamp) -> [TaskSlot] {
        var touched: Set<TaskSlot> = []
        var services: Set<ServiceID> = []
        var nodes: Set<NodeID> = []
        var isEverything = changes == nil
        if isEverything {
            open = [:]
            for task in tables.tasks(desiring: .preparing) + tables.tasks(desiring: .ready) { note(task) }
            for service in tables.servicesWithTasks where tables.tally(of: service).activeEnded > 0 {
                for task in tables.activeTasks(of: service) { note(task) }
            }
        }
        for change in changes ?? [] {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                guard SlotAgenda.isNews(before, after) else { continue }
                if note(after) { touched.insert(TaskSlot(of: after)) }
                // In a global service the slot is the task's node, which this change may have set.
                if before.slot == 0, isOpen(TaskSlot(of: before)) { touched.insert(TaskSlot(of: before)) }
            case (nil, .task(let task)): if note(task) { touched.insert(TaskSlot(of: task)) }
            case (.task(let task), nil): if isOpen(TaskSlot(of: task)) { touched.insert(TaskSlot(of: task)) }
            case (.node(let before), .node(let after)):
                if !before.takesTasks(like: after) { nodes.insert(after.id) }
            case (.node(let node), _), (_, .node(let node)): nodes.insert(node.id)
            case (.service(let service), _), (_, .service(let service)): services.insert(service.id)
            case (.cluster, _), (_, .cluster): isEverything = true
            default: break
            }
        }
        for service in isEverything ? Set(open.keys) : services { touched.formUnion(open[service] ?? []) }
        for node in nodes where !open.isEmpty {
            touched.formUnion(tables.tasks(on: node).map(TaskSlot.init).filter { isOpen($0) })
        }
        return agenda.take(touched, now: now)
    }

    /// Opens the task's slot if the task needs that. Returns whether the slot is open.
    @discardableResult
    private mutating func note(_ task: ClusterTask) -> Bool {
        guard task.awaitsRestartsLoop else { return !open.isEmpty && isOpen(TaskSlot(of: task)) }
        open[task.serviceID, default: []].insert(TaskSlot(of: task))
        return true
    }

    func isOpen(_ slot: TaskSlot) -> Bool { open[slot.service]?.contains(slot) ?? false }

    /// Call for a slot that has no task to replace or to start.
    mutating func close(_ slot: TaskSlot) {
        open[slot.service]?.remove(slot)
        if open[slot.service]?.isEmpty == true { open[slot.service] = nil }
    }

    /// Whether a task change needs a check. A task that should run and has not ended needs nothing itself, but others
    /// in its slot may be waiting for it. Each task changes half a dozen times before it runs.
    private static func isNews(_ before: ClusterTask, _ after: ClusterTask) -> Bool {
        after.desiredState != .running || after.status.state.isTerminal || before.desiredState != after.desiredState
            || before.awaitsSuccessor != after.awaitsSuccessor || before.isUnassigned != after.isUnassigned
            || before.isUnallocated != after.isUnallocated
    }

    mutating func repeatNextRun(_ slot: TaskSlot) { agenda.repeatNextRun(slot) }
    mutating func wake(_ slot: TaskSlot, at time: Timestamp?) { agenda.wake(slot, at: time) }
    var nextWake: Timestamp? { agenda.nextWake }
}

extension ClusterTask {
    /// Whether the task of a service has ended in its slot, or is not allowed to start yet.
    var awaitsRestartsLoop: Bool {
        isActive && !isOfJob && (status.state.isTerminal || desiredState == .ready || awaitsPredecessor)
    }
}
