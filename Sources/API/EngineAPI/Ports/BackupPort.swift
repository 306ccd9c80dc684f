public import ClusterModel
public import DockerSchema
public import Primitives

/// Repositories as a manager reaches them, and the nodes that back up and restore volumes. Every method throws
/// ``Failure``.
public protocol BackupPort: Sendable {
    /// Validates the repository and checks that its credentials open it.
    ///
    /// - Throws: `notFound` if the location has no repository, `unauthenticated` for a wrong password.
    func open(_ repository: BackupRepository, usesMachineRole: Bool) async throws
    func create(_ repository: BackupRepository) async throws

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

    /// Stores a backup of the cluster, once all of it has arrived.
    ///
    /// - Returns: the snapshot's id.
    func store(clusterBackup: UploadBody, in repository: BackupRepository) async throws -> String
}

/// A backup of a volume in a repository.
public struct StoredBackup: Hashable, Sendable {
    public var id: String
    public var repository: String
    public var volume: String
    public var host: String
    public var time: Timestamp
    public var isScheduled = false
    /// Files may have changed while they were read.
    public var isLive = false
    /// The volume's labels.
    public var labels: [String: String] = [:]
    /// The volume's creation time, which tells volumes without an identity apart.
    public var created: Timestamp?
    /// The lineage of a volume that is restored from it.
    public var restoredLineage: LineageID?
    /// This and the following are unknown for backups of earlier versions.
    public var identity: VolumeIdentity?
    public var node: NodeID?
    /// The size of its files.
    public var bytes: UInt64?
    /// Orders the backups of one name in one repository without a clock.
    public var sequence: UInt64?
    /// Shared by the backups that were made together.
    public var moment: String?
    /// The other volumes that were to be backed up at that moment.
    public var companions: [String] = []

    public init(id: String, repository: String, volume: String, host: String, time: Timestamp) {
        self.id = id
        self.repository = repository
        self.volume = volume
        self.host = host
        self.time = time
    }
}

/// A restore that a node is to perform.
public struct VolumeRestore: Sendable {
    public var backup: StoredBackup
    public var repository: BackupRepository
    public var bytes: UInt64
    /// The node, name and labels of the restored volume.
    public var node: Node
    public var name: String
    public var labels: [String: String]
    /// The volume's node is lost, so a copy on the chosen node is kept aside.
    public var replacesCopy: Bool
}
