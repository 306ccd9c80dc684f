public import ClusterModel
public import Primitives

/// A proposer's state for one transaction until the outcome is known. An attempt with an unknown outcome is retried.
public struct ProposalAttempts: Sendable {
    /// The transaction to propose next.
    public private(set) var transaction: Transaction
    /// Why the outcome of an earlier attempt is unknown; nil if there was no such attempt.
    public private(set) var uncertainty: Failure?
    private var applied: UInt64 = 0

    /// - Parameter id: random, greater than 1.
    public init(_ transaction: Transaction, id: UInt64) {
        self.transaction = transaction
        self.transaction.id = id
    }

    /// - Parameter applied: the applied index of the proposer's manager.
    public mutating func begin(applied: UInt64) {
        // Keep the index from the first attempt that may have been applied.
        if uncertainty == nil { self.applied = applied }
    }

    /// - Returns: whether to check the recent outcomes, because this attempt may have been refused only since an
    ///   earlier one succeeded.
    public mutating func fail(_ failure: Failure) -> Bool {
        if failure.code == .unknown {
            uncertainty = failure
            // If it was applied and undone in the meantime, it must not be applied again.
            transaction.earlierAttempt = applied
            return false
        }
        return uncertainty != nil && [.alreadyExists, .conflict, .notFound].contains(failure.code)
    }

    /// - Parameter outcomes: from the same manager as in ``begin(applied:)``; they must include the refused entry.
    /// - Returns: the outcome of the earlier attempts. If none succeeded, propose the transaction again as a new one:
    ///   it may have been refused only because they might have.
    public mutating func look(_ outcomes: RecentOutcomes) -> RecentOutcomes.Outcome {
        let outcome = outcomes.outcome(of: transaction, after: applied)
        if outcome == .notMade {
            uncertainty = nil
            transaction.earlierAttempt = nil
        }
        return outcome
    }
}
