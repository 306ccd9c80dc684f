public import ContainerFiles
import ContainerRuntime
public import Dockerfile
import Glibc
public import ImageStore
import LinuxSystem
public import Logging
public import NIOCore
import Primitives

/// Builds images from Dockerfiles on this node, and caches the results of their steps.
///
/// A build has three phases: receive the context, parse the Dockerfile, and run the steps.
public final class ImageBuilder: Sendable {
    let images: LocalImages
    let files: ContainerFiles
    let cache: BuildCache
    let mounts: CacheMounts
    let turns = CommandSemaphore(ImageBuildLimits.commandsAtOnce)
    let afterwork: BackgroundWork
    let log: Logger
    private let places: BuildDirectories

    /// Removes the leftovers of interrupted builds, and keeps the cache.
    public static func open(
        folder: String, images: LocalImages, files: ContainerFiles, log: Logger
    ) async throws -> ImageBuilder {
        let pool = try ContainerRuntime.attempt("start threads") { () throws(Errno) in
            try BlockingPool(threads: ImageBuildLimits.blockingThreads)
        }
        let afterwork = BackgroundWork()
        let places = try await pool.run {
            try ContainerRuntime.attempt("make \(folder)") { () throws(Errno) in
                try File.createFolders(folder + "/mounts", mode: 0o700)
                return try BuildDirectories(below: folder, afterwork)
            }
        }
        let cache = try await BuildCache.open(
            path: folder + "/cache.json", images: images, pool: pool, afterwork: afterwork, log: log)
        let mounts = CacheMounts(folder: folder + "/mounts", files: files, pool: pool)
        return ImageBuilder(images, files, cache, mounts, places, afterwork, log)
    }

    private init(
        _ images: LocalImages, _ files: ContainerFiles, _ cache: BuildCache, _ mounts: CacheMounts,
        _ places: BuildDirectories, _ afterwork: BackgroundWork, _ log: Logger
    ) {
        self.images = images
        self.files = files
        self.cache = cache
        self.mounts = mounts
        self.places = places
        self.afterwork = afterwork
        self.log = log
    }

    /// Waits for the background work that builds have left.
    public func settle() async { await afterwork.end() }

    /// The target platform of all builds, which is this node's.
    static let platform = BuildPlatform(os: ImagePlatform.host.os, architecture: ImagePlatform.host.architecture)

    // MARK: Input

    /// Receives the context as a plain or compressed archive. All files are then owned by root, as in Docker.
    public func receive(_ body: any AsyncSequence<ByteBuffer, any Error> & Sendable) async throws -> BuildSource {
        let source = BuildSource(try await Workspace(in: places))
        try ContainerRuntime.attempt("make \(source.upload)") { () throws(Errno) in
            try File.createFolders(source.upload)
            // Set the mode regardless of the umask, because this directory may become an image's root.
            guard chmod(source.upload, 0o755) == 0 else { throw Errno.current }
        }
        try await files.receive(body, into: source.upload)
        return source
    }

    /// Fetches a remote context: a Git repository, an archive, or a single Dockerfile.
    public func fetch(_ address: String, for request: BuildRequest) async throws -> BuildSource {
        let source = BuildSource(try await Workspace(in: places))
        let remote = RemoteFiles(
            workspace: source.workspace, files: files, environment: request.options.arguments,
            credentials: request.credentials)
        let seconds = try await remote.fetchContext(address, into: source)
        return BuildSource(source.workspace, seconds: seconds)
    }

    // MARK: Output

    /// Exports all files of an image.
    public func files(of image: String) async throws -> ArchivePieces {
        guard let found = try await images.runnable(image) else {
            throw Failure(.notFound, "No such image: \(image)")
        }
        let workspace = try await Workspace(in: places)
        let layers = try await images.layers(of: found.id)
        return try await files.export(workspace.tree("the image", of: try await images.folders(of: layers)))
    }

    // MARK: Disk usage

    /// The cache entries of steps and of cache mounts.
    public func entries() async -> [BuildCacheRecord] { await cache.entries() + mounts.entries() }

    /// Removes the entries that `isWanted` selects, except for cache mounts that a command is using.
    ///
    /// - Returns: the ids of the removed entries, and the bytes freed.
    public func prune(_ isWanted: @Sendable (BuildCacheRecord) -> Bool) async throws -> (ids: [String], bytes: Int64) {
        let chosen = await entries().filter { isWanted($0) && !$0.isInUse }
        let steps = chosen.filter { $0.kind == .step }
        var bytes = await cache.remove(steps.compactMap { ContentDigest(hex: $0.id) })
        var ids = steps.map(\.id)
        for mount in chosen where mount.kind == .mount {
            guard try await mounts.remove(mount.id) else { continue }
            ids.append(mount.id)
            bytes += mount.sizeBytes
        }
        return (ids, bytes)
    }
}

/// The files that a build starts from: the main context and the named contexts.
public final class BuildSource: Sendable {
    let workspace: Workspace
    /// The directory with the uploaded files.
    let upload: String
    /// Time of a fetched context's commit or file, in seconds since 1970; nil for an uploaded context.
    let seconds: Int?

    init(_ workspace: Workspace, seconds: Int? = nil) {
        self.workspace = workspace
        self.seconds = seconds
        upload = workspace.path + "/context/upper"
    }

    var uploadTree: ContainerTree {
        var tree = workspace.tree("the context", of: [])
        tree.upper = upload
        tree.work = workspace.path + "/context/work"
        tree.isTransient = true
        return tree
    }

    /// The main context's directory in an upload that holds several contexts.
    public static let mainName = "context"
}

/// A semaphore that limits concurrent commands. Waiting ends when the task is cancelled.
actor CommandSemaphore {
    private var free: Int

    init(_ count: Int) { free = count }

    func begin() async throws {
        while free == 0 { try await Clock.sleep(for: ImageBuildLimits.lockPollInterval) }
        free -= 1
    }

    func end() { free += 1 }
}
