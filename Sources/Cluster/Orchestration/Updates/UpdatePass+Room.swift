import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

extension UpdatePass {
    private var mayStopFirst: Bool { service.spec.labels[UpdateOrder.fallbackLabel] == UpdateOrder.fallbackValue }

    /// Exchanges new tasks that find no room next to their old ones for prepared successors, which may use the old task's
    /// room. A version that fits nowhere still leaves the old task running. See ``UpdateOrder/fallbackLabel``.
    /// A new task is also exchanged if it lacks an anonymous volume whose first write was reported after its creation.
    ///
    /// - Returns: whether the update's next step has to wait.
    mutating func fallBackToStopFirst(_ random: inout SeededRandom) -> Bool {
        guard mayStopFirst else { return false }
        let overlapping = progress.slots.filter {
            $0.current.count == 1 && $0.current[0].desiredState == .running && $0.outdated.contains(where: \.isInPlace)
        }
        // A slot that has found room frees its old task's soon. On other nodes, that does not help a global service.
        let isAnyPlaced = overlapping.contains { !$0.current[0].isUnassigned }
        let before = batch.count
        let handsOn = !overlapping.isEmpty && tables.handsOnVolumes(service)
        for slot in overlapping where !batch.isFull {
            let task = slot.current[0]
            let lacksDisk: Bool = task.status.cause == .predecessorFillsDisk && !isMutant("FILLER_KEPT_BY_START_FIRST")
            guard handsOn || lacksDisk || task.findsNoNode else { continue }
            if !handsOn, !lacksDisk {
                if isAnyPlaced && task.nodeID == nil { continue }
                guard lacksRoom(task) else {
                    progress.wake(at: now + OrchestrationLimits.freedRoomInterval)
                    continue
                }
            } else if hasWrittenOwnVolume(task) {
                continue
            }
            let successor = TaskFactory.task(
                of: service, slot: slot.key, desired: .preparing, now: now, random: &random)
            // The old tasks are written unchanged, so that this fails if another loop has just replaced one.
            let checked: [Change] = (slot.outdated + [task.desiring(.remove)]).map { .update($0) }
            batch.add(checked + [.create(.task(successor))])
        }
        guard batch.count != before else { return false }
        let reason = handsOn ? "each hands its volume on to the next one" : "no node has room for a second one"
        write(.updating, "update in progress: tasks are stopped first, because \(reason)")
        return true
    }

    /// The slots to update next. While a replica's own files fill a disk, the serving replicas wait for its replacement,
    /// because their successors would find no room.
    func puttingDiskUsersFirst(_ todo: [UpdateProgress.Slot]) -> [UpdateProgress.Slot] {
        guard service.updateConfig.order == .stopFirst || mayStopFirst, !isMutant("FILLING_SLOT_UPDATED_LAST") else {
            return todo
        }
        var filling: Set<SlotKey> = []
        for node in Set(todo.compactMap { $0.outdated.first?.nodeID }) {
            for user in tables.nodes[node]?.conditions.flatMap(\.diskUsers) ?? [] {
                guard let task = user.task.flatMap({ tables.tasks[$0] }), task.serviceID == service.id else { continue }
                filling.insert(task.slotKey)
            }
        }
        guard !filling.isEmpty,
            progress.slots.contains(where: { filling.contains($0.key) && $0.upSince == nil && !$0.isVacant })
        else { return todo }
        return todo.filter { filling.contains($0.key) || !$0.isOutdatedServing }
    }

    /// Nodes name an anonymous volume after its first task, and report it once it is written.
    private func hasWrittenOwnVolume(_ task: ClusterTask) -> Bool {
        task.nodeID.flatMap { tables.nodes[$0] }?.volumes.contains { $0.name.hasPrefix("\(task.id)-") } == true
    }

    /// Whether the task fits no node, and no stopping task is about to change that.
    private func lacksRoom(_ task: ClusterTask) -> Bool {
        // Host ports and limits of replicas are known before the task is created.
        let hasAffinity = service.spec.labels.keys.contains { $0.hasPrefix(Affinity.labelPrefix) }
        if task.spec.reservations == Resources(), !hasAffinity { return false }
        let isRoomFreed = [TaskState.shutdown, .remove].flatMap { tables.tasks(desiring: $0) }.contains {
            tables.isStopping($0) && $0.spec.reservations != Resources()
        }
        if isRoomFreed, now < task.meta.createdAt.past(at: now) + OrchestrationLimits.freedRoomTimeout { return false }
        return !tables.hasRoom(for: task, now: now) { task.nodeID == nil || task.nodeID == $0.id }
    }
}
