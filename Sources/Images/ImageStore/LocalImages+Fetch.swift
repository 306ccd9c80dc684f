import LinuxSystem
import Primitives

/// The steps of a pull.
extension LocalImages {
    /// The reference's repository at its registry, with the manifests that need not be fetched again.
    func repository(of reference: ImageReference, _ credentials: RegistryCredentials?) -> RegistryClient.Target {
        var target = RegistryClient.Target(reference, credentials)
        for (name, entry) in index.references
        where name.repository == reference.repository && name.registry == reference.registry {
            target.stored.formUnion([entry.target, entry.manifest])
            target.stored.formUnion(index.images[entry.manifest]?.innerIndexes ?? [])
        }
        return target
    }

    /// Pulls from a mirror, or else from the registry.
    func download(_ pull: PullKey, _ hub: ProgressHub) async throws -> ImageSummary {
        var target = repository(of: pull.reference, pull.credentials)
        if pull.kind == .forTask { target.patience = ImageStoreLimits.retryAfterBeforePeers }
        return try await registry.fromFirstSource(of: target) {
            try await self.performPull(pull.reference, pull.platform, from: $0, hub)
        }
    }

    func performPull(
        _ reference: ImageReference, _ platform: ImagePlatform?, from target: RegistryClient.Target, _ hub: ProgressHub
    ) async throws -> ImageSummary {
        hub.begin(at: target.mirror?.url ?? reference.registry, target.origin)
        let top = try await registry.manifest(reference.manifestName, of: target)
        hub.report(.resolved(top.digest))
        let (chosen, innerIndexes) = try await choose(from: top, platform, target)
        guard case .image(let manifest, let mediaType) = chosen.document else {
            throw Failure(.internal, "an index was taken for an image")
        }
        hub.expect(manifest.layers)
        let configBytes = try await configuration(manifest.config, target)
        let config = try ImageConfig(decoding: configBytes)
        guard config.diffIDs.count == manifest.layers.count else {
            throw Failure(
                .invalidArgument,
                "the manifest has \(manifest.layers.count) layers, its configuration \(config.diffIDs.count)")
        }
        if let platform, !platform.runs(config.platform) {
            throw Failure(.notFound, "it is for \(config.platform), not for \(platform)")
        }
        var image = StoredImage(
            manifest: ContentDescriptor(mediaType: mediaType, digest: chosen.digest, size: Int64(chosen.bytes.count)),
            config: manifest.config, layers: manifest.layers, diffIDs: config.diffIDs,
            storedAtNanoseconds: Clock.wallTime.nanoseconds)
        image.innerIndexes = innerIndexes.map(\.digest)
        image.source = target.origin == nil ? .registry : .peer
        let arrival = try await beginArrival(of: image, reference, target: top.digest)
        defer { if let arrival { endArrival(arrival) } }
        try await blocking { [blobs] in
            for bytes in [top.bytes, chosen.bytes, configBytes] + innerIndexes.map(\.bytes) {
                try blobs.add(bytes, mediaType: "", isDurable: false)
            }
        }
        try await fetchLayers(Array(zip(manifest.layers, config.diffIDs)), target, hub)
        let entered = try await enter(image)
        index.name(entered, reference, target: top.digest)
        // Without an arrival, save now. With one, the later sync saves the name, so the pull does not wait for the
        // disk.
        if arrival == nil { try await save() }
        return try await summary(of: entered)
    }

    /// Finds the platform's image in an index.
    ///
    /// - Returns: the image, and all nested indexes that were read, including those without the platform, because other
    ///   nodes read them in the same order.
    private func choose(
        from top: FetchedManifest, _ platform: ImagePlatform?, _ target: RegistryClient.Target
    ) async throws -> (image: FetchedManifest, innerIndexes: [FetchedManifest]) {
        guard case .list(let list, _) = top.document else { return (top, []) }
        var innerIndexes: [FetchedManifest] = []
        let found = try await list.image(for: platform ?? .host) { descriptor in
            let manifest = try await registry.manifest("\(descriptor.digest)", of: target)
            if case .list = manifest.document { innerIndexes.append(manifest) }
            return (manifest.document, manifest)
        }
        guard let found else {
            throw Failure(
                .failedPrecondition, "there is no image for \(platform ?? .host) among: \(list.platforms)")
        }
        return (found, innerIndexes)
    }

