public import Primitives

/// The data that another incarnation of the cluster has backed up, and that this one has not got back yet.
public struct AwaitedData: Hashable, Sendable {
    public struct Volume: Hashable, Sendable {
        /// A volume's name, or a bind's path.
        public var name: String
        /// The number of nodes that had data of their own under the name; 0 once all of it is back.
        public var nodes: UInt32
        /// A deployment has found it by the labels of a mount. Services that do not back it up may create it.
        public var needsLabels = false
        /// When a node first had the name again.
        public var backAt: Timestamp?

        public init(name: String, nodes: Int = 1) { (self.name, self.nodes) = (name, UInt32(clamping: nodes)) }
    }

    /// A service label: `true` or `false` says whether its tasks wait for the backups of another cluster.
    public static let label = OwnLabel.awaitBackups.name
    public static let volumeLimit = 2000

    public var volumes: [Volume] = []
    /// Set from a restore until a deployment has listed the kit's backups, which may be younger than the state.
    public var isKitUnread = false

    public init() {}

    public subscript(name: String) -> Volume? { volumes.first { $0.name == name } }

    /// - Returns: the names beyond the limit.
    public mutating func add(_ found: [Volume]) -> [String] {
        var known = Set(volumes.map(\.name))
        let all = volumes + found.filter { known.insert($0.name).inserted }
        volumes = Array(all.prefix(Self.volumeLimit))
        return all.dropFirst(Self.volumeLimit).map(\.name)
    }
}

extension AwaitedData: StructMessage {
    public static let blank = AwaitedData()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "volumes", &volumes)
        try coder.field(2, "is_kit_unread", &isKitUnread)
    }
}

extension AwaitedData.Volume: StructMessage {
    public static let blank = AwaitedData.Volume(name: "", nodes: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "nodes", &nodes)
        try coder.field(3, "needs_labels", &needsLabels)
        try coder.field(4, "back_at", &backAt)
    }
}

extension Cluster {
    /// Tells this cluster's backups from those of other clusters, and from its own before a restore.
    public var incarnation: String { "\(id).\(String(lineage, radix: 36))" }
}
