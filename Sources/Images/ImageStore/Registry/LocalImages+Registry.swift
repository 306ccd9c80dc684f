import LinuxSystem
public import NIOCore
import NIOPosix
import Primitives

/// This node's storage for the cluster's registry: blobs and manifests of any type, as clients push them.
extension LocalImages {
    // MARK: Blobs

    public nonisolated func beginBlob() async throws -> IncomingBlob {
        try await Self.naming("store a blob") {
            IncomingBlob(try await NIOThreadPool.singleton.runIfActive { [blobs] in try blobs.writer() })
        }
    }

    /// If the disk is full, makes room for the client's next attempt.
    public nonisolated func append(_ bytes: ByteBuffer, to blob: IncomingBlob) async throws {
        do { try await blob.append(bytes) } catch let error where FileError.isDiskFull(error) {
            await makeRoom?()
            throw error
        }
    }

    /// Stores a completely uploaded blob, and keeps it for the manifest that follows.
    ///
    /// - Throws: ``Failure`` `dataLoss` if the digest does not match.
    public func add(_ blob: IncomingBlob, expecting digest: ContentDigest) async throws {
        try await Self.naming("store the blob") {
            try await storing {
                _ = try await NIOThreadPool.singleton.runIfActive { try blob.writer.commit(expecting: digest) }
                awaited[digest] = Clock.now
            }
        }
    }

    /// The size of a blob; nil if it is not stored. Keeps the blob, because the client may push an image that needs it.
    public func reserve(_ blob: ContentDigest) async throws -> Int64? {
        try await storing {
            guard let size = blobs.size(blob) else { return nil }
            awaited[blob] = Clock.now
            return size
        }
    }

    /// Opens a stored blob, even if no image references it yet.
    public nonisolated func read(_ blob: ContentDigest, at offset: Int64) async throws -> OpenBlob {
        try await Self.naming("read blob \(blob)") { try await OpenBlob.open(blobs.path(blob), at: offset) }
    }

    /// Removes an uploaded blob.
    ///
    /// - Returns: false if an image, a kept manifest or the build cache needs it.
    public func discard(_ blob: ContentDigest) async throws -> Bool {
        awaited[blob] = nil
        guard !needed.blobs.contains(blob) else { return false }
        try await collectGarbage()
        return true
    }

    // MARK: Manifests

    /// A repository's manifest on this node; nil if it has none with that digest.
    ///
    /// - Parameter isListed: the cluster state lists the manifest in this repository, which overrides the local
    ///   records.
    public func manifest(
        _ digest: ContentDigest, of repository: ImageReference, isListed: Bool
    ) async throws -> (bytes: [UInt8], mediaType: String)? {
        let kept = index.manifests[digest]
        guard isListed || kept?.repositories.contains(repository.shortRepository) == true,
            let type = (kept?.manifest ?? index.images[digest]?.manifest)?.mediaType
        else { return nil }
        let bytes = try await blocking { [blobs] in try blobs.read(digest, limit: ImageStoreLimits.maximumManifestBytes)
        }
        return (bytes, type)
    }

    /// Stores a manifest and keeps the content that it references, which must be stored already.
    public func addManifest(
        _ bytes: [UInt8], mediaType: String, parts: Set<ContentDigest>, to repository: ImageReference
    ) async throws {
        try await Self.naming("store the manifest") {
            try await storing {
                try await settle(holding: parts)
                let manifest = try await blocking { [blobs] in
                    if let lost = parts.first(where: { !blobs.contains($0) }) {
                        throw Failure(.notFound, "\(lost) was removed meanwhile: push again")
                    }
                    return try blobs.add(bytes, mediaType: mediaType)
                }
                awaited[manifest.digest] = Clock.now
                index.keep(
                    KeptManifest(manifest: manifest, parts: parts, repositories: [repository.shortRepository]))
                try await save()
            }
        }
    }

    /// Syncs any of the parts that came from a pull, because the pushing client is told that they are stored.
    func settle(holding parts: Set<ContentDigest>) async throws {
        if unsettled.values.contains(where: { !$0.arrival.blobs.isDisjoint(with: parts) }) { try await settle() }
    }

    /// Removes a manifest from a repository. Its image is removed too, unless a container uses it or it has another
    /// name here.
    ///
    /// - Parameter users: as for ``remove(_:platform:force:users:)``.
    public func removeManifest(_ digest: ContentDigest, of repository: ImageReference, users: Users) async throws {
        awaited[digest] = nil
        index.remove(digest, from: repository.shortRepository)
        let pinned = repository.pinned(to: digest)
        if let image = index.image(pinned) {
            let user = await user(of: image, users)
            index.remove(pinned)
            if user == nil, index.references(to: image.manifest.digest).isEmpty { forget(image) }
        }
        try await save()
        try await collectGarbage()
    }

    /// Removes pushed content that is no longer referenced.
    ///
    /// - Parameters:
    ///   - roots: the manifests to keep, with everything they reference.
    ///   - atOnce: if false, a manifest first gets the grace period of a push, counted from now if its arrival time is
    ///     unknown.
    /// - Returns: the bytes freed.
    @discardableResult
    public func keepManifests(below roots: Set<ContentDigest>, atOnce: Bool) async throws -> Int64 {
        let now = Clock.now
        let reached = index.manifests(below: roots)
        var gone = Set(awaited.filter { now - $0.value > ImageStoreLimits.pushGracePeriod }.keys)
        let known = unreferenced
        unreferenced = [:]
        for digest in index.manifests.keys where !reached.contains(digest) && awaited[digest] == nil {
            let since = known[digest] ?? now
            unreferenced[digest] = since
            // A grace period that has begun also binds a prune: the manifest may belong to a push under way.
            let isDue = known[digest] == nil ? atOnce : now - since > ImageStoreLimits.pushGracePeriod
            if isDue { gone.insert(digest) }
        }
        guard !gone.isEmpty else { return 0 }
        let before = needed.blobs
        for digest in gone { awaited[digest] = nil }
        index.removeManifests(gone.subtracting(reached))
        unusable.formIntersection(index.manifests.keys)
        let unneeded = before.subtracting(needed.blobs)
        let bytes = unneeded.reduce(0) { $0 + (blobs.size($1) ?? 0) }
        if unneeded.isEmpty { try await save() } else { try await persistRemoval() }
        return bytes
    }
}

extension ImageReference {
    /// The repository as named in the cluster state: `web`, `team/web`.
    var shortRepository: String {
        repository.hasPrefix("library/") ? String(repository.dropFirst("library/".count)) : repository
    }
}
