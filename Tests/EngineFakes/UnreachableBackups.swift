import ClusterModel
import DockerSchema
import EngineAPI
import Primitives

/// Reaches no repository, so only the routes that read the cluster's state succeed.
struct UnreachableBackups: BackupPort {
    private let failure = Failure(.unavailable, "the fake reaches no repository")

    func open(_ repository: BackupRepository, usesMachineRole: Bool) throws { throw failure }
    func create(_ repository: BackupRepository) throws { throw failure }
    func backups(in repository: BackupRepository) throws -> [StoredBackup] { throw failure }
    func bytes(of snapshot: String, in repository: BackupRepository) throws -> UInt64 { throw failure }
    func store(clusterBackup: UploadBody, in repository: BackupRepository) throws -> String { throw failure }

    func backUp(
        _ order: BackupOrder, on node: Node, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) throws -> Docker.BackupLine { throw failure }

    func restore(
        _ restore: VolumeRestore, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) throws -> Docker.BackupLine { throw failure }
}
