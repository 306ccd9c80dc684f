import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The steps of transfers whose source still owns the volumes. Each returns the transfer's next state.
extension TransferPass {
    mutating func standby(
        _ transfer: VolumeTransfer, from source: Node?, to target: Node, _ group: VolumeGroup?
    ) -> VolumeTransfer? {
        let dataTime = target.copy(for: transfer)?.dataTime
        guard let source else { return lost(transfer, on: target) }
        // The source has lost its volumes. Without an order, the target keeps a complete copy under another name.
        guard let group, transfer.volumes.allSatisfy(group.volumes.contains) else { return nil }
        // The slots have continued with other data elsewhere.
        if tables.isSuperseded(transfer, on: source),
            tables.bindings(following: transfer).allSatisfy({ $0.node != source.id && $0.choice == nil }),
            source.status.state == .down || group.tasks.isEmpty
        {
            return nil
        }
        var next = transfer
        // A renamed service may have no task yet, and `volume use` finds the transfer only by its slots.
        let isRenamed = transfer.slots.allSatisfy { tables.services[$0.service] == nil }
        let slots = group.slots.isEmpty && isRenamed ? tables.slots(boundTo: transfer) : group.slots
        if !slots.isEmpty { next.slots = slots }
        if source.status.state == .down { return failover(next, from: source, to: target, group, dataTime) }
        next.fault = ""
        if let interval = tables.standbyInterval(of: group) {
            next.interval = interval
            return next
        }
        // A service that is scaled to 0 keeps its copy.
        return tables.standbyServices(of: transfer, on: source).isEmpty ? retire(transfer, on: target) : next
    }

    /// Hands the volumes of a down node over to their copy, once its tasks must have stopped.
    mutating func failover(
        _ transfer: VolumeTransfer, from source: Node, to target: Node, _ group: VolumeGroup, _ dataTime: Timestamp?
    ) -> VolumeTransfer {
        let waiting = [source, target].flatMap { tables.standbyServices(of: transfer, on: $0) }.filter {
            !tables.activeTasks(of: $0.id).isEmpty
        }
        guard let patience = waiting.compactMap({ $0.spec.disconnect(.replaceAfter) }).max() else { return transfer }
        guard hasSourceStopped(transfer, patience: patience, since: source.status.since) || isMutant("STANDBY_UNFENCED")
        else {
            return transfer.with("")
        }
        if isMutant("TAKEOVER_DELAYED"), !hasPassed(patience, since: source.status.since) { return transfer }
        guard let dataTime, group.volumes == transfer.volumes else {
            let hasEarlier = transfers.contains { $0.keepsCopy && $0.slots.contains(where: transfer.slots.contains) }
            return transfer.with(
                "the copy on node \(target.hostname) was not complete when its source was lost"
                    + (hasEarlier ? "; \(Remedy.useVolume) continues with an earlier one" : ""))
        }
        if let shortfall = tables.shortfall(of: transfer) {
            return transfer.with(
                "the copy on node \(target.hostname) has the data of \(dataTime.rfc3339), which \(shortfall): "
                    + "\(Remedy.forceMove("\(source.hostname)/\(transfer.volumes[0])", target.hostname)) uses it"
            )
        }
        return takeOver(transfer, from: source, to: target, group, dataTime)
    }

    /// Hands the volumes over if their tasks can run on the target. Until then the source may still return with them.
    mutating func takeOver(
        _ transfer: VolumeTransfer, from source: Node, to target: Node, _ group: VolumeGroup, _ dataTime: Timestamp
    ) -> VolumeTransfer {
        guard target.description?.restoredAt == nil else { return transfer }
        if let obstacle = target.imageObstacle(to: transfer) { return transfer.with(obstacle) }
        // While switching, the successors have their room on the target already.
        let isPlaced = transfer.phase == .switching && target.isAvailable
        if !isPlaced, let obstacle = choice.obstacle(to: group, from: source, on: target) {
            _ = hasPassed(OrchestrationLimits.standbySearchInterval, since: now)
            return transfer.with(PlacementExplanation.isSame(transfer.fault, obstacle) ? transfer.fault : obstacle)
        }
        return transfer.takenOver(withDataOf: dataTime, at: now)
    }

