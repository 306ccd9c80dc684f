import CArchive
import ContainerInit
import ContainerRuntime
import Glibc
import ImageStore
import LinuxSystem
public import NIOCore
public import Primitives
import Synchronization

/// Reads and writes the files of running and stopped containers.
///
/// Blocking disk I/O runs on dedicated threads. Errors are ``Failure``s, with Docker's wording if its clients depend on
/// it.
public final class ContainerFiles: Sendable {
    let copying: BlockingPool
    private let counting: BlockingPool
    private let layerSizes = LayerSizeCache()
    private let uploads = Mutex(0)
    /// The containers whose binds are being read.
    private let inspected = Mutex<Set<String>>([])
    /// The folders from which this process has removed the remains of crashed uploads.
    let swept = Mutex<Set<FileIdentity>>([])
    private let turns = UploadLimiter(ContainerFileLimits.foldersAtOnce)

    public init() throws {
        copying = try BlockingPool(threads: ContainerFileLimits.copyingThreads)
        counting = try BlockingPool(threads: ContainerFileLimits.countingThreads)
    }

    /// Runs blocking file I/O on the copying pool.
    func copyWork<Result: Sendable>(_ work: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await copying.run(work)
    }

    // MARK: Reading

    public func status(of path: String, in tree: ContainerTree) async throws -> ContainerFileStatus {
        let view = try await TreeView.withMounts(tree, for: .reading)
        return try await copying.run { try ContainerFiles.status(of: path, in: view, tree) }
    }

    /// The targets of the bound files that have changed since the container's start; true for a replaced one.
    public func changedBinds(in tree: ContainerTree, since start: Timestamp) async throws -> [String: Bool] {
        // A share may hang, so each container gets one thread at most, and none of the pool.
        guard inspected.withLock({ $0.insert(tree.upper).inserted }) else { return [:] }
        defer { inspected.withLock { _ = $0.remove(tree.upper) } }
        let sources: [(target: String, modified: Timestamp, size: Int64)] = try await OwnThread.run("binds") {
            tree.mounts.compactMap { mount in
                var status = stat()
                guard case .path(let path) = mount.source, stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG
                else { return nil }
                return (mount.target, .zero + Duration(status.st_mtim), Int64(status.st_size))
            }
        }
        var changed: [String: Bool] = [:]
        for (target, modified, size) in sources {
            guard let seen = try? await status(of: target, in: tree), seen.linkTarget.isEmpty else { continue }
            // A write between the two readings makes the container's view the newer one.
            let isReplaced =
                (seen.modified, seen.sizeBytes) != (modified, size) && seen.modified <= max(start, modified)
            if isReplaced || modified > start { changed[target] = isReplaced }
        }
        return changed
    }

    /// Returns the status of the path and an archive of its content.
    public func read(_ path: String, in tree: ContainerTree) async throws -> (
        status: ContainerFileStatus, archive: ArchivePieces
    ) {
        let view = try await TreeView.withMounts(tree, for: .reading)
        return try await copying.run { [copying] in
            let status = try ContainerFiles.status(of: path, in: view, tree)
            let archive = try reporting("read \(path) in container \(tree.name)") {
                try TreeArchive(of: ContainerPath(path), in: view)
            }
            return (status, ArchivePieces(archive, copying))
        }
    }

    /// An archive of the root file system, without mounts.
    public func export(_ tree: ContainerTree) async throws -> ArchivePieces {
        try await archive(of: try await TreeView.withoutMounts(tree), .root, tree)
    }

    /// The container's changes, as an image layer.
    ///
    /// - Parameter hasProcess: omit files that the runtime, rather than the program, may have created.
    public func layer(of tree: ContainerTree, hasProcess: Bool = true) async throws -> ArchivePieces {
        try await archive(of: try await TreeView.ofChanges(tree), hasProcess ? .layer : .copies, tree)
    }

    private func archive(
        of view: TreeView, _ form: TreeArchive.Form, _ tree: ContainerTree
    ) async throws -> ArchivePieces {
        try await copying.run { [copying] in
            try reporting("read the files of container \(tree.name)") {
                ArchivePieces(try TreeArchive(contentOf: view, form), copying)
            }
        }
    }

    private static func status(
        of path: String, in view: TreeView, _ tree: ContainerTree
    ) throws(Failure) -> ContainerFileStatus {
        let path = ContainerPath(path)
        do throws(Errno) {
            let status = try view.find(path).status()
            let isLink = status.st_mode & S_IFMT == S_IFLNK
            return ContainerFileStatus(
                name: path.base, sizeBytes: Int64(status.st_size), mode: status.st_mode,
                modified: Timestamp(
                    nanoseconds: Int64(status.st_mtim.tv_sec) * 1_000_000_000 + Int64(status.st_mtim.tv_nsec)),
                linkTarget: isLink ? try view.resolve(path) : "")
        } catch { throw notFound(path.text, tree, error) }
    }

    /// Maps a failed lookup to a failure, with Docker's message for a missing path.
    private static func notFound(_ path: String, _ tree: ContainerTree, _ error: Errno) -> Failure {
        error == .noSuchFile
            ? Failure(.notFound, "Could not find the file \(path) in container \(tree.name)")
            : Failure(.invalidArgument, "cannot look at \(path) in container \(tree.name): \(error)")
    }

    // MARK: Writing

