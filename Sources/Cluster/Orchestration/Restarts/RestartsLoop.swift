import ClusterModel
public import ClusterState
public import LoopCore
import Placing
public import Primitives

/// Replaces tasks that ended by themselves according to their restart policy, and starts prepared tasks once their
/// delay has passed and their predecessor is gone.
///
/// Except for jobs, this is the only writer of successors of ended tasks, and of the desired state's step from `ready`
/// or `preparing` to `running`.
public struct RestartsLoop: CachingLoop {
    private var agenda = SlotAgenda()

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        var last: Service?
        for key in agenda.take(tables, changes, now: now) {
            if batch.isFull {
                agenda.repeatNextRun(key)
                continue
            }
            let before = batch.count
            var slot = tables.tasks(in: key)
            guard slot.contains(where: \.awaitsRestartsLoop) else {
                agenda.close(key)
                continue
            }
            slot.sortOldestFirst()
            if last?.id != key.service { last = tables.services[key.service] }
            guard let service = last, !service.spec.mode.isJob else { continue }
            for task in slot where task.isActive {
                if tables.isBarred(task, in: slot, of: service, now: now) { continue }
                if task.status.state.isTerminal {
                    replace(task, in: slot, service, tables, now, &random, &batch)
                } else if task.desiredState == .ready || task.awaitsPredecessor {
                    start(task, in: slot, service, tables, now, &random, &batch)
                }
            }
            if batch.count != before { agenda.repeatNextRun(key) }
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: agenda.nextWake)
    }

    public func contradiction(to tables: ClusterTables) -> String? {
        let missing = tables.activeTasks.first { $0.awaitsRestartsLoop && !agenda.isOpen(TaskSlot(of: $0)) }
        return missing.map { "task \($0.id) is neither replaced nor started" }
    }

    private func replace(
        _ task: ClusterTask, in slot: [ClusterTask], _ service: Service, _ tables: ClusterTables, _ now: Timestamp,
        _ random: inout SeededRandom, _ batch: inout ChangeBatch
    ) {
        let node = task.nodeID.flatMap { tables.nodes[$0] }
        let isOutdated = service.isOutdated(task, on: node)
        // Tasks that are leaving their node do not count as successors: they wait for this task's outcome.
        let active = slot.filter { $0.isActive && $0.mayTakeOver(from: task) }
        // Nor does a prepared task that is not `ready` yet: an outdated task is restarted until its successor is.
        let others = active.filter { other in
            !tables.isLeaving(other) && !(isOutdated && other.awaitsPredecessor && other.status.state != .ready)
        }
        // `UpdatesLoop` handles an outdated task that has a successor; `ReplicasLoop` handles one that was about to
        // leave its node.
        if others.contains(where: { isOutdated || !service.isOutdated($0, on: $0.nodeID.flatMap { tables.nodes[$0] }) })
        {
            return
        }
        if task.slot == 0 {
            guard let node, node.isAvailable, node.canStart(service.spec.task) else { return }
        }
        var policy = isOutdated ? task.spec.restart : service.spec.task.restart
        // The successor is the slot's first task of a newer version, which has its own attempts.
        if task.hasFailed, !isOutdated, task.serviceVersion != service.taskVersion { policy.maxAttempts = 0 }
        guard case .restart(let notBefore) = RestartDecision(for: task, in: slot, policy: policy, now: now) else {
            return
        }
        // A task that ended before it ran may have been waiting for a predecessor that is still there.
        var desired = notBefore == nil && !tables.hasPredecessor(in: slot, now: now) ? TaskState.running : .ready
        if task.awaitsPredecessor, !active.isEmpty { desired = .preparing }
        var successor = TaskFactory.successor(
            of: task, service, on: node, desired: desired, notBefore: notBefore, now: now, random: &random)
        if desired == .running, tables.awaitsDependency(successor, in: slot, now: now) {
            successor.desiredState = .ready
        }
        batch.add(.update(task.desiring(.shutdown)), .create(.task(successor)))
    }

    private mutating func start(
        _ task: ClusterTask, in slot: [ClusterTask], _ service: Service, _ tables: ClusterTables, _ now: Timestamp,
        _ random: inout SeededRandom, _ batch: inout ChangeBatch
    ) {
        if task.awaitsPredecessor {
            // Wait until `UpdatesLoop` or `NodesLoop` has stopped the old task, or the task that a restart put in its
            // place.
            let isTaken = slot.contains {
                $0.isActive && !$0.status.state.isTerminal && !$0.awaitsPredecessor && $0.mayTakeOver(from: task)
            }
            if isTaken || task.status.state != .ready { return }
        }
        if tables.hasPredecessor(in: slot, of: task.id, now: now) {
            agenda.wake(TaskSlot(of: task), at: tables.endOfFencing(in: slot, of: task.id, now: now))
            return
        }
        if tables.lostPredecessor(of: task) != nil { return }
        // The last changes to its volumes have not arrived yet.
        if tables.transfer(leading: task)?.phase == .switching { return }
        if tables.isVolumeInUse(for: task) {
            agenda.wake(TaskSlot(of: task), at: now + OrchestrationLimits.volumeUseInterval)
            return
        }
        let earliest = task.earliestStart(at: now)
        if earliest > now {
            agenda.wake(TaskSlot(of: task), at: earliest)
            return
        }
        if tables.awaitsDependency(task, in: slot, now: now) {
            agenda.wake(TaskSlot(of: task), at: now + OrchestrationLimits.dependencyInterval)
            return
        }
        // An ended task is either restarted or relieved by a prepared one. Both retire it, so only one can happen.
        let relieved = slot.filter {
            task.awaitsPredecessor && $0.isActive && $0.status.state.isTerminal && task.mayTakeOver(from: $0)
        }.map { Change.update($0.desiring(.shutdown)) }
        switch LateWrite(missedBy: task, in: slot, tables, now: now, random: &random) {
        case .move(let cluster):
            // A batch takes one change of the cluster, so this may have to wait for the next.
            agenda.repeatNextRun(TaskSlot(of: task))
            return batch.add([.update(.cluster(cluster), bySpec: false), .update(task)] + relieved)
        case .wait: return
        case .placeAgain(let home):
            var successor = TaskFactory.successor(
                of: task, service, on: tables.nodes[home], desired: .ready, now: now, random: &random)
            successor.preferredNode = home
            return batch.add([.update(task.desiring(.remove)), .create(.task(successor))] + relieved)
        case nil: break
        }
        let stripped = task.networks.contains(where: \.isInherited) ? task.takingAddresses(from: slot) : []
        batch.add(stripped + [Change.update(task.desiring(.running))] + relieved)
    }
}
