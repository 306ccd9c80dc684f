import FoundationEssentials
import Glibc
import Primitives

/// The media types of manifests, configs and layers that are understood.
enum MediaType {
    static let ociManifest = "application/vnd.oci.image.manifest.v1+json"
    static let ociIndex = "application/vnd.oci.image.index.v1+json"
    static let ociConfig = "application/vnd.oci.image.config.v1+json"
    static let ociLayer = "application/vnd.oci.image.layer.v1.tar"
    static let dockerManifest = "application/vnd.docker.distribution.manifest.v2+json"
    static let dockerList = "application/vnd.docker.distribution.manifest.list.v2+json"
    static let dockerConfig = "application/vnd.docker.container.image.v1+json"
    static let dockerLayer = "application/vnd.docker.image.rootfs.diff.tar"
    static let dockerSchema1 = "application/vnd.docker.distribution.manifest.v1+prettyjws"

    static let manifests = [ociManifest, dockerManifest, ociIndex, dockerList]

    /// Whether this is a layer's media type. The suffix does not matter, because compression is detected from the
    /// bytes.
    static func isLayer(_ type: String) -> Bool {
        let known = [
            ociLayer, "application/vnd.oci.image.layer.nondistributable.v1.tar",
            dockerLayer,
        ]
        return known.contains { type == $0 || type.hasPrefix($0 + "+") || type.hasPrefix($0 + ".") }
    }

    static func isIndex(_ type: String) -> Bool { type == ociIndex || type == dockerList }
}

/// An operating system and processor as the OCI specs name them.
public struct ImagePlatform: Codable, Hashable, Sendable, CustomStringConvertible {
    public var architecture: String
    public var os: String
    public var variant: String?

    public init(architecture: String, os: String = "linux", variant: String? = nil) {
        self.architecture = architecture
        self.os = os
        self.variant = variant
    }

    /// This machine's platform. It comes from the kernel, like the architecture by which the managers choose nodes.
    public static let host: ImagePlatform = {
        var name = utsname()
        uname(&name)
        let isARM = withUnsafeBytes(of: name.machine) { $0.starts(with: "aarch64".utf8) || $0.starts(with: "arm".utf8) }
        return isARM ? ImagePlatform(architecture: "arm64", variant: "v8") : ImagePlatform(architecture: "amd64")
    }()

    public var description: String { "\(os)/\(architecture)" + (variant.map { "/" + $0 } ?? "") }

    /// Whether the platforms match. A variant omitted on either side matches any.
    func runs(_ other: ImagePlatform) -> Bool {
        os == other.os && architecture == other.architecture
            && (variant == nil || other.variant == nil || variant == other.variant)
    }

    func canRun(_ other: ImagePlatform) -> Bool { runs(other) || runsIn32Bits(other) }

    /// Whether `other` is the 32-bit counterpart of this platform. Its images run here too, and managers schedule tasks
    /// accordingly.
    func runsIn32Bits(_ other: ImagePlatform) -> Bool {
        os == other.os && ["amd64": "386", "arm64": "arm"][architecture] == other.architecture
    }
}

/// Points at a blob: what it is, its digest, its size (OCI image spec, descriptor).
public struct ContentDescriptor: Codable, Hashable, Sendable {
    public var mediaType: String
    public var digest: ContentDigest
    public var size: Int64
    public var platform: ImagePlatform?
    public var annotations: [String: String]?

    public init(mediaType: String, digest: ContentDigest, size: Int64) {
        self.mediaType = mediaType
        self.digest = digest
        self.size = size
    }
}

extension ContentDescriptor {
    /// A platform without an architecture or a system counts as none.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        mediaType = try container.decode(String.self, forKey: .mediaType)
        digest = try container.decode(ContentDigest.self, forKey: .digest)
        size = try container.decode(Int64.self, forKey: .size)
        platform = try container.decodeIfPresent(StatedPlatform.self, forKey: .platform)?.complete
        annotations = try container.decodeIfPresent([String: String].self, forKey: .annotations)
    }
}

private struct StatedPlatform: Decodable {
    var architecture: String?
    var os: String?
    var variant: String?

    var complete: ImagePlatform? {
        guard let architecture, let os, !architecture.isEmpty, !os.isEmpty else { return nil }
        return ImagePlatform(architecture: architecture, os: os, variant: variant)
    }
}

/// An entry of an index. One with another kind of digest cannot be fetched, and must not keep the others from use.
public struct IndexEntry: Decodable, Sendable {
    /// Nil if the digest's algorithm is not sha256.
    public let descriptor: ContentDescriptor?
    let platform: ImagePlatform?

