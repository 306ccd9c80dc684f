import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The step of a transfer whose source is in the cluster, but no longer has the data of which the target has a copy.
extension TransferPass {
    /// The complete copies whose originals the source lacks, or has replaced by other data.
    func orphans(of transfer: VolumeTransfer, from source: Node, on target: Node) -> [NodeVolume] {
        guard transfer.sender != nil, target.copy(for: transfer)?.stage != .final else { return [] }
        return target.completeCopies(for: transfer).filter { copy in
            !source.hasOriginal(copy.name) || source.volumes.named(copy.name)?.continues(copy) != true
        }
    }

    /// Lets the copy take over, unless a user has replaced or removed the volumes.
    ///
    /// - Returns: nil if the target is to keep its copy aside.
    mutating func rescue(
        _ orphans: [NodeVolume], of transfer: VolumeTransfer, from source: Node, to target: Node
    ) -> VolumeTransfer? {
        let tasks = transfer.slots.flatMap(tables.tasks(in:))
        let runs = tasks.contains { $0.nodeID == source.id && $0.status.state == .running }
        let bound = tables.bindings(following: transfer).map(\.volume)
        let isLost = orphans.contains { copy in
            // A node replaces anonymous volumes by itself while they are unwritten.
            guard bound.contains(copy.name), let data = copy.data, data.isWritten || data.target.isEmpty,
                source.description?.removedVolumes.contains(where: { $0.continues(data.identity) }) != true
            else { return false }
            // The source has put the volume aside, on an order that a restored cluster does not know.
            if source.volumes.contains(where: { $0.data?.asideOf == copy.name && $0.continues(copy) }) { return false }
            guard let other = source.volumes.named(copy.name)?.data else { return true }
            return !(other.origin == .restore || other.origin == .user && other.isWritten)
        }
        guard isLost, !tables.isSuperseded(transfer, on: target) else {
            return transfer.phase == .standby
                ? nil : transfer.cancelled("node \(source.hostname) no longer has the volume", at: now)
        }
        // The volume's disk may yet be mounted, or a user may have put the earlier data there on purpose. An
        // orderly reboot is part of such a repair.
        if !source.status.isUnheard,
            let older = orphans.first(where: { source.volumes.named($0.name)?.isReverted == true })
        {
            let fault = "the volume \(older.name) on node \(source.hostname) has older data than its copy"
            return transfer.phase == .standby ? transfer.with(fault) : tables.withdrawn(transfer, fault, at: now)
        }
        let loss = "node \(source.hostname) has lost the volume \(orphans[0].name)"
        let group = VolumeGroup(volumes: transfer.volumes, tasks: tasks.filter(\.isActive))
        guard !group.tasks.isEmpty, let dataTime = target.copy(for: transfer)?.dataTime else {
            return transfer.with(loss)
        }
        if let shortfall = tables.shortfall(of: transfer) {
            return transfer.with(
                "\(loss), and the data of \(dataTime.rfc3339) on node \(target.hostname) \(shortfall): "
                    + "\(Remedy.useVolume) continues with it")
        }
        if source.status.state == .down { return failover(transfer, from: source, to: target, group, dataTime) }
        if let restore = tables.cluster?.openRestore, restore.phase != .discarding,
            restore.items.contains(where: { $0.data.node == source.id && transfer.volumes.contains($0.data.name) })
        {
            return transfer.with("\(loss): the copy takes over only if the restore of \(restore.stack) fails")
        }
        guard source.isHeard, !runs else {
            return transfer.with("\(loss): the copy takes over once its tasks have ended")
        }
        return takeOver(transfer, from: source, to: target, group, dataTime)
    }
}
