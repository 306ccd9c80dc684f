public import Primitives

/// A volume or a bind's folder that a recovery has yet to bring back. Its tasks wait until then.
public struct LostData: Hashable, Sendable {
    /// A volume's name, or a folder's absolute path.
    public var name = ""
    /// The lost node that had it.
    public var node = NodeID(value: 0)
    public var hostname = ""
    /// The names of the services that used it there.
    public var services: [String] = []
    /// As ``NodeVolume/usedBy``.
    public var usedBy = ""
    public var repository = ""
    public var snapshot = ""
    public var savedAt = Timestamp.zero
    public var bytes: UInt64 = 0
    /// The volume's labels.
    public var labels: [String: String] = [:]
    /// Only a node with its host name gets it.
    public var isReserved = false
    /// Another node's data of this name is back, so only the task that used this one waits.
    public var isNamesakeBack = false
    /// Why the last download failed; empty if none has.
    public var fault = ""

    public init() {}

    public var isFolder: Bool { name.hasPrefix("/") }
    /// `HOST/VOLUME` or `HOST/PATH`.
    public var title: String { hostname + (isFolder ? "" : "/") + name }
}

extension LostData: StructMessage {
    public static let blank = LostData()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "node_id", &node)
        try coder.field(3, "hostname", &hostname)
        try coder.list(4, "services", &services)
        try coder.field(5, "used_by", &usedBy)
        try coder.field(6, "repository", &repository)
        try coder.field(7, "snapshot", &snapshot)
        try coder.field(8, "saved_at", &savedAt)
        try coder.field(9, "bytes", &bytes)
        try coder.map(10, "labels", &labels)
        try coder.field(11, "is_reserved", &isReserved)
        try coder.field(12, "is_namesake_back", &isNamesakeBack)
        try coder.field(13, "fault", &fault)
    }
}

/// A machine that a recovery has declared lost. A node that joins under its host name gets its labels.
public struct LostMachine: Hashable, Sendable {
    public var hostname: String
    public var spec: NodeSpec

    public init(hostname: String, spec: NodeSpec) { (self.hostname, self.spec) = (hostname, spec) }
}

extension LostMachine: StructMessage {
    public static let blank = LostMachine(hostname: "", spec: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "hostname", &hostname)
        try coder.field(2, "spec", &spec)
    }
}
