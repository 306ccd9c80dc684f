import Glibc
import LinuxSystem
import NIOCore
import NIOPosix
public import Primitives
public import Telemetry

/// The description of an image that is shown to users.
public struct ImageSummary: Hashable, Sendable {
    /// The image id as Docker defines it: the digest of the configuration.
    public var id: ContentDigest
    /// The digest of the platform-specific manifest.
    public var manifest: ContentDigest
    public var manifestType: String
    public var manifestBytes: Int64
    /// `name:tag`, sorted; empty for an image that lost its name.
    public var tags: [ImageReference]
    /// `name@digest`, sorted.
    public var digests: [ImageReference]
    public var created: Timestamp?
    /// When the image was added to the store.
    public var stored: Timestamp
    /// Total compressed size of its blobs.
    public var size: Int64
    /// The total file size of each layer, lowest first.
    public var layerSizes: [Int64]
    public var config: ImageConfig
    /// The image was built or loaded here, and has been pushed neither to a registry nor to the cluster.
    public var isUnpushed: Bool
}

/// The images of this node: blobs, names and unpacked layers under one directory.
///
/// A shell: blocking work runs on its own threads, network I/O on event loops. A file lock ensures that only one
/// instance has the directory open. Call ``shutdown()`` before releasing it.
public actor LocalImages {
    struct PullKey: Hashable {
        var reference: ImageReference
        var platform: ImagePlatform?
        var credentials: RegistryCredentials?
        var kind = PullKind.asked
    }

    nonisolated let folder: String
    nonisolated let blobs: BlobStore
    nonisolated let layers: LayerStore
    /// The copied layers that could not be unpacked again when the store was opened.
    nonisolated let copiedLayers: Set<ContentDigest>
    nonisolated let arrivals: ArrivalFolder
    nonisolated let registry: RegistryClient
    nonisolated let pool: NIOThreadPool
    nonisolated let pullTimes = Histogram(.transfer)
    nonisolated let failedPulls = Counter()
    private let lock: OpenFile
    var index: ReferenceIndex { didSet { index.assertSound() } }
    var pulls: [PullKey: (task: Task<ImageSummary, any Error>, observers: ProgressHub)] = [:]
    var layerWork: [ContentDigest: Task<Void, any Error>] = [:]
    /// The number of layers being unpacked during their download.
    var arrivingLayers = 0
    /// Arrivals that are not synced yet, by record name.
    var unsettled: [String: Unsettled]
    var settleTimer: Task<Void, Never>?
    var settlement: Task<Void, any Error>?
    /// The build cache's layers, which are kept although no image uses them.
    var keptLayers: Set<StoredLayer> = []
    private var savedGeneration = 0
    private var isSaving = false
    private var generation = 0
    private var saveWaiters: [CheckedContinuation<Void, Never>] = []
    private var activity = Activity.storing(0)
    private var activityWaiters: [CheckedContinuation<Void, Never>] = []
    /// Whether files wait for their deletion until nothing is being stored.
    public private(set) var isGarbagePending = false
    /// Counts the image mounts for containers.
    var uses: UInt64 = 0
    /// The value of ``uses`` at each image's last mount, by manifest.
    var lastUse: [ContentDigest: UInt64] = [:]
    /// The configurations of the last ``list()``, by their digest.
    private var listedConfigs: [ContentDigest: ImageConfig] = [:]
    var makeRoom: (@Sendable () async -> Void)?
    /// Other nodes, as a source of images in addition to registries.
    var peers: (any ImagePeers)?
    /// Content that clients of the cluster's registry have uploaded or checked for, and when. A manifest that needs it
    /// may follow.
    var awaited: [ContentDigest: Instant] = [:]
    /// Kept manifests that the cluster does not refer to, and since when.
    var unreferenced: [ContentDigest: Instant] = [:]
    /// Kept manifests with no image that this machine can run.
    var unusable: Set<ContentDigest> = []
    /// Digests of copies that this disk has no room for, each with the error.
    var diskFullCopies: [ContentDigest: String] = [:]
    /// The disk usage of each unpacked tree.
    var treeBytes: [ContentDigest: Int64] = [:]
    var fileCounting: Task<Void, Never>?

    private static let indexName = "references.json"

    /// Opens or creates the store, and removes incomplete work of an earlier process.
    ///
    /// - Parameter makesLayerImages: stores pulled layers as file system images if the kernel supports it.
    public static func open(
        folder: String, insecureRegistries: [String] = [], proxies: ProxySettings = .none,
        mirrors: [RegistryMirror] = [], makesLayerImages: Bool = false,
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) async throws -> LocalImages {
        try await open(
            folder: folder, insecure: InsecureRegistries(insecureRegistries), proxies: proxies, retry: RetryPolicy(),
            mirrors: mirrors, makesLayerImages: makesLayerImages, warn: warn)
    }

    static func open(
        folder: String, insecure: InsecureRegistries, proxies: ProxySettings = .none, retry: RetryPolicy,
        mirrors: [RegistryMirror] = [], makesLayerImages: Bool = false,
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) async throws -> LocalImages {
        let pool = NIOThreadPool(numberOfThreads: ImageStoreLimits.blockingThreads)
        pool.start()
        do {
            let opened = try await pool.runIfActive {
                try prepare(folder, makesLayerImages: makesLayerImages, warn: warn)
            }
            let registry = RegistryClient(
                insecure: insecure, proxies: proxies, pool: pool, retry: retry, mirrors: mirrors, blobs: opened.blobs)
            let images = LocalImages(folder, opened, registry, pool)
            if !opened.unsettled.isEmpty { await images.settleSoon() }
            await images.countFilesSoon()
            return images
        } catch {
            try? await pool.shutdownGracefully()
            if let error = error as? FileError {
                throw Failure(.failedPrecondition, "cannot open the image store in \(folder)", cause: error)
            }
            throw error
        }
    }

    private struct Opened: Sendable {
        var lock: OpenFile
        var blobs: BlobStore
        var layers: LayerStore
        var arrivals: ArrivalFolder
        var index: ReferenceIndex
        var unsettled: [String: Unsettled]
        var copiedLayers: Set<ContentDigest>
    }

    private static func prepare(_ folder: String, makesLayerImages: Bool, warn: (String) -> Void) throws -> Opened {
        try Files.makeFolder(folder)
        let lock = try OpenFile(folder + "/lock", O_RDWR | O_CREAT)
        guard flock(lock.descriptor, LOCK_EX | LOCK_NB) == 0 else {
            throw Failure(.failedPrecondition, "the image store in \(folder) is in use by another process")
        }
        let path = folder + "/" + indexName
        var index = ReferenceIndex()
        if Files.exists(path) {
            let bytes = try OpenFile(path, O_RDONLY).readAll(limit: ImageStoreLimits.maximumIndexFileBytes, path: path)
            index = try ReferenceIndex(decoding: bytes, path: path)
        }
        let blobs = try BlobStore(folder: folder)
        let layers = try LayerStore(folder: folder, makesImages: makesLayerImages)
        let arrivals = try ArrivalFolder(folder: folder)
        let unsettled = try review(arrivals, blobs, layers, &index)
        for image in index.sorted {
            for (blob, diffID) in zip(image.layers, image.diffIDs) {
                layers.restore(diffID, from: blobs.path(blob.digest))
            }
        }
        // Drop images whose files were lost or deleted, so that they are pulled again instead of failing at every
        // start.
        for image in index.sorted {
            let trees = image.diffIDs + (image.trees ?? [])
            if !image.blobs.allSatisfy(blobs.contains) || !trees.allSatisfy(layers.contains) {
                index.removeImage(manifest: image.manifest.digest)
            }
            for (layer, bytes) in zip(image.diffIDs, image.fileBytes ?? []) { layers.sizes[layer] = bytes }
        }
        index.removeManifests(
            index.manifests.filter { !($0.value.parts.union([$0.key])).allSatisfy(blobs.contains) }.keys)
        return Opened(
            lock: lock, blobs: blobs, layers: layers, arrivals: arrivals, index: index, unsettled: unsettled,
            copiedLayers: try layers.rebuildCopies(of: index.sorted, blobs, warn: warn))
    }

    private init(_ folder: String, _ opened: Opened, _ registry: RegistryClient, _ pool: NIOThreadPool) {
        self.folder = folder
        lock = opened.lock
        blobs = opened.blobs
        layers = opened.layers
        copiedLayers = opened.copiedLayers
        arrivals = opened.arrivals
        index = opened.index
        unsettled = opened.unsettled
        self.registry = registry
        self.pool = pool
    }

    /// Cancels running pulls, and closes connections and threads. The store must not be used afterwards.
    public func shutdown() async throws {
        for pull in pulls.values { pull.task.cancel() }
        for pull in Array(pulls.values) { _ = await pull.task.result }
        settleTimer?.cancel()
        fileCounting?.cancel()
        // If this sync fails, the next start repeats it. If the machine goes down before that, the latest images are
        // pulled again.
        try? await settle()
        try await registry.shutdown()
        try await pool.shutdownGracefully()
        layers.close()
        flock(lock.descriptor, LOCK_UN)
    }

    /// Adds the store's metrics.
    public nonisolated func write(to exposition: inout Exposition) {
        exposition.add(EngineMetric.pullLatency, pullTimes)
        exposition.add(EngineMetric.failedPulls, failedPulls.value)
    }

    /// Whether pulled layers are stored as file system images.
    public nonisolated var makesLayerImages: Bool { layers.makesImages }

    // MARK: Reading

    /// All images, newest first, as Docker lists them. Images without a creation time come last.
    public func list() async throws -> [ImageSummary] {
        var result: [ImageSummary] = []
        for image in index.sorted {
            do { result.append(try await summary(of: image, config: listedConfigs[image.config.digest])) } catch {
                // An image may be removed while the others are read.
                if index.images[image.manifest.digest] != nil { throw error }
            }
        }
        listedConfigs = Dictionary(result.map { ($0.id, $0.config) }) { first, _ in first }
        return result.sorted { ($0.created ?? .zero, $0.stored) > ($1.created ?? .zero, $1.stored) }
    }

    /// Finds by reference, id or id prefix; throws `notFound`.
    public func inspect(_ image: String) async throws -> ImageSummary { try await summary(of: index.find(image)) }

    /// Whether this exact reference is stored for this machine. A digest must match; a tag may have moved in the
    /// registry.
    public func contains(_ reference: ImageReference) -> Bool { image(reference, for: nil) != nil }

    /// The local image for a reference; nil if its registry may have a different one for the platform.
    func image(_ reference: ImageReference, for platform: ImagePlatform?) -> StoredImage? {
        guard let entry = index.references[reference.key], let image = index.images[entry.manifest] else { return nil }
        // A name that resolves to a single manifest instead of an index has no other platforms.
        return image.isFor(platform) || (platform == nil && entry.target == entry.manifest) ? image : nil
    }

    /// The folders for overlayfs' `lowerdir`, topmost first; `imageID` is a config or manifest digest.
    ///
    /// The caller must register as a user of the image first, so that it is not removed concurrently
    /// (``remove(_:platform:force:users:)``).
    public func layersForMount(imageID: ContentDigest) throws -> [String] {
        guard let image = index.image(id: imageID) else { throw Failure(.notFound, "No such image: \(imageID)") }
        uses += 1
        lastUse[image.manifest.digest] = uses
        index.noteUse(of: image.manifest.digest, at: Clock.wallTime)
        let folders = image.layersToMount.map(layers.diffPath)
        return try folders.isEmpty ? [emptyFolder()] : folders
    }

    /// An empty directory for an image without layers, because overlayfs needs a lower directory.
    private func emptyFolder() throws(FileError) -> String {
        let path = folder + "/empty"
        try Files.makeFolder(path, mode: 0o755)
        return path
    }

    private func readConfig(of image: StoredImage) async throws -> ImageConfig {
        let bytes = try await blocking { [blobs] in
            try blobs.read(image.config.digest, limit: ImageStoreLimits.maximumConfigBytes)
        }
        return try ImageConfig(decoding: bytes)
    }

    /// - Parameter known: the image's configuration; nil reads it.
    func summary(of image: StoredImage, config known: ImageConfig? = nil) async throws -> ImageSummary {
        let config: ImageConfig = if let known { known } else { try await readConfig(of: image) }
        let names = index.references(to: image.manifest.digest)
        return ImageSummary(
            id: image.config.digest, manifest: image.manifest.digest, manifestType: image.manifest.mediaType,
            manifestBytes: image.manifest.size, tags: names.filter { $0.digest == nil },
            digests: names.filter { $0.digest != nil }, created: config.created,
            stored: Timestamp(nanoseconds: image.storedAtNanoseconds), size: image.size,
            layerSizes: image.fileBytes ?? image.layers.map(\.size), config: config,
            isUnpushed: index.isUnpushed(image.manifest.digest))
    }

    // MARK: Plumbing

    /// Runs blocking work on the store's threads.
    nonisolated func blocking<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await pool.runIfActive(body)
    }

    /// Persists the index. Saves are serialized, and one write covers all callers that were waiting.
    func save() async throws {
        generation += 1
        let wanted = generation
        while isSaving { await withCheckedContinuation { saveWaiters.append($0) } }
        guard savedGeneration < wanted else { return }
        isSaving = true
        defer {
            isSaving = false
            let waiters = saveWaiters
            saveWaiters = []
            for waiter in waiters { waiter.resume() }
        }
        let covered = generation
        let bytes = try index.encoded()
        try await blocking { [folder] in try Files.replace(Self.indexName, in: folder, with: bytes) }
        savedGeneration = covered
    }

    /// Runs `body` with garbage collection blocked, because the content that it stores is not referenced yet.
    func storing<Value: Sendable>(_ body: () async throws -> Value) async throws -> Value {
        while true {
            guard case .storing(let count) = activity else {
                await withCheckedContinuation { activityWaiters.append($0) }
                continue
            }
            activity = .storing(count + 1)
            break
        }
        let result: Result<Value, any Error>
        do { result = .success(try await body()) } catch { result = .failure(error) }
        if case .storing(let count) = activity { activity = .storing(count - 1) }
        // A partial download would keep the disk full, without belonging to any visible image.
        let isFull = if case .failure(let error) = result { FileError.isDiskFull(error) } else { false }
        // The task finishes even if the caller is cancelled.
        if isFull || isGarbagePending { try? await Task { try await collectGarbage() }.value }
        if isFull { await makeRoom?() }
        return try result.get()
    }

    /// Removes unreferenced content. While content is being stored, this is deferred until the last such operation
    /// ends.
    func collectGarbage() async throws {
        // A collection under way does not know of the caller's removal.
        while case .collecting = activity { await withCheckedContinuation { activityWaiters.append($0) } }
        guard case .storing(0) = activity else {
            isGarbagePending = true
            return
        }
        activity = .collecting
        isGarbagePending = false
        defer {
            activity = .storing(0)
            let waiters = activityWaiters
            activityWaiters = []
            for waiter in waiters { waiter.resume() }
        }
        let (blobsNeeded, layersNeeded) = needed
        try await blocking { [blobs, layers] in
            for digest in try blobs.digests() where !blobsNeeded.contains(digest) { try blobs.remove(digest) }
            for diffID in try layers.diffIDs() where !layersNeeded.contains(diffID) { try layers.remove(diffID) }
        }
    }
}

