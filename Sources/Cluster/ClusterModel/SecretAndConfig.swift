public import Primitives

/// Data that a container gets as an in-memory file, and that no API returns.
public struct Secret: Hashable, Sendable {
    public var id: SecretID
    public var meta: Meta
    public var name: String
    public var labels: [String: String]
    public var data: [UInt8]
    /// Whether placeholders are expanded for each task; see ``PayloadTemplate``.
    public var isTemplate: Bool

    public init(
        id: SecretID, meta: Meta = Meta(), name: String, labels: [String: String] = [:], data: [UInt8],
        isTemplate: Bool = false
    ) {
        self.id = id
        self.meta = meta
        self.name = name
        self.labels = labels
        self.data = data
        self.isTemplate = isTemplate
    }
}

extension Secret: StructMessage {
    public static let blank = Secret(id: SecretID(value: 0), name: "", data: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "name", &name)
        try coder.map(4, "labels", &labels)
        try coder.field(5, "data", &data)
        try coder.field(6, "is_template", &isTemplate)
    }
}

/// Data that a container gets as a file.
public struct Config: Hashable, Sendable {
    public var id: ConfigID
    public var meta: Meta
    public var name: String
    public var labels: [String: String]
    public var data: [UInt8]
    /// Whether placeholders are expanded for each task; see ``PayloadTemplate``.
    public var isTemplate: Bool

    public init(
        id: ConfigID, meta: Meta = Meta(), name: String, labels: [String: String] = [:], data: [UInt8],
        isTemplate: Bool = false
    ) {
        self.id = id
        self.meta = meta
        self.name = name
        self.labels = labels
        self.data = data
        self.isTemplate = isTemplate
    }
}

extension Config: StructMessage {
    public static let blank = Config(id: ConfigID(value: 0), name: "", data: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "name", &name)
        try coder.map(4, "labels", &labels)
        try coder.field(5, "data", &data)
        try coder.field(6, "is_template", &isTemplate)
    }
}
