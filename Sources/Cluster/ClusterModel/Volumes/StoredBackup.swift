public import Primitives

/// A backup of a volume in a repository.
public struct StoredBackup: Hashable, Sendable {
    public var id: String
    public var repository: String
    public var volume: String
    public var host: String
    public var time: Timestamp
    public var isScheduled = false
    /// Files may have changed while they were read.
    public var isLive = false
    /// The volume's labels.
    public var labels: [String: String] = [:]
    /// The volume's creation time, which tells volumes without an identity apart.
    public var created: Timestamp?
    /// The lineage of a volume that is restored from it.
    public var restoredLineage: LineageID?
    /// This and the following are unknown for backups of earlier versions.
    public var identity: VolumeIdentity?
    public var node: NodeID?
    /// The size of its files.
    public var bytes: UInt64?
    /// Orders the backups of one name in one repository without a clock.
    public var sequence: UInt64?
    /// Shared by the backups that were made together.
    public var moment: String?
    /// The other volumes that were to be backed up at that moment.
    public var companions: [String] = []
    /// See ``Cluster/incarnation``; unknown before version 0.7.0.
    public var incarnation: String?
    /// A recovery kit has ordered it, and no label of a mount.
    public var isOfKit = false

    public init(id: String, repository: String, volume: String, host: String, time: Timestamp) {
        self.id = id
        self.repository = repository
        self.volume = volume
        self.host = host
        self.time = time
    }
}

extension StoredBackup {
    /// The length of a snapshot's id as restic abbreviates it.
    private static let shortIDCharacters = 8

    /// Whether the two are known to be of different volumes, whatever their names are.
    public func isUnrelated(to other: StoredBackup) -> Bool {
        if let identity, let theirs = other.identity { return identity.lineage != theirs.lineage }
        if restoredLineage != nil, restoredLineage == other.restoredLineage { return false }
        return created != nil && other.created != nil && created != other.created
    }

    public var shortID: Substring { id.prefix(Self.shortIDCharacters) }
    public var summary: String { "\(shortID) (\(host), \(time.rfc3339))" }
}
