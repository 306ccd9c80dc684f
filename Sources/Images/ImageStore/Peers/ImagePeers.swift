public import NIOCore

/// Other nodes of the cluster, which may have images that this one lacks.
public protocol ImagePeers: Sendable {
    /// Nil if the image is unknown, or the cluster cannot be queried.
    func find(_ image: ImageReference) async -> FoundImage?

    /// Reads ``ImagePeerLimits/readBytes`` bytes of a blob, or fewer at its end.
    ///
    /// - Throws: ``Failure`` `notFound` if the node does not have the blob.
    func read(_ blob: ContentDigest, at offset: Int64, from holder: ImageHolder) async throws -> ByteBuffer
}

public enum ImagePeerLimits {
    /// Size of one read from another node.
    public static let readBytes = ImageStoreLimits.peerReadBytes
}

/// The cluster's information about an image.
public struct FoundImage: Hashable, Sendable {
    /// The digest of the manifest, or of the index that a service is pinned to.
    public var digest: ContentDigest
    /// The image was pushed to the cluster, so it may not exist in any registry.
    public var isOfCluster: Bool
    /// The nodes that may have the image, tried in order.
    public var holders: [ImageHolder]
    /// The ids of this node's services that have already run the image, on any node.
    public var services: Set<String> = []

    public init(digest: ContentDigest, isOfCluster: Bool, holders: [ImageHolder]) {
        self.digest = digest
        self.isOfCluster = isOfCluster
        self.holders = holders
    }
}

/// A node that may have an image.
public struct ImageHolder: Hashable, Sendable {
    public var node: String
    /// `HOST:PORT`
    public var address: String
    /// For messages; empty if unknown.
    public var hostname: String
    /// `HOST:PORT` behind NAT, or empty.
    public var privateAddress: String

    public init(node: String, address: String, hostname: String = "", privateAddress: String = "") {
        self.hostname = hostname
        self.node = node
        self.address = address
        self.privateAddress = privateAddress
    }
}
