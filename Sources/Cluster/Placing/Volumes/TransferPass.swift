import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// One run of ``VolumesLoop``: decides about the transfers of one source node at a time.
struct TransferPass {
    struct Outcome {
        var wakeAt: Timestamp?
        /// The node has volumes that wait for a target, for their standby copy or for its drain.
        var lacksTarget = false
    }

    let tables: ClusterTables
    let now: Timestamp
    /// See ``SteadyClock``.
    let steadySince: Timestamp
    private(set) var transfers: [VolumeTransfer]
    var batch = ChangeBatch()
    var choice: TargetChoice
    var budget = DrainBudget()
    private var outcome = Outcome()

    init(_ tables: ClusterTables, now: Timestamp, steadySince: Timestamp) {
        self.tables = tables
        self.steadySince = steadySince
        self.now = now
        transfers = tables.transfers
        choice = TargetChoice(tables, now: now)
    }

    mutating func visit(_ id: NodeID, _ random: inout SeededRandom) -> Outcome {
        outcome = Outcome()
        let source = tables.nodes[id].map { (node: $0, residents: Residents(of: $0, tables)) }
        for transfer in transfers where transfer.source == id {
            var next = step(transfer, from: source?.node, source?.residents.group(around: transfer.volumes), &random)
            if let taken = next, taken.phase == .takenOver, transfer.phase.isSending {
                next?.mayLackWrites = tables.mayLackWrites(taken)
            }
            if next != transfer { transfers = transfers.compactMap { $0.id == transfer.id ? next : $0 } }
        }
        if let (node, residents) = source, node.isHeard {
            if node.spec.availability == .drain { evacuate(node, residents, &random) }
            protect(node, residents, &random)
        }
        return outcome
    }

    /// Whether the time has come; if not, the loop runs again then.
    mutating func hasPassed(_ duration: Duration, since start: Timestamp) -> Bool {
        let end = start.past(at: now) + duration
        if end > now { outcome.wakeAt = min(end, outcome.wakeAt ?? end) }
        return end <= now
    }

    /// The transfer's next state; nil removes it.
    ///
    /// - Parameter group: the source's volumes that go with those of the transfer now; nil if it has none of them.
    private mutating func step(
        _ transfer: VolumeTransfer, from source: Node?, _ group: VolumeGroup?, _ random: inout SeededRandom
    ) -> VolumeTransfer? {
        let target = tables.nodes[transfer.target]
        if transfer.phase.isHandedOver { return conclude(transfer, from: source, to: target, &random) }
        if transfer.phase == .cancelled {
            var transfer = transfer
            // The next drain tries the target again: a user may have removed the obstacle.
            if source?.spec.availability != .drain { transfer.isOfDrain = false }
            return clear(transfer, on: target)
        }
        guard let target else {
            return transfer.phase == .standby ? nil : transfer.cancelled("its target was removed", at: now)
        }
        // Another transfer has taken the volumes away.
        if transfers.contains(where: { $0.phase.isHandedOver && $0.overlaps(transfer) }) {
            return transfer.phase == .standby
                ? retire(transfer, on: target) : transfer.cancelled("a standby copy has taken over", at: now)
        }
        // A restore of the cluster has revived a transfer that was handed over since.
        if target.hasReceived(transfer) || source?.hasReceived(transfer) == true { return nil }
        // Nor does a revived transfer's final copy prove anything: the tasks may have run on the source again.
        if transfer.phase == .switching, source?.description?.restoredAt ?? target.description?.restoredAt != nil {
            return transfer.cancelled("the cluster was restored from a backup", at: now)
        }
        if transfer.phase != .switching, source?.isHeard == true, target.copy(for: transfer)?.stage == .final {
            return transfer.cancelled(
                transfer.phase == .standby ? "" : "the cluster was restored from a backup", at: now)
        }
        if let source, case let orphans = orphans(of: transfer, from: source, on: target), !orphans.isEmpty {
            return rescue(orphans, of: transfer, from: source, to: target)
        }
        var next = advance(source.map(transfer.witnessing) ?? transfer, from: source, to: target, group, &random)
        // The last refresh had every write, so the source's volumes need not stay aside if nothing changes them.
        if let taken = next, taken.phase == .takenOver, source != nil, hasRoom, let copy = target.copy(for: taken),
            copy.lastOfRun != 0, copy.lastOfRun == taken.sender?.run
        {
            next?.keptAs = holdSource(of: taken, dataTime: taken.dataTime, &random)
        }
        return next
    }

