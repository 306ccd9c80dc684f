public import ClusterModel
public import ClusterState
public import LoopCore
public import NodeExchange
public import Primitives

/// Rolls out a new spec to a service's tasks, and rolls it back on failure if so configured.
///
/// This is the only writer of `Service.update` (except that the API clears it for a new spec, resumes a paused update,
/// and begins or promotes a canary), of `Service.spec` in an automatic rollback, and of successors of outdated tasks.
/// Progress is derived from the tasks and the stored status on every run, so a new leader continues from there.
public struct UpdatesLoop: TrafficLoop, CachingLoop, HandoverLoop {
    var reach = ReachChecks()
    private var agenda = ServiceAgenda()
    private var memories: [ServiceID: UpdateMemory] = [:]
    /// The canaries under test, with the name under which entry nodes report their service.
    private var trials: [ServiceID: (name: String, trial: CanaryTrial)] = [:]
    private var recent = RecentTraffic()
    /// Services with no update and no outdated tasks. They need no work until they change. The value is their `taskVersion`.
    private var settled: [ServiceID: UInt64] = [:]
    /// The settled services whose tasks all have the current version, so that node changes do not affect them.
    private var uniform: Set<ServiceID> = []
    /// The tasks of the services that are not settled, and their slots that have changed since. An update takes many
    /// passes, and reading all tasks is most of each.
    private var slots: [ServiceID: (table: SlotTable, changed: Set<TaskSlot>)] = [:]

    public init() {}

    public mutating func take(_ traffic: DoorTraffic, of node: NodeID, at now: Timestamp) {
        recent.take(traffic, of: node, at: now)
        for (id, (name, _)) in trials {
            if let own = traffic.services.first(where: { $0.name == name }) { trials[id]?.trial.take(own) }
        }
    }

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        let due = takeDue(tables, changes, now: now)
        for id in due {
            settled[id] = nil
            uniform.remove(id)
            guard let service = tables.services[id], !service.spec.mode.isJob, !tables.isStopped(service) else {
                (memories[id], trials[id], slots[id]) = (nil, nil, nil)
                continue
            }
            if batch.isFull {
                agenda.repeatNextRun(id)
                continue
            }
            // A new task would not wait for the dependencies.
            if tables.awaitsStart(of: service, now: now) {
                agenda.wake(id, at: now + OrchestrationLimits.dependencyInterval)
                continue
            }
            let before = batch.count
            let tasks = tasks(of: id, tables)
            var progress = UpdateProgress(service, tasks, tables, now: now, memory: memories[id])
            memories[id] = service.isRollingOut || !progress.memory.isEmpty ? progress.memory : nil
            var pass = UpdatePass(service: service, tables: tables, progress: progress, now: now, batch: batch.take())
            var trial = service.isTestingCanary ? CanaryTrial(version: service.taskVersion) : nil
            if let known = trials[id]?.trial, known.version == trial?.version { trial = known }
            trial?.isObserved = recent.isComplete(tables, at: now)
            pass.run(&trial, &reach, &random)
            trials[id] = trial.map { (service.spec.name, $0) }
            batch = pass.batch.take()
            progress = pass.progress
            if batch.count != before { agenda.repeatNextRun(id) }
            agenda.wake(id, at: progress.wakeAt)
            let isSettled = batch.count == before && progress.wakeAt == nil && !progress.hasOutdated
            guard isSettled, !service.isRollingOut, !service.isUpdatePaused else {
                slots[id] = (tasks, [])
                continue
            }
            settled[id] = service.taskVersion
            if progress.isUniform { uniform.insert(id) }
        }
        let transactions = batch.transactions(at: now)
        // The state may show these writes before their changes arrive, and the next step must count them.
        for change in transactions.lazy.flatMap(\.changes) {
            switch change {
            case .create(.task(let task)), .update(.task(let task), _): noteChange(of: task)
            default: break
            }
        }
        return LoopOutput(transactions: transactions, wakeAt: agenda.nextWake)
    }

    private mutating func noteChange(of task: ClusterTask) {
        if let index = slots.index(forKey: task.serviceID) { slots.values[index].changed.insert(TaskSlot(of: task)) }
    }

    private mutating func takeDue(_ tables: ClusterTables, _ changes: [StateChange]?, now: Timestamp) -> [ServiceID] {
        if changes == nil { (settled, uniform, slots) = ([:], [], [:]) }
        for change in changes ?? [] {
            if case .task(let task) = change.after ?? change.before {
                noteChange(of: task)
                // In a global service the slot is the task's node, which this change may have set.
                if task.slot == 0, case .task(let old) = change.before { noteChange(of: old) }
            }
            guard let id = tables.serviceWithOtherPorts(after: change) else { continue }
            let count = tables.taskCount(of: id, desiring: .running)
            agenda.wake(id, at: now + OrchestrationLimits.portReviewDelayPerTask * count)
        }
        return agenda.take(
            tables, changes, now: now, isUrgent: \.isRollingOut, isRosterNews: { [uniform] in !uniform.contains($0) },
            isNodeNews: { [uniform] in !uniform.contains($0) }
        ) { [settled] before, after in
            guard let task = after ?? before, let version = settled[task.serviceID] else { return true }
            if version != task.serviceVersion { return true }
            return task.hasFailed && tables.services[task.serviceID]?.watchedCompletion(at: now) != nil
        }
    }

    /// Removes the service's entry from `slots`, and returns its current tasks.
    private mutating func tasks(of service: ServiceID, _ tables: ClusterTables) -> SlotTable {
        guard var known = slots.removeValue(forKey: service) else { return SlotTable(tables.tasks(of: service)) }
        known.table.refresh(known.changed, tables)
        return known.table
    }

    public func contradiction(to tables: ClusterTables) -> String? {
        var copy = self
        let stale = slots.keys.filter { copy.tasks(of: $0, tables) != SlotTable(tables.tasks(of: $0)) }
        return stale.min().map { "the update of service \($0) sees outdated tasks" }
    }
}

extension Service {
    /// Whether a task of the version being rolled out failed, or exited although it was meant to keep running.
    func isEarlyEnd(_ task: ClusterTask) -> Bool { isRollingOut && hasFailedUpdate(task) }

    /// Like `isEarlyEnd(_:)`, but also for a paused or finished update.
    ///
    /// Nodes' and managers' clocks differ slightly, so a task created since the start counts regardless of its end
    /// time.
    func hasFailedUpdate(_ task: ClusterTask) -> Bool {
        guard let startedAt = update?.startedAt, task.serviceVersion == taskVersion,
            task.meta.createdAt >= startedAt || task.status.timestamp >= startedAt
        else { return false }
        return hasEndedBadly(task)
    }

    /// Whether the task failed, or exited although it was meant to keep running.
    func hasEndedBadly(_ task: ClusterTask) -> Bool {
        task.hasFailed || (task.status.state == .complete && spec.task.restart.condition == .any)
    }
}
