import Glibc
import NIOCore
import Primitives

/// A folder of blobs outside the store, in which images go to a backup and come back.
public struct BlobFolder: Sendable {
    fileprivate let blobs: BlobStore

    /// Creates the folder if it is missing.
    public init(_ path: String) throws { blobs = try BlobStore(folder: path) }

    /// Removes all other blobs, and returns the size of these. It blocks.
    public func keep(only kept: Set<ContentDigest>) throws -> UInt64 {
        for digest in try blobs.digests() where !kept.contains(digest) { try blobs.remove(digest) }
        return kept.reduce(0) { $0 + UInt64(blobs.size($1) ?? 0) }
    }
}

/// Stands in for another node, so that the blobs are verified and unpacked like any others.
private struct FolderPeer: ImagePeers {
    let blobs: BlobStore

    func find(_ image: ImageReference) -> FoundImage? {
        image.digest.map {
            FoundImage(digest: $0, isOfCluster: true, holders: [ImageHolder(node: "", address: "the backup")])
        }
    }

    func read(_ blob: ContentDigest, at offset: Int64, from holder: ImageHolder) async throws -> ByteBuffer {
        guard blobs.contains(blob) else { throw Failure(.notFound, "it lacks \(blob)") }
        return ByteBuffer(bytes: try await OpenBlob.open(blobs.path(blob), at: offset).next(ImagePeerLimits.readBytes))
    }
}

extension LocalImages {
    /// The digest of an image's manifest; nil if it is not here, or a registry has it.
    public func manifest(onlyHere name: ImageReference) -> ContentDigest? {
        index.image(name).flatMap { index.isAtRegistry($0.manifest.digest) ? nil : $0.manifest.digest }
    }

    /// Puts all content of an image into a folder: hard links of this node's blobs, and copies of other nodes'.
    ///
    /// - Parameter holders: nodes to ask besides those that the managers know.
    /// - Throws: ``Failure`` `notFound` if all nodes lack a part, `unavailable` if one does not answer.
    public func export(
        _ image: ImageReference, to folder: BlobFolder, from holders: [ImageHolder]
    ) async throws -> Set<ContentDigest> {
        guard let digest = image.digest, let peers else { throw Failure(.notFound, "\(image.familiar) has no digest") }
        var target = RegistryClient.Target(image, nil)
        target.origin = PeerOrigin(peers, holders + (await peers.find(image)?.holders ?? []), own: blobs)
        var (parts, manifests) = (Set<ContentDigest>(), [digest])
        do {
            while let next = manifests.popLast() {
                guard parts.insert(next).inserted else { continue }
                if !folder.blobs.contains(next) {
                    let bytes = try await manifest(next, target)
                    _ = try await blocking { try folder.blobs.add(bytes, mediaType: "") }
                }
                let links = try await blocking {
                    try ManifestLinks(decoding: folder.blobs.read(next, limit: ImageStoreLimits.maximumManifestBytes))
                }
                manifests += links.manifests.map(\.digest)
                for blob in links.blobs where blobs.contains(blob.digest) || !MediaType.isForeign(blob.mediaType) {
                    if link(blobs.path(blob.digest), folder.blobs.path(blob.digest)) != 0 {
                        try await copy(blob, target, into: folder.blobs)
                    }
                    parts.insert(blob.digest)
                }
            }
        } catch { throw Self.failure("save", image, error) }
        return parts
    }

    /// Takes an exported image into the store. One with a tag was built or loaded on a node, and gets that name again.
    public func restore(_ image: ImageReference, from folder: BlobFolder) async throws {
        guard let digest = image.digest else { throw Failure(.notFound, "\(image.familiar) has no digest") }
        try await keepCopy(of: image, from: FolderPeer(blobs: folder.blobs))
        guard let tag = image.tag, var stored = index.images[digest] else { return }
        stored.isOnlyHere = true
        index.add(stored)
        index.set(try ImageReference(parsing: "\(image.name):\(tag)"), target: digest, manifest: digest)
        try await save()
    }
}
