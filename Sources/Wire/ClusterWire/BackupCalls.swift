public import ClusterMessages
public import ClusterModel
import GRPCCore
public import Primitives

// From a manager to a volume's node. The node abandons the work when the call ends.
extension NodeCalls {
    public static let backUpVolume = NodeCall<BackupOrder, BackupProgress>("Volumes", "Backup", .serverStreaming)
    public static let estimateBackups = NodeCall<ListMessage<BackupEstimate>, ListMessage<BackupEstimate>>(
        "Volumes", "Estimate", .unary)
    public static let restoreVolume = NodeCall<RestoreOrder, BackupProgress>("Volumes", "Restore", .serverStreaming)
}
