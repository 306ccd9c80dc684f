import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives
import SettingParsers

/// The leader's observations of an update's new tasks. Kept only in memory: a new leader falls back to the stored
/// state.
struct UpdateMemory: Sendable {
    /// New tasks that outlived the monitoring period, so that a later failure does not count against the update. After
    /// a leader change such a failure does count, which errs on the safe side.
    var survivors: Set<TaskID> = []
    /// When each task was first seen serving, by the leader's clock, since nodes' clocks are unreliable.
    var seenServing: [TaskID: Timestamp] = [:]
    /// When a task was first seen running without being ready, or lacking a port, by the same clock.
    var seenUnready: [TaskID: Timestamp] = [:]

    var isEmpty: Bool { survivors.isEmpty && seenServing.isEmpty && seenUnready.isEmpty }
}

/// The progress of a service's update, derived from its tasks.
struct UpdateProgress {
    /// One slot's part in the update.
    struct Slot {
        var key: SlotKey
        /// Active tasks of an older spec.
        var outdated: [ClusterTask] = []
        /// Active tasks of the current spec.
        var current: [ClusterTask] = []
        /// When a current task began to serve, ended permanently, or failed. Other slots need not wait for this one
        /// after that.
        var upSince: Timestamp?
        /// When a current task completed its monitoring period, or ended permanently.
        var settledAt: Timestamp?
        /// When a serving current task completed or will complete its monitoring period.
        var provenAt: Timestamp?
        /// Whether the current task has ended and gets no successor.
        var isAtRest = false
        /// The latest failure of the current version in this update.
        var failure: (task: ClusterTask, why: String, at: Timestamp)?
        /// Whether the slot reverts to the former version, because the update is paused and the new version failed here
        /// last.
        var isGivenBack = false
        /// Whether the slot's new task finds no node, and an old one is at most on a lost node. The update goes on without it.
        var isVacant = false

        var isServing: Bool { isOutdatedServing || current.contains(where: \.status.isServing) }
        /// Whether the new task waits for the old one, which keeps running until the new one is ready.
        var isBeingPrepared: Bool {
            !outdated.isEmpty && !current.isEmpty && current.allSatisfy(\.awaitsPredecessor)
        }
        /// Whether the update has not reached this slot yet.
        var isUntouched: Bool { !outdated.isEmpty && current.isEmpty }
        /// Whether stopping the outdated tasks reduces capacity.
        var isOutdatedServing: Bool { outdated.contains(where: \.status.isServing) }
    }

    private(set) var slots: [Slot] = []
    /// The number of slots that the service should have, except for vacant ones.
    private(set) var wanted: Int
    /// Whether the service is replicated and has only tasks of the current version, so that no node change can make one
    /// outdated.
    private(set) var isUniform: Bool
    private(set) var memory = UpdateMemory()
    var wakeAt: Timestamp?

    /// - Parameter tasks: all tasks of the service.
    init(_ service: Service, _ tasks: SlotTable, _ tables: ClusterTables, now: Timestamp, memory known: UpdateMemory?) {
        let config = service.updateConfig
        wanted = 0
        isUniform = service.spec.mode.kind == .replicated
        let isWatched = service.isRollingOut || service.isUpdatePaused
        var test = OutdatedTest()
        slots.reserveCapacity(tasks.keys.count)
        memory.survivors.reserveCapacity(known?.survivors.count ?? 0)
        memory.seenServing.reserveCapacity(known?.seenServing.count ?? 0)
        for key in tasks.keys {
            var slot = Slot(key: key)
            let own = tasks[key]
            if isWatched, let known {
                for task in own where known.survivors.contains(task.id) { memory.survivors.insert(task.id) }
            }
            if case .node(let id) = key {
                // `NodesLoop` and `ReplicasLoop` handle tasks on ineligible nodes.
                guard let node = tables.nodes[id], node.isAvailable, node.canStart(service.spec.task) else {
                    continue
                }
            }
            for task in own where task.isActive {
                if task.serviceVersion != service.taskVersion { isUniform = false }
                if test.isOutdated(task, of: service, tables) || isLeftBehind(task, in: own, service, now) {
                    slot.outdated.append(task)
                } else {
                    slot.current.append(task)
                }
            }
            if isWatched || !slot.outdated.isEmpty {
                for task in slot.current where task.isUp {
                    let since = since(task, now: now, seen: known?.seenServing)
                    memory.seenServing[task.id] = since
                    slot.provenAt = min(since + config.monitor, slot.provenAt ?? since + config.monitor)
                }
            }
            if isWatched {
                for task in slot.current where task.isAwaited(byUpdateOf: service) {
                    memory.seenUnready[task.id] = since(task, now: now, seen: known?.seenUnready)
                }
                watch(own, service, &slot, tables, monitor: config.monitor, now: now)
            }
            if !slot.outdated.isEmpty || !slot.current.isEmpty { slots.append(slot) }
        }
        switch service.spec.mode {
        case .replicated(let replicas): wanted = Int(min(replicas, OrchestrationLimits.replicasPerService))
        case .global, .replicatedJob, .globalJob: wanted = slots.count
        }
        if service.isRollingOut, !service.isTestingCanary { excuseVacantSlots(tasks, service, tables) }
    }

