import Dockerfile
import ImageStore
import LinuxSystem
import Primitives
import Synchronization

/// A build's view of registries: cached step results, and layers that are downloaded only when their files are needed.
final class RemoteCache: Sendable {
    private struct Place {
        var reference: ImageReference
        var account: RegistryCredentials?
        /// The layer comes from a cache, so the build can do without it.
        var isCache: Bool
    }

    private struct State {
        var index = CacheIndex()
        /// The location of each layer, by uncompressed digest.
        var places: [ContentDigest: Place] = [:]
    }

    private let state = Mutex(State())
    private let fetches = OncePerKey<ContentDigest, Void>()

    /// A layer listed in a cache cannot be fetched, so its step must be run.
    struct Lost: Error {
        var reason: String
    }

    func cancel() { fetches.cancel() }

    var hasSteps: Bool { state.withLock { !$0.index.records.isEmpty } }

    func find(_ key: ContentDigest) -> CacheIndex.Record? { state.withLock { $0.index.record(key) } }

    func add(_ records: [CacheIndex.Record]) {
        state.withLock { state in for record in records { state.index.add(record) } }
    }

    /// - Parameter isCache: whether the build can do without these layers.
    func add(
        _ layers: [StoredLayer], at reference: ImageReference, _ account: RegistryCredentials?, isCache: Bool = false
    ) {
        let place = Place(reference: reference, account: account, isCache: isCache)
        state.withLock { state in
            // Prefer an image's location to a cache's: a base image must exist, whereas a cache may lose layers.
            for layer in layers where !isCache || state.places[layer.diffID] == nil {
                state.places[layer.diffID] = place
            }
        }
    }

    /// Whether the layer is in the reference's repository already.
    func has(_ layer: StoredLayer, at reference: ImageReference) -> Bool {
        state.withLock { $0.places[layer.diffID]?.reference.name == reference.name }
    }

    /// Downloads the layers that are still only in a registry.
    ///
    /// - Returns: the records that the local cache can now adopt.
    /// - Throws: ``Lost`` if a layer of a cache cannot be fetched.
    func fetch(
        _ layers: [StoredLayer], into images: LocalImages, _ progress: StepProgress
    ) async throws -> [CacheIndex.Record] {
        let wanted = state.withLock { state in
            layers.compactMap { layer in state.places[layer.diffID].map { (layer, $0) } }
        }
        if wanted.isEmpty { return [] }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (position, (layer, place)) in wanted.enumerated() {
                if position >= ImageBuildLimits.fetchedAtOnce { try await group.next() }
                group.addTask { [fetches] in
                    try await fetches.value(layer.diffID) {
                        try await RemoteCache.fetch(layer, place, into: images, progress)
                    }
                }
            }
            try await group.waitForAll()
        }
        return state.withLock { state in
            for (layer, _) in wanted { state.places[layer.diffID] = nil }
            let here = Set(wanted.map(\.0))
            return state.index.records.values.filter { $0.layer.map(here.contains) ?? false }
        }
    }

    private static func fetch(
        _ layer: StoredLayer, _ place: Place, into images: LocalImages, _ progress: StepProgress
    ) async throws {
        if try await images.present(among: [layer]).contains(layer) { return }
        let step = progress.begin("fetching layer \(layer.diffID.short) of \(place.reference.familiar)")
        do {
            try await images.fetch(layer, from: place.reference, credentials: place.account)
            progress.end(step, isCached: false)
        } catch {
            progress.end(step, error)
            guard place.isCache, !(error is CancellationError), !Task.isCancelled else { throw error }
            throw Lost(reason: "\(error)")
        }
    }
}

// MARK: --cache-from

extension RemoteCache {
    /// The media type that identifies these build caches in a registry.
    static let type = "application/vnd.swarm.build-cache.v1+json"

    /// Reads all cache sources concurrently. A missing or unreadable one is reported, and does not fail the build.
    static func open(
        _ request: BuildRequest, _ images: LocalImages, _ progress: StepProgress
    ) async throws -> RemoteCache {
        let cache = RemoteCache()
        if request.options.ignoresCache { return cache }
        _ = await request.options.cacheSources.concurrentMap { await cache.read($0, request, images, progress) }
        try Task.checkCancellation()
        return cache
    }