    private mutating func advance(
        _ transfer: VolumeTransfer, from source: Node?, to target: Node, _ group: VolumeGroup?,
        _ random: inout SeededRandom
    ) -> VolumeTransfer? {
        // A move that began as a standby copy is one still: cancelling it would delete the only data within reach.
        if transfer.phase.isMoving, let source, source.status.state == .down, let group,
            let copy = target.copy(for: transfer), copy.dataTime != nil,
            copy.stage != .final || !target.isAvailable, !tables.standbyServices(of: transfer, on: source).isEmpty
        {
            return failover(transfer, from: source, to: target, group, copy.dataTime)
        }
        return switch transfer.phase {
        case .standby: standby(transfer, from: source, to: target, group)
        case .copying: copying(transfer, from: source, to: target, group, &random)
        default: switching(transfer, from: source, to: target, group, &random)
        }
    }

    // MARK: Ends of transfers

    /// Ends a standby copy. Without an order, a node of any version keeps a complete copy aside.
    func retire(_ standby: VolumeTransfer, on target: Node) -> VolumeTransfer? {
        let next = standby.cancelled("", at: now)
        return tables.retention(after: next, on: target) == .keepAside ? nil : next
    }

    /// Lets the source delete its volumes once their tasks have run elsewhere, and removes the transfer once both nodes
    /// have done their part.
    private mutating func conclude(
        _ transfer: VolumeTransfer, from source: Node?, to target: Node?, _ random: inout SeededRandom
    ) -> VolumeTransfer? {
        let isPromoted = target?.hasAnyCopy(for: transfer) != true
        guard let source else {
            // Stay for a while, so that the slots' next tasks learn the time of their data.
            return isPromoted && hasPassed(OrchestrationLimits.transferMemory, since: transfer.since) ? nil : transfer
        }
        // The volumes have moved back since the backup from which the cluster was restored.
        if source.hasReceived(transfer) { return nil }
        let isLeft = stopTasks(on: source, using: transfer)
        if isPromoted, !isLeft, !transfer.volumes.contains(where: source.hasOriginal) { return nil }
        let isGone = transfer.volumes.map { tables.holders(ofVolume: $0).isEmpty }
        if target == nil || transfer.phase == .switched && isGone.contains(true) {
            // Tasks may have written on the target, unreported too. The source's data then returns only on request.
            let isOutdated =
                tables.waitsForChoice(after: transfer, from: source)
                || transfers.contains { other in
                    other.source == transfer.target && other.volumes.contains(where: transfer.volumes.contains)
                        && tables.nodes[other.target]?.copy(for: other)?.dataTime != nil
                }
            let hasMovedOn = transfer.phase == .switched ? !isGone.contains(true) : isGone.contains(false)
            guard isOutdated || hasMovedOn else { return nil }
            return transfer.phase == .takenOver ? transfer : transfer.entering(.takenOver, at: now)
        }
        // The source has not deleted its volumes yet, and their data is on no other node any more.
        if transfer.phase == .finished, tables.heirs(of: transfer) == nil {
            return transfer.entering(.takenOver, at: now)
        }
        guard transfer.phase == .switched, isPromoted, target?.isHeard == true else { return transfer }
        for slot in transfer.slots {
            let active = tables.tasks(in: slot).filter(\.isActive)
            let hasRun = active.contains { task in
                task.status.state == .complete
                    || task.status.state == .running
                        && hasPassed(OrchestrationLimits.runBeforeDeletion, since: task.status.stateSince)
            }
            if !active.isEmpty, !hasRun { return transfer }
        }
        return finish(transfer, from: source, &random)
    }

