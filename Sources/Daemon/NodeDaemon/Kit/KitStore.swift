import ClusterModel
import ClusterState
import DockerSchema
import DurableLog
import ImageStore
import LinuxSystem
import ManagerNode
import NodeExchange
import Primitives
import Restic

/// The files of one saved state, as its snapshot has them. The methods block.
struct StateFiles: Sendable {
    static let imageFolder = "images"
    static let bindsFile = "binds"
    private static let largestBytes = 1 << 30

    let folder: String
    let kit: RecoveryKit

    /// Holds the state that the leader saves, and those that are being read.
    static func parent(in daemon: Daemon) -> String { daemon.folder.path + "/kit" }

    private func path(_ name: String) -> String { "\(folder)/\(Restic.dataFolder)/\(name)" }

    private func key() throws -> LogKey {
        guard let key = LogKey(kit.key.bytes) else { throw Failure(.internal, "a key of another length") }
        return key
    }

    func images() throws -> BlobFolder { try BlobFolder(path(Self.imageFolder)) }

    /// - Returns: the size of the state.
    func write(_ tables: ClusterTables, _ manifest: KitManifest, _ trees: [BoundTree]) throws -> UInt64 {
        func sealing() throws -> LogSealing { LogSealing(key: try key(), salt: .random(in: 0 ... .max)) }
        for (name, bytes) in [("manifest", manifest.serialized()), (Self.bindsFile, ListMessage(trees).serialized())] {
            var sealer = try BackupSealer(try sealing())
            try File.replace(path(name), with: sealer.append(bytes) + sealer.finish(), mode: 0o600, isDurable: false)
        }
        let state = Array(try ClusterBackup.sealed(tables, with: try sealing()).joined())
        try File.replace(path("state"), with: state, mode: 0o600, isDurable: false)
        return UInt64(state.count)
    }

    private func opened(_ name: String) throws -> [UInt8] {
        var opener = try BackupOpener(key: try key())
        return try opener.append(File.read(path(name), maximumBytes: Self.largestBytes)) + opener.finish()
    }

    func boundTrees() throws -> [BoundTree] {
        if try KitManifest(serialized: opened("manifest")).boundFiles.isEmpty { return [] }
        return try ListMessage<BoundTree>(serialized: opened(Self.bindsFile)).elements
    }

    func read() throws -> (manifest: KitManifest, tables: ClusterTables) {
        let manifest = try KitManifest(serialized: opened("manifest"))
        var reader = try ClusterBackup.Reader(key: try key())
        try reader.append(File.read(path("state"), maximumBytes: Self.largestBytes))
        return (manifest, try reader.finish())
    }
}

/// Reads the states of a recovery kit. It writes nothing to a repository, and needs no cluster.
struct KitStore: Sendable {
    private let file: KitFile
    private let kit: RecoveryKit
    private let daemon: Daemon

    init(_ file: KitFile, _ daemon: Daemon) throws {
        try file.repository.check(usesMachineRole: file.Repository.MachineRole == true)
        try file.stateRepository.check(usesMachineRole: (file.StateRepository ?? file.Repository).MachineRole == true)
        (self.file, self.daemon, kit) = (file, daemon, try file.kit())
    }

    private func restic(_ repository: BackupRepository) throws -> Restic {
        var repository = repository
        repository.isReadOnly = true
        return try Restic(repository, stateFolder: daemon.folder.path, runFolder: daemon.settings.run)
    }