    /// Keeps replicas that wait for a node from holding back the others, and from failing the update.
    ///
    /// A version that fits nowhere still fails in the slots whose old task runs on. That needs prepared successors:
    /// without them, the update would empty one slot after the other.
    private mutating func excuseVacantSlots(_ tasks: SlotTable, _ service: Service, _ tables: ClusterTables) {
        if isMutant("WAITING_REPLICA_AWAITED") { return }
        let vacant = slots.indices.filter { index in
            let slot = slots[index]
            return !slot.current.isEmpty && slot.current.allSatisfy(\.findsNoNode)
                && slot.outdated.allSatisfy(tables.staysOnLostNode)
                && !tasks[slot.key].contains {
                    tables.isStopping($0) || service.hasFailedUpdate($0) || service.hasStoppedForVolume($0)
                }
        }
        guard !vacant.isEmpty, vacant.count < slots.count else { return }
        for index in vacant {
            slots[index] = Slot(key: slots[index].key, current: slots[index].current, isVacant: true)
        }
        wanted = max(0, wanted - vacant.count)
    }

    /// When the task entered its current state, by the leader's clock. A leader's first pass uses stored times: the
    /// node's status time, and the leader's time of the task's last write.
    private func since(_ task: ClusterTask, now: Timestamp, seen: [TaskID: Timestamp]?) -> Timestamp {
        if let seen { return min(now, seen[task.id] ?? now) }
        return min(now, max(task.status.timestamp, task.meta.updatedAt))
    }

    /// Whether the task ended permanently before this update was resumed. It is replaced like an outdated one, since no
    /// other loop would.
    private func isLeftBehind(
        _ task: ClusterTask, in slot: [ClusterTask], _ service: Service, _ now: Timestamp
    ) -> Bool {
        service.isRollingOut && service.hasEndedBadly(task) && task.serviceVersion == service.taskVersion
            && !service.isEarlyEnd(task)
            && !memory.survivors.contains(task.id)
            && RestartDecision(for: task, in: slot, policy: service.spec.task.restart, now: now) == .rest
    }

