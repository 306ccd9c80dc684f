public import ClusterModel
import Primitives

/// The outcomes of the transactions that a manager applied last, for proposers that missed the reply.
///
/// The state cannot answer this: another client may have written the same thing, or overwritten or removed it since.
/// The outcomes are not replicated, and do not cover entries from before the manager started or inside a snapshot.
public struct RecentOutcomes: Sendable {
    /// Enough for a few seconds at peak load, at 8 bytes each. A proposer asks as soon as there is a new leader.
    static let capacity = 1 << 16

    public enum Outcome: Hashable, Sendable {
        /// Applied successfully at this raft index.
        case made(at: UInt64)
        /// Every attempt was refused or lost.
        case notMade
        /// It may have been applied before or after the recorded range.
        case unknown
    }

    /// Recording began after this raft index.
    private let start: UInt64
    /// A ring buffer with one element per index after ``start``: the transaction id, with the lowest bit replaced by a
    /// success flag.
    private var marks: [UInt64] = []
    private var last: UInt64

    /// - Parameter index: the last index applied so far.
    public init(after index: UInt64) {
        (start, last) = (index, index)
    }

    /// Must be called for every index, in order.
    ///
    /// - Parameter transaction: nil for an entry without a transaction.
    public mutating func note(_ transaction: Transaction?, isMade: Bool) {
        let isMade = isMade || isMutant("REFUSAL_TAKEN_FOR_MADE")
        let mark = (transaction?.id ?? 0) & ~1 | (isMade ? 1 : 0)
        if marks.count < RecentOutcomes.capacity { marks.append(mark) } else { marks[slot(of: last + 1)] = mark }
        last += 1
    }

    /// The combined outcome of all applied attempts of the transaction.
    ///
    /// - Parameter index: the proposer's applied index before the first attempt.
    public func outcome(of transaction: Transaction, after index: UInt64) -> Outcome {
        guard index <= last else { return .unknown }
        let mark = transaction.id & ~1 | 1
        let known = last - UInt64(marks.count)
        let made = (max(index, known)..<last).first { marks[slot(of: $0 + 1)] == mark }
        if let made { return .made(at: made + 1) }
        return index < known ? .unknown : .notMade
    }

    private func slot(of index: UInt64) -> Int { Int((index - start - 1) % UInt64(RecentOutcomes.capacity)) }
}
