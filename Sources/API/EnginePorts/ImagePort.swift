public import ClusterModel
package import DockerSchema
public import NIOCore
public import Primitives

/// An upload, in chunks as they arrive.
public typealias UploadBody = any AsyncSequence<ByteBuffer, any Error> & Sendable

/// This node's image store and registry client. Every method throws ``Failure``.
public protocol ImagePort: Sendable {
    func list() async throws -> [ImageRecord]
    /// Finds an image by name, digest reference, or id (or id prefix), in this order.
    ///
    /// - Parameter platform: nil for any.
    /// - Throws: ``Failure`` `notFound`, also if the image is for another platform.
    func inspect(_ name: String, platform: APIImagePlatform?) async throws -> ImageRecord
    func pull(_ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void) async throws
    func push(_ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void) async throws
    /// Lets the cluster's nodes pull an image from this node instead of from a registry.
    ///
    /// - Parameter digest: the manifest digest, which the cluster state already lists for the image.
    func share(_ name: String, digest: String) async throws
    /// Throws if `name` is neither a valid image reference nor an image on this node.
    func check(_ name: String) async throws
    /// Waits until another manager has a copy of an image after ``share(_:digest:)``.
    ///
    /// - Returns: false on timeout. Nodes can pull the image regardless.
    /// - Throws: ``Failure`` with code `resourceExhausted` if no other manager has room for it.
    func waitForCopy(of digest: String) async throws -> Bool
    /// Creates a single-layer image from a tar archive, plain or compressed.
    ///
    /// - Returns: the image's id.
    func importRootfs(_ source: ImportSource, _ request: ImportRequest) async throws -> String
    /// Reads a `docker save` or OCI archive.
    ///
    /// - Returns: the names of the loaded images, or the ids of those without a name.
    func load(_ body: UploadBody, platform: APIImagePlatform?) async throws -> [String]
    /// Creates an archive in the format of `docker save`.
    func save(_ names: [String], platform: APIImagePlatform?) async throws -> ArchiveBody
    /// Saves one image under the given names, which apply only in the archive.
    func save(_ image: String, as names: [String]) async throws -> ArchiveBody
    func remove(_ name: String, platform: APIImagePlatform?, force: Bool) async throws -> [APIImageRemoval]
    /// Removes the candidates that neither a container nor the cluster needs.
    ///
    /// - Parameter all: also those that have a name, here or in the cluster's registry.
    func prune(_ candidates: [ImageRecord], all: Bool) async throws -> [APIImageRemoval]
    /// The ids of the images that a prune of all would leave. If the task is cancelled, the cluster counts as silent.
    func survivorsOfPrune() async throws -> Set<String>
    /// Emits the event for a prune of unused images.
    func notePrune(reclaimedBytes: Int64) async
    func tag(_ name: String, as reference: String) async throws
    /// The unpacked size of each image, by id.
    func unpackedBytes() async throws -> [String: Int64]
    /// Digests of the uncompressed layers in the build cache. They are kept even if no image uses them.
    func layersOfCache() async throws -> Set<String>
    /// The files of each layer, as lines of text (Protocols/protocols.md, "An image's files").
    func files(of name: String, platform: APIImagePlatform?) async throws -> ArchiveBody
    /// The manifest or manifest list, as the registry serves it.
    func manifest(of reference: String, credentials: APICredentials?) async throws -> [UInt8]
    /// Checks the credentials with the registry at `serverAddress`. Throws `unauthenticated` if it rejects them.
    func authenticate(_ credentials: APICredentials) async throws
    /// Resolves the name at its registry, without the manifest's media type and size.
    func resolveDigest(_ reference: String, credentials: APICredentials?) async throws -> ResolvedImage
    /// Like `resolveDigest`, but includes the media type and size.
    func describe(_ reference: String, credentials: APICredentials?) async throws -> ResolvedImage
}

extension ImagePort {
    public func inspect(_ name: String) async throws -> ImageRecord { try await inspect(name, platform: nil) }
}

/// The parameters of a pull or push.
public struct ImageTransfer: Hashable, Sendable {
    public var reference: String
    /// Transfer all tags of the reference's repository.
    public var hasAllTags: Bool
    /// nil for this machine's platform.
    public var platform: APIImagePlatform?
    public var credentials: APICredentials?

    public init(
        reference: String, hasAllTags: Bool = false, platform: APIImagePlatform? = nil,
        credentials: APICredentials? = nil
    ) {
        self.reference = reference
        self.hasAllTags = hasAllTags
        self.platform = platform
        self.credentials = credentials
    }
}

public enum ImportSource: Sendable {
    case body(UploadBody)
    /// The node downloads the archive.
    case url(String)
}

public struct ImportRequest: Hashable, Sendable {
    /// Empty for an image without a name.
    public var reference: String
    /// Dockerfile instructions.
    public var changes: [String] = []
    public var message = ""
    /// nil for this machine's platform.
    public var platform: APIImagePlatform?

    package init(reference: String, changes: [String] = [], message: String = "", platform: APIImagePlatform? = nil) {
        self.reference = reference
        self.changes = changes
        self.message = message
        self.platform = platform
    }
}