    private func read(
        _ place: CacheLocation, _ request: BuildRequest, _ images: LocalImages, _ progress: StepProgress
    ) async {
        guard let name = place.reference else { return }
        let step = progress.begin("importing cache from \(name)")
        do {
            progress.say(try await read(name, isLocal: place.isPlainName, request, images), step)
            progress.end(step, isCached: false)
        } catch {
            progress.end(step, error)
            if !Task.isCancelled { progress.warn("the cache \(name) is not used: \(error)") }
        }
    }

    /// - Returns: a message for the progress output.
    private func read(
        _ name: String, isLocal: Bool, _ request: BuildRequest, _ images: LocalImages
    ) async throws -> String {
        let reference = try ImageReference(parsing: name)
        if isLocal, let image = try? await images.runnable(name) {
            return take(image.config.steps(of: try await images.layers(of: image.id)))
        }
        let account = try await request.credentials.account(at: reference.registry)
        if await images.isOfCluster(reference) {
            let image = try await images.pull(reference, credentials: account) { _ in }
            return take(image.config.steps(of: try await images.layers(of: image.id)))
        }
        guard let found = try await images.look(at: reference, credentials: account) else {
            return "there is none yet"
        }
        switch found.kind {
        case .image(let config):
            let records = config.steps(of: found.storedLayers)
            add(records.compactMap(\.layer), at: reference, account, isCache: true)
            return take(records)
        case .other(RemoteCache.type, let bytes):
            guard let index = CacheIndex(decoding: bytes) else { return "it is of another version of swarmd" }
            let records = index.sorted
            add(records.compactMap(\.layer), at: reference, account, isCache: true)
            return take(records)
        case .other(let type, _):
            return "it is of another builder (\(type)), whose caches are not read here"
        }
    }

    private func take(_ records: [CacheIndex.Record]) -> String {
        add(records)
        return records.isEmpty
            ? "no cached steps: the image has no cache metadata from swarmd" : "steps in the cache: \(records.count)"
    }
}

extension ImageConfig {
    /// Cache records for the steps whose recipes are recorded in the image history.
    ///
    /// - Parameter layers: the image's layers, lowest first.
    func steps(of layers: [StoredLayer]) -> [CacheIndex.Record] {
        var below: [StoredLayer] = []
        var records: [CacheIndex.Record] = []
        for entry in history {
            let layer = !entry.isEmptyLayer && below.count < layers.count ? layers[below.count] : nil
            if let recipe = RecipeMark.recipe(in: entry.comment), entry.isEmptyLayer || layer != nil {
                let created = (entry.created ?? .zero).nanoseconds
                records.append(
                    CacheIndex.Record(
                        key: recipe.key(onto: below), layer: layer, text: entry.createdBy, createdNanoseconds: created,
                        lastUsedNanoseconds: created, uses: 0))
            }
            if let layer { below.append(layer) }
        }
        return records
    }
}

// MARK: --cache-to

extension Build {
    func export(_ result: StageResult, to target: CacheLocation) async throws {
        // An inline cache needs no export: the image history always records the steps.
        guard let name = target.reference else { return }
        let step = progress.begin("exporting cache to \(name)")
        do {
            let reference = try ImageReference(parsing: name)
            let index = CacheIndex((target.hasAllStages ? records : result.records).map(\.unused))
            let kept = index.sorted.suffix(ImageBuildLimits.exportedSteps)
            var seen: Set<StoredLayer> = []
            let layers = kept.compactMap(\.layer).filter { seen.insert($0).inserted }
            try await fetch(layers.filter { !remote.has($0, at: reference) })
            try await builder.images.push(
                CacheIndex(Array(kept)).encoded(), ofType: RemoteCache.type, with: layers, as: reference,
                credentials: try await request.credentials.account(at: reference.registry))
            progress.say("steps in the cache: \(kept.count)", step)
            progress.end(step, isCached: false)
        } catch {
            progress.end(step, error)
            guard target.mayFail, !Task.isCancelled else { throw error }
            progress.warn("the cache \(name) is not written: \(error)")
        }
    }
}
