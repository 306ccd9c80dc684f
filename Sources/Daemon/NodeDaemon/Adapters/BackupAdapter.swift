import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import DockerSchema
import EnginePorts
import GRPCCore
import LinuxSystem
import NIOCore
import NodeExchange
import Primitives
import Recovering
import Restic
import Synchronization
import WorkerNode

/// Runs restic on this manager for repositories, and calls the volumes' nodes for their data.
struct BackupAdapter: BackupPort {
    let daemon: Daemon
    var needsAllSnapshots = false

    /// Maximum size of a cluster's backup, which is held in memory until it is complete.
    private static let clusterBackupBytes = 1 << 30
    /// The measured sizes of snapshots, by id.
    private static let sizes = Mutex<[String: UInt64]>([:])
    private static let cachedSizes = 10_000

    func restic(_ repository: BackupRepository) throws -> Restic {
        try Restic(
            repository, node: daemon.runtime?.id, stateFolder: daemon.folder.path, runFolder: daemon.settings.run)
    }

    func open(_ repository: BackupRepository, usesMachineRole: Bool, isForKit: Bool) async throws {
        try repository.check(usesMachineRole: usesMachineRole)
        var restic = try restic(repository)
        if isForKit { restic.occasion = .newKit }
        try await restic.open()
    }

    func create(_ repository: BackupRepository) async throws { try await restic(repository).create() }

    func tryDeletion(in repository: BackupRepository) async throws { try await restic(repository).tryDeletion() }

    func sharesDisk(_ repository: BackupRepository) async throws -> Bool {
        guard repository.name.hasPrefix("/") else { return false }
        let (state, folder) = (daemon.folder.path, repository.name)
        return try await OwnThread.run("repository") {
            func device(_ path: String) throws -> UInt64 { try FileIdentity(try File.open(path, File.pathOnly)).device }
            return try device(folder) == device(File.exists(state + "/volumes") ? state + "/volumes" : state)
        }
    }

    func backups(in repository: BackupRepository) async throws -> [StoredBackup] {
        var restic = try restic(repository)
        restic.needsAllSnapshots = needsAllSnapshots
        return try await restic.snapshots().map { snapshot in
            let tags = snapshot.tags
            var backup = StoredBackup(
                id: snapshot.id, repository: repository.name, volume: tags.volume, host: snapshot.host,
                time: snapshot.time)
            (backup.isScheduled, backup.isLive, backup.labels) = (tags.isScheduled, tags.isLive, tags.labels)
            (backup.created, backup.identity, backup.node) = (tags.created, tags.identity, tags.node)
            (backup.sequence, backup.moment, backup.companions) = (tags.sequence, tags.moment, tags.companions)
            (backup.restoredLineage, backup.incarnation) = (tags.origin?.lineage, tags.incarnation)
            backup.isOfKit = tags.isOfKit
            backup.bytes = tags.bytes ?? Self.sizes.withLock { $0[snapshot.id] }
            return backup
        }
    }

    func bytes(of snapshot: String, in repository: BackupRepository) async throws -> UInt64 {
        let bytes = try await restic(repository).bytes(of: snapshot)
        Self.sizes.withLock {
            if $0.count >= Self.cachedSizes { $0 = [:] }
            $0[snapshot] = bytes
        }
        return bytes
    }

    func check(_ repository: BackupRepository, round: UInt64?) async throws -> String? {
        let restic = try restic(repository)
        try await restic.open()
        return try await restic.check(round: round)
    }

    func saveState() async throws -> (snapshot: String, manifest: KitManifest) { try await daemon.stateSaver.save() }

    func surveyBinds() async throws -> (scope: KitScope, faults: [String]) {
        try await KitBinds(daemon: daemon).survey(measuresFiles: true)
    }

    func states(of kit: String, in repository: BackupRepository) async throws -> [SavedFiles] {
        try await restic(repository).states(of: kit).map { SavedFiles(id: $0.id, time: $0.time, lineage: $0.lineage) }
    }

