import ClusterModel
import Primitives

/// What has happened between the cluster's backups and their restores. It tells the known faults of a restore from new ones.
struct BackupGaps {
    var joined: Set<NodeID> = []
    /// The latest data of databases that only such nodes had at the restore.
    var stranded: [WriteHistory] = []
    var removed: Set<NodeID> = []
    /// For each database: the nodes that were down in the backup, and have got its data since.
    var overlooked: [String: Set<NodeID>] = [:]
    /// The new names of volumes.
    var names: Set<String> = []
    /// The tasks that ran at the restore, and that the backup does not ask to run yet.
    var started: Set<TaskID> = []

    /// Explains a start that lacks the writes which the database has made to `volume` on `node`.
    func fault(ofStart writer: DataChecker.Writer, leaving volume: String?, on node: NodeID) -> KnownFault? {
        if let fault = fault(of: writer, against: node) { return fault }
        if writer.node != node, removed.contains(writer.node) { return .nodeRemovedSinceBackup }
        if let volume, writer.volume != volume, names.contains(volume) { return .volumeRenamedSinceBackup }
        return nil
    }

    /// Explains a second writer.
    func fault(of writer: DataChecker.Writer, nextTo other: DataChecker.Writer) -> KnownFault? {
        if let fault = fault(of: writer, against: other.node) { return fault }
        // On its own node, the agent keeps others away from a task that is no longer assigned.
        let isUnguarded = other.desiredState.map { $0 < .running } ?? (other.node != writer.node)
        return isUnguarded && started.contains(other.task) ? .writerStartedSinceBackup : nil
    }

    private func fault(of writer: DataChecker.Writer, against node: NodeID) -> KnownFault? {
        if writer.node == node { return nil }
        if !joined.isDisjoint(with: [writer.node, node]) { return .nodeUnknownToBackup }
        return overlooked[writer.database]?.isDisjoint(with: [writer.node, node]) == false ? .nodeDownInBackup : nil
    }
}
