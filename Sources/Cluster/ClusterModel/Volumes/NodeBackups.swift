public import Primitives

/// A node's report about backups that have no bearing on placement. ``NodeVolume/backup`` makes a volume protected.
public struct NodeBackups: Hashable, Sendable {
    public struct Entry: Hashable, Sendable {
        /// A volume's name, or a folder's path.
        public var name: String
        public var status: BackupStatus

        public init(name: String, status: BackupStatus) { (self.name, self.status) = (name, status) }
    }

    /// The backups for the recovery kit, sorted by name.
    public var kit: [Entry] = []
    /// The sorted names of the repositories that are in one file system with data that the node backs up to them.
    public var localRepositories: [String] = []

    public init() {}

    public var bounded: NodeBackups {
        var report = NodeBackups()
        report.localRepositories = Array(localRepositories.prefix(ModelLimits.repositories))
        report.kit = kit.prefix(ModelLimits.volumesPerNode).map {
            var entry = $0
            entry.status.quotingFault = entry.status.quotingFault.cut(to: ModelLimits.volumeFaultBytes)
            entry.status.keepFault = entry.status.keepFault.cut(to: ModelLimits.volumeFaultBytes)
            return entry
        }
        return report
    }
}

extension NodeBackups: StructMessage {
    public static let blank = NodeBackups()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "kit", &kit)
        try coder.list(2, "local_repositories", &localRepositories)
    }
}

extension NodeBackups.Entry: StructMessage {
    public static let blank = NodeBackups.Entry(name: "", status: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "status", &status)
    }
}

/// A node's forecast for the backup of a volume or folder. Never stored.
public struct BackupEstimate: Hashable, Sendable {
    public var name: String
    public var bytes: UInt64 = 0
    /// The expected freeze of its containers; 0 if none runs.
    public var pauseMilliseconds: UInt64 = 0

    public init(name: String) { self.name = name }
}

extension BackupEstimate: StructMessage {
    public static let blank = BackupEstimate(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "bytes", &bytes)
        try coder.field(3, "pause_milliseconds", &pauseMilliseconds)
    }
}

extension Node {
    public func kitBackup(of name: String) -> BackupStatus? {
        description?.backups?.kit.first { $0.name == name }?.status
    }
}

extension ServiceSpec {
    /// A service label: the targets of the mounts that a recovery kit leaves out, separated by colons; `*` for all.
    public static let kitSkipLabel = OwnLabel.kitSkip.name

    public var kitSkips: Set<String> {
        get {
            Set((labels[Self.kitSkipLabel] ?? "").split(separator: ":").map { $0 == "*" ? "*" : String($0).plainPath })
        }
        set { labels[Self.kitSkipLabel] = newValue.isEmpty ? nil : newValue.sorted().joined(separator: ":") }
    }
}