    /// Ends a move. Until the volumes have a standby copy again, the source's former ones stay as a copy.
    private mutating func finish(_ move: VolumeTransfer, from source: Node, _ random: inout SeededRandom)
        -> VolumeTransfer
    {
        var finished = move.entering(.finished, at: now)
        switch tables.retention(after: move, on: source) {
        case .delete: return finished
        case .keepAside: return move.entering(.takenOver, at: now)
        case .hold:
            // A move that was stored before 0.5.0 has no sender, and leaves no copy.
            guard move.sender != nil else { return finished }
            guard hasRoom else { return move.entering(.takenOver, at: now) }
            finished.keptAs = holdSource(of: move, dataTime: move.since, &random)
            return finished
        }
    }

    /// The copy into which the source of a handover is to turn its volumes. ``CopyRetention`` decides about its end.
    private mutating func holdSource(of handover: VolumeTransfer, dataTime: Timestamp?, _ random: inout SeededRandom)
        -> VolumeCopy
    {
        var held = VolumeTransfer(
            id: TransferID(using: &random), volumes: handover.volumes, source: handover.target, target: handover.source,
            phase: .cancelled, since: now, slots: handover.slots)
        held.keepsCopy = true
        transfers.append(held)
        return VolumeCopy(transfer: held.id, stage: .consistent, dataTime: dataTime)
    }

    /// Stops the tasks that were prepared for a cancelled move, and removes the transfer once its copy is deleted.
    private mutating func clear(_ transfer: VolumeTransfer, on target: Node?) -> VolumeTransfer? {
        if let target {
            let isTargetAgain = transfers.contains {
                ($0.phase == .switching || $0.phase.isHandedOver) && $0.overlaps(transfer) && $0.target == target.id
            }
            let isOwner = transfer.volumes.contains(where: target.hasOriginal)
            let isLeft =
                !isTargetAgain && !isOwner && tables.nodes[transfer.source] != nil
                && stopTasks(on: target, using: transfer)
            if transfer.keepsCopy {
                // The source of a move has yet to turn its volumes into this copy.
                if transfers.contains(where: { $0.keptAs?.transfer == transfer.id }) { return transfer }
                // It may have done so since its last report, and that copy may have joined this transfer.
                let isBecomingCopy = transfers.contains { other in
                    other.keptAs != nil && other.source == target.id
                        && other.volumes.contains(where: transfer.volumes.contains)
                }
                if isOwner, isBecomingCopy { return transfer }
                // An order to delete would hit a complete copy that has joined this transfer since the last report.
                let hasBase = transfer.volumes.contains { target.volumes.named($0)?.copy?.dataTime != nil }
                if hasBase, target.completeCopies(for: transfer).isEmpty {
                    return isLeft ? transfer : remembered(transfer)
                }
                switch tables.retention(after: transfer, on: target) {
                case .hold: return transfer
                case .keepAside:
                    if isLeft { return transfer }
                    return target.completeCopies(for: transfer).isEmpty ? remembered(transfer) : nil
                case .delete:
                    var next = transfer
                    next.keepsCopy = false
                    return next
                }
            }
            if isLeft || target.hasAnyCopy(for: transfer) { return transfer }
        }
        return remembered(transfer)
    }

    /// Keeps a failed transfer for a while: users are still to learn why, and a drain is not to try the same node again at once.
    private mutating func remembered(_ transfer: VolumeTransfer) -> VolumeTransfer? {
        // The order keeps its target from creating the volumes, also after a user has given them up.
        let isGone = transfer.sender != nil && transfer.volumes.allSatisfy { tables.holders(ofVolume: $0).isEmpty }
        let time = isGone ? OrchestrationLimits.faultNoticeTime : OrchestrationLimits.transferMemory
        return transfer.fault.isEmpty || hasPassed(time, since: transfer.since) ? nil : transfer
    }

