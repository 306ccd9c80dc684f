import ClusterModel
public import ClusterState
public import LoopCore
import Placing
public import Primitives

/// Deletes tasks: those of removed services once they have ended, those that never reached an agent, and ended ones
/// beyond the history limit. The limit applies to each slot, and to all of a service's former slots together.
///
/// This is the only loop that deletes tasks, and the only writer of the desired state `remove` for tasks whose service
/// is gone.
public struct ReapingLoop: ControlLoop {
    private var services = ServiceAgenda()
    private var slots = Agenda<TaskSlot>()
    /// Services in which every slot has an active task, so that a task change affects only its own slot.
    private var filled: Set<ServiceID> = []

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        if changes == nil { filled = [] }
        var touched: Set<TaskSlot> = []
        var due = Set(
            services.take(
                tables, changes, now: now, isUrgent: { _ in false }, isRosterNews: { [filled] in !filled.contains($0) },
                isNodeNews: { _ in false }
            ) { [filled] before, after in
                guard let task = after ?? before else { return false }
                let isFilled = filled.contains(task.serviceID)
                // A task that keeps running changes nothing. An additional task may close an empty slot, whose ended
                // tasks can then be deleted.
                if after?.standsForSlot == true, before?.standsForSlot ?? isFilled {
                    // With a history limit of 0, the previous task is kept only until the new one has a container: see
                    // ``awaitsVolumes(_:of:_:)``.
                    let hasTakenOver = before?.status.container == nil && after?.status.container != nil
                    guard hasTakenOver, isFilled, tables.taskHistoryLimit == 0 else { return false }
                }
                if isFilled { touched.insert(TaskSlot(of: task)) }
                return !isFilled
            })
        var batch = ChangeBatch()
        for slot in slots.take(touched, now: now) where !due.contains(slot.service) {
            if batch.isFull {
                slots.repeatNextRun(slot)
            } else if !trim(slot, tables, now, &batch) {
                due.insert(slot.service)
            }
        }
        for id in due.sorted() {
            filled.remove(id)
            if batch.isFull {
                services.repeatNextRun(id)
                continue
            }
            // Only inactive tasks are deleted, so there is nothing to read without any.
            if tables.services[id]?.spec.mode.isJob == false, tables.activeTaskCount(of: id) == tables.taskCount(of: id)
            {
                filled.insert(id)
                continue
            }
            let before = batch.count
            let tasks = tables.tasks(of: id)
            if let service = tables.services[id], service.spec.mode.isJob {
                services.wake(id, at: ReapingLoop.trimRuns(tasks, of: service, tables, now, &batch))
            } else if let service = tables.services[id] {
                let slots = SlotTable(tasks)
                services.wake(id, at: ReapingLoop.trim(slots, of: service, tables, now, &batch))
                if slots.tasks.values.allSatisfy({ $0.contains(where: \.isActive) }) { filled.insert(id) }
            } else {
                for task in tasks { ReapingLoop.clear(task, tables, &batch) }
            }
            if batch.count != before { services.repeatNextRun(id) }
        }
        let wakes = [services.nextWake, slots.nextWake].compactMap { $0 }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: wakes.min())
    }

    /// - Returns: false if the slot has no active task, in which case the whole service must be checked.
    private mutating func trim(
        _ slot: TaskSlot, _ tables: ClusterTables, _ now: Timestamp, _ batch: inout ChangeBatch
    ) -> Bool {
        let tasks = tables.tasks(in: slot).sorted { $0.creationOrder < $1.creationOrder }
        guard let service = tables.services[slot.service], tasks.contains(where: \.isActive) else { return false }
        let before = batch.count
        var wakeAt: Timestamp?
        _ = ReapingLoop.trim(tasks, isClosed: false, service, tables, now, &wakeAt, &batch)
        slots.wake(slot, at: wakeAt)
        if batch.count != before { slots.repeatNextRun(slot) }
        return true
    }

    /// Stops or deletes a task whose service was removed.
    private static func clear(_ task: ClusterTask, _ tables: ClusterTables, _ batch: inout ChangeBatch) {
        let isNodeGone = task.nodeID.map { tables.nodes[$0] == nil } ?? true
        if task.status.state.isTerminal || task.isUnassigned || isNodeGone {
            delete(task, &batch)
        } else if task.desiredState != .remove {
            batch.add(.update(task.desiring(.remove)))
        }
    }

    /// - Returns: when more tasks may become deletable without any change.
    private static func trim(
        _ slots: SlotTable, of service: Service, _ tables: ClusterTables, _ now: Timestamp, _ batch: inout ChangeBatch
    ) -> Timestamp? {
        var wakeAt: Timestamp?
        let activeSlots = slots.tasks.values.count { $0.contains(where: \.isActive) }
        // The last tasks of closed slots; users may want to read their logs.
        var last: [ClusterTask] = []
        for key in slots.keys {
            let isClosed =
                !slots[key].contains(where: \.isActive) && !isWanted(key, service, activeSlots, tables)
            last += trim(slots[key], isClosed: isClosed, service, tables, now, &wakeAt, &batch)
        }
        last.sort { $0.creationOrder > $1.creationOrder }
        for task in last.dropFirst(Int(clamping: tables.taskHistoryLimit)) { delete(task, &batch) }
        return wakeAt
    }

    /// Trims one slot's tasks, given oldest first.
    ///
    /// - Parameters:
    ///   - isClosed: whether the service no longer has this slot.
    ///   - wakeAt: lowered to the time at which more tasks may become deletable.
    /// - Returns: the tasks of a closed slot that may be kept, under the limit shared by all closed slots.
    private static func trim(
        _ slot: [ClusterTask], isClosed: Bool, _ service: Service, _ tables: ClusterTables, _ now: Timestamp,
        _ wakeAt: inout Timestamp?, _ batch: inout ChangeBatch
    ) -> [ClusterTask] {
        var last: [ClusterTask] = []
        let ended = slot.filter { !$0.isActive && $0.isGone }
        if ended.isEmpty { return last }
        var kept = isClosed ? 0 : history(of: slot, ended.count, service, tables, now, &wakeAt)
        if kept == 0, !isClosed, awaitsVolumes(slot, of: service, tables) { kept = 1 }
        // An update counts the slots in which a task failed, so one such task stays.
        var hasEvidence = isClosed
        for task in ended.reversed() {
            if task.isUnassigned {
                delete(task, &batch)
            } else if isClosed, task.desiredState == .remove, task.nodeID.flatMap({ tables.nodes[$0] }) != nil {
                last.append(task)
            } else if kept > 0 {
                kept -= 1
                hasEvidence = hasEvidence || service.isEarlyEnd(task)
            } else if !hasEvidence, service.isEarlyEnd(task) {
                hasEvidence = true
            } else {
                delete(task, &batch)
            }
        }
        return last
    }

    /// Whether the slot's next task needs the previous task's volumes and has no container yet. A node protects the
    /// volumes of tasks it knows from pruning.
    private static func awaitsVolumes(_ slot: [ClusterTask], of service: Service, _ tables: ClusterTables) -> Bool {
        !slot.contains { $0.isActive && $0.status.container != nil } && tables.volumeTie(of: service) != .none
    }

    /// How many ended tasks of a slot are kept.
    ///
    /// - Parameter wakeAt: lowered to the time at which this number drops.
    static func history(
        of slot: [ClusterTask], _ ended: Int, _ service: Service, _ tables: ClusterTables, _ now: Timestamp,
        _ wakeAt: inout Timestamp?
    ) -> UInt64 {
        let kept = historyLimit(service, tables)
        guard let newest = slot.lazy.filter(\.hasFailed).map(\.status.timestamp).max() else { return kept }
        // The restart backoff is computed from the history too, and a task waiting for its next attempt needs the last
        // failure as its reason.
        let nextStart = slot.lazy.filter(\.isActive).map { $0.earliestStart(at: now) }.max() ?? .zero
        let end = max(newest + OrchestrationLimits.failureWindow, nextStart)
        let needed = UInt64(OrchestrationLimits.failuresBeforeBackoff + OrchestrationLimits.backoffDoublings)
        guard end > now, kept < needed else { return kept }
        if ended > kept { wakeAt = min(end, wakeAt ?? end) }
        return needed
    }

    /// Whether a slot without an active task is about to get one again.
    private static func isWanted(
        _ key: SlotKey, _ service: Service, _ activeSlots: Int, _ tables: ClusterTables
    ) -> Bool {
        switch (service.spec.mode, key) {
        case (.replicated(let replicas), .number): UInt64(activeSlots) < replicas
        case (.global, .node(let node)): tables.nodes[node] != nil
        case (.replicated, .node), (.global, .number), (.replicatedJob, _), (.globalJob, _): false
        }
    }

    /// Restart attempts are counted from the history, so it must be longer than their limit.
    private static func historyLimit(_ service: Service, _ tables: ClusterTables) -> UInt64 {
        let attempts = service.spec.task.restart.maxAttempts
        return max(
            tables.taskHistoryLimit, attempts == 0 ? 0 : min(attempts, OrchestrationLimits.replicasPerService) + 1)
    }

    static func delete(_ task: ClusterTask, _ batch: inout ChangeBatch) {
        batch.add(.delete(.task(task.id), version: task.meta.version))
    }
}

extension ClusterTask {
    /// Whether the task is active and has not ended.
    fileprivate var standsForSlot: Bool { isActive && !status.state.isTerminal }
}

extension ClusterTables {
    var taskHistoryLimit: UInt64 { cluster?.spec.taskHistoryLimit ?? ClusterSpec().taskHistoryLimit }
}
