public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension VolumeMoves {
    /// Moves the volumes of a node that is up to their complete standby copies, so that its removal loses no writes.
    ///
    /// - Returns: nil if no volume can move.
    public static func vacate(_ id: NodeID, in tables: ClusterTables, now: Timestamp) -> Cluster? {
        guard var cluster = tables.cluster, tables.nodes[id]?.isHeard == true else { return nil }
        for (index, transfer) in tables.transfers.enumerated() {
            guard transfer.source == id, transfer.phase == .standby, tables.canFinishSoon(transfer),
                !cluster.transfers.contains(where: { $0.phase.isMoving && $0.overlaps(transfer) })
            else { continue }
            cluster.transfers[index] = transfer.entering(.copying, at: now)
            cluster.transfers[index].interval = .zero
        }
        return cluster.transfers == tables.transfers ? nil : cluster
    }
}

extension ClusterTables {
    /// Whether the node's removal should wait for a move that has only the last changes left to send.
    public func isVacating(_ id: NodeID) -> Bool {
        guard nodes[id]?.isHeard == true else { return false }
        // The leader drops such a lease in a moment. That of a removed node would delay the successors until it expires.
        if leases.contains(where: { $0.node == id && !handovers(of: $0).isEmpty }) { return true }
        return transfers.contains { $0.source == id && $0.phase.isMoving && canFinishSoon($0) }
    }

    fileprivate func canFinishSoon(_ transfer: VolumeTransfer) -> Bool {
        guard let target = nodes[transfer.target], target.isAvailable else { return false }
        return transfer.phase == .switching || target.copy(for: transfer)?.dataTime != nil
    }
}
