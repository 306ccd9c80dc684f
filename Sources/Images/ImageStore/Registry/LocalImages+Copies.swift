import LinuxSystem
import Primitives

/// The managers' replicas of content pushed to the cluster, including all platforms and non-image artifacts.
extension LocalImages {
    /// Whether all content is stored, and unpacked if this machine can run it.
    ///
    /// - Parameter image: must have a digest.
    public func hasCopy(of image: ImageReference) -> Bool {
        guard let digest = image.digest else { return false }
        return isWhole(digest) && isUnpacked(image, digest)
    }

    /// Errors that say nothing about an image, so that its copy is tried again.
    private static let passingFaults: [Failure.Code] = [
        .internal, .notFound, .unavailable, .deadlineExceeded, .unknown,
    ]

    private func isWhole(_ digest: ContentDigest) -> Bool { index.manifests[digest] != nil }

    private func isUnpacked(_ image: ImageReference, _ digest: ContentDigest) -> Bool {
        unusable.contains(digest) || contains(image)
    }

    /// Fetches the missing content from other nodes.
    public func keepCopy(of image: ImageReference, from source: (any ImagePeers)? = nil) async throws {
        guard let digest = image.digest, let peers = source ?? peers, let found = await peers.find(image) else {
            throw Failure(.notFound, "cannot copy \(image.familiar): the managers do not know it")
        }
        do {
            try await storingWithRoom {
                // A single image is left to the pull below, which unpacks it during the download.
                if !isWhole(digest), try await !isImage(found, named: image, peers) {
                    try await copyContent(found, of: image, from: peers)
                }
                if !isUnpacked(image, digest) {
                    do { _ = try await take(found, as: image, nil, from: peers, ProgressHub()) } catch let failure
                        as Failure where !Self.passingFaults.contains(failure.code)
                    {
                        // This is an index without an image for this machine, or not an image at all.
                        unusable.insert(digest)
                    }
                }
                // For a single image that was just pulled, this only records its repository.
                if !isWhole(digest) { try await copyContent(found, of: image, from: peers) }
            }
            diskFullCopies[digest] = nil
        } catch {
            let failure = Self.failure("copy", image, error)
            diskFullCopies[digest] = FileError.isDiskFull(error) ? "\(failure)" : nil
            throw failure
        }
    }

    /// Fetches the content without unpacking it, for a registry client that requests it.
    public func fetchContent(of image: ImageReference) async throws {
        guard let digest = image.digest, !isWhole(digest), let peers, let found = await peers.find(image) else {
            return
        }
        do { try await storing { try await copyContent(found, of: image, from: peers) } } catch {
            throw Self.failure("copy", image, error)
        }
    }

    private func target(
        _ found: FoundImage, named image: ImageReference, _ peers: any ImagePeers
    ) -> RegistryClient.Target {
        var target = RegistryClient.Target(image, nil)
        target.origin = PeerOrigin(peers, found.holders, own: blobs)
        return target
    }

    private func isImage(
        _ found: FoundImage, named image: ImageReference, _ peers: any ImagePeers
    ) async throws -> Bool {
        let links = try ManifestLinks(decoding: try await manifest(found.digest, target(found, named: image, peers)))
        return links.manifests.isEmpty
            && links.blobs.first.map { [MediaType.ociConfig, MediaType.dockerConfig].contains($0.mediaType) } ?? false
    }

    /// Fetches a manifest as a blob, because nodes serve all content in the same way.
    func manifest(_ digest: ContentDigest, _ target: RegistryClient.Target) async throws -> [UInt8] {
        try await registry.configuration(ContentDescriptor(mediaType: "", digest: digest, size: 0), of: target)
    }

    private func copyContent(
        _ found: FoundImage, of image: ImageReference, from peers: any ImagePeers
    ) async throws {
        try await copy(found.digest, to: image.shortRepository, target(found, named: image, peers), depth: 0)
        try await save()
    }

    private func copy(
        _ digest: ContentDigest, to repository: String, _ target: RegistryClient.Target, depth: Int
    ) async throws {
        if var known = index.manifests[digest] {
            known.repositories.insert(repository)
            return index.keep(known)
        }
        guard depth < ImageStoreLimits.maximumIndexDepth else {
            throw Failure(
                .resourceExhausted, "its index has indexes in more than \(ImageStoreLimits.maximumIndexDepth) levels")
        }
        let bytes = try await manifest(digest, target)
        let links = try ManifestLinks(decoding: bytes)
        for manifest in links.manifests {
            try await copy(manifest.digest, to: repository, target, depth: depth + 1)
        }
        var parts = Set(links.manifests.map(\.digest))
        for blob in links.blobs where !parts.contains(blob.digest) {
            do { try await copy(blob, target, into: blobs) } catch let error as RegistryError
                where error.code == .notFound && MediaType.isForeign(blob.mediaType)
            { continue }
            parts.insert(blob.digest)
        }
        try await settle(holding: parts)
        let manifest = try await blocking { [blobs] in try blobs.add(bytes, mediaType: links.mediaType) }
        index.keep(KeptManifest(manifest: manifest, parts: parts, repositories: [repository]))
    }

    func copy(_ blob: ContentDescriptor, _ target: RegistryClient.Target, into blobs: BlobStore) async throws {
        if blobs.contains(blob.digest) { return }
        let writer = try await blocking { try blobs.writer() }
        try await registry.blob(blob, of: target, into: writer) { _ in }
        _ = try await blocking { try writer.commit(expecting: blob.digest) }
    }
}
