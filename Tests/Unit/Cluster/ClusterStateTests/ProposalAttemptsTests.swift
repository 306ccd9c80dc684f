import ClusterModel
import Primitives
import Testing

@testable import ClusterState

@Suite struct ProposalAttemptsTests {
    private let config = Config(id: ConfigID(value: 7), name: "c", data: [1])
    private let nobodyKnows = Failure(.unknown, "the leader has died")
    private let refused = Failure(.conflict, "refused")

    private func attempts(id: UInt64 = 6) -> ProposalAttempts {
        ProposalAttempts(Transaction([.create(.config(config))], time: .zero), id: id)
    }

    /// Otherwise it would look like a retry that may already have been applied, and unrelated removals would get it
    /// rejected.
    @Test func anUnsentProposalIsNotMarkedAsARetry() {
        var attempts = attempts()
        attempts.begin(applied: 5)
        let isToLook = attempts.fail(Failure(.unavailable, "no leader"))
        #expect(!isToLook && attempts.transaction.earlierAttempt == nil && attempts.uncertainty == nil)
        // With no uncertain attempt before it, a rejection is final.
        attempts.begin(applied: 6)
        let isDoubted = attempts.fail(refused)
        #expect(!isDoubted)
    }

    @Test func aRetryCarriesTheIndexOfTheFirstUncertainAttempt() {
        var attempts = attempts()
        attempts.begin(applied: 5)
        _ = attempts.fail(Failure(.unavailable, "no leader"))
        attempts.begin(applied: 8)
        _ = attempts.fail(nobodyKnows)
        #expect(attempts.transaction.earlierAttempt == 8)
        attempts.begin(applied: 20)
        _ = attempts.fail(nobodyKnows)
        #expect(attempts.transaction.earlierAttempt == 8)
    }

    /// Two clients send the same write, based on the same version, and both lose their leader. Only one write is
    /// applied.
    @Test func anIdenticalWriteByAnotherClientDoesNotCountAsSuccess() throws {
        var tables = ClusterTables()
        var outcomes = RecentOutcomes(after: 0)
        func apply(_ transaction: Transaction) -> Bool {
            let isMade = (try? tables.apply(transaction, at: tables.index + 1).get()) != nil
            outcomes.note(transaction, isMade: isMade)
            return isMade
        }
        #expect(apply(attempts().transaction))
        var taken = try #require(tables.configs[config.id])
        taken.labels = ["owner": "taken"]
        let update = Transaction([.update(.config(taken), bySpec: true)], time: .zero)
        var (first, second) = (ProposalAttempts(update, id: 10), ProposalAttempts(update, id: 12))
        first.begin(applied: tables.index)
        second.begin(applied: tables.index)
        _ = (first.fail(nobodyKnows), second.fail(nobodyKnows))
        // One client's first attempt was applied after all.
        #expect(apply(ProposalAttempts(update, id: 12).transaction))
        #expect(!apply(first.transaction) && !apply(second.transaction))
        let areDoubted = (first.fail(refused), second.fail(refused))
        #expect(areDoubted == (true, true))
        let made = (first.look(outcomes), second.look(outcomes))
        #expect(made == (.notMade, .made(at: 2)))
        // The next rejection is final.
        first.begin(applied: tables.index)
        #expect(!apply(first.transaction))
        let isDoubted = first.fail(refused)
        #expect(!isDoubted && first.uncertainty == nil)
    }

    @Test func anAppliedAttemptCountsEvenIfItsObjectWasRemovedSince() {
        var attempts = attempts()
        attempts.begin(applied: 4)
        _ = attempts.fail(nobodyKnows)
        var outcomes = RecentOutcomes(after: 4)
        outcomes.note(nil, isMade: false)
        outcomes.note(attempts.transaction, isMade: true)
        outcomes.note(Transaction([.delete(.config(config.id), version: nil)], time: .zero), isMade: true)
        outcomes.note(attempts.transaction, isMade: false)
        let made = attempts.look(outcomes)
        #expect(made == .made(at: 6))
    }

    /// The first attempt is lost, and another object is removed before the second.
    @Test func aLostCreateIsRetriedSuccessfullyDespiteAnUnrelatedRemoval() throws {
        var tables = ClusterTables()
        let old = Config(id: ConfigID(value: 8), name: "old", data: [])
        _ = try tables.apply(Transaction([.create(.config(old))], time: .zero), at: 1).get()
        var outcomes = RecentOutcomes(after: 1)
        var attempts = attempts()
        attempts.begin(applied: 1)
        _ = attempts.fail(nobodyKnows)
        let removal = Transaction([.delete(.config(old.id), version: nil)], time: .zero)
        _ = try tables.apply(removal, at: 2).get()
        outcomes.note(removal, isMade: true)
        #expect(tables.apply(attempts.transaction, at: 3) == .failure(.perhapsRemoved(.config(config.id))))
        outcomes.note(attempts.transaction, isMade: false)
        let isDoubted = attempts.fail(refused)
        let outcome = attempts.look(outcomes)
        #expect(isDoubted && outcome == .notMade)
        _ = try tables.apply(attempts.transaction, at: 4).get()
    }

    /// The outcome is unknown if a snapshot covers the attempt, or if the attempt is too old.
    @Test func theOutcomeIsUnknownOutsideTheRecentHistory() {
        var attempts = attempts()
        attempts.begin(applied: 4)
        _ = attempts.fail(nobodyKnows)
        let made = attempts.look(RecentOutcomes(after: 5))
        #expect(made == .unknown && attempts.uncertainty != nil)
        // It is also unknown on a manager that has applied fewer entries.
        #expect(RecentOutcomes(after: 3).outcome(of: attempts.transaction, after: 4) == .unknown)

        var outcomes = RecentOutcomes(after: 4)
        let transaction = attempts.transaction
        outcomes.note(transaction, isMade: true)
        for _ in 1..<RecentOutcomes.capacity { outcomes.note(nil, isMade: false) }
        #expect(outcomes.outcome(of: transaction, after: 4) == .made(at: 5))
        outcomes.note(nil, isMade: false)
        #expect(outcomes.outcome(of: transaction, after: 4) == .unknown)
        #expect(outcomes.outcome(of: transaction, after: 5) == .notMade)
        outcomes.note(transaction, isMade: true)
        #expect(outcomes.outcome(of: transaction, after: 4) == .made(at: 4 + UInt64(RecentOutcomes.capacity) + 2))
    }
}
