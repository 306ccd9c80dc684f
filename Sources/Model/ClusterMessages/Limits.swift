/// Versions and bounds of what is stored and sent.
public enum MessageLimits {
    /// The newest format of a transaction that this program reads: that of the newest `StoredFeature`.
    public static let transactionFormatVersion: UInt8 = 4
    /// Of one that was tried before, or removes anything but tasks.
    static let countedTransactionFormatVersion: UInt8 = 2
    /// Of one with tasks that share their specs.
    static let sharedSpecFormatVersion: UInt8 = 3
    /// Of one that was not tried before and removes nothing but tasks: older programs read it, too.
    static let plainTransactionFormatVersion: UInt8 = 1
    /// The newest format of a single object that this program reads, and the one that it writes.
    public static let objectFormatVersion: UInt8 = 1
    /// Likewise of a snapshot, which has the format of the newest transaction in it that no older one could say, at first 1.
    public static let snapshotFormatVersion: UInt32 = 4
    /// A record of a snapshot above this is damage: the largest object is a transaction's size (1.5 MiB) at most.
    public static let snapshotRecordBytes = 8 << 20
    /// Records are gathered into one piece up to about this size.
    public static let snapshotBatchBytes = 64 << 10
}
