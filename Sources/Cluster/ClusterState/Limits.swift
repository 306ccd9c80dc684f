public enum StateLimits {
    /// SwarmKit's limit: a larger transaction would stall the log for all writers.
    public static let changesPerTransaction = 200
    /// Encoded size above which a proposal is refused.
    public static let transactionBytes = 3 << 19
    /// Estimated size at which a transaction is closed: half the limit, to allow for estimation errors.
    public static let estimatedTransactionBytes = 3 << 18
    /// The number of a service's recent specs that new tasks can share. A slot keeps five ended tasks by default.
    static let sharedSpecsPerService = 8
    /// Up to about this many tasks, assertions check all of them after every transaction; with more, they check less
    /// often.
    static let inspectedTasks = 32
    /// Maximum number of revoked nodes and Raft members; a further one evicts the oldest revoked node. That node still
    /// gets neither a session nor a new certificate. If it was a manager, its revoked member id keeps it out of Raft,
    /// unless it claims an unknown raft id.
    public static let revocations = 4_096
}
