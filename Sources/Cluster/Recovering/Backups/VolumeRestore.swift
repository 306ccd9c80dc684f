public import ClusterModel

/// A restore that a node is to perform.
public struct VolumeRestore: Sendable {
    public var backup: StoredBackup
    public var repository: BackupRepository
    public var bytes: UInt64
    /// The node, name and labels of the restored volume.
    public var node: Node
    public var name: String
    public var labels: [String: String]
    /// The volume's node is lost, so a copy on the chosen node is kept aside.
    public var replacesCopy: Bool
    /// The slot that is to find the volume; empty keeps the present one.
    public var usedBy = ""
}