    /// Stops the tasks that were sent to a node that has lost the transfer's volumes, or will not get them. They would
    /// write to abandoned data, or create the volumes again, empty.
    ///
    /// - Returns: whether any of them has not ended. The node's order keeps it from creating the volumes until then.
    private mutating func stopTasks(on node: Node, using transfer: VolumeTransfer) -> Bool {
        var isLeft = false
        for task in tables.tasks(on: node.id).sorted(by: { $0.id < $1.id })
        where task.slot > 0 && !task.isOfJob && !task.status.state.isTerminal {
            // Later tasks that may run anywhere would be sent here and stopped again and again.
            let isTied = tables.services[task.serviceID]?.spec.localVolumeTie == .firm
            // Leaders' clocks differ, but only an earlier task can have been prepared on the transfer's copy.
            let isOnCopy = task.status.state == .ready && node.hasAnyCopy(for: transfer)
            let isSent =
                isOnCopy && !isMutant("SUCCESSOR_LEFT_ON_TARGET") || task.meta.createdAt <= transfer.since.past(at: now)
                || isTied && tables.home(of: task) ?? node.id != node.id
            guard isSent, tables.volumeNames(of: task, on: node).contains(where: transfer.volumes.contains) else {
                continue
            }
            if task.isActive { batch.add(.update(task.desiring(.shutdown))) }
            isLeft = true
        }
        return isLeft
    }

    // MARK: New transfers

    private var hasRoom: Bool {
        transfers.count < ModelLimits.transfers
    }

    /// The targets of other nodes' volumes of the same names. They may not have reported their copies yet.
    ///
    /// The record of a takeover does not count: it may outlast the volumes' stay on its target.
    private func nodesBusy(with transfer: VolumeTransfer) -> Set<NodeID> {
        let others = transfers.filter { $0.phase.isSending && $0.source != transfer.source }
        return Set(others.filter { $0.volumes.contains(where: transfer.volumes.contains) }.map(\.target))
    }

    /// Starts a move for each task that takes its volumes along, or stops the task if it has nowhere to go.
    private mutating func evacuate(_ node: Node, _ residents: Residents, _ random: inout SeededRandom) {
        if hasRoom, let move = retriedLateMove(from: node, &random) { transfers.append(move) }
        for (task, volumes) in residents.tasks where task.nodeID == node.id && tables.takesVolumesAlong(task) {
            guard let group = residents.group(around: volumes) else { continue }
            var move = VolumeTransfer(
                id: TransferID(value: 0), volumes: group.volumes, source: node.id, target: node.id, phase: .copying,
                since: now, slots: group.slots, isOfDrain: true)
            let related = transfers.filter { $0.overlaps(move) }
            if related.contains(where: { $0.phase.isMoving || $0.phase.isHandedOver }) { continue }
            // Until the cancellation of a user's move is stored, its copy seems to be in the way of the drain's own.
            if tables.transfers.contains(where: { $0.overlaps(move) && $0.phase.isMoving && !$0.isOfDrain }) {
                outcome.lacksTarget = true
                continue
            }
            let failed = related.filter { $0.isOfDrain && $0.phase == .cancelled && !$0.fault.isEmpty }.map(\.target)
            let taken = related.filter { $0.phase == .standby }.map(\.target)
            let excluded = nodesBusy(with: move).union(failed + taken)
            if let standby = related.first(where: { $0.phase == .standby && $0.volumes == group.volumes }),
                !failed.contains(standby.target), failed.count < OrchestrationLimits.drainMoveAttempts,
                let target = tables.nodes[standby.target], choice.obstacle(to: group, from: node, on: target) == nil,
                !hasRoom || !choice.hasHealthier(than: target, for: group, from: node, without: excluded)
            {
                var next = standby.entering(.copying, at: now)
                (next.interval, next.isOfDrain) = (.zero, true)
                transfers = transfers.map { $0.id == standby.id ? next : $0 }
                continue
            }
            // A node that has lately refused the task is the last choice. The task runs on while that node is tried.
            guard hasRoom, failed.count < OrchestrationLimits.drainMoveAttempts,
                let target = choice.best(for: group, from: node, without: excluded)
                    ?? choice.best(for: group, from: node, without: excluded, acceptsFailing: true)
            else {
                if awaitsFormerSource(of: group, on: node, since: task.status.stateSince) {
                    outcome.lacksTarget = true
                    continue
                }
                if task.isActive, !awaitsOtherReplicas([task]) { batch.add(.update(task.desiring(.shutdown))) }
                continue
            }
            (move.id, move.target) = (TransferID(using: &random), target)
            transfers.append(move)
        }
    }

