package import ClusterModel
import ClusterState
import Placing
import Primitives

extension BackupRepository {
    /// The problem of every volume that is backed up here.
    package var problem: VolumeProblem? {
        guard let check else { return nil }
        if !check.damage.isEmpty { return VolumeProblem(.repositoryDamaged, text(ofDamage: check.damage)) }
        return check.fault.isEmpty ? nil : VolumeProblem(.checkFailing, "the check of \(name) fails: \(check.fault)")
    }

    package func text(ofDamage damage: String) -> String {
        "the repository \(name) is damaged (\(damage)): back up to another one, or repair it with restic and run "
            + "\(Remedy.checkRepository(name))"
    }
}

extension ClusterTables {
    /// The problems of a volume's keep rules and of its repository.
    func repositoryProblems(of volume: NodeVolume, on node: Node) -> [VolumeProblem] {
        guard let status = volume.backup else { return [] }
        let keep = VolumeProblem(.keepFailing, "its old backups cannot be removed: \(status.keepFault)")
        let own = status.keepFault.isEmpty ? [] : [keep]
        guard let cluster, cluster.repositories.contains(where: { $0.problem != nil }) else { return own }
        let location =
            backupPolicy(of: volume.name, on: node)?.labels[BackupPolicy.Label.repository.rawValue]
            ?? (node.kitBackup(of: volume.name) == nil ? nil : cluster.kit?.repository)
        // Nodes do not report where a manual backup is.
        let used = location.map { [cluster.repository(at: $0)].compactMap { $0 } } ?? cluster.repositories
        return own + used.compactMap(\.problem).prefix(1)
    }
}