    /// Oldest first, and never empty.
    func states() async throws -> [StateSnapshot] {
        let name = file.stateRepository.name
        do {
            let states = try await restic(file.stateRepository).states(of: kit.id)
            if !states.isEmpty { return states }
        } catch let failure as Failure where failure.code == .unauthenticated {
            throw Failure(
                .invalidArgument,
                "the kit's password does not open \(name): use the kit that was made for it last, or give "
                    + "\(Remedy.restoreFromKit) the present password with --password-file")
        } catch let failure as Failure where failure.code == .permissionDenied {
            throw Failure(
                .failedPrecondition,
                "\(name) refuses the kit's credentials, or has another host key: \(Remedy.restoreFromKit) takes newer "
                    + "credentials with --env-file, --identity and --known-hosts")
        } catch let failure as Failure where [.notFound, .unavailable, .deadlineExceeded].contains(failure.code) {
            let option = kit.stateRepository == nil ? "--from" : "--state-from"
            throw Failure(
                failure.code, "\(failure). If it has moved, \(Remedy.restoreFromKit) takes its new place with \(option)"
            )
        }
        throw Failure(.notFound, "\(name) has no state that was saved for this kit: use the kit that was made last")
    }

    func read(_ id: String) async throws -> (manifest: KitManifest, tables: ClusterTables) {
        try await downloading(id, without: [StateFiles.imageFolder]) { files in
            do { return try await OwnThread.run("kit") { try files.read() } } catch {
                let reason = (error as? Failure)?.code == .unauthenticated ? "the kit has another key" : "\(error)"
                throw Failure(
                    .dataLoss,
                    "the state \(id.prefix(8)) in \(file.stateRepository.name) cannot be read "
                        + "(\(Remedy.restoreFromKit) takes an earlier one with --at): \(reason)")
            }
        }
    }

    func boundTrees(_ id: String) async throws -> [BoundTree] {
        try await downloading(id, without: [StateFiles.imageFolder]) { files in
            try await OwnThread.run("kit") { try files.boundTrees() }
        }
    }

    /// Takes a state's images and shipped files into this node's store.
    func restoreImages(
        _ id: String, _ manifest: KitManifest, progress: @escaping @Sendable (ResticProgress) -> Void = { _ in }
    ) async throws {
        if manifest.images.isEmpty { return }
        try await downloading(id, without: [], progress: progress) { files in
            let (store, folder) = (try daemon.machine.images.store(), try files.images())
            for name in manifest.images { try await store.restore(try ImageReference(parsing: name), from: folder) }
        }
    }

    /// Gives this node the names of the services' pushed images, as the machine that built them had.
    func tagImages(of manifest: KitManifest, in saved: ClusterTables) async throws {
        let used = Set(saved.services.sorted.compactMap { HostlessImageName($0.spec.task.container.image)?.repository })
        for image in saved.cluster?.images ?? [] where used.contains(image.repository) && !image.isReferrerTag {
            let (pinned, name) = ("\(image.repository)@\(image.digest)", "\(image.repository):\(image.tag)")
            guard manifest.images.contains(pinned), saved.cluster?.image(named: name) == image else { continue }
            do {
                try await daemon.machine.images.store().tag(pinned, as: try ImageReference(parsing: name))
            } catch let failure as Failure where failure.code == .notFound {
                // An image for another platform is not unpacked here.
            }
        }
    }

    /// Opens both repositories and the newest state.
    func verify() async throws -> KitManifest {
        let states = try await states()
        for login in (file.Logins ?? [:]).values.map({ BackupRepository($0, addedAt: .zero) })
        where try await !login.logsIn(stateFolder: daemon.folder.path, runFolder: daemon.settings.run) {
            throw Failure(
                .failedPrecondition, "the file's SSH keys no longer fit \(login.name): run \(Remedy.createKit) again")
        }
        if kit.stateRepository != nil { try await restic(file.repository).open() }
        return try await read(states[states.count - 1].id).manifest
    }

    private func downloading<Value>(
        _ id: String, without omitted: [String], progress: @escaping @Sendable (ResticProgress) -> Void = { _ in },
        _ body: (StateFiles) async throws -> Value
    ) async throws -> Value {
        let folder = "\(StateFiles.parent(in: daemon))/\(UInt64.random(in: 0 ... .max))"
        try File.createFolders(folder, mode: 0o700)
        // The next start of swarmd removes a leftover.
        defer { try? File.removeTree(folder) }
        try await restic(file.stateRepository).restore(state: id, into: folder, omitted: omitted, progress: progress)
        return try await body(StateFiles(folder: folder, kit: kit))
    }
}