/// The descriptor of an image's manifest.
public struct ManifestRecord: Hashable, Sendable {
    public var digest: String
    public var mediaType: String
    public var sizeBytes: Int64

    public init(digest: String, mediaType: String, sizeBytes: Int64) {
        self.digest = digest
        self.mediaType = mediaType
        self.sizeBytes = sizeBytes
    }
}

public struct ImageRecord: Hashable, Sendable {
    /// `sha256:…` of the configuration.
    public var id: String
    public var tags: [String]
    /// `NAME@sha256:…`.
    public var digests: [String]
    public var created: Timestamp
    /// When this node stored the image.
    public var stored = Timestamp.zero
    /// Total size of the files in the image's layers.
    public var sizeBytes: Int64
    /// The compressed size, as stored in registries.
    public var contentBytes: Int64
    /// As Go spells it: `amd64`.
    public var architecture: String
    public var os: String
    public var variant: String?
    public var manifest: ManifestRecord?
    public var labels: [String: String]
    public var environment: [String]
    public var entrypoint: [String]
    public var command: [String]
    public var workingDirectory: String
    public var user: String
    public var stopSignal: String
    public var healthcheck: Healthcheck?
    /// Each like `80/tcp`.
    public var exposedPorts: [String]
    public var volumes: [String]
    /// The shell for Dockerfile commands in shell form; empty means `/bin/sh -c`.
    public var shell: [String]
    /// The `ONBUILD` instructions.
    public var triggers: [String]
    /// Digests of the uncompressed layers, lowest first.
    public var layers: [String]
    /// The size of each layer's files, in the same order.
    public var layerSizes: [Int64]
    /// The image was built or loaded on this node, and pushed neither to a registry nor to the cluster.
    public var isUnpushed: Bool
    public var author: String
    /// The build history, oldest step first.
    public var history: [ImageStep]

    public init(
        id: String, tags: [String], digests: [String] = [], created: Timestamp = .zero, sizeBytes: Int64 = 0,
        architecture: String = "amd64", os: String = "linux"
    ) {
        self.id = id
        self.tags = tags
        self.digests = digests
        self.created = created
        self.sizeBytes = sizeBytes
        contentBytes = sizeBytes
        self.architecture = architecture
        self.os = os
        labels = [:]
        environment = []
        entrypoint = []
        command = []
        workingDirectory = ""
        user = ""
        stopSignal = ""
        healthcheck = nil
        exposedPorts = []
        volumes = []
        shell = []
        triggers = []
        layers = []
        layerSizes = []
        isUnpushed = false
        author = ""
        history = []
    }
}

public struct APIImageProgress: Hashable, Sendable {
    /// The layer, or empty for the whole image.
    public var id: String
    public var status: String
    public var currentBytes: Int64?
    public var totalBytes: Int64?
    /// Clients tell a layer's lines from others by `progressDetail`, which may be empty.
    public var isOfLayer = false
    package var pushed: Docker.PushResult?

    /// The last line of a push.
    public init(pushedTag tag: String, digest: String, sizeBytes: Int64) {
        self.init(status: "\(tag): digest: \(digest) size: \(sizeBytes)")
        pushed = Docker.PushResult(Tag: tag, Digest: digest, Size: sizeBytes)
    }

    public init(id: String = "", status: String, currentBytes: Int64? = nil, totalBytes: Int64? = nil) {
        self.id = id
        self.status = status
        self.currentBytes = currentBytes
        self.totalBytes = totalBytes
    }
}

public enum APIImageRemoval: Hashable, Sendable {
    case untagged(String)
    case deleted(String)
}

public struct ResolvedImage: Hashable, Sendable {
    /// `sha256:…` of the manifest or manifest list.
    public var digest: String
    public var mediaType: String
    public var sizeBytes: Int64
    public var platforms: [APIImagePlatform]

    public init(
        digest: String, mediaType: String = "application/vnd.oci.image.manifest.v1+json", sizeBytes: Int64 = 0,
        platforms: [APIImagePlatform] = []
    ) {
        self.digest = digest
        self.mediaType = mediaType
        self.sizeBytes = sizeBytes
        self.platforms = platforms
    }
}

public struct APIImagePlatform: Hashable, Sendable {
    /// As Go spells it: `amd64`.
    public var architecture: String
    public var os: String
    /// Such as `v7` for `arm`; nil for any.
    public var variant: String?

    public init(architecture: String, os: String = "linux", variant: String? = nil) {
        self.architecture = architecture
        self.os = os
        self.variant = variant
    }
}

/// The content of the `X-Registry-Auth` header.
public struct APICredentials: Hashable, Sendable {
    public var username: String
    public var password: String
    public var serverAddress: String
    public var identityToken: String
    public var registryToken: String

    public init(
        username: String = "", password: String = "", serverAddress: String = "", identityToken: String = "",
        registryToken: String = ""
    ) {
        self.username = username
        self.password = password
        self.serverAddress = serverAddress
        self.identityToken = identityToken
        self.registryToken = registryToken
    }
}