    /// Whether the volumes have just come from a node that can take them back once it has given up its old ones. It does
    /// so only after their tasks have run for a while, so a drain that stops them first leaves them no node.
    private mutating func awaitsFormerSource(of group: VolumeGroup, on node: Node, since start: Timestamp) -> Bool {
        let all = tables.transfers
        return all.contains { other in
            guard other.phase.isHandedOver, other.target == node.id,
                other.volumes.contains(where: group.volumes.contains), let source = tables.nodes[other.source],
                source.isAvailable
            else { return false }
            let since = max(start, other.since, source.status.since)
            return !hasPassed(OrchestrationLimits.formerSourceTimeout, since: since)
        }
    }

    /// Gives each group of volumes that asks for it a standby copy, and another one if its node is no longer of use.
    private mutating func protect(_ node: Node, _ residents: Residents, _ random: inout SeededRandom) {
        for (task, volumes) in residents.tasks where tables.services[task.serviceID]?.spec.standbyInterval != nil {
            guard let group = residents.group(around: volumes), group.obstacle == nil,
                let interval = tables.standbyInterval(of: group)
            else { continue }
            var standby = VolumeTransfer(
                id: TransferID(value: 0), volumes: group.volumes, source: node.id, target: node.id, phase: .standby,
                since: now, slots: group.slots, interval: interval)
            let related = transfers.filter { $0.overlaps(standby) && $0.phase != .cancelled }
            if related.contains(where: { $0.phase != .standby }) { continue }
            // A copy from before the node has carried out a user's choice would be set aside at once.
            if related.isEmpty, tables.hasOpenChoice(about: group, on: node) { continue }
            // The source has lost some of the volumes, and their copy is to take over with the others.
            let isRescuing = related.contains { other in
                tables.nodes[other.target].map { !orphans(of: other, from: node, on: $0).isEmpty } ?? false
            }
            if isRescuing { continue }
            let present = related.first
            var target = present.flatMap { tables.nodes[$0.target] }.flatMap { isOfUse($0, for: group) ? $0.id : nil }
            if related.count == 2, related.allSatisfy({ $0.volumes == group.volumes }) {
                let ended = surplus(of: related[0], and: related[1], group)
                transfers = transfers.map { $0 == ended ? $0.cancelled("", at: now) : $0 }
                continue
            }
            if let present, target != nil, present.volumes == group.volumes {
                if hasRoom, var next = relocation(of: present, group, from: node, without: nodesBusy(with: standby)) {
                    next.id = TransferID(using: &random)
                    transfers.append(next)
                }
                continue
            }
            // The former source's standby copy is about to be released, and is the best base for the new one.
            let isEarly = tables.transfers.contains { other in
                other.phase == .standby && other.volumes == group.volumes
                    && tables.transfers.contains { $0.phase == .switched && $0.target == node.id && $0.overlaps(other) }
            }
            if target == nil, hasRoom, !isEarly {
                let excluded = nodesBusy(with: standby).union(related.map(\.target))
                target = choice.best(
                    for: group, from: node, without: excluded, isForStandby: true, acceptsFailing: true)
            }
            guard let target else {
                outcome.lacksTarget = true
                _ = hasPassed(OrchestrationLimits.standbySearchInterval, since: now)
                continue
            }
            // A node that stays the target uses its present copies as the base of the new ones.
            transfers = transfers.compactMap { other in
                guard related.contains(other) else { return other }
                return other.target == target ? nil : other.cancelled("", at: now)
            }
            (standby.id, standby.target) = (TransferID(using: &random), target)
            transfers.append(standby)
        }
    }