    /// Extracts an archive, plain or compressed, into a directory.
    ///
    /// - Parameters:
    ///   - keepsFolders: refuse to replace a directory with a non-directory, or the reverse.
    ///   - user: the owner of the files, in the format of a container's `User`; nil keeps the archive's owners.
    public func write(
        _ archive: any AsyncSequence<ByteBuffer, any Error> & Sendable, to path: String, in tree: ContainerTree,
        keepsFolders: Bool = false, asUser user: String? = nil
    ) async throws {
        try await withUpload {
            let view = try await TreeView.withMounts(tree, for: .writing)
            let covered = try await copying.run { view.coveredPaths(of: tree) }
            let (folder, owner) = try await copying.run {
                (
                    try ContainerFiles.writableFolder(at: path, in: view, tree, covered),
                    try user.map { try ContainerFiles.numbers(of: $0, in: view) }
                )
            }
            let options = ArchiveUnpacking.Options(keepsFolders: keepsFolders, owner: owner, covered: covered)
            try await unpack(archive, into: folder, of: view, options, "copy into \(path) in container \(tree.name)")
        }
    }

    /// Extracts an archive, plain or compressed, into a new host directory that has no readers yet. All files are owned
    /// by root. Waits if too many extractions are running.
    public func receive(
        _ archive: any AsyncSequence<ByteBuffer, any Error> & Sendable, into folder: String
    ) async throws {
        try await turns.take {
            let view = try await copying.run { try reporting("open \(folder)") { try TreeView.ofFolder(folder) } }
            let options = ArchiveUnpacking.Options(owner: (0, 0), isNew: true)
            try await unpack(archive, into: "/", of: view, options, "unpack what was sent")
        }
    }

    func withUpload<Result>(_ body: () async throws -> Result) async throws -> Result {
        let isAllowed = uploads.withLock { uploads in
            guard uploads < ContainerFileLimits.uploadsAtOnce else { return false }
            uploads += 1
            return true
        }
        guard isAllowed else {
            throw Failure(
                .unavailable,
                "\(ContainerFileLimits.uploadsAtOnce) uploads into containers and volumes are running: try again later")
        }
        defer { uploads.withLock { $0 -= 1 } }
        return try await body()
    }

    private func unpack(
        _ archive: any AsyncSequence<ByteBuffer, any Error> & Sendable, into folder: String, of view: TreeView,
        _ options: ArchiveUnpacking.Options, _ operation: String
    ) async throws {
        let handover = try UploadChannel()
        async let outcome: Void = OwnThread.run("copying") {
            defer { handover.close() }
            try reporting(operation) {
                try view.enter()
                var unpacking = ArchiveUnpacking(into: folder, of: view, options)
                try unpacking.unpack(DecompressedBytes(pieces: handover.next))
            }
        }
        await handover.send(archive)
        try await outcome
    }

    /// Returns the directory's path with symlinks resolved.
    private static func writableFolder(
        at path: String, in view: TreeView, _ tree: ContainerTree, _ covered: CoveredPaths
    ) throws(Failure) -> String {
        let path = ContainerPath(path)
        let resolved: String
        do throws(Errno) { resolved = try view.resolve(path) } catch { throw notFound(path.text, tree, error) }
        // The view lacks directories such as /dev/shm. In one that it has, each entry's path decides.
        if (try? view.root.open(path.text, File.pathOnly).status()) == nil { try covered.check(resolved) }
        do throws(Errno) {
            let folder = try view.root.open(path.text, File.pathOnly)
            guard try folder.status().st_mode & S_IFMT == S_IFDIR else {
                throw .notDirectory
            }
            if try DiskRoom(ofDescriptor: folder.number).isReadOnly { throw .readOnlyFileSystem }
            return resolved
        } catch .notDirectory {
            throw Failure(.invalidArgument, "extraction point is not a directory: \(path.text)")
        } catch .readOnlyFileSystem {
            throw Failure(.invalidArgument, "\(path.text) in container \(tree.name) is read-only")
        } catch { throw notFound(path.text, tree, error) }
    }

    static func numbers(of user: String, in view: TreeView) throws -> (user: UInt32, group: UInt32) {
        let resolved = try UserDatabase(below: view.root).resolve(user, additionalGroups: [])
        return (resolved.user, resolved.group)
    }

    // MARK: Comparing and counting

    /// The differences between the container's files and its image, sorted by path.
    public func changes(in tree: ContainerTree) async throws -> [ContainerFileChange] {
        let (image, upper) = try await TreeView.ofLayers(tree)
        return try await copying.run {
            try reporting("compare the files of container \(tree.name) with its image") {
                try TreeChanges(upper: upper, image: image).found
            }
        }
    }

    /// The size in bytes of the container's writable layer and of its image's layers. Runs on a separate pool, so
    /// copies do not wait for it.
    public func sizes(of tree: ContainerTree) async throws -> (written: Int64, image: Int64) {
        try await counting.run { [layerSizes] in
            try reporting("count the files of container \(tree.name)") {
                (
                    try TreeSize.bytes(below: tree.upper),
                    try tree.layers.reduce(0) { try $0 + layerSizes.bytes(of: $1) }
                )
            }
        }
    }
}

/// Converts file and archive errors to a ``Failure`` with the operation's name and a suitable code.
func reporting<Result>(_ operation: String, _ body: () throws -> Result) throws(Failure) -> Result {
    do {
        return try body()
    } catch let failure as Failure {
        throw failure
    } catch let problem as ArchiveProblem {
        throw Failure(.invalidArgument, "cannot \(operation): the archive is not one that can be read: \(problem)")
    } catch {
        let code: Failure.Code =
            switch (error as? FileProblem)?.error ?? (error as? Errno) {
            case .noSpace: .resourceExhausted
            case .readOnlyFileSystem: .invalidArgument
            default: .internal
            }
        throw Failure(code, "cannot \(operation): \(error)")
    }
}
