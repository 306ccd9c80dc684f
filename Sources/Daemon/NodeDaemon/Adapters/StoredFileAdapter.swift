import ClusterModel
import ContainerFiles
import DockerSchema
import EnginePorts
import Primitives
import Restic
import Synchronization
import VolumeStore

/// The API's access to the files of this node's volumes and bound folders, and to those of backups.
final class StoredFileAdapter: StoredFilePort {
    /// Each run holds a repository's whole index in memory, and deployers can start them.
    private static let resticRunsAtOnce: Int = 8

    private let files: ContainerFiles
    private let volumes: NodeVolumes
    private let containers: any ContainerPort
    private let backups: BackupAdapter
    private let resticRuns: Atomic<Int> = Atomic(0)

    init(files: ContainerFiles, volumes: NodeVolumes, containers: any ContainerPort, backups: BackupAdapter) {
        self.files = files
        self.volumes = volumes
        self.containers = containers
        self.backups = backups
    }

    // MARK: Volumes and bound folders

    func list(_ path: [String], in grant: FileGrant, after: String?, limit: Int) async throws -> Docker.FileList {
        try await withStore(grant, writes: false) { try await $0.list(path, after: after, limit: limit) }
    }

    func read(_ path: [String], in grant: FileGrant, asArchive: Bool) async throws -> (Docker.FileEntry, ArchiveBody) {
        // The pieces hold on to the mount, so they can be read after `withStore` returns.
        let (entry, pieces) = try await withStore(grant, writes: false) {
            try await $0.read(path, asArchive: asArchive)
        }
        return (entry, pieces)
    }

    func checkUpload(to path: [String], in grant: FileGrant, _ options: FileUploadOptions) async throws {
        try await withStore(grant, writes: false) { store in
            try await committing(grant) { try await store.checkUpload(to: path, options) }
        }
    }

    func write(
        _ body: UploadBody, to path: [String], in grant: FileGrant, _ options: FileUploadOptions
    ) async throws -> Docker.FileUploaded {
        try await withStore(grant, writes: true) { store in
            try await store.write(body, to: path, options) { try await committing(grant, $0) }
        }
    }

    func change(_ path: [String], in grant: FileGrant, _ change: StoreChange) async throws {
        try await withStore(grant, writes: true) { store in
            try await committing(grant) {
                switch change {
                case .makeFolder: try await store.makeFolder(path)
                case .remove: try await store.remove(path)
                case .rename(let newPath): try await store.rename(path, to: newPath)
                }
            }
        }
    }

    private func withStore<Result: Sendable>(
        _ grant: FileGrant, writes: Bool, _ body: @Sendable (OpenStore) async throws -> Result
    ) async throws -> Result {
        guard grant.isBind else {
            return try await volumes.withFiles(of: grant.name, isConfined: grant.isConfined, writes: writes) { folder in
                let root = StoreRoot(name: grant.name, folder: folder, subpath: grant.root)
                return try await body(try await open(root))
            }
        }
        var root = StoreRoot(name: grant.name, folder: grant.name, subpath: grant.root)
        root.followsLinks = !grant.isConfined
        root.isRecursive = grant.isRecursive
        return try await body(try await open(root))
    }

    private func open(_ root: StoreRoot) async throws -> OpenStore {
        try await OpenStore(root, files: files) { [containers] in
            try await containers.containers().filter { $0.state.pid > 0 }.flatMap(\.mounts)
                .filter { $0.kind == "bind" || $0.kind == "volume" }.map { $0.source + "/" + $0.subpath }
        }
    }

    private func committing<Result: Sendable>(
        _ grant: FileGrant, _ change: @Sendable () async throws -> Result
    ) async throws -> Result {
        grant.isBind ? try await change() : try await volumes.committing(to: grant.name, change)
    }

    // MARK: Backups

    func backups(in repository: BackupRepository) async throws -> [StoredBackup] {
        try await countingRun { try await backups.backups(in: repository) }
    }

    func list(
        _ path: [String], in backup: StoredBackup, of repository: BackupRepository, after: String?, limit: Int
    ) async throws -> Docker.FileList {
        let restic: Restic = try backups.restic(repository)
        return try await countingRun {
            try await reader(of: path, backup).list(after: after, limit: limit) {
                try await restic.list(path, in: backup.id, to: $0)
            }
        }
    }

    func read(
        _ path: [String], in backup: StoredBackup, of repository: BackupRepository, asArchive: Bool
    ) async throws -> (Docker.FileEntry, ArchiveBody) {
        let found: Docker.FileList = try await list(path, in: backup, of: repository, after: nil, limit: 0)
        let restic: Restic = try backups.restic(repository)
        let body: ArchiveBody = try reader(of: path, backup).read(found, asArchive: asArchive) { [self] sink in
            try await countingRun { try await restic.dump(path, in: backup.id, to: sink) }
        }
        return (found.Entry, body)
    }

    private func reader(of path: [String], _ backup: StoredBackup) -> BackupFiles {
        BackupFiles(store: backup.volume, path: path, inSnapshot: Restic.path(of: path))
    }

    private func countingRun<Result>(_ run: () async throws -> Result) async throws -> Result {
        defer { resticRuns.subtract(1, ordering: .relaxed) }
        guard resticRuns.add(1, ordering: .relaxed).newValue <= Self.resticRunsAtOnce else {
            throw Failure(.resourceExhausted, "\(Self.resticRunsAtOnce) backups are being read: try again later")
        }
        return try await run()
    }
}
