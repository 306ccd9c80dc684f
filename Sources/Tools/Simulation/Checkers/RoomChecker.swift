import AgentCore
import ClusterModel
import ClusterState
import Placing
import Primitives

/// Checks a leader's decisions about transfers against the full disks whose reports have arrived.
enum RoomChecker {
    /// The fault that a source reports while its target's disk is full.
    static let fault = "the target's disk has no room"

    /// - Parameter tables: the state in which the leader has decided on the changes.
    static func check(_ changes: [Change], in tables: ClusterTables, _ coverage: CoverageCounter) throws(Violation) {
        for case .update(.cluster(let cluster), _) in changes {
            for transfer in cluster.transfers {
                let former = tables.transfers.first { $0.id == transfer.id }
                if former?.phase == .copying, transfer.phase == .switching { try checkSwitch(transfer, tables) }
                let isChosen = transfer.phase == .standby || transfer.phase == .copying && transfer.isOfDrain
                if former == nil, isChosen { try checkTarget(of: transfer, among: cluster.transfers, tables, coverage) }
            }
        }
    }

    /// The tasks would stop for a copy that cannot be completed.
    private static func checkSwitch(_ move: VolumeTransfer, _ tables: ClusterTables) throws(Violation) {
        let volumes = tables.nodes[move.source]?.description?.volumes ?? []
        guard move.volumes.contains(where: { volumes.named($0)?.transferFault == fault }) else { return }
        throw .safety("the move of \(move.volumes) begins to switch, although node \(move.target) has no room for it")
    }

    private static func checkTarget(
        of transfer: VolumeTransfer, among next: [VolumeTransfer], _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        func isFull(_ node: Node) -> Bool { node.conditions.contains { $0.kind == .disk } }
        let related = (tables.transfers + next).filter {
            $0.id != transfer.id && $0.volumes.contains(where: transfer.volumes.contains)
        }
        // A transfer that gains a volume keeps its target.
        guard tables.nodes.sorted.contains(where: isFull), !related.contains(where: { $0.target == transfer.target })
        else { return }
        let free = tables.nodes.sorted.first { node in
            guard node.id != transfer.source, node.status.state == .ready, node.spec.availability == .active,
                node.conditions.isEmpty, node.description?.restoredAt == nil, let volumes = node.description?.volumes
            else { return false }
            return transfer.volumes.allSatisfy { volumes.named($0) == nil }
                && !related.contains { $0.target == node.id }
        }
        guard let free, let target = tables.nodes[transfer.target] else { return }
        if isFull(target) {
            throw .safety(
                "\(transfer.volumes) go to the full disk of \(target.hostname), although \(free.hostname) has room")
        }
        coverage.note(.fullDiskAvoided)
    }
}

/// Checks an update on a disk without room for a container. It goes through if the end of an old task makes that room,
/// the order is `stop-first` or falls back to it, and the new image is there. Otherwise all old tasks run on.
extension RoomChecker {
    struct FilledDisk {
        let filler: ClusterTask
        /// The filler's own files.
        let files: DiskAmount
        let missing: DiskAmount
        let hasNewImage: Bool
        let order: UpdateOrder

        var isCorrectable: Bool { files.bytes > missing.bytes && order == .stopFirst && hasNewImage }
    }

    /// Checks a stop while the filler still runs.
    static func checkStop(of task: TaskID, on disk: FilledDisk) throws(Violation) {
        if task == disk.filler.id, disk.isCorrectable { return }
        throw .safety("task \(task) is stopped on a full disk, although its successor cannot start")
    }

    static func checkEnd(on disk: FilledDisk, _ tables: ClusterTables, _ coverage: CoverageCounter) throws(Violation) {
        guard disk.isCorrectable else { return coverage.note(.fullDiskKeptOldTasks) }
        let update = tables.services[disk.filler.serviceID]?.update
        guard update?.state == .completed else {
            throw .liveness("the update that frees a full disk does not go through: \(update?.message ?? "")")
        }
        coverage.note(.fullDiskFreedByUpdate)
    }
}
