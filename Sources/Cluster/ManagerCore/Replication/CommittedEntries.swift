import ClusterMessages
import ClusterModel
public import ClusterState
import Consensus
import Primitives

/// A proposal whose caller is waiting for the outcome.
struct PendingProposal: Sendable {
    let term: Term
    let transaction: Transaction
    let begun: Instant
    let completion: RaftCompletion<LogIndex>
}

/// A batch of entries to apply. Call ``apply(changes:to:)`` until ``areApplied``, then ``note(in:)``, then
/// ``RaftMember/onApplied(_:)``.
public struct CommittedEntries: Sendable {
    struct Committed: Sendable {
        let entry: LogEntry
        let proposal: PendingProposal?
        /// Nil if the entry has no transaction.
        let transaction: Transaction?
    }

    let all: [Committed]
    private(set) var outcomes: [Result<LogIndex, Failure>] = []
    /// The changes made by the entries applied so far.
    public private(set) var changes: [StateChange] = []

    init(_ all: [Committed]) { self.all = all }

    public var areApplied: Bool { outcomes.count == all.count }

    /// Applies the next entries, each as a whole.
    ///
    /// - Parameter limit: the call returns once this many changes have been applied.
    public mutating func apply(changes limit: Int, to tables: inout ClusterTables) {
        var count = 0
        for committed in all[outcomes.count...] {
            if count >= limit { return }
            count += max(1, committed.transaction?.changes.count ?? 0)
            let index = committed.entry.index
            guard let transaction = committed.transaction else {
                tables.skip(to: index)
                outcomes.append(.success(index))
                continue
            }
            switch tables.apply(transaction, at: index) {
            case .success(let applied):
                changes += applied
                outcomes.append(.success(index))
            case .failure(let refusal): outcomes.append(.failure(Failure(refusal)))
            }
        }
    }

    /// Records the outcomes for proposers that miss the reply.
    public func note(in recent: inout RecentOutcomes) {
        for (committed, outcome) in zip(all, outcomes) {
            let isMade = if case .success = outcome { true } else { false }
            recent.note(committed.transaction, isMade: isMade)
        }
    }
}
