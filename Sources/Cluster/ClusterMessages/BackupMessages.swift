public import ClusterModel
public import Primitives

/// Asks a node to make a snapshot's files the data of a volume.
public struct RestoreOrder: Hashable, Sendable {
    public var volume: String
    public var repository: BackupRepository
    /// restic's id.
    public var snapshot: String
    /// The size of the snapshot's files.
    public var bytes: UInt64
    /// Used unless the node has the volume, which then keeps its labels.
    public var labels: [String: String]
    /// The volume's node is lost. If this node has a copy of the volume, it keeps that aside.
    public var replacesCopy = false
    /// The slot that is to find the volume, as in ``NodeVolume/usedBy``; empty keeps the present one.
    public var usedBy = ""
    public var action = RestoreAction.whole
    /// As in ``StackRestore/Item``.
    public var source = ""
    public var aside = ""

    public init(
        volume: String, repository: BackupRepository, snapshot: String, bytes: UInt64, labels: [String: String]
    ) {
        self.volume = volume
        self.repository = repository
        self.snapshot = snapshot
        self.bytes = bytes
        self.labels = labels
    }
}

extension RestoreOrder: StructMessage {
    public static let blank = RestoreOrder(volume: "", repository: .blank, snapshot: "", bytes: 0, labels: [:])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "volume", &volume)
        try coder.field(2, "repository", &repository)
        try coder.field(3, "snapshot", &snapshot)
        try coder.field(4, "bytes", &bytes)
        try coder.map(5, "labels", &labels)
        try coder.field(6, "replaces_copy", &replacesCopy)
        try coder.field(7, "used_by", &usedBy)
        try coder.field(8, "action", &action)
        try coder.field(9, "source", &source)
        try coder.field(10, "aside", &aside)
    }
}

/// The progress of a backup or a restore. Only the last message has a `snapshot`, and the fields after it.
public struct BackupProgress: Hashable, Sendable {
    /// The present step, in words for the user.
    public var step: String
    public var doneBytes: UInt64
    public var totalBytes: UInt64
    public var snapshot = ""
    /// Files may have changed while they were read.
    public var isLive = false
    /// The new name of the volume that a restore has replaced; empty if there was none.
    public var keptAs = ""
    public var warning = ""
    /// The other volumes that were backed up at the same moment.
    public var companions: [String] = []
    /// Why the new backup cannot be read back; empty unless the repository is damaged.
    public var damage = ""

    public init(_ step: String = "", doneBytes: UInt64 = 0, totalBytes: UInt64 = 0) {
        self.step = step
        self.doneBytes = doneBytes
        self.totalBytes = totalBytes
    }
}

extension BackupProgress: StructMessage {
    public static let blank = BackupProgress()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "step", &step)
        try coder.field(2, "done_bytes", &doneBytes)
        try coder.field(3, "total_bytes", &totalBytes)
        try coder.field(4, "snapshot", &snapshot)
        try coder.field(5, "is_live", &isLive)
        try coder.field(6, "kept_as", &keptAs)
        try coder.field(7, "warning", &warning)
        try coder.list(8, "companions", &companions)
        try coder.field(9, "damage", &damage)
    }
}
