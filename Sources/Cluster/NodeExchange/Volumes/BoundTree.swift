public import ClusterModel
public import Primitives

/// The content of a bound file or small folder, which is sealed with a kit's state.
public struct BoundTree: Hashable, Sendable {
    public struct Entry: Hashable, Sendable {
        /// The path below the source, with a leading slash; empty for the source itself.
        public var path = ""
        /// With the file's type.
        public var mode: UInt32 = 0
        public var user: UInt32 = 0
        public var group: UInt32 = 0
        /// A file's bytes, or a link's target.
        public var content: [UInt8] = []

        public init() {}
    }

    public var hostname = ""
    public var source = BoundSource.blank
    /// A folder precedes its entries.
    public var entries: [Entry] = []

    public init() {}

    /// `HOST/PATH`.
    public var title: String { hostname + source.name }
}

extension BoundTree: StructMessage {
    public static let blank = BoundTree()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "hostname", &hostname)
        try coder.field(2, "source", &source)
        try coder.list(3, "entries", &entries)
    }
}

extension BoundTree.Entry: StructMessage {
    public static let blank = BoundTree.Entry()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "path", &path)
        try coder.field(2, "mode", &mode)
        try coder.field(3, "user", &user)
        try coder.field(4, "group", &group)
        try coder.field(5, "content", &content)
    }
}
