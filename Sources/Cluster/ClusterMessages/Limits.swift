/// Format versions and size limits of stored and transmitted data.
public enum MessageLimits {
    /// The newest format of a transaction that this program reads: that of the newest `StoredFeature`.
    public static let transactionFormatVersion: UInt8 = 10
    /// Format of a transaction that is a retry, or removes objects other than tasks.
    static let countedTransactionFormatVersion: UInt8 = 2
    /// Format of a transaction whose tasks share their specs.
    static let sharedSpecFormatVersion: UInt8 = 3
    /// Format of a transaction that is no retry and removes only tasks. Older versions can read it.
    static let plainTransactionFormatVersion: UInt8 = 1
    /// The newest format of a single object that this program reads, and the one that it writes.
    public static let objectFormatVersion: UInt8 = 1
    /// The newest snapshot format that this program reads. A snapshot has the highest format that any transaction in it
    /// required, initially 1.
    public static let snapshotFormatVersion: UInt32 = 10
    /// A larger snapshot record indicates corruption: no object exceeds the transaction size limit (1.5 MiB).
    public static let snapshotRecordBytes = 8 << 20
    /// Records are batched into chunks of about this size.
    public static let snapshotBatchBytes = 64 << 10
}
