package import ClusterModel
package import ClusterState
package import Consensus
import LinuxSystem
import ManagerCore
package import Primitives
import Synchronization

/// A single-voter cluster for benchmarks: a manager's Raft thread, log and state, without its services.
package final class SingleVoterMember: Sendable {
    private let raft = RaftThread()

    /// - Parameters:
    ///   - restored: the storage's state, with this member as the only voter.
    ///   - tables: the state as of the storage's snapshot. The next snapshot is due after
    ///     ``MemberLimits/entriesBetweenSnapshots``, as if the last one had been empty.
    package init<Storage: RaftStorage & Sendable>(
        _ member: RaftID, storage: Storage, restored: RestoredState, tables: ClusterTables, seed: UInt64,
        warn: @escaping @Sendable (String) -> Void
    ) throws {
        let node = try RaftNode(id: member, restored: restored, random: SeededRandom(seed: seed))
        try raft.start(
            node: node, storage: storage, tables: tables, send: { _ in }, sendSnapshot: { _, _ in }, warn: warn)
    }

    /// Call before the first write: the member accepts none until it leads.
    package func waitUntilLeading(until end: Instant) throws {
        try wait(until: end, "the only voter does not lead") { raft.replica.view.status.role == .leader }
    }

    /// Returns once the transaction is durable and applied; `end` is the deadline.
    ///
    /// - Returns: the transaction's raft index.
    package func write(_ transaction: Transaction, until end: Instant) throws -> LogIndex {
        let answer = Answer()
        raft.push(
            .propose(Proposal(transaction)) { outcome in
                answer.outcome.withLock { $0 = outcome }
                answer.isThere.set()
            })
        while true {
            if let outcome = answer.outcome.withLock({ $0 }) { return try outcome.get() }
            guard Clock.now < end else { throw Failure(.deadlineExceeded, "a write has no answer in time") }
            answer.isThere.wait(until: end)
        }
    }

    /// Stops the member, and returns once it no longer writes its log.
    package func end(until deadline: Instant) throws {
        raft.push(.stop)
        try wait(until: deadline, "Raft's thread does not end") { raft.hasEnded }
    }

    private func wait(until end: Instant, _ problem: String, for isSo: () -> Bool) throws {
        let rest = ThreadSignal()
        while !isSo() {
            guard Clock.now < end else { throw Failure(.deadlineExceeded, problem) }
            rest.wait(until: Clock.now + SingleVoterMember.look)
        }
    }

    private static let look = Duration.milliseconds(1)

    private final class Answer: Sendable {
        let outcome = Mutex<Result<LogIndex, Failure>?>(nil)
        let isThere = ThreadSignal()
    }
}
