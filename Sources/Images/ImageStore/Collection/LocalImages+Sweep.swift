import LinuxSystem
import Primitives

/// An image that a sweep has removed.
public struct SweptImage: Hashable, Sendable {
    public var id: ContentDigest
    public var names: [ImageReference]
}

/// Removes many images at once, for the collector, the size limit and prunes.
extension LocalImages {
    /// The digests and tags by which a service could mean content of this store, to ask the cluster about.
    public var keys: [String] {
        Set(index.images.values.flatMap { keys(of: $0) } + index.manifests.keys.map(\.description)).sorted()
    }

    private func keys(of image: StoredImage) -> [String] {
        digests(of: image).map(\.description) + index.references(to: image.manifest.digest).map(\.needKey)
    }

    /// The digests of the image's manifest, and of the indexes that lead to it.
    private func digests(of image: StoredImage) -> [ContentDigest] {
        let manifest = image.manifest.digest
        return [manifest] + index.references(to: manifest).compactMap { index.references[$0]?.target }
    }

    /// Removes the images that the sweep may take, with one write of the index and one pass over the files.
    @discardableResult
    public func sweep(_ sweep: ImageSweep, needs: ImageNeeds, users: Users) async throws -> [SweptImage] {
        switch sweep {
        case .collect, .limit: try await measureTrees()
        case .collectAll, .prune: break
        }
        let usesBefore = uses
        let used = await users()
        // Nothing suspends from here until the images have left the index. Users register before they mount, so one
        // that the answer lacks has either mounted meanwhile, or will not find the image.
        let now = Clock.wallTime
        let allowed = index.sorted.filter { image in
            var facts = candidate(image, now: now)
            facts.hasUser =
                lastUse[image.manifest.digest, default: 0] > usesBefore
                || (digests(of: image) + [image.config.digest]).contains { used[$0] != nil }
            return sweep.mayTake(facts, needs)
        }
        let going = choose(among: allowed.map(\.manifest.digest), for: sweep).compactMap { index.images[$0] }
        let swept = going.map { SweptImage(id: $0.config.digest, names: index.references(to: $0.manifest.digest)) }
        dropManifests(below: Set(going.flatMap { digests(of: $0) }), needs)
        for image in going { forget(image) }
        // Even without a removal, an interrupted one may have left files.
        if going.isEmpty { try await collectGarbage() } else { try await persistRemoval() }
        return swept
    }

    /// The ids of the images that a prune of all would leave.
    public func survivorsOfPrune(needs: ImageNeeds, users: Users) async -> Set<ContentDigest> {
        let used = await users()
        let kept = index.sorted.filter { image in
            var facts = candidate(image, now: Clock.wallTime)
            facts.hasUser = (digests(of: image) + [image.config.digest]).contains { used[$0] != nil }
            return !ImageSweep.prune(ids: [facts.id], all: true).mayTake(facts, needs)
        }
        return Set(kept.map(\.config.digest))
    }

    private func candidate(_ image: StoredImage, now: Timestamp) -> ImageSweep.Candidate {
        let (manifest, digests) = (image.manifest.digest, digests(of: image))
        return ImageSweep.Candidate(
            id: image.config.digest, keys: keys(of: image), source: image.source,
            hasTag: index.references(to: manifest).contains { $0.digest == nil },
            isAtRegistry: index.isAtRegistry(manifest),
            isInClusterRegistry: image.isPushedToCluster == true || digests.contains { index.manifests[$0] != nil },
            isAwaited: digests.contains { awaited[$0] != nil }, hasServed: image.hasServed,
            idle: now - Timestamp(nanoseconds: image.lastUseNanoseconds))
    }

    private func choose(among allowed: [ContentDigest], for sweep: ImageSweep) -> [ContentDigest] {
        switch sweep {
        case .collectAll, .prune: return allowed
        case .limit(let bytes): return ImageLimit.excess(of: shares(mayGo: Set(allowed)), limitBytes: bytes)
        case .collect(let bytes):
            let all = shares(mayGo: Set(allowed))
            return ImageLimit.excess(of: all, limitBytes: ImageLimit.total(of: all) - bytes)
        }
    }

    /// Drops the registry's records of removed images, which would keep their blobs, unless something else needs them.
    private func dropManifests(below roots: Set<ContentDigest>, _ needs: ImageNeeds) {
        let spare = index.manifests(below: roots).filter {
            awaited[$0] == nil && needs.need(of: [$0.description]) == .unneeded
        }
        let rest = Set(index.manifests.keys).subtracting(spare)
        index.removeManifests(spare.subtracting(index.manifests(below: rest)))
    }

    /// Ends the grace periods of images that have reached their service: from now on the cluster's state protects them.
    public func noteDeployed(_ images: [ImageReference]) {
        for image in images.compactMap({ index.image($0) }) where !image.hasServed {
            index.noteUse(of: image.manifest.digest, at: Clock.wallTime)
        }
        for digest in index.manifests(below: Set(images.compactMap(\.digest))) {
            guard let pushed = awaited.removeValue(forKey: digest) else { continue }
            // A later time belongs to another push.
            for part in index.manifests[digest]?.parts ?? [] where index.manifests[part] == nil {
                if let time = awaited[part], time <= pushed { awaited[part] = nil }
            }
        }
    }

    // MARK: Room

    /// How long a retry waits for the other pulls and builds, which hold up the deletion of files.
    private static let deletionTimeout = Duration.seconds(10)
    private static let deletionPollInterval = Duration.milliseconds(100)

    /// Sets what is called when storing has failed for lack of room.
    public func whenFull(_ body: @escaping @Sendable () async -> Void) { makeRoom = body }

    /// Like ``storing(_:)``, but tries once more if the disk was full, and has more room now than at the first attempt.
    func storingWithRoom<Value: Sendable>(_ body: () async throws -> Value) async throws -> Value {
        let before = try? DiskRoom(at: folder)
        do { return try await storing(body) } catch let error where FileError.isDiskFull(error) {
            let deadline = Clock.now + Self.deletionTimeout
            while isGarbagePending, Clock.now < deadline { try await Clock.sleep(for: Self.deletionPollInterval) }
            // Waits for a deletion that has begun.
            try? await collectGarbage()
            guard let before, let after = try? DiskRoom(at: folder), after.usableBytes > before.usableBytes else {
                throw error
            }
            return try await storing(body)
        }
    }
}

extension ImageReference {
    /// The key under which ``ImageNeeds`` has the image: its digest if it is pinned, or else its full name.
    public var needKey: String { digest?.description ?? description }
}