    private struct Head: Decodable {
        var digest: String
        var platform: StatedPlatform?
    }

    public init(from decoder: any Decoder) throws {
        let head = try Head(from: decoder)
        let isOtherKind: Bool = head.digest.contains(":") && !head.digest.hasPrefix("sha256:")
        descriptor = isOtherKind ? nil : try ContentDescriptor(from: decoder)
        platform = head.platform?.complete
    }
}

/// An image for one platform: its configuration and its layers, lowest first.
struct ImageManifest: Codable, Hashable, Sendable {
    var schemaVersion: Int
    var mediaType: String?
    var config: ContentDescriptor
    var layers: [ContentDescriptor]
}

extension ImageManifest {
    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        schemaVersion = try container.decode(Int.self, forKey: .schemaVersion)
        mediaType = try container.decodeIfPresent(String.self, forKey: .mediaType)
        config = try container.decode(ContentDescriptor.self, forKey: .config)
        // Docker writes null for an empty list.
        layers = try container.decode([ContentDescriptor]?.self, forKey: .layers) ?? []
    }
}

/// An OCI index or Docker manifest list.
struct ManifestList: Codable, Hashable, Sendable {
    var schemaVersion: Int
    var mediaType: String?
    var manifests: [ContentDescriptor]
    /// The platforms of the entries that were left out for their digests.
    var unsupported: [ImagePlatform] = []

    private enum CodingKeys: CodingKey {
        case schemaVersion, mediaType, manifests
    }

    /// The entries that this platform can run, best first. Attestations have the platform `unknown/unknown`. A nested
    /// index among them may have no image for the platform.
    func candidates(for platform: ImagePlatform) -> [ContentDescriptor] {
        let images = manifests.filter { !MediaType.isIndex($0.mediaType) }
        let runnable = images.filter { $0.platform.map(platform.runs) ?? false }
        // As Docker does, take amd64/v1 before v2 to v4, which need instructions that a node's processor may lack.
        let plainest = runnable.min { $0.platform?.variant ?? "v1" < $1.platform?.variant ?? "v1" }
        let usual = platform.architecture == "amd64" ? plainest : runnable.first
        if let fitting = images.first(where: { $0.platform == platform }) ?? usual { return [fitting] }
        let indexes = manifests.filter { MediaType.isIndex($0.mediaType) && $0.platform.map(platform.runs) ?? true }
        // The newest variant, such as arm/v7 before arm/v5. An image without one is for v7.
        let narrow = images.filter { $0.platform.map(platform.runsIn32Bits) ?? false }
            .min { $0.platform?.variant ?? "v7" > $1.platform?.variant ?? "v7" }
        let other = narrow ?? images.first { $0.platform == nil }
        return indexes + [other].compactMap { $0 }
    }

    /// Finds the platform's image, searching nested indexes too.
    ///
    /// - Parameter read: loads a manifest, and returns it with the value that the caller wants for it.
    func image<Result>(
        for platform: ImagePlatform, depth: Int = 1,
        _ read: (ContentDescriptor) async throws -> (document: ManifestDocument, result: Result)
    ) async throws -> Result? {
        guard depth <= ImageStoreLimits.maximumIndexDepth else {
            throw Failure(
                .resourceExhausted, "its index has more than \(ImageStoreLimits.maximumIndexDepth) others in each other"
            )
        }
        for candidate in candidates(for: platform) {
            let (document, result) = try await read(candidate)
            guard case .list(let inner, _) = document else { return result }
            if let found = try await inner.image(for: platform, depth: depth + 1, read) { return found }
        }
        return nil
    }

    /// The single image of the index, for any platform. Ignores signatures and the like, whose platform is unknown.
    var onlyImage: ContentDescriptor? {
        let images = manifests.filter { $0.platform?.os != "unknown" }
        return images.count == 1 && unsupported.isEmpty ? images[0] : nil
    }

    var platforms: String {
        let others: [String] = unsupported.map { "\($0) (with a digest other than sha256, which is not supported)" }
        let all: [String] = manifests.compactMap { $0.platform?.description } + others
        return all.filter { !$0.hasPrefix("unknown") }.joined(separator: ", ")
    }
}

