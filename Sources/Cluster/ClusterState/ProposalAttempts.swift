public import ClusterModel
public import Primitives

/// A proposer's state for one transaction until the outcome is known. An attempt with an unknown outcome is retried.
public struct ProposalAttempts: Sendable {
    /// The transaction to propose next.
    public private(set) var transaction: Transaction
    /// Why the outcome of an earlier attempt is unknown; nil if there was no such attempt.
    public private(set) var uncertainty: Failure?
    private var applied: UInt64 = 0

    /// - Parameter id: random and at least 2: `RecentOutcomes` overwrites the lowest bit, and 0 means no id.
    public init(_ transaction: Transaction, id: UInt64) {
        self.transaction = transaction
        self.transaction.id = id
    }

    /// - Parameter applied: the applied index of the proposer's manager.
    public mutating func begin(applied: UInt64) {
        // Keep the index from the first attempt that may have been applied.
        if uncertainty == nil { self.applied = applied }
    }

    /// Records a failed attempt.
    ///
    /// - Returns: whether to call ``look(_:)``, because the success of an earlier attempt may have caused this refusal.
    public mutating func fail(_ failure: Failure) -> Bool {
        if failure.code == .unknown {
            uncertainty = failure
            // If this attempt created an object that has been removed since, a retry must not create it again.
            transaction.earlierAttempt = applied
            return false
        }
        return uncertainty != nil && [.alreadyExists, .conflict, .notFound].contains(failure.code)
    }

    /// - Parameter outcomes: from the same manager as in ``begin(applied:)``; they must include the refused entry.
    /// - Returns: the outcome of the earlier attempts. After `notMade`, propose ``transaction`` again: it may have been
    ///   refused only because it was marked as a retry, and that mark is now cleared.
    public mutating func look(_ outcomes: RecentOutcomes) -> RecentOutcomes.Outcome {
        let outcome = outcomes.outcome(of: transaction, after: applied)
        if outcome == .notMade {
            uncertainty = nil
            transaction.earlierAttempt = nil
        }
        return outcome
    }
}