    func trees(inState id: String, _ tables: ClusterTables) async throws -> [BoundTree] {
        try await KitBinds(daemon: daemon).trees(inState: id, tables)
    }

    func verify(_ kit: KitFile) async throws -> KitManifest { try await KitStore(kit, daemon).verify() }

    func store(clusterBackup: UploadBody, in repository: BackupRepository) async throws -> String {
        let content = SharedDescriptor(try File.inMemory(named: "cluster.backup", []))
        var bytes = 0
        for try await piece in clusterBackup {
            bytes += piece.readableBytes
            guard bytes <= Self.clusterBackupBytes else {
                throw Failure(
                    .resourceExhausted, "the backup is larger than \(Self.clusterBackupBytes) bytes: write it to a file"
                )
            }
            try content.descriptor.write(all: piece.readableBytesView)
        }
        guard bytes > 0 else { throw Failure(.invalidArgument, "the request has no backup in its body") }
        let restic = try restic(repository)
        try await restic.open()
        let host = try await runtime().tasks.describe().hostname
        return try await restic.store(content, as: "cluster.backup", tag: "cluster", host: host)
    }

    func backUp(
        _ order: BackupOrder, on node: Node, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) async throws -> Docker.BackupLine {
        try await ask(NodeCalls.backUpVolume, order, of: node, progress)
    }

    func restore(
        _ restore: VolumeRestore, progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) async throws -> Docker.BackupLine {
        var order = RestoreOrder(
            volume: restore.name, repository: restore.repository, snapshot: restore.backup.id, bytes: restore.bytes,
            labels: restore.labels)
        (order.replacesCopy, order.usedBy) = (restore.replacesCopy, restore.usedBy)
        return try await ask(NodeCalls.restoreVolume, order, of: restore.node, progress)
    }

    func send(_ order: RestoreOrder, to node: Node) async throws {
        _ = try await ask(NodeCalls.restoreVolume, order, of: node) { _ in }
    }

    func standalone(_ repository: BackupRepository) async throws -> BackupRepository? {
        for variant in try await repository.withLoginsOfThisNode()
        where try await variant.logsIn(stateFolder: daemon.folder.path, runFolder: daemon.settings.run) {
            return variant
        }
        return nil
    }

    private func runtime() throws -> NodeRuntime {
        guard let runtime = daemon.runtime else { throw Failure(.unavailable, "this node is not part of a swarm") }
        return runtime
    }

    private func ask<Request>(
        _ call: NodeCall<Request, BackupProgress>, _ request: Request, of node: Node,
        _ progress: @escaping @Sendable (Docker.BackupLine) -> Void
    ) async throws -> Docker.BackupLine {
        guard let contact = node.contact else {
            throw Failure(.unavailable, "the address of \(node.hostname) is unknown")
        }
        do {
            return try await runtime().connections.client(to: contact).ask(call, request) { messages in
                var result: Docker.BackupLine?
                for try await message in messages {
                    if message.snapshot.isEmpty { progress(.init(message)) } else { result = .init(message) }
                }
                guard let result else {
                    throw Failure(.unknown, "\(node.hostname) has ended the call without a result")
                }
                return result
            }
        } catch let error as RPCError {
            throw Failure(error.failure.code, "\(node.hostname): \(error.message)")
        }
    }
}

extension Docker.BackupLine {
    fileprivate init(_ message: BackupProgress) {
        self.init()
        if message.snapshot.isEmpty {
            Status = message.step
            if message.totalBytes > 0 { (Current, Total) = (message.doneBytes, message.totalBytes) }
        } else {
            (Snapshot, Live) = (message.snapshot, message.isLive)
            KeptAs = message.keptAs.isEmpty ? nil : message.keptAs
            Warning = message.warning.isEmpty ? nil : message.warning
            Companions = message.companions.isEmpty ? nil : message.companions
            Damage = message.damage.isEmpty ? nil : message.damage
        }
    }
}
