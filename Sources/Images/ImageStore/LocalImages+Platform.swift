import Primitives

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

    /// Also searches the nested indexes that are stored. Blocks.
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
