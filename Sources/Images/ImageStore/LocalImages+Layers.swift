import LinuxSystem
public import NIOCore
import NIOPosix
public import Primitives

/// A layer that is in the store both unpacked and as a blob.
public struct StoredLayer: Codable, Hashable, Sendable {
    public var blob: ContentDescriptor
    /// The digest before compression.
    public var diffID: ContentDigest
}

/// Individual layers, which builds create and images are assembled from.
extension LocalImages {
    /// The layers of an image, lowest first. Counts as a use of it.
    ///
    /// - Parameter image: the digest of its configuration or manifest.
    public func layers(of image: ContentDigest) throws -> [StoredLayer] {
        guard let found = index.image(id: image) else { throw Failure(.notFound, "No such image: \(image)") }
        index.noteUse(of: found.manifest.digest, at: Clock.wallTime)
        return zip(found.layers, found.diffIDs).map { StoredLayer(blob: $0, diffID: $1) }
    }

    /// The directories for overlayfs' `lowerdir` for these layers, topmost first. A repeated layer appears only at its
    /// topmost position. Call it within ``withoutGarbageCollection(_:)``.
    public nonisolated func folders(of layers: [StoredLayer]) async throws -> [String] {
        let diffIDs = layers.map(\.diffID)
        let trees = try await blocking { [store = self.layers] in try store.place(diffIDs) }
        var seen: Set<ContentDigest> = []
        return trees.reversed().filter { seen.insert($0).inserted }.map(self.layers.diffPath)
    }

    /// The given layers that are completely in the store.
    public func present(among wanted: [StoredLayer]) async throws -> Set<StoredLayer> {
        try await blocking { [blobs, layers] in
            Set(wanted.filter { blobs.contains($0.blob.digest) && layers.contains($0.diffID) })
        }
    }

    /// Stores an uncompressed tar archive as a layer. It belongs to no image, so protect it with ``keep(_:)`` or
    /// ``withoutGarbageCollection(_:)``.
    public func addLayer(_ archive: any AsyncSequence<ByteBuffer, any Error> & Sendable) async throws -> StoredLayer {
        try await Self.naming("store the layer") { try await addLayer(spooled: try await spool(.stream(archive))) }
    }

    /// Compresses and unpacks on separate threads, because both take about as long.
    func addLayer(spooled: BlobWriter) async throws -> StoredLayer {
        async let packed = blocking { [blobs] in
            let packed = try blobs.writer()
            try GzipWriter.compress(spooled.reopen(), into: packed)
            return try packed.commit()
        }
        async let unpacked = blocking { [layers] in try layers.unpack(spooled.reopen(), expecting: nil) }
        let diffID = try await unpacked.diffID
        let (digest, size) = try await packed
        let blob = ContentDescriptor(mediaType: MediaType.ociLayer + "+gzip", digest: digest, size: size)
        return StoredLayer(blob: blob, diffID: diffID)
    }

    /// Returns the layer with its times clamped to `time`, so that two builds of the same files give the same bytes.
    public func layer(_ layer: StoredLayer, until time: Timestamp) async throws -> StoredLayer {
        let path = blobs.path(layer.blob.digest)
        let rewritten = try await blocking { [blobs] in
            let writer = try blobs.writer()
            try LayerTimes.rewrite(OpenFile(path, O_RDONLY), into: writer, until: time)
            return writer
        }
        return try await addLayer(spooled: rewritten)
    }

    /// Creates an image from stored layers.
    ///
    /// - Parameter config: without layers; these are filled in.
    public func addImage(
        _ config: ImageConfig, of layers: [StoredLayer], names: [ImageReference], source: ImageSource = .person
    ) async throws -> ImageSummary {
        guard layers.count <= ImageStoreLimits.maximumLayersPerImage else {
            throw Failure(
                .resourceExhausted,
                "the image would have \(layers.count) layers, more than \(ImageStoreLimits.maximumLayersPerImage)")
        }
        return try await Self.naming("make the image") {
            try await storing {
                var config = config
                config.diffIDs = layers.map(\.diffID)
                var image = try await compose(
                    config.encoded(), layers: layers.map(\.blob.asOCILayer), diffIDs: config.diffIDs)
                image.isOnlyHere = index.isAtRegistry(image.manifest.digest) ? nil : true
                image.source = source
                // Add names by digest, because services are pinned to digests even if no registry has the image.
                let pinned = names.map { $0.pinned(to: image.manifest.digest) }
                return try await record(image, names: names + pinned)
            }
        }
    }

    // MARK: Retention

    /// Replaces the set of layers that are kept although no image uses them.
    public func keep(_ layers: Set<StoredLayer>) { keptLayers = layers }

    public var layersOfCache: Set<ContentDigest> { Set(keptLayers.map(\.diffID)) }

    /// The layers that any image uses.
    public var layersOfImages: Set<ContentDigest> { index.needed.layers }

    /// Removes unreferenced blobs and layers.
    public func removeUnneeded() async throws { try await collectGarbage() }

    /// Runs `body` with garbage collection blocked, so that it can use content that belongs to no image. Runs it once
    /// more if it fills the disk and the collector then makes room.
    public func withoutGarbageCollection<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws
        -> Value
    {
        try await storingWithRoom(body)
    }

    /// The blobs and layers that images need, and those kept for pushes and the build cache.
    var needed: (blobs: Set<ContentDigest>, layers: Set<ContentDigest>) {
        var needed = index.needed
        needed.blobs.formUnion(awaited.keys)
        needed.blobs.formUnion(keptLayers.map(\.blob.digest))
        needed.layers.formUnion(keptLayers.map(\.diffID))
        return needed
    }
}
