public import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// Finds a node for each pending task. Applies filters, which explain their rejections, then spread preferences; then
/// picks the node with the fewest tasks of the service, then the one with the largest share of free CPU and memory.
///
/// The one writer of `nodeID` in replicated services, of a task's generic resources, and of the step from pending to assigned.
public struct SchedulingLoop: CachingLoop, FencingLoop {
    public var steadySince = Timestamp.zero
    public var paths = PathSurvey()
    private var pending: Set<TaskID> = []
    private var loads = NodeLoads()
    private var rejections = RejectionMemory()
    /// The last round proposed something, which may have been refused.
    private var isUnsettled = false
    /// The earliest time at which a task waiting for its next attempt may be assigned.
    private var nextAttempt: Timestamp?

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        loads.follow(changes)
        rejections.follow(changes, tables, now: now)
        let mayHaveRoom = note(changes, tables) || paths.hasNews
        if pending.isEmpty { nextAttempt = paths.endRound() }
        guard mayHaveRoom || isUnsettled || nextAttempt.map({ $0 <= now }) ?? false, !pending.isEmpty else {
            isUnsettled = false
            return LoopOutput(wakeAt: nextAttempt)
        }
        let tasks = pending.sorted().compactMap { tables.tasks[$0] }.filter(\.isSchedulable)
        pending = Set(tasks.map(\.id))
        var batch = ChangeBatch()
        let due = holdBack(tasks, tables, now, &batch)
        if !due.isEmpty {
            var round = SchedulingRound(
                tables, loads.all(tables), for: due, rejections: rejections, now: now, batch: batch)
            round.steadySince = steadySince
            round.paths = paths
            batch = round.run(due)
            paths = round.paths
            nextAttempt = [nextAttempt, round.wakeAt].compactMap { $0 }.min()
        }
        nextAttempt = [nextAttempt, paths.endRound()].compactMap { $0 }.min()
        isUnsettled = !batch.isEmpty
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: nextAttempt)
    }

    public func contradiction(to tables: ClusterTables) -> String? {
        let missing = tables.activeTasks.first { $0.isSchedulable && !pending.contains($0.id) }
        return missing.map { "the scheduler overlooks task \($0.id)" } ?? loads.contradiction(to: tables)
    }

    /// - Returns: the tasks that may be assigned now.
    private mutating func holdBack(
        _ tasks: [ClusterTask], _ tables: ClusterTables, _ now: Timestamp, _ batch: inout ChangeBatch
    ) -> [ClusterTask] {
        nextAttempt = nil
        var release = VolumeRelease(tables)
        let restored = tables.cluster?.openRestore.flatMap { $0.holdsTasks ? $0.stack : nil }
        let removed = Set(tasks.lazy.map(\.serviceID)).filter { tables.services[$0] == nil }
        return tasks.filter { task in
            // A removed service's task has no tie to its volumes any more, and would create empty ones elsewhere.
            if removed.contains(task.serviceID) { return false }
            // The next pass withdraws a successor that was created in a stopped stack.
            if tables.services[task.serviceID].map(tables.isStopped) == true { return false }
            if let restored, tables.services[task.serviceID]?.spec.stack == restored {
                batch.explain(task, "it waits for the end of \(Remedy.restoreStack(restored))", now: now)
                return false
            }
            if tables.awaitsSwitch(task) {
                batch.explain(task, "it has a new volume, and waits until the others have moved", now: now)
                return false
            }
            if let text = tables.recoveryWait(of: task) {
                batch.explain(task, text, now: now)
                return false
            }
            if let text = release.delay(of: task) {
                batch.explain(task, text, Cause(TaskCause.volumeInUse), now: now)
                return false
            }
            guard let pause = AttemptPause(before: task, tables, now: now) else { return true }
            nextAttempt = min(pause.end, nextAttempt ?? pause.end)
            batch.explain(task, pause.text, now: now)
            return false
        }
    }

    /// Updates the set of pending tasks. Returns true if a task that found no node may find one now.
    private mutating func note(_ changes: [StateChange]?, _ tables: ClusterTables) -> Bool {
        guard let changes else {
            pending = []
            for service in tables.servicesWithTasks where tables.tally(of: service)[.pending] > 0 {
                for task in tables.activeTasks(of: service) where task.isSchedulable { pending.insert(task.id) }
            }
            return true
        }
        var mayHaveRoom = false
        for change in changes {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                if after.isSchedulable {
                    // Only a newly pending task counts: the change of one already pending may be this loop's own
                    // explanation.
                    if pending.insert(after.id).inserted { mayHaveRoom = true }
                } else if !pending.isEmpty {
                    pending.remove(after.id)
                }
                // A successor may use more nodes once its predecessor no longer serves.
                if before.takesResources != after.takesResources || before.isActive != after.isActive
                    || tables.hasSidecars && before.desiredState != after.desiredState
                    || after.isActive && before.status.isServing && !after.status.isServing
                {
                    mayHaveRoom = true
                }
            case (nil, .task(let task)) where task.isSchedulable:
                pending.insert(task.id)
                mayHaveRoom = true
            case (.task(let task), nil):
                pending.remove(task.id)
                mayHaveRoom = true
            case (.cluster(let before), .cluster(let after)) where before.recovery != after.recovery: mayHaveRoom = true
            case (.node, _), (_, .node), (.service, nil), (nil, .service), (.volume, _): mayHaveRoom = true
            case (.cluster(let before), .cluster(let after)):
                if before.transfers != after.transfers || before.leases != after.leases { mayHaveRoom = true }
                if before.awaited != after.awaited || before.openRestore != after.openRestore { mayHaveRoom = true }
            case (.service(let before), .service(let after)):
                // These settings determine the tasks' affinities and their ties to volumes, and whether they start first.
                if before.spec.labels != after.spec.labels || before.spec.localVolumeTie != after.spec.localVolumeTie
                    || before.spec.volumeTie != after.spec.volumeTie || before.volumeBindings != after.volumeBindings
                    || before.spec.commonVolumes != after.spec.commonVolumes
                    || before.spec.commonFolders != after.spec.commonFolders
                    || before.updateConfig.order != after.updateConfig.order
                    || before.spec.backupLabels != after.spec.backupLabels
                {
                    mayHaveRoom = true
                }
            default: break
            }
        }
        return mayHaveRoom
    }
}

extension ClusterTask {
    public var isSchedulable: Bool { status.state == .pending && isActive }

    /// Whether the scheduler has looked for a node in vain, as opposed to delaying the task.
    public var findsNoNode: Bool {
        isSchedulable && notBefore == nil && !status.error.isEmpty && !VolumeRelease.isAwaited(by: self)
    }
}

extension ChangeBatch {
    /// Records why a task is pending, only if the reason changed. Changes of the free amounts are rate-limited, since
    /// every task affects them.
    mutating func explain(_ task: ClusterTask, _ text: String, _ cause: Cause? = nil, now: Timestamp) {
        guard task.status.error != text, !isFull else { return }
        let isFresh = now < task.meta.updatedAt.past(at: now) + OrchestrationLimits.shortageInterval
        if isFresh, PlacementExplanation.isSame(task.status.error, text) { return }
        var task = task
        task.status.error = text
        task.status.statedCause = cause
        add(.update(task))
    }
}
