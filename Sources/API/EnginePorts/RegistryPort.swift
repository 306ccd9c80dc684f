public import NIOCore

/// This node's storage for the cluster's registry: blobs and manifests by digest, `sha256:…`. Every method throws
/// ``Failure``.
public protocol RegistryPort: Sendable {
    /// The `HOST:PORT` of each known manager.
    func managers() async -> [String]
    /// The size of a blob; nil if this node does not have it. Asking protects the blob from being collected for a
    /// while, because the client may push a manifest that needs it.
    func size(ofBlob digest: String) async throws -> Int64?
    /// Reads a blob from `offset` to its end.
    func read(_ digest: String, at offset: Int64) async throws -> ArchiveBody
    func beginBlob() async throws -> any BlobReceiver
    /// - Returns: false if the blob is still referenced.
    func removeBlob(_ digest: String) async throws -> Bool

    /// nil if the repository has no manifest with this digest.
    ///
    /// - Parameter isListed: the cluster state lists the manifest, so it may be fetched from another manager.
    func manifest(_ digest: String, of repository: String, isListed: Bool) async throws -> StoredManifest?
    /// - Parameter parts: the digests that the manifest references, all of which must be on this node.
    func addManifest(_ manifest: StoredManifest, parts: [String], to repository: String) async throws
    func removeManifest(_ digest: String, of repository: String) async throws

    /// Announces a push, and waits until another manager has a copy.
    ///
    /// - Parameter name: the image's name in the cluster state.
    /// - Returns: false on timeout, or if no other manager has room for it.
    func share(_ name: String, digest: String, within time: Duration) async throws -> Bool
    /// Removes content that the managers need not keep. The freed space is not reported, because no size shown to users
    /// includes this compressed content.
    ///
    /// - Parameter all: also earlier pushes that still have a name.
    func prune(all: Bool) async throws
}

/// Writes an uploaded blob to disk in chunks. An unfinished blob is deleted when the receiver is released.
public protocol BlobReceiver: Sendable {
    func append(_ bytes: ByteBuffer) async throws
    /// - Throws: ``Failure`` `dataLoss` on a digest mismatch.
    func finish(expecting digest: String) async throws
}

/// A manifest as it was pushed.
public struct StoredManifest: Hashable, Sendable {
    public var bytes: [UInt8]
    public var mediaType: String

    public init(bytes: [UInt8], mediaType: String) {
        self.bytes = bytes
        self.mediaType = mediaType
    }
}
