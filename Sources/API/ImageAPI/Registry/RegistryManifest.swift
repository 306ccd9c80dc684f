import DockerSchema
import EngineCore
import EnginePorts

/// The fields that the registry needs from the manifest of an image, an index or another artifact.
struct RegistryManifest: Sendable {
    struct Descriptor: Codable, Hashable, Sendable {
        struct Platform: Codable, Hashable, Sendable {
            var architecture: String?
            var os: String?
            var variant: String?
        }

        var mediaType: String
        var digest: String
        var size: Int64
        var platform: Platform?
        var artifactType: String?
        var annotations: [String: String]?
    }

    /// The JSON form. Also used to encode a list of referrers.
    struct Document: Codable, Sendable {
        var schemaVersion: Int?
        var mediaType: String?
        var artifactType: String?
        var config: Descriptor?
        var layers: [Descriptor]?
        var manifests: [Descriptor]?
        var subject: Descriptor?
        var annotations: [String: String]?
    }

    static let index = "application/vnd.oci.image.index.v1+json"
    private static let image = "application/vnd.oci.image.manifest.v1+json"

    let document: Document
    let mediaType: String
    let subject: BlobDigest?

    /// - Parameter contentType: used if the manifest has no `mediaType`.
    init(decoding bytes: [UInt8], contentType: String?) throws(RegistryErrorResponse) {
        do { document = try DockerJSON.decode(Document.self, from: bytes) } catch {
            throw RegistryErrorResponse(.manifestInvalid, "the manifest cannot be read: \(error)")
        }
        guard document.schemaVersion == 2 else {
            throw RegistryErrorResponse(
                .manifestInvalid, "the manifest's schemaVersion is \(document.schemaVersion ?? 0): only 2 is supported")
        }
        // A document must not be both an image and an index, or two clients could resolve it to different images.
        guard (document.manifests == nil) != (document.config == nil) else {
            throw RegistryErrorResponse(.manifestInvalid, "a manifest has either config or manifests")
        }
        let type = contentType.map { String($0.prefix { $0 != ";" }) }.flatMap { $0.isEmpty ? nil : $0 }
        mediaType = document.mediaType ?? type ?? (document.manifests == nil ? Self.image : Self.index)
        subject = try document.subject.map { subject throws(RegistryErrorResponse) in try BlobDigest(subject.digest) }
    }

    /// The blobs and manifests that this one references. Foreign layers, which are downloaded elsewhere, are optional.
    var parts: [(descriptor: Descriptor, isOptional: Bool)] {
        let named = [document.config].compactMap(\.self) + (document.layers ?? []) + (document.manifests ?? [])
        return named.map { part in
            (part, part.mediaType.contains(".nondistributable.") || part.mediaType.contains(".foreign."))
        }
    }

    /// The platforms of an index.
    var platforms: [APIImagePlatform] {
        (document.manifests ?? []).compactMap { manifest in
            guard let platform = manifest.platform, let architecture = platform.architecture, let os = platform.os,
                os != "unknown"
            else { return nil }
            return APIImagePlatform(architecture: architecture, os: os, variant: platform.variant)
        }
    }

    /// This manifest's entry in a list of referrers.
    func referrer(digest: BlobDigest, size: Int) -> Descriptor {
        Descriptor(
            mediaType: mediaType, digest: digest.description, size: Int64(size), platform: nil,
            artifactType: document.artifactType ?? document.config?.mediaType, annotations: document.annotations)
    }
}
