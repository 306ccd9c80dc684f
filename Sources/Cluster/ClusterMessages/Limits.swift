/// Format versions and size limits of stored and transmitted data.
public enum MessageLimits {
    /// The format of transactions whose removals are not counted.
    static let uncountedTransactionFormatVersion: UInt8 = 1
    /// The newest format of a single object that this program reads, and the one that it writes.
    public static let objectFormatVersion: UInt8 = 1
    /// A larger snapshot record indicates corruption: no object exceeds the transaction size limit (1.5 MiB).
    public static let snapshotRecordBytes = 8 << 20
    /// Records are batched into chunks of about this size.
    public static let snapshotBatchBytes = 64 << 10
}
