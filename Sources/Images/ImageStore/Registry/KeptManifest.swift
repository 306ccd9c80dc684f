import FoundationEssentials
import Primitives

/// A manifest kept for the cluster's registry with everything it references, unpacked or not: an image for any
/// platform, an index, or another artifact.
struct KeptManifest: Codable, Hashable, Sendable {
    var manifest: ContentDescriptor
    /// The blobs and manifests that it references. These manifests are kept too.
    var parts: Set<ContentDigest>
    /// The repositories that it was pushed to: `web`, `team/web`.
    var repositories: Set<String>

    private enum CodingKeys: CodingKey { case manifest, parts, repositories }

    init(manifest: ContentDescriptor, parts: Set<ContentDigest>, repositories: Set<String>) {
        self.manifest = manifest
        self.parts = parts
        self.repositories = repositories
    }

    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        manifest = try container.decode(ContentDescriptor.self, forKey: .manifest)
        parts = Set(try container.decode([ContentDigest].self, forKey: .parts))
        repositories = Set(try container.decode([String].self, forKey: .repositories))
    }

    /// Sorts the sets, so that the encoding is deterministic.
    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(manifest, forKey: .manifest)
        try container.encode(parts.sorted(), forKey: .parts)
        try container.encode(repositories.sorted(), forKey: .repositories)
    }
}

/// The references in a manifest of any type.
struct ManifestLinks: Hashable, Sendable {
    var mediaType: String
    var manifests: [ContentDescriptor]
    var blobs: [ContentDescriptor]

    private struct Document: Decodable {
        var mediaType: String?
        var config: ContentDescriptor?
        var layers: [ContentDescriptor]?
        var manifests: [ContentDescriptor]?
    }

    init(decoding bytes: [UInt8]) throws(Failure) {
        let document: Document
        do { document = try JSONDecoder().decode(Document.self, from: Data(bytes)) } catch {
            throw Failure(.invalidArgument, "the manifest cannot be read", cause: DecodeProblem(error))
        }
        manifests = document.manifests ?? []
        blobs = [document.config].compactMap(\.self) + (document.layers ?? [])
        mediaType =
            document.mediaType ?? (document.manifests == nil ? MediaType.ociManifest : MediaType.ociIndex)
    }
}

extension MediaType {
    /// Whether this is a foreign layer, which may exist only outside the registry.
    static func isForeign(_ type: String) -> Bool { type.contains(".nondistributable.") || type.contains(".foreign.") }
}