    mutating func copying(
        _ transfer: VolumeTransfer, from source: Node?, to target: Node, _ group: VolumeGroup?,
        _ random: inout SeededRandom
    ) -> VolumeTransfer {
        guard let source else { return lost(transfer, on: target) }
        if transfer.isOfDrain, source.spec.availability != .drain { return tables.withdrawn(transfer, "", at: now) }
        guard let group, transfer.volumes.allSatisfy(group.volumes.contains) else {
            return transfer.cancelled("node \(source.hostname) no longer has the volume", at: now)
        }
        if let obstacle = group.obstacle { return transfer.cancelled(obstacle, at: now) }
        var next = transfer.with("")
        next.slots = group.slots
        if group.volumes != transfer.volumes {
            // Two moves of the same volumes would each take the tasks for their own.
            let others = transfers.filter { $0.id != transfer.id && $0.source == source.id && $0.phase.isMoving }
            if let name = others.flatMap(\.volumes).first(where: group.volumes.contains) {
                return transfer.cancelled(
                    "the tasks began to use the volume \(name), whose move takes this one along", at: now)
            }
            // The target's copies are the base for those of the new transfer.
            (next.id, next.volumes) = (TransferID(using: &random), group.volumes)
            return next
        }
        if target.status.state != .ready {
            let fault = "node \(target.hostname) is down"
            return hasPassed(OrchestrationLimits.targetAbsence, since: target.status.since)
                ? transfer.cancelled(fault, at: now) : next.with(fault)
        }
        if source.status.state != .ready { return next.with("node \(source.hostname) is down") }
        if let fault = misfit(of: next, on: target) { return transfer.cancelled(fault, at: now) }
        if transfer.volumes.contains(where: target.hasOriginal),
            let fault = VolumeMoves.rival(of: transfer, on: target, tables)
        {
            return transfer.cancelled("node \(target.hostname) cannot take it: \(fault)", at: now)
        }
        // A user who follows a move can cancel it, but a drain has to end by itself.
        if transfer.isOfDrain, let fault = source.fault(of: transfer) {
            if transfer.fault.isEmpty { next.since = now }
            return hasPassed(OrchestrationLimits.drainFaultTime, since: next.since)
                ? transfer.cancelled(fault, at: now) : next.with(fault)
        }
        let isCaughtUp = target.copy(for: transfer).map { $0.stage >= .caughtUp } ?? false
        guard isCaughtUp || !target.isAvailable else { return next }
        if let obstacle = choice.obstacle(to: group, from: source, on: target) {
            return transfer.cancelled(obstacle, at: now)
        }
        if let job = group.job { return next.with("the job \(job.serviceName) uses the volume: waiting for its end") }
        let isUpdating = group.tasks.count { !$0.isUnassigned && !$0.status.state.isTerminal } > group.slots.count
        let isStuck = source.fault(of: transfer) != nil && !isMutant("SWITCHED_WITHOUT_ROOM")
        if isUpdating || isStuck || next.isOfDrain && awaitsOtherReplicas(group.tasks) { return next }
        return next.entering(.switching, at: now)
    }

    /// Hands the volumes of a removed node over to a complete copy, once its tasks must have stopped: `node rm --force`
    /// also removes nodes that are up.
    private mutating func lost(_ transfer: VolumeTransfer, on target: Node) -> VolumeTransfer {
        guard let copy = target.copy(for: transfer), let dataTime = copy.dataTime,
            !tables.isSuperseded(transfer, on: target)
        else {
            return transfer.cancelled(transfer.phase == .standby ? "" : "its source was removed", at: now)
        }
        let isWaiting = transfer.cause == .sourceRemoved
        // A standby copy gets a fault only after `failover` has waited, or from `rescue`, whose source lacks the data.
        let isFenced = transfer.phase == .standby && !isWaiting && !transfer.fault.isEmpty
        let patience = transfer.slots.compactMap { tables.services[$0.service]?.spec }
            .filter { $0.standbyInterval != nil }.compactMap { $0.disconnect(.replaceAfter) }.max()
        var next = transfer.with(CauseText.sourceRemoved)
        next.cause = .sourceRemoved
        if !isWaiting { next.since = now }
        // A copy that only the cluster's backup lists may be gone.
        guard target.description?.restoredAt == nil else { return next }
        if copy.stage != .final, let patience,
            !hasSourceStopped(transfer, patience: isFenced ? .zero : patience, since: next.since)
        {
            return next
        }
        return transfer.takenOver(withDataOf: dataTime, at: now)
    }

    /// Why the target no longer suits a service that was updated during the move; nil if it does.
    private func misfit(of transfer: VolumeTransfer, on target: Node) -> String? {
        let specs = transfer.slots.compactMap { tables.services[$0.service]?.spec }
        return specs.first { !target.satisfies($0.task.placement) }.map {
            "node \(target.hostname) does not satisfy the constraints or platforms of \($0.name)"
        }
    }

