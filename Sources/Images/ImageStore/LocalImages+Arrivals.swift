import LinuxSystem
import Primitives

/// Pulled images become usable at once, and are synced to disk ("settled") soon afterwards.
extension LocalImages {
    /// An ``Arrival`` whose files may not be synced yet.
    struct Unsettled {
        var arrival: Arrival
        /// The pull has ended, so no more files will be added.
        var hasEnded = false
    }

    /// Records the blobs and layers that a pull is about to add. Returns the record's name, or nil if nothing is
    /// missing.
    func beginArrival(
        of image: StoredImage, _ reference: ImageReference, target: ContentDigest
    ) async throws -> String? {
        let name = String(UInt64.random(in: 0 ... .max), radix: 36)
        let arrival = try await blocking { [blobs, layers, arrivals] () -> Arrival? in
            let missingBlobs = Set(image.blobs + [target]).filter { !blobs.contains($0) }
            let missingLayers = Set(image.diffIDs).filter { !layers.contains($0) }
            if missingBlobs.isEmpty, missingLayers.isEmpty { return nil }
            let arrival = Arrival(
                boot: Arrival.currentBoot, image: image, reference: reference, target: target, blobs: missingBlobs,
                layers: missingLayers)
            try arrivals.write(arrival, as: name)
            return arrival
        }
        guard let arrival else { return nil }
        unsettled[name] = Unsettled(arrival: arrival)
        return name
    }

    /// Called when the pull succeeds or fails. The record stays until the files are synced.
    func endArrival(_ name: String) {
        unsettled[name]?.hasEnded = true
        settleSoon()
    }

    /// Syncs after a delay, so that the containers waiting for the image start first.
    func settleSoon() {
        guard settleTimer == nil else { return }
        settleTimer = Task {
            try? await Clock.sleep(for: ImageStoreLimits.settleDelay)
            settleTimer = nil
            // On failure the records stay, and the sync is retried with the next image and at shutdown.
            if !Task.isCancelled { try? await settle() }
        }
    }

    /// Returns once everything stored so far is synced.
    func settle() async throws {
        // A sync in progress may have started before the latest files were written.
        while let running = settlement { _ = await running.result }
        guard !unsettled.isEmpty else { return }
        let task = Task {
            defer { settlement = nil }
            try await performSettlement()
        }
        settlement = task
        try await task.value
    }

    private func performSettlement() async throws {
        let known = unsettled
        let told = known.values.map(\.arrival)
        let (missingBlobs, missingLayers) = try await blocking { [blobs, layers] in
            (
                Set(told.flatMap(\.blobs)).filter { !blobs.contains($0) },
                Set(told.flatMap(\.layers)).filter { !layers.contains($0) }
            )
        }
        try await OwnThread.run("settle") { [blobs, layers] in
            try blobs.syncFileSystem()
            try layers.syncFileSystem()
        }
        try await save()
        // For pulls in progress, reduce the record to the missing files: other images may use the synced ones.
        for (name, item) in known where !item.hasEnded {
            var rest = item.arrival
            rest.blobs.formIntersection(missingBlobs)
            rest.layers.formIntersection(missingLayers)
            let told = rest
            try await blocking { [arrivals] in try arrivals.write(told, as: name) }
            unsettled[name]?.arrival = told
        }
        let ended = known.filter(\.value.hasEnded).map(\.key)
        try await blocking { [arrivals] in try arrivals.remove(ended) }
        for name in ended { unsettled[name] = nil }
    }

    /// Syncs pulled content that the image uses. Call it before reporting an image that exists nowhere else: after a
    /// power loss, unsynced pulled layers are removed, which would destroy this image too.
    func settle(for image: StoredImage) async throws {
        if unsettled.values.contains(where: { $0.arrival.concerns(image) }) { try await settle() }
    }

    /// Returns once the image is synced. Call it when storing something that must survive a power loss and depends on
    /// the image, such as a container's record.
    ///
    /// - Parameter id: the digest of its configuration or manifest.
    public func keepOnDisk(_ id: ContentDigest) async throws {
        if let image = index.image(id: id) { try await settle(for: image) }
    }

    /// Recovers the arrival records left by an earlier run. Blocks.
    ///
    /// - Returns: the arrivals that may still not be synced.
    static func review(
        _ arrivals: ArrivalFolder, _ blobs: BlobStore, _ layers: LayerStore, _ index: inout ReferenceIndex
    ) throws -> [String: Unsettled] {
        let all = try arrivals.all()
        let whole = all.filter { $0.value.boot == Arrival.currentBoot }
        let doubtful = all.filter { $0.value.boot != Arrival.currentBoot }
        for arrival in doubtful.values {
            for digest in arrival.blobs { try blobs.remove(digest) }
            for diffID in arrival.layers { try layers.remove(diffID) }
        }
        if !doubtful.isEmpty {
            try blobs.syncFileSystem()
            try layers.syncFileSystem()
            try arrivals.remove(Array(doubtful.keys))
        }
        // Process in pull order, so that a name refers to the most recent image.
        let pulled = whole.values.sorted { $0.image.storedAtNanoseconds < $1.image.storedAtNanoseconds }
        for arrival in pulled where index.images[arrival.image.manifest.digest] == nil {
            guard (arrival.image.blobs + [arrival.target]).allSatisfy(blobs.contains),
                arrival.image.diffIDs.allSatisfy(layers.contains)
            else { continue }
            // An unreadable image is pulled again.
            guard let image = try? describe(arrival.image, blobs, layers),
                let reference = try? ImageReference(parsing: arrival.reference)
            else { continue }
            index.add(image)
            index.name(image, reference, target: arrival.target)
        }
        return whole.mapValues { Unsettled(arrival: $0, hasEnded: true) }
    }
}