    /// Whether a standby copy should stay on its node. A restart of that node is no reason to copy everything again.
    mutating func isOfUse(_ target: Node, for group: VolumeGroup) -> Bool {
        target.spec.availability != .drain
            && group.tasks.map(tables.withCurrentPlacement).allSatisfy { target.satisfies($0.spec.placement) }
            && (target.status.state == .ready
                || !hasPassed(OrchestrationLimits.targetAbsence, since: target.status.since))
    }
}

extension ClusterTables {
    /// The services that ask for a standby copy of the transfer's volumes.
    func standbyServices(of transfer: VolumeTransfer, on source: Node) -> [Service] {
        transfer.volumes.compactMap(source.volumes.named).flatMap { services(naming: $0, on: source) }
            .filter { $0.spec.standbyInterval != nil }
    }

    /// Whether a slot would wait for `volume use` if the source kept the transfer's volumes aside. The transfer's own
    /// slots do not tell all: their service may have been renamed since.
    fileprivate func waitsForChoice(after transfer: VolumeTransfer, from source: Node) -> Bool {
        !bindings(following: transfer).isEmpty
            || transfer.volumes.compactMap(source.volumes.named).contains { volume in
                isBound(volume.name, on: transfer.target)
                    || volume.data != nil
                        && services(naming: volume, on: source).contains { $0.spec.localVolumeTie == .firm }
            }
    }

    /// A move that is no longer wanted. If it began as a standby copy, it becomes one again, so that the volumes stay
    /// protected. That is impossible once it is switching: its copy may be final, and its successors must be stopped.
    func withdrawn(_ move: VolumeTransfer, _ fault: String, at now: Timestamp) -> VolumeTransfer {
        guard move.phase == .copying, nodes[move.target]?.copy(for: move)?.dataTime != nil,
            let source = nodes[move.source],
            let interval = standbyServices(of: move, on: source).compactMap(\.spec.standbyInterval).min()
        else { return move.cancelled(fault, at: now) }
        var standby = move.entering(.standby, at: now)
        (standby.interval, standby.bytesPerSecond, standby.isOfDrain) = (interval, 0, false)
        return standby
    }

    fileprivate func hasOpenChoice(about group: VolumeGroup, on node: Node) -> Bool {
        group.tasks.flatMap { services[$0.serviceID]?.volumeBindings ?? [] }.contains {
            $0.choice != nil && $0.node == node.id && group.volumes.contains($0.volume)
        }
    }

    /// The shortest interval that the group's services ask for.
    func standbyInterval(of group: VolumeGroup) -> Duration? {
        group.tasks.compactMap { services[$0.serviceID]?.spec.standbyInterval }.min()
    }
}

extension Node {
    /// Whether a volume of this node has the transfer's handover in its history.
    func hasReceived(_ transfer: VolumeTransfer) -> Bool {
        transfer.volumes.compactMap(volumes.named).contains {
            $0.copy == nil && $0.data?.identity.handovers.contains(transfer.id) == true
        }
    }
}

extension VolumeTransfer {
    /// Whether both transfers concern the same volume of the same node.
    func overlaps(_ other: VolumeTransfer) -> Bool {
        source == other.source && volumes.contains(where: other.volumes.contains)
    }

    func entering(_ phase: Phase, at now: Timestamp) -> VolumeTransfer {
        var next = self
        (next.phase, next.since, next.fault) = (phase, now, "")
        // `retention(after:on:)` releases the copy. Without `sender`, the source has reported no identity.
        next.keepsCopy = phase == .cancelled && sender != nil
        return next
    }

    func cancelled(_ fault: String, at now: Timestamp) -> VolumeTransfer { entering(.cancelled, at: now).with(fault) }

    func with(_ fault: String) -> VolumeTransfer { with(QuotingText(fault)) }

    func with(_ fault: QuotingText) -> VolumeTransfer {
        var next = self
        let fitting = fault.cut(to: OrchestrationLimits.transferFaultBytes)
        next.fault = fitting.description
        next.quotedBytes = fitting.quotedBytes
        return next
    }

    func takenOver(withDataOf time: Timestamp, at now: Timestamp) -> VolumeTransfer {
        var next = entering(.takenOver, at: now)
        next.dataTime = time
        return next
    }
}