    mutating func switching(
        _ transfer: VolumeTransfer, from source: Node?, to target: Node, _ group: VolumeGroup?,
        _ random: inout SeededRandom
    ) -> VolumeTransfer {
        guard let source else { return lost(transfer, on: target) }
        let tasks = transfer.slots.flatMap(tables.tasks(in:))
        let needed = tasks.filter(\.isActive).flatMap { tables.volumesToMove(for: $0, from: source) }
        // An update that gives an anonymous volume a name does so on the source, and prepares its task there.
        let named = tasks.filter { $0.isActive && $0.nodeID == source.id }.flatMap(\.volumeBindings)
            .filter { $0.choice.map { transfer.volumes.contains($0.source) } == true }.map(\.volume)
        if let name = (needed.filter(source.hasOriginal) + named).first(where: { !transfer.volumes.contains($0) }) {
            return transfer.cancelled("the tasks began to use the volume \(name) during the move", at: now)
        }
        // `volume use` has made the copy a volume. The move would replace it as soon as its task stops.
        if let name = transfer.volumes.first(where: target.hasOriginal) {
            return transfer.cancelled("node \(target.hostname) has got a volume \(name) during the move", at: now)
        }
        if source.status.state == .ready, let fault = misfit(of: transfer, on: target) {
            return transfer.cancelled(fault, at: now)
        }
        var isComplete = target.copy(for: transfer)?.stage == .final
        if isMutant("SWITCHED_EARLY") { isComplete = !tasks.contains { $0.nodeID == source.id && $0.isActive } }
        if isComplete, target.isAvailable, target.isHeard { return transfer.entering(.switched, at: now) }
        let failed = tasks.first { $0.nodeID == target.id && $0.hasFailed && $0.meta.createdAt >= transfer.since }
        if let failed, source.status.state == .ready, transfer.volumes.allSatisfy(source.hasOriginal),
            target.isAvailable
        {
            let start = "\(failed.serviceName) cannot start on node \(target.hostname): "
            return transfer.entering(.cancelled, at: now).with(failed.status.quotingError.prefixed(start))
        }
        if let held = tasks.first(where: { $0.isSchedulable && $0.status.cause == .folderUnavailable }),
            source.status.state == .ready, transfer.volumes.allSatisfy(source.hasOriginal)
        {
            return transfer.cancelled(
                "\(held.serviceName) binds a folder whose files node \(target.hostname) lacks: copy it first", at: now)
        }
        if let fault = reasonToGiveUp(transfer, from: source, to: target, tasks) {
            return transfer.cancelled(fault, at: now)
        }
        var next = transfer.with("")
        // A task that was placed on the source just before this phase follows too.
        next.slots = Set(transfer.slots + (group?.slots ?? []).filter { $0.number > 0 }).sorted()
        guard next.slots == transfer.slots, source.fault(of: transfer) == nil,
            let relieved = prepareSuccessors(of: tasks, on: source, at: target.id, &random)
        else { return next }
        // The drain may have ended, or other replicas may have gone, while the successors were prepared.
        if transfer.isOfDrain, !isMutant("BUDGET_ASKED_ONCE") {
            if source.spec.availability != .drain { return transfer.cancelled("", at: now) }
            if relieved.contains(where: { budget.delays($0, hasTurn: true, tables, now: now) }) {
                _ = hasPassed(OrchestrationLimits.drainBudgetInterval, since: now)
                return next
            }
        }
        for task in relieved { batch.add(.update(task.desiring(.shutdown))) }
        next.since = now
        return next
    }

