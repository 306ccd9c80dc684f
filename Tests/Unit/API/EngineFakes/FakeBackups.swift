public import ClusterModel
public import ClusterState
public import DockerSchema
import EngineAPI
public import EnginePorts
public import NodeExchange
import Primitives
public import Recovering

/// Repositories with fixed backups. Nothing can be written or restored.
public struct FakeBackups: BackupPort {
    private let stored: [(backup: StoredBackup, bytes: UInt64)]?
    private let failure = Failure(.unavailable, "the fake reaches no repository")

    /// - Parameter stored: nil if the repositories cannot be read either.
    public init(_ stored: [(backup: StoredBackup, bytes: UInt64)]? = nil) { self.stored = stored }

    /// The repository `/gone` cannot be read.
    public func backups(in repository: BackupRepository) throws -> [StoredBackup] {
        guard let stored, repository.name != "/gone" else { throw failure }
        return stored.map(\.backup).filter { $0.repository == repository.name }
    }

    public func bytes(of snapshot: String, in repository: BackupRepository) throws -> UInt64 {
        guard let found = stored?.first(where: { $0.backup.id == snapshot }) else { throw failure }
        return found.bytes
    }

    /// Only the repository `/damaged` is damaged.
    public func check(_ repository: BackupRepository, round: UInt64?) throws -> String? {
        guard stored != nil else { throw failure }
        return repository.name == "/damaged" ? "pack 9ac31ea8: does not exist" : nil
    }

    public func open(_ repository: BackupRepository, usesMachineRole: Bool, isForKit: Bool) throws { throw failure }
    public func saveState() throws -> (snapshot: String, manifest: KitManifest) { throw failure }
    public func surveyBinds() throws -> (scope: KitScope, faults: [String]) { throw failure }
    public func states(of kit: String, in repository: BackupRepository) throws -> [SavedFiles] { throw failure }
    public func trees(inState id: String, _ tables: ClusterTables) throws -> [BoundTree] { throw failure }
    public func verify(_ kit: KitFile) throws -> KitManifest { throw failure }
    public func create(_ repository: BackupRepository) throws { throw failure }
    public func standalone(_ repository: BackupRepository) -> BackupRepository? { nil }
    public func tryDeletion(in repository: BackupRepository) throws { throw failure }
    public func sharesDisk(_ repository: BackupRepository) throws -> Bool { throw failure }
    public func store(clusterBackup: UploadBody, in repository: BackupRepository) throws -> String { throw failure }

    public func backUp(
        _ order: BackupOrder, on node: Node, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) throws -> Docker.BackupLine { throw failure }

    public func restore(
        _ restore: VolumeRestore, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) throws -> Docker.BackupLine { throw failure }
}