/// Many operations may store concurrently, but garbage collection is exclusive.
private enum Activity {
    case storing(Int)
    case collecting
}

extension LocalImages {
    /// Like ``inspect(_:)``, but selects a platform among the images pulled under this name; nil accepts any.
    public func inspect(_ image: String, platform: ImagePlatform?) async throws -> ImageSummary {
        try await summary(of: find(image, platform: platform))
    }

    /// The local image to run on this machine. Nil if the name was pulled for another platform, and its registry may
    /// have one for this machine.
    public func runnable(_ image: String) async throws -> ImageSummary? {
        let stored = try index.find(image)
        if let reference = try? ImageReference(parsing: image), index.references[reference.key] != nil,
            self.image(reference, for: nil) == nil
        {
            return nil
        }
        return try await summary(of: stored)
    }

    /// Finds an image by reference, id or id prefix.
    ///
    /// - Throws: ``Failure`` with code `notFound` if there is no such image, or none for the platform.
    func find(_ text: String, platform: ImagePlatform?) async throws -> StoredImage {
        let image = try index.find(text)
        guard let platform, !image.isFor(platform) else { return image }
        if let reference = try? ImageReference(parsing: text), let target = index.references[reference.key]?.target {
            let others = try await images(in: target)
            if let other = others.first(where: { $0.isFor(platform) }) { return other }
        }
        throw Failure(
            .notFound,
            "image with reference \(text) was found but does not provide the specified platform (\(platform))")
    }

    /// The stored images of an index; empty if the digest is that of a single manifest.
    private func images(in target: ContentDigest) async throws -> [StoredImage] {
        let manifests = try await blocking { [blobs] in try Self.manifests(in: target, blobs, depth: 0) }
        return manifests.compactMap { index.images[$0] }
    }

    /// The manifest digests in an index, including those in its stored nested indexes. Blocks.
    private static func manifests(
        in target: ContentDigest, _ blobs: BlobStore, depth: Int
    ) throws -> [ContentDigest] {
        let bytes = try blobs.read(target, limit: ImageStoreLimits.maximumManifestBytes)
        guard case .list(let list, _) = try ManifestDocument.decode(bytes, contentType: nil) else { return [] }
        return try list.manifests.flatMap { descriptor in
            guard MediaType.isIndex(descriptor.mediaType) else { return [descriptor.digest] }
            guard depth < ImageStoreLimits.maximumIndexDepth, blobs.contains(descriptor.digest) else { return [] }
            return try manifests(in: descriptor.digest, blobs, depth: depth + 1)
        }
    }
}
