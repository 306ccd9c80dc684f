import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// Updates of sticky services whose tasks return to other nodes, as in a rollback that brings their volumes back. A new
/// task's home may have room only once another slot's old task has left it, so that slot cannot wait for its turn.
extension UpdatePass {
    /// Begins to update the slots whose old tasks keep new ones from their homes. If such slots wait for each other, one
    /// old task stops without a successor that is ready.
    ///
    /// - Returns: whether it changed any task.
    mutating func vacateHomes(_ random: inout SeededRandom) -> Bool {
        guard service.spec.isSticky else { return false }
        let blocked = progress.slots.map { (key: $0.key, by: occupants(ofHomeOf: $0)) }.filter { !$0.by.isEmpty }
        guard let first = blocked.first else { return false }
        let before = batch.count
        let occupying = Set(blocked.flatMap(\.by).map(\.slotKey))
        if occupying.isSubset(of: blocked.map(\.key)) {
            for task in first.by { batch.add(.update(task.dropped)) }
        } else {
            for slot in progress.slots where slot.isUntouched && occupying.contains(slot.key) && !batch.isFull {
                add(to: slot, desiring: .preparing, &random)
            }
        }
        return batch.count != before
    }

    /// The old tasks of other slots that will leave the home of this slot's new task, if they alone keep it waiting.
    private func occupants(ofHomeOf slot: UpdateProgress.Slot) -> [ClusterTask] {
        guard let task = slot.current.first(where: { $0.isSchedulable && !$0.status.error.isEmpty }),
            let home = tables.home(of: task)
        else { return [] }
        let leaving = progress.slots.filter { $0.key != slot.key }.flatMap(\.outdated).filter { old in
            guard old.nodeID == home, old.isInPlace else { return false }
            var next = old
            next.spec = task.spec
            return tables.home(of: next) != home
        }
        if leaving.isEmpty { return [] }
        let round = SchedulingRound(tables, LoadTable(of: [home], tables), for: [task], now: now)
        return !round.fits(task, on: home, without: []) && round.fits(task, on: home, without: leaving) ? leaving : []
    }
}