    private mutating func reasonToGiveUp(
        _ transfer: VolumeTransfer, from source: Node, to target: Node, _ tasks: [ClusterTask]
    ) -> String? {
        if source.status.state != .ready { return "node \(source.hostname) is down" }
        if !transfer.volumes.allSatisfy(source.hasOriginal) {
            return "node \(source.hostname) no longer has the volume"
        }
        if !target.isAvailable {
            return
                "node \(target.hostname) \(PlacementObstacle.unavailable(target.status.state, target.spec.availability))"
        }
        // A task runs on until `volume use` lets its successor start, and that command waits for the move. A drain has
        // to go on.
        if !transfer.isOfDrain, tasks.contains(where: { $0.nodeID == source.id && $0.isInPlace }),
            let wait = tasks.filter(\.isSchedulable).compactMap(tables.volumeWait(of:)).first(where: \.needsChoice),
            !isMutant("MOVE_AWAITS_CHOICE")
        {
            return "the next task of \(wait.service) cannot start: \(wait.text)"
        }
        if let fault = source.fault(of: transfer), hasPassed(OrchestrationLimits.switchFaultTime, since: transfer.since)
        {
            return fault
        }
        // Resources and ports may be held for a moment by tasks that are ending.
        if let waiting = tasks.first(where: { $0.isActive && $0.isUnassigned && !$0.status.error.isEmpty }),
            hasPassed(OrchestrationLimits.switchFaultTime, since: max(transfer.since, waiting.meta.createdAt)),
            let obstacle = choice.obstacle(
                to: VolumeGroup(volumes: transfer.volumes, tasks: [waiting]), from: source, on: target)
        {
            return obstacle
        }
        let delay = tasks.contains(where: budget.hasDelayed) ? DrainDelay.startTimeout : .zero
        let limit = OrchestrationLimits.moveTimeout + delay
        guard hasPassed(limit, since: transfer.since) else { return nil }
        let waiting = tasks.first { $0.isActive && $0.isUnassigned }.map { ": \($0.status.error)" } ?? ""
        return "the tasks have not changed nodes within \(limit.inWords)\(waiting)"
    }

    /// Gives each task on the source a successor. They stop together, because the last changes can be copied only
    /// after all of them have exited.
    ///
    /// - Returns: the tasks to stop; nil if there are none, or a successor is not ready to start.
    private mutating func prepareSuccessors(
        of tasks: [ClusterTask], on source: Node, at target: NodeID, _ random: inout SeededRandom
    ) -> [ClusterTask]? {
        let active = tasks.filter { $0.isActive && !$0.status.state.isTerminal }
        let leaving = active.filter { $0.nodeID == source.id }
        // A slot has one prepared task at most. An update goes on with its own after the switch.
        let misplaced = leaving.filter(\.awaitsPredecessor)
        for task in misplaced { batch.add(.update(task.desiring(.remove))) }
        if !misplaced.isEmpty { return nil }
        var isPrepared = !leaving.isEmpty
        var seen: Set<VolumeTransfer.Slot> = []
        for task in leaving where seen.insert(.init(of: task)).inserted {
            let successors = active.filter { TaskSlot(of: $0) == TaskSlot(of: task) && $0.nodeID != source.id }
            let isRelieved = successors.contains {
                $0.isUnassigned
                    ? tables.awaitsSwitch($0) || tables.canTakeOver($0, from: [task], now: now)
                    : $0.nodeID == target && $0.status.state >= .ready
            }
            if isRelieved { continue }
            isPrepared = false
            // `RestartsLoop` is about to replace a successor that has failed.
            if tasks.contains(where: { TaskSlot(of: $0) == TaskSlot(of: task) && $0.awaitsPredecessor && $0.hasFailed })
            {
                continue
            }
            guard successors.isEmpty, let service = tables.services[task.serviceID] else { continue }
            let successor = TaskFactory.successor(
                of: task, service, on: source, desired: .preparing, now: now, random: &random)
            // Write the old task unchanged so that its version is checked: another loop may have replaced it.
            batch.add(.update(task), .create(.task(successor)))
        }
        return isPrepared ? leaving : nil
    }
}

extension ClusterTables {
    /// Whether the task gets no node until its slot's move is decided, because it has a new volume. It would create
    /// that on the target, and a cancellation would leave the slot's volumes on two nodes.
    func awaitsSwitch(_ task: ClusterTask) -> Bool {
        guard !isMutant("VOLUME_CREATED_IN_SWITCH"),
            let move = transfers.first(where: { $0.phase == .switching && $0.slots.contains(.init(of: task)) }),
            let source = nodes[move.source],
            let former = tasks(in: TaskSlot(of: task)).filter({ $0.nodeID == source.id && $0.status.state >= .running })
                .max(by: { $0.creationOrder < $1.creationOrder })
        else { return false }
        func anonymous(_ task: ClusterTask) -> Set<String> {
            Set(task.spec.container.mounts.filter(\.isAnonymous).map(\.bindingTarget))
        }
        let added = Set(task.spec.container.mounts.compactMap(\.folderName))
            .subtracting(former.spec.container.mounts.compactMap(\.folderName))
            .map { task.expanded($0, on: NodeNames(source.id, source.description)) }
        return !added.allSatisfy(move.volumes.contains) || !anonymous(task).isSubset(of: anonymous(former))
    }
}

extension Node {
    /// Why this source cannot send the transfer's volumes; nil if it reports no fault.
    func fault(of transfer: VolumeTransfer) -> String? {
        transfer.volumes.compactMap { volumes.named($0)?.transferFault }.first { !$0.isEmpty }
    }
}
