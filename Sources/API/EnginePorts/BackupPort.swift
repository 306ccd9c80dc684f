public import ClusterModel
public import ClusterState
public import DockerSchema
import NIOCore
public import NodeExchange
public import Recovering

/// Repositories as a manager reaches them, and the nodes that back up and restore volumes. Every method throws
/// ``Failure``.
public protocol BackupPort: Sendable {
    /// Validates the repository and checks that its credentials open it.
    ///
    /// - Throws: `notFound` if the location has no repository, `unauthenticated` for a wrong password.
    func open(_ repository: BackupRepository, usesMachineRole: Bool, isForKit: Bool) async throws
    func create(_ repository: BackupRepository) async throws
    /// An SFTP repository with the login that ssh takes from this node's files; nil if it takes none, or none works alone.
    func standalone(_ repository: BackupRepository) async throws -> BackupRepository?
    /// - Throws: `permissionDenied` if the storage forbids deletion.
    func tryDeletion(in repository: BackupRepository) async throws
    /// Whether the repository is a folder in the file system of this node's volumes.
    func sharesDisk(_ repository: BackupRepository) async throws -> Bool

    /// The backups of volumes, oldest first.
    func backups(in repository: BackupRepository) async throws -> [StoredBackup]
    /// The size of a backup's files.
    func bytes(of snapshot: String, in repository: BackupRepository) async throws -> UInt64
    /// - Parameter round: selects the part that is read of a large repository; nil reads all data.
    /// - Returns: the damage; nil if there is none.
    func check(_ repository: BackupRepository, round: UInt64?) async throws -> String?

    /// - Returns: the last line of the answer.
    func backUp(
        _ order: BackupOrder, on node: Node, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) async throws -> Docker.BackupLine
    /// - Returns: the last line of the answer.
    func restore(
        _ restore: VolumeRestore, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) async throws -> Docker.BackupLine

    /// Saves the cluster's state and images for its recovery kit.
    func saveState() async throws -> (snapshot: String, manifest: KitManifest)
    /// Asks all nodes about their binds and plain containers. The faults name those that have not answered.
    func surveyBinds() async throws -> (scope: KitScope, faults: [String])
    /// A kit's states without their files, oldest first.
    func states(of kit: String, in repository: BackupRepository) async throws -> [SavedFiles]
    func trees(inState id: String, _ tables: ClusterTables) async throws -> [BoundTree]
    /// Opens a kit's repositories and its newest state.
    func verify(_ kit: KitFile) async throws -> KitManifest

    /// Stores a backup of the cluster, once all of it has arrived.
    ///
    /// - Returns: the snapshot's id.
    func store(clusterBackup: UploadBody, in repository: BackupRepository) async throws -> String
}