extension ManifestList {
    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        schemaVersion = try container.decode(Int.self, forKey: .schemaVersion)
        mediaType = try container.decodeIfPresent(String.self, forKey: .mediaType)
        let entries = try container.decode([IndexEntry].self, forKey: .manifests)
        manifests = entries.compactMap(\.descriptor)
        unsupported = entries.filter { $0.descriptor == nil }.compactMap(\.platform)
    }
}

/// A manifest as a registry or an archive holds it.
enum ManifestDocument: Hashable, Sendable {
    case image(ImageManifest, mediaType: String)
    case list(ManifestList, mediaType: String)

    private struct Probe: Decodable {
        var schemaVersion: Int?
        var mediaType: String?
        var manifests: [IndexEntry]?
        var config: ContentDescriptor?
    }

    /// Decodes and validates a manifest. The registry's `contentType` is used only if the document declares no media
    /// type.
    static func decode(_ bytes: [UInt8], contentType: String?) throws(Failure) -> ManifestDocument {
        do {
            let decoder = JSONDecoder()
            let data = Data(bytes)
            let probe = try decoder.decode(Probe.self, from: data)
            if probe.schemaVersion == 1 || contentType == MediaType.dockerSchema1 {
                throw Failure(
                    .unimplemented,
                    "the manifest is of Docker's schema 1, which is no longer supported: push the image again")
            }
            let declared = probe.mediaType ?? contentType.flatMap { MediaType.manifests.contains($0) ? $0 : nil }
            if probe.manifests != nil, probe.config == nil, declared.map(MediaType.isIndex) ?? true {
                let list = try decoder.decode(ManifestList.self, from: data)
                guard probe.manifests?.count ?? 0 <= ImageStoreLimits.maximumManifestsPerIndex else {
                    throw Failure(
                        .resourceExhausted,
                        "the index lists more than \(ImageStoreLimits.maximumManifestsPerIndex) manifests")
                }
                return .list(list, mediaType: declared ?? MediaType.ociIndex)
            }
            // OCI 1.1: one document must not be both, or two readers would see two images.
            guard probe.manifests == nil, !(declared.map(MediaType.isIndex) ?? false) else {
                throw Failure(
                    .invalidArgument, "the manifest's content does not fit its media type \(declared ?? "(none)")")
            }
            let manifest = try decoder.decode(ImageManifest.self, from: data)
            try check(manifest)
            return .image(manifest, mediaType: declared ?? MediaType.ociManifest)
        } catch let failure as Failure {
            throw failure
        } catch {
            throw Failure(.invalidArgument, "the manifest cannot be read", cause: DecodeProblem(error))
        }
    }

    private static func check(_ manifest: ImageManifest) throws(Failure) {
        guard manifest.layers.count <= ImageStoreLimits.maximumLayersPerImage else {
            throw Failure(
                .resourceExhausted,
                "the image has \(manifest.layers.count) layers, the limit is \(ImageStoreLimits.maximumLayersPerImage)")
        }
        guard (0...Int64(ImageStoreLimits.maximumConfigBytes)).contains(manifest.config.size) else {
            throw Failure(.resourceExhausted, "the image's configuration is said to have \(manifest.config.size) bytes")
        }
        for layer in manifest.layers {
            guard MediaType.isLayer(layer.mediaType) else {
                throw Failure(
                    .unimplemented, "a layer has the media type \(layer.mediaType): this is not a container image")
            }
            guard (0...ImageStoreLimits.maximumBlobBytes).contains(layer.size) else {
                throw Failure(.resourceExhausted, "layer \(layer.digest) is said to have \(layer.size) bytes")
            }
        }
    }
}

/// A one-line description of a decoding error, with its location.
struct DecodeProblem: Error, CustomStringConvertible {
    let description: String

    init(_ error: any Error) {
        func at(_ context: DecodingError.Context) -> String {
            let path = context.codingPath.map { $0.intValue.map { "[\($0)]" } ?? $0.stringValue }.joined(separator: ".")
            return path.isEmpty ? "" : " at \(path)"
        }
        description =
            switch error {
            case DecodingError.keyNotFound(let key, let context): "\(key.stringValue) is missing\(at(context))"
            case DecodingError.typeMismatch(_, let context):
                "unexpected type\(at(context)): \(context.debugDescription)"
            case DecodingError.valueNotFound(_, let context): "unexpected null\(at(context))"
            case DecodingError.dataCorrupted(let context): context.debugDescription + at(context)
            default: "\(error)"
            }
    }
}

/// JSON with sorted keys, so the same value always has the same digest.
func canonicalJSON(_ value: some Encodable) throws -> [UInt8] {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    return [UInt8](try encoder.encode(value))
}
