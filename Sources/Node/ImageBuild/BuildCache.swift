import ContainerRuntime
import Dockerfile
import ImageStore
import LinuxSystem
import Logging
import Primitives

/// The node's persistent cache of step results, keyed by the steps' inputs. The layers are in the image store.
actor BuildCache {
    private let path: String
    private let images: LocalImages
    private let pool: BlockingPool
    private let log: Logger
    private var index: CacheIndex
    private let afterwork: BackgroundWork
    /// A save is queued, and will include all changes made until it runs.
    private var isSavePending = false
    /// Counts the calls of `keepLayers()`, to detect concurrent ones.
    private var changes = 0

    static func open(
        path: String, images: LocalImages, pool: BlockingPool, afterwork: BackgroundWork, log: Logger
    ) async throws -> BuildCache {
        let bytes = try await pool.run { try? File.read(path, maximumBytes: ImageBuildLimits.cacheFileBytes) }
        var index = CacheIndex()
        if let bytes {
            if let known = CacheIndex(decoding: bytes) {
                index = known
            } else {
                log.warning("the build cache index \(path) is damaged or from another version: the cache starts empty")
            }
        }
        let known = index
        // Block removals between checking that the layers exist and pinning them.
        index = try await images.withoutGarbageCollection {
            var index = known
            index.keepOnly(try await images.present(among: Array(index.layers)))
            await images.keep(index.layers)
            return index
        }
        return BuildCache(path, index, images, pool, afterwork, log)
    }

    private init(
        _ path: String, _ index: CacheIndex, _ images: LocalImages, _ pool: BlockingPool, _ afterwork: BackgroundWork,
        _ log: Logger
    ) {
        self.path = path
        self.index = index
        self.images = images
        self.pool = pool
        self.afterwork = afterwork
        self.log = log
    }

    // MARK: Steps

    func find(_ key: ContentDigest) -> CacheIndex.Record? { index.use(key, at: Clock.wallTime) }

    /// Records a step's result. The caller must keep `layer` from being collected until this returns.
    func add(
        _ layer: StoredLayer?, for key: ContentDigest, also others: [ContentDigest] = [], _ text: String
    ) async -> CacheIndex.Record {
        let record = index.add(layer, for: key, also: others, text, at: Clock.wallTime)
        await keepLayers()
        saveSoon()
        return record
    }

    /// Adds records from another machine. Call it after their layers have been downloaded.
    func adopt(_ records: [CacheIndex.Record]) async {
        for var record in records {
            record.lastUsedNanoseconds = Clock.wallTime.nanoseconds
            record.uses += 1
            index.add(record)
        }
        await keepLayers()
        saveSoon()
    }

    /// Adds alias keys for a record.
    func link(_ keys: [ContentDigest], to key: ContentDigest) {
        index.link(keys, to: key)
        saveSoon()
    }

    /// Pins the cache's layers. The store keeps only the last set it received, so repeat if another call ran
    /// concurrently.
    private func keepLayers() async {
        changes += 1
        var told: Int
        repeat {
            told = changes
            await images.keep(index.layers)
        } while told != changes
    }

    // MARK: Disk usage

    /// Enforces the size limit after a build, evicting the least recently used records first.
    func trim() async {
        guard let room = try? DiskRoom(at: path) else { return saveSoon() }
        let limit = ImageBuildLimits.cacheBytes(ofDisk: room.totalBytes)
        let surplus = index.surplus(above: limit, shared: await images.layersOfImages)
        if !surplus.isEmpty { await remove(surplus) }
        // Persist the last-used times.
        saveSoon()
    }

    func entries() async -> [BuildCacheRecord] {
        let shared = await images.layersOfImages
        let sizes = await images.fileBytes(of: Set(index.layers.map(\.diffID)))
        var counted: Set<ContentDigest> = []
        return index.sorted.reversed().map { record in
            var bytes: Int64 = 0
            // Count a layer only once, even if several steps produced it.
            if let layer = record.layer?.diffID, counted.insert(layer).inserted { bytes = sizes[layer] ?? 0 }
            return BuildCacheRecord(
                id: record.key.hex, kind: .step, text: record.text, sizeBytes: bytes,
                created: record.created, lastUsed: record.lastUsed, uses: record.uses, isInUse: false,
                isShared: record.layer.map { shared.contains($0.diffID) } ?? false)
        }
    }

    /// - Returns: the total file size of the layers that are no longer needed.
    @discardableResult
    func remove(_ keys: [ContentDigest]) async -> Int64 {
        let before = index.layers
        index.remove(keys)
        let gone = Set(before.map(\.diffID)).subtracting(index.layers.map(\.diffID))
        let sizes = await images.fileBytes(of: gone)
        let shared = await images.layersOfImages
        await keepLayers()
        do { try await images.removeUnneeded() } catch { log.error("cannot remove unused cache layers: \(error)") }
        saveSoon()
        return gone.subtracting(shared).reduce(0) { $0 + (sizes[$1] ?? 0) }
    }

    /// Saves in the background, so that no step waits and one write covers many changes. Entries lost in a crash are
    /// rebuilt.
    private func saveSoon() {
        guard !isSavePending else { return }
        isSavePending = true
        afterwork.add { await self.save() }
    }

    private func save() async {
        isSavePending = false
        do {
            let bytes = try index.encoded()
            try await pool.run { [path] in try File.replace(path, with: bytes, isDurable: false) }
        } catch { log.error("cannot save the build cache to \(path), so a restart loses its new entries: \(error)") }
    }
}
