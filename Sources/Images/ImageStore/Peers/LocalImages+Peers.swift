import Glibc
import NIOPosix
import Primitives

/// Image transfer between nodes.
extension LocalImages {
    /// Enables other nodes as a source of images.
    public func ask(_ peers: any ImagePeers) { self.peers = peers }

    /// Fetches images that were pushed to the cluster from its nodes, and all others from their registry. Falls back to
    /// other nodes if the registry is unreachable or no longer has the image.
    func fetch(_ pull: PullKey, _ hub: ProgressHub) async throws -> ImageSummary {
        let (reference, platform) = (pull.reference, pull.platform)
        guard let peers else { return try await download(pull, hub) }
        if case .copy(let found) = pull.kind { return try await take(found, as: reference, platform, from: peers, hub) }
        // A name without a registry may refer to an image of the cluster.
        let known = reference.registry == "docker.io" ? await peers.find(reference) : nil
        var refusal: (any Error)?
        if let known, known.isOfCluster {
            do {
                return try await take(known, as: reference, platform, from: peers, hub)
            } catch {
                try Task.checkCancellation()
                if FileError.isDiskFull(error) { throw error }
                refusal = error
            }
        }
        do {
            return try await download(pull, hub)
        } catch {
            try Task.checkCancellation()
            if let refusal { throw Self.joined(error, refusal, reference) }
            guard Self.isAway(error) else { throw Self.advising(error, reference) }
            var found = known
            if found == nil { found = await peers.find(reference) }
            guard let found, !found.holders.isEmpty else { throw Self.advising(error, reference) }
            do {
                return try await take(found, as: reference, platform, from: peers, hub)
            } catch let other {
                try Task.checkCancellation()
                throw FileError.isDiskFull(other) ? other : Self.joined(error, other, reference)
            }
        }
    }

    /// Whether the registry is unreachable or lacks the image. After a denial of access, only
    /// ``copy(_:runBy:after:)`` asks other nodes.
    private static func isAway(_ error: any Error) -> Bool {
        guard let error = error as? RegistryError else { return false }
        return error.code == .unavailable || error.code == .notFound
    }

    /// Adds a hint to Docker Hub errors, because the image may have been built in this cluster.
    private static func advising(_ error: any Error, _ reference: ImageReference) -> any Error {
        guard var error = error as? RegistryError, reference.registry == "docker.io" else { return error }
        let push = "if it was made in this cluster, \(Remedy.push) it on a manager"
        error.advice = error.advice.map { "\($0); \(push)" } ?? push
        return error
    }

    private static func joined(_ error: any Error, _ other: any Error, _ reference: ImageReference) -> any Error {
        let registry = error as? RegistryError
        if var limit = registry, limit.isRateLimit {
            limit.description += "; nodes that may have it: \(other)"
            return limit
        }
        let code = registry?.code ?? (error as? Failure)?.code ?? .internal
        let text = registry.map { "registry \(reference.registry): \($0)" } ?? "\(error)"
        return Failure(code, "\(text); nodes that may have it: \(other)")
    }

    /// Fetches an image from one node, and gives it the name.
    public func take(_ digest: ContentDigest, as reference: ImageReference, from holder: ImageHolder) async throws
        -> ImageSummary
    {
        guard let peers else { throw Failure(.unavailable, "this node is in no cluster") }
        let image = FoundImage(digest: digest, isOfCluster: false, holders: [holder])
        return try await storing { try await take(image, as: reference, nil, from: peers, ProgressHub()) }
    }

    func take(
        _ image: FoundImage, as reference: ImageReference, _ platform: ImagePlatform?, from peers: any ImagePeers,
        _ hub: ProgressHub
    ) async throws -> ImageSummary {
        let pinned = reference.pinned(to: image.digest)
        // The image may already be stored without this name.
        if let stored = index.images[image.digest], platform == nil || stored.isFor(platform) {
            index.set(pinned, target: image.digest, manifest: image.digest)
        } else {
            var target = RegistryClient.Target(pinned, nil)
            target.origin = PeerOrigin(peers, image.holders, own: blobs)
            let pulled = try await performPull(pinned, platform, from: target, hub)
            if image.isOfCluster { index.note(.cluster, of: pulled.manifest) }
            if reference.digest != nil { return pulled }
        }
        guard let stored = index.image(pinned) else { throw Failure(.notFound, "it was removed at once") }
        if reference.digest == nil {
            index.set(reference, target: image.digest, manifest: stored.manifest.digest)
        }
        try await save()
        return try await summary(of: stored)
    }

    /// Adds the `name@digest` under which tasks look for an image that is pushed to the cluster, and may be in no
    /// registry. The name stays until it is removed explicitly.
    ///
    /// - Parameter digest: the digest of the image's manifest.
    public func pin(_ reference: ImageReference, to digest: ContentDigest) async throws {
        try await keepOnDisk(digest)
        guard var image = index.images[digest] else {
            throw Failure(.notFound, "No such image: \(reference.familiar)")
        }
        if !index.isAtRegistry(digest) { image.isOnlyHere = true }
        image.isPushedToCluster = true
        index.add(image)
        index.set(reference.pinned(to: digest), target: digest, manifest: digest)
        try await save()
    }

    /// Opens a manifest, configuration or layer of a complete local image for another node.
    ///
    /// - Throws: ``Failure`` with code `notFound`; `resourceExhausted` for an image that this disk has no room for.
    public func open(_ blob: ContentDigest, at offset: Int64) async throws -> OpenBlob {
        if let reason = diskFullCopies[blob], !index.needed.blobs.contains(blob) {
            throw Failure(.resourceExhausted, reason)
        }
        guard offset >= 0, index.needed.blobs.contains(blob) else {
            throw Failure(.notFound, "this node has no image with \(blob)")
        }
        // Other nodes count this as a replica, so it must survive a power loss.
        if let image = index.images[blob] {
            do { try await settle(for: image) } catch  where FileError.isDiskFull(error) {
                throw Failure(.resourceExhausted, "\(error)")
            }
        }
        return try await OpenBlob.open(blobs.path(blob), at: offset)
    }
}

/// An open blob that is read once, from the offset at which it was opened.
public struct OpenBlob: Sendable {
    let file: OpenFile
    let path: String

    /// Opens the file on the shared thread pool, because the store's own threads may all be busy unpacking.
    static func open(_ path: String, at offset: Int64) async throws -> OpenBlob {
        try await NIOThreadPool.singleton.runIfActive {
            let file = try OpenFile(path, O_RDONLY)
            guard lseek(file.descriptor, off_t(offset), SEEK_SET) >= 0 else { throw FileError("seek", path) }
            return OpenBlob(file: file, path: path)
        }
    }

    /// Up to `count` bytes; empty at the end.
    public func next(_ count: Int) async throws -> [UInt8] {
        try await NIOThreadPool.singleton.runIfActive { try file.readChunk(count, path: path) }
    }
}
