public import Primitives

/// The facts about a volume that change too often to be stored, and that a manager asks its node for.
public struct VolumeReading: Hashable, Sendable {
    public var name: String
    /// The disk space it takes; nil if it was not measured, or is not a directory of the node.
    public var bytes: UInt64?
    /// The names of the tasks and containers that use it now.
    public var users: [String]
    /// On the source of a move: the bytes of all its volumes that the present pass has read, and their total.
    public var copiedBytes: UInt64
    public var totalBytes: UInt64

    public init(
        name: String, bytes: UInt64? = nil, users: [String] = [], copiedBytes: UInt64 = 0, totalBytes: UInt64 = 0
    ) {
        self.name = name
        self.bytes = bytes
        self.users = users
        self.copiedBytes = copiedBytes
        self.totalBytes = totalBytes
    }
}

extension VolumeReading: StructMessage {
    public static let blank = VolumeReading(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "bytes", &bytes)
        try coder.list(3, "users", &users)
        try coder.field(4, "copied_bytes", &copiedBytes)
        try coder.field(5, "total_bytes", &totalBytes)
    }
}
