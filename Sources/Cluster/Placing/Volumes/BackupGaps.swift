public import ClusterModel
public import ClusterState

extension ClusterTables {
    /// The problem of a volume whose backups lack its task's data, because that goes to a `VOLUME` of the image instead.
    ///
    /// An anonymous volume that the spec states, such as `node_modules`, is left out on purpose. A kit backs up both.
    public func backupGap(of volume: NodeVolume, on node: Node) -> VolumeProblem? {
        let unnamed = node.volumes.compactMap { ReportedVolume($0, on: node.id) }
            .filter { $0.isAnonymous && $0.data.isWritten && $0.data.asideOf.isEmpty && $0.volume.copy == nil }
        for other in unnamed where node.kitBackup(of: volume.name) == nil {
            guard let service = other.volume.service else { continue }
            let path = other.data.target
            for task in tasks(of: service) where task.nodeID == node.id && task.desiredState == .running {
                let container = task.spec.container
                let own = container.mounts.first { mount in
                    mount.folderName.map { task.expanded($0, on: NodeNames(node.id, node.description)) } == volume.name
                }
                guard let own, !container.mounts.contains(where: { $0.bindingTarget == path }) else { continue }
                let missesDatabase = volume.data?.isWritten == false && container.servesDatabase(at: path)
                guard path.hasPrefix(own.bindingTarget + "/") || missesDatabase else { continue }
                return VolumeProblem(
                    .backupIncomplete,
                    "its backups lack \(path), where the image of \(task.serviceName) has a volume of its own: mount "
                        + "another named volume with x-backup there, which takes the files over, or list just that path "
                        + "under volumes if they need no backup")
            }
        }
        return nil
    }
}
