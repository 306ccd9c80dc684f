import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// One step of a service's rebalance. Uses the parallelism, order and delays of its update configuration.
struct RebalancePass {
    private let service: Service
    private let rebalance: Rebalance
    private let tables: ClusterTables
    private let now: Timestamp
    private(set) var batch: ChangeBatch
    private(set) var wakeAt: Timestamp?

    init(of service: Service, _ rebalance: Rebalance, _ tables: ClusterTables, now: Timestamp, batch: ChangeBatch) {
        self.service = service
        self.rebalance = rebalance
        self.tables = tables
        self.now = now
        self.batch = batch
    }

    private var config: UpdateConfig { service.spec.update }

    mutating func run(_ reach: inout ReachChecks, _ random: inout SeededRandom) {
        guard case .replicated(let replicas) = tables.wantedMode(of: service) else {
            return end(.completed, "nothing to do")
        }
        if rebalance.startedAt > now {
            // `startedAt` comes from a clock ahead of this one. Reset it, or no task would count as moved.
            var updated = service
            updated.rebalance?.startedAt = now
            return batch.add(.update(.service(updated), bySpec: false))
        }
        let slots = SlotTable(tables.activeTasks(of: service.id))
        if service.isUpdatePaused { return stop("the service's update is paused", slots) }
        if service.isRollingOut || hasOutdated(slots) { return endHandovers(slots) }
        let transfers = tables.transfers.filter { $0.slots.contains { $0.service == service.id } }
        let cancelled = transfers.first {
            $0.phase == .cancelled && !$0.fault.isEmpty && $0.since >= rebalance.startedAt
        }
        if let name = cancelled?.volumes.first {
            return stop("the move of the volume \(name) was cancelled: \(Remedy.listClusterVolumes) says why", slots)
        }
        if let failure = failure(slots) { return stop(failure, slots) }
        if transfers.contains(where: \.phase.isMoving) {
            return wake(at: now + OrchestrationLimits.volumeMoveCheckInterval)
        }
        let wanted = Int(clamping: min(replicas, OrchestrationLimits.replicasPerService))
        var busy = max(0, wanted - slots.keys.count)
        for key in slots.keys where !isSettled(slots[key], &reach) { busy += 1 }
        var parallelism = config.parallelism == 0 ? Int.max : Int(clamping: config.parallelism)
        // A replica is away while the last changes of its volumes are copied.
        if service.spec.hasReplicaVolumes { parallelism = 1 }
        guard busy < parallelism else { return }
        let room = min(parallelism - busy, OrchestrationLimits.movesPerRound)
        let moves = RebalancePlan(of: service, tables, limit: room, now: now).moves
        for move in moves where !batch.isFull {
            guard let volume = volume(takenAlongBy: move) else {
                start(move, &random)
                continue
            }
            do throws(Failure) {
                let started = try VolumeMoves.start(
                    volume, from: move.from, to: move.to, bytesPerSecond: 0, isForced: false,
                    id: TransferID(using: &random), in: tables, now: now)
                batch.add(.update(.cluster(started.cluster), bySpec: false))
                wake(at: now + OrchestrationLimits.volumeMoveCheckInterval)
            } catch { return stop(error.message, slots) }
        }
        if moves.isEmpty, busy == 0 { end(.completed, "the tasks are where a new deployment would have them") }
    }

    /// One of the replica's own volumes, if these can move. `VolumesLoop` then replaces the task.
    private func volume(takenAlongBy move: RebalancePlan.Move) -> String? {
        guard service.spec.hasReplicaVolumes, tables.takesVolumesAlong(move.task),
            !isMutant("REBALANCED_WITHOUT_VOLUMES")
        else { return nil }
        return move.task.slotVolumes.first { tables.nodes[move.from]?.hasOriginal($0) == true }
    }

    private func hasOutdated(_ slots: SlotTable) -> Bool {
        slots.keys.contains { key in
            slots[key].contains { service.isOutdated($0, on: $0.nodeID.flatMap { tables.nodes[$0] }) }
        }
    }