    private func configuration(
        _ descriptor: ContentDescriptor, _ target: RegistryClient.Target
    ) async throws -> [UInt8] {
        let known = try await blocking { [blobs] in
            blobs.contains(descriptor.digest)
                ? try blobs.read(descriptor.digest, limit: ImageStoreLimits.maximumConfigBytes) : nil
        }
        if let known { return known }
        return try await registry.configuration(descriptor, of: target)
    }

    // MARK: Layers

    /// Fetches up to ``ImageStoreLimits/concurrentLayersPerPull`` layers at a time, so that one is unpacked while
    /// others are downloaded.
    private func fetchLayers(
        _ layers: [(ContentDescriptor, ContentDigest)], _ target: RegistryClient.Target, _ hub: ProgressHub
    ) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (position, (descriptor, diffID)) in layers.enumerated() {
                if position >= ImageStoreLimits.concurrentLayersPerPull { try await group.next() }
                group.addTask { try await self.ensureLayer(descriptor, diffID, target, hub) }
            }
            try await group.waitForAll()
        }
    }

    /// Downloads and unpacks a layer unless the store has it. Concurrent pulls that share a layer fetch it only once.
    private func ensureLayer(
        _ descriptor: ContentDescriptor, _ diffID: ContentDigest, _ target: RegistryClient.Target, _ hub: ProgressHub
    ) async throws {
        // Another image's pull may fail for its own reasons (credentials, cancellation). This pull then fetches the
        // layer itself.
        while let running = layerWork[diffID] {
            if case .success = await running.result { break }
            try Task.checkCancellation()
        }
        let task = Task { [blobs, layers] in
            defer { layerWork[diffID] = nil }
            let digest = descriptor.digest
            let (hasBlob, hasTree) = try await blocking { (blobs.contains(digest), layers.contains(diffID)) }
            if hasBlob, hasTree { return hub.report(.alreadyExists(layer: digest)) }
            var rest = hasTree ? Rest.nothing : .all
            if !hasBlob { rest = try await fetch(descriptor, target, unpackingTo: hasTree ? nil : diffID, hub) }
            if rest != .nothing {
                hub.report(.unpacking(layer: digest))
                let asFolder = rest == .folder
                try await blocking {
                    try layers.unpackPulled(blobs.path(digest), expecting: diffID, asFolder: asFolder)
                }
            }
            hub.report(.complete(layer: digest))
        }
        layerWork[diffID] = task
        try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            task.cancel()
        }
    }

    /// The unpacking that remains after a blob is downloaded.
    private enum Rest {
        case nothing
        /// The layer was not unpacked during the download: too many others were, or the download restarted.
        case all
        /// The layer cannot become a file system image.
        case folder
    }

    /// Downloads a layer, and unpacks it during the download.
    ///
    /// - Parameter diffID: nil if the layer is already unpacked.
    private func fetch(
        _ descriptor: ContentDescriptor, _ target: RegistryClient.Target, unpackingTo diffID: ContentDigest?,
        _ hub: ProgressHub
    ) async throws -> Rest {
        let writer = try await blocking { [blobs] in try blobs.writer() }
        let unpacking = try diffID.flatMap { try unpackOnArrival(writer, expecting: $0) }
        do {
            try await registry.blob(descriptor, of: target, into: writer) { bytes in
                hub.report(.transferring(layer: descriptor.digest, bytes: bytes, total: descriptor.size))
            }
            if unpacking != nil { hub.report(.unpacking(layer: descriptor.digest)) }
            _ = try await blocking { try writer.commit(expecting: descriptor.digest, isDurable: false) }
        } catch {
            writer.stop()
            _ = await unpacking?.result
            throw error
        }
        do {
            try await unpacking?.value
            return diffID == nil || unpacking != nil ? .nothing : .all
        } catch is ArrivingBlob.DownloadRestarted { return .all } catch is LayerImager.Unsuitable { return .folder }
    }

    /// Nil if the limit of concurrently unpacked layers is reached.
    private func unpackOnArrival(
        _ writer: BlobWriter, expecting diffID: ContentDigest
    ) throws -> Task<Void, any Error>? {
        guard arrivingLayers < ImageStoreLimits.layersUnpackedOnArrival else { return nil }
        let blob = try writer.arriving()
        arrivingLayers += 1
        return Task { [layers] in
            defer { arrivingLayers -= 1 }
            try await OwnThread.run("unpack") {
                let bytes = try DecompressedBytes { buffer throws in try blob.read(into: buffer) }
                try layers.unpackPulled(bytes, expecting: diffID)
            }
        }
    }
}
