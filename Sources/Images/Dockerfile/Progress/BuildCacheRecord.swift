public import Primitives

/// Describes one entry of the build cache: a step or a cache mount.
public struct BuildCacheRecord: Hashable, Sendable {
    public enum Kind: String, Hashable, Sendable {
        /// The raw values are Docker's.
        case step = "regular"
        case mount = "exec.cachemount"
    }

    public var id: String
    public var kind: Kind
    /// The instruction, or a description of the mount.
    public var text: String
    /// Total file size, counted as for images.
    public var sizeBytes: Int64
    public var created: Timestamp
    public var lastUsed: Timestamp
    public var uses: Int
    /// A build is currently using the entry.
    public var isInUse: Bool
    /// An image has the same layer, so removing the entry does not free it.
    public var isShared: Bool

    public init(
        id: String, kind: Kind, text: String, sizeBytes: Int64, created: Timestamp, lastUsed: Timestamp, uses: Int,
        isInUse: Bool, isShared: Bool
    ) {
        self.id = id
        self.kind = kind
        self.text = text
        self.sizeBytes = sizeBytes
        self.created = created
        self.lastUsed = lastUsed
        self.uses = uses
        self.isInUse = isInUse
        self.isShared = isShared
    }
}