    private mutating func watch(
        _ tasks: [ClusterTask], _ service: Service, _ slot: inout Slot, _ tables: ClusterTables, monitor: Duration,
        now: Timestamp
    ) {
        guard let startedAt = service.update?.startedAt else { return }
        for task in slot.current {
            if task.isUp {
                let since = memory.seenServing[task.id] ?? now
                slot.upSince = min(since, slot.upSince ?? since)
                let settledAt = since + monitor
                if settledAt <= now {
                    memory.survivors.insert(task.id)
                    slot.settledAt = settledAt
                } else {
                    wake(at: settledAt)
                }
            } else if let since = memory.seenUnready[task.id] {
                // An unready task keeps running, so without a deadline the update would wait forever.
                let timeout = service.failsAtOnce(task) ? .zero : tables.startTimeout(of: task, in: service)
                let deadline = max(since, startedAt) + timeout
                let why =
                    task.status.error.isEmpty
                    ? "the start period ended while \(task.status.message)" : task.status.error
                if deadline <= now { slot.failure = (task, why, deadline) } else { wake(at: deadline) }
            } else if task.isUnassigned {
                let since = max(task.meta.createdAt.past(at: now), task.earliestStart(at: now), startedAt)
                let wait = PlacementWait(of: task, service, since: since, now: now)
                var deadline = wait.deadline(behind: tasks, tables)
                // Check the tasks of other slots and services only once the deadline has passed.
                if deadline <= now { deadline = max(deadline, wait.deadline(behind: wait.holders(in: tables), tables)) }
                if deadline <= now {
                    let why = task.status.error.isEmpty ? "it was not placed in time" : task.status.error
                    slot.failure = (task, why, deadline)
                } else {
                    wake(at: deadline)
                }
            } else if task.status.state.isTerminal, isAtRest(task, service) || rests(task, in: tasks, service, now) {
                slot.settledAt = task.status.timestamp.past(at: now)
                slot.isAtRest = true
            }
        }
        let failed = tasks.filter { service.hasFailedUpdate($0) && !memory.survivors.contains($0.id) }
        if let task = failed.last, !tables.areFaultsOfNodes(failed, in: tasks, of: service, now: now) {
            slot.failure = (task, tables.reasonOfFailure(task), task.status.timestamp.past(at: now))
        }
        // A tolerated failure does not block the other slots.
        if slot.settledAt == nil { slot.settledAt = slot.failure?.at }
        if let time = slot.settledAt { slot.upSince = min(time, slot.upSince ?? time) }
        if let time = slot.failure?.at { slot.upSince = min(time, slot.upSince ?? time) }
        if service.isUpdatePaused, let failed = slot.failure?.task,
            !slot.current.contains(where: \.status.isFullyServing)
        {
            let proven = tasks.last { memory.survivors.contains($0.id) }
            slot.isGivenBack = proven.map { $0.creationOrder < failed.creationOrder } ?? true
        }
    }

    /// Whether an ended task does not count as a failure of this update.
    private func isAtRest(_ task: ClusterTask, _ service: Service) -> Bool {
        if task.serviceVersion != service.taskVersion { return true }
        return task.status.state == .complete && service.spec.task.restart.condition != .any
    }

    /// Whether the task ended after its monitoring period and the restart policy does not replace it.
    private func rests(_ task: ClusterTask, in slot: [ClusterTask], _ service: Service, _ now: Timestamp) -> Bool {
        memory.survivors.contains(task.id)
            && RestartDecision(for: task, in: slot, policy: service.spec.task.restart, now: now) == .rest
    }

    mutating func wake(at time: Timestamp) { wakeAt = min(time, wakeAt ?? time) }

    var failures: [Slot] { slots.filter { $0.failure != nil } }
    var hasOutdated: Bool { slots.contains { !$0.outdated.isEmpty } }
}

extension ClusterTask {
    /// Whether the task has reached all that its update waits for, so that its monitoring period runs.
    fileprivate var isUp: Bool { status.state == .running && (status.isFullyServing || status.isInMaintenance) }

    /// Whether the task's program runs, and has until the end of the start period to become ready or to open a port.
    fileprivate func isAwaited(byUpdateOf service: Service) -> Bool {
        if status.isUnready || status.lacksPort && !status.state.isTerminal { return true }
        // Without a predecessor, an overdue wait for a route counts only if the user has set a limit.
        return status.state == .starting && !status.error.isEmpty && status.cause == .awaitingListener
            && service.spec.startPeriodWithoutProbe != nil
    }
}

extension Service {
    /// Whether the task fails without the rest of its start period. Images of databases listen on loopback while they set up
    /// their data, so a published port counts only after a change of the command, and a stated start period always holds.
    fileprivate func failsAtOnce(_ task: ClusterTask) -> Bool {
        guard task.status.lacksPort, [.loopback, .refusal].contains(task.status.statedCause?.listenerFault),
            spec.labels[Readiness.Label.startPeriod.rawValue] == nil, !isRollingBack,
            let old = previousSpec?.task.container
        else { return false }
        let new = spec.task.container
        if task.status.statedCause?.listenerFault == .refusal { return true }
        return spec.hasRoutes || old.command != new.command || old.arguments != new.arguments
    }

    /// Whether this update has stopped the task to change a volume's options. Its successor was not prepared then, so
    /// the slot may be empty because the new version fits nowhere.
    fileprivate func hasStoppedForVolume(_ task: ClusterTask) -> Bool {
        guard let startedAt = update?.startedAt else { return false }
        return task.nodeID != nil && task.status.state == .shutdown && task.meta.updatedAt >= startedAt
            && spec.task.volume(redefinedSince: task.spec) != nil
    }
}