    /// Creates the task's successor, to be placed on the move's target node.
    private mutating func start(_ move: RebalancePlan.Move, _ random: inout SeededRandom) {
        var successor = TaskFactory.task(of: service, slot: move.task.slotKey, now: now, random: &random)
        successor.preferredNode = move.to
        var task = move.task
        if task.status.isServing {
            task.awaitsSuccessor = true
            if config.order == .stopFirst { successor.desiredState = .preparing }
        } else {
            task.desiredState = .shutdown
            successor.desiredState = .ready
        }
        batch.add(.update(task), .create(.task(successor)))
    }

    // MARK: Slots

    /// Whether the slot no longer blocks further moves. Also stops a task whose successor has passed monitoring or is
    /// ready to start.
    private mutating func isSettled(_ tasks: [ClusterTask], _ reach: inout ReachChecks) -> Bool {
        let former = tasks.filter(\.awaitsSuccessor)
        guard let task = tasks.last(where: { !$0.awaitsSuccessor }) else {
            // No successor is left: its node is down or drained.
            endHandover(of: former)
            return false
        }
        if !former.isEmpty, tables.isStranded(task) { return false }
        var proven = task.status.timestamp.past(at: now)
        if !task.status.state.isTerminal {
            guard task.status.isServing else {
                if task.awaitsPredecessor, tables.canTakeOver(task, from: former, now: now) {
                    if tables.isWithinBudget(task, of: service) {
                        stop(former)
                    } else {
                        wake(at: now + OrchestrationLimits.drainBudgetInterval)
                    }
                }
                wake(at: patience(with: task))
                return false
            }
            if isMoved(task) || !former.isEmpty {
                proven = max(proven, task.meta.createdAt.past(at: now)) + config.monitor
                guard proven <= now else {
                    wake(at: proven)
                    return false
                }
            }
        }
        if !former.isEmpty, reach.awaits(task, tables, now: now) {
            wake(at: now)
            return false
        }
        stop(former)
        guard isMoved(task), proven + config.delay > now else { return former.isEmpty }
        wake(at: proven + config.delay)
        return false
    }

    private mutating func stop(_ tasks: [ClusterTask]) {
        for task in tasks { batch.add(.update(task.desiring(.shutdown))) }
    }

    /// Whether the task was created since the rebalance began. A task replaced for another reason is waited for just
    /// like a moved one.
    private func isMoved(_ task: ClusterTask) -> Bool { task.meta.createdAt >= rebalance.startedAt }

    // MARK: Completion and failure

    private func failure(_ slots: SlotTable) -> String? {
        func text(_ task: ClusterTask, _ what: String) -> String {
            "the task \(task.id) \(what)" + (task.status.error.isEmpty ? "" : ": \(task.status.unquotedError)")
        }
        if let failed = tables.tasks(of: service.id).first(where: { $0.hasFailed && isMoved($0) }) {
            return text(failed, "failed")
        }
        for task in slots.keys.flatMap({ slots[$0] }) where !task.status.isServing && !task.status.state.isTerminal {
            if patience(with: task) <= now { return text(task, "does not serve") }
        }
        return nil
    }

    private func patience(with task: ClusterTask) -> Timestamp {
        max(task.meta.createdAt.past(at: now), rebalance.startedAt)
            + (task.isUnassigned ? OrchestrationLimits.placementTimeout : OrchestrationLimits.moveTimeout)
    }

    private mutating func stop(_ reason: String, _ slots: SlotTable) {
        endHandovers(slots)
        end(.stopped, reason)
    }

    private mutating func endHandovers(_ slots: SlotTable) {
        for key in slots.keys { endHandover(of: slots[key].filter(\.awaitsSuccessor)) }
    }

    private mutating func endHandover(of tasks: [ClusterTask]) {
        for task in tasks { batch.add(.update(task.withoutSuccessor)) }
    }

    private mutating func end(_ state: Rebalance.State, _ message: String) {
        var updated = service
        updated.rebalance = Rebalance(
            state: state, startedAt: rebalance.startedAt, completedAt: now, message: message)
        batch.add(.update(.service(updated), bySpec: false))
    }

    private mutating func wake(at time: Timestamp) { wakeAt = min(time, wakeAt ?? time) }
}

extension ClusterTask {
    /// The task with its handover cancelled. Of two tasks in a slot, `ReplicasLoop` then keeps the better one, or an
    /// update replaces both.
    var withoutSuccessor: ClusterTask {
        var copy = self
        copy.awaitsSuccessor = false
        return copy
    }
}
