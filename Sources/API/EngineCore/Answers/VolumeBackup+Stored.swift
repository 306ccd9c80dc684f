package import ClusterModel
package import DockerSchema
import Primitives

extension Docker.VolumeBackup {
    package init(_ backup: StoredBackup) {
        self.init(
            ID: backup.id, Volume: backup.volume, Node: backup.host, Repository: backup.repository,
            Time: backup.time.rfc3339, Scheduled: backup.isScheduled, Live: backup.isLive)
        (Size, Lineage) = (backup.bytes, backup.identity?.lineage.description)
    }
}
