public import ClusterMessages
public import ClusterModel
import GRPCCore

// From a manager to a volume's node. The node abandons the work when the call ends.
extension NodeCalls {
    public static let backUpVolume = NodeCall<BackupOrder, BackupProgress>("Volumes", "Backup", .serverStreaming)
    public static let restoreVolume = NodeCall<RestoreOrder, BackupProgress>("Volumes", "Restore", .serverStreaming)
}
