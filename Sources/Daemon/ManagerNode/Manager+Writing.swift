import ClusterMessages
public import ClusterModel
import ClusterState
public import Consensus
import LinuxSystem
import ManagerCore
import Orchestration
import Primitives
import Synchronization

/// Writes and other requests to Raft.
extension Manager {
    /// Writes through whichever manager leads, and returns once the change is applied here.
    ///
    /// An attempt with an unknown outcome, because the leader died or the connection broke, is retried. If the retry is
    /// refused because the first attempt succeeded, the call succeeds.
    ///
    /// - Returns: the raft index of the change.
    /// - Throws: ``Failure``: `conflict` for a stale version, `unavailable` if no leader was found in time, `unknown`
    ///   if the outcome could not be determined.
    public func propose(_ transaction: Transaction) async throws -> LogIndex {
        let transaction = transaction.checked
        var attempts = ProposalAttempts(transaction, id: .random(in: 2 ... .max))
        let deadline = Clock.now + ManagerLimits.proposeTimeout
        let index: LogIndex
        do {
            index = try await retrying(until: deadline) { try await self.propose(&attempts, until: deadline) }
        } catch { throw attempts.uncertainty ?? error }
        try await waitUntilMade(index, until: deadline)
        return index
    }

    /// Proposes the transaction. If an earlier attempt may have caused a refusal, looks up that attempt's outcome, and
    /// proposes again if it was not applied.
    private func propose(_ attempts: inout ProposalAttempts, until deadline: Instant) async throws -> LogIndex {
        while true {
            attempts.begin(applied: view.index)
            do {
                return try await proposeOnce(attempts.transaction, until: deadline)
            } catch let failure as Failure where attempts.fail(failure) {
                try await waitUntilFresh()
                switch replica.lookAtOutcomes({ attempts.look($0) }) {
                case .made(let index): return index
                case .notMade: continue
                case .unknown: throw failure
                }
            }
        }
    }

    /// Waits until a committed change is applied locally.
    private func waitUntilMade(_ index: LogIndex, until deadline: Instant) async throws {
        do {
            try await replica.waitUntilApplied(
                index, until: max(deadline, Clock.now + ManagerLimits.applyTimeout),
                orElse: Failure(
                    .deadlineExceeded,
                    "the change is made, but this manager does not keep up with the cluster: its disk may hang"))
        } catch let failure as Failure where failure.code == .unavailable {
            // Not `unavailable`: the client must not retry.
            throw Failure(
                .internal, "the change is made, but this manager has stopped since: \(failure)", cause: failure)
        }
    }

    private func proposeOnce(_ transaction: Transaction, until deadline: Instant) async throws -> LogIndex {
        if isLeader { return try await proposeHere(transaction, until: deadline) }
        guard let address = leaderAddress else {
            throw Failure(.unavailable, "the cluster has no leader at the moment")
        }
        let proposal = Proposal(transaction: transaction, data: try encoded(transaction))
        // A leader of the last release would only report an unreadable transaction.
        if let refusal = refusalOfFormat(of: proposal) { throw refusal }
        return try await calls.call(to: address).propose(proposal.data)
    }

    /// Proposes on this manager, which must lead.
    ///
    /// - Parameter deadline: for Raft's answer; nil: ``ManagerLimits/proposeTimeout`` from now.
    /// - Throws: ``Failure`` `failedPrecondition` if the change would remove managers that the quorum needs, or has a
    ///   field that some nodes cannot read.
    func proposeHere(_ transaction: Transaction, until deadline: Instant? = nil) async throws -> LogIndex {
        let deadline = deadline ?? Clock.now + ManagerLimits.proposeTimeout
        let proposal = Proposal(transaction: transaction, data: try encoded(transaction))
        if let refusal = refusal(of: proposal) { throw refusal }
        guard RolePlan.concerns(transaction, roster) else { return try await append(proposal, until: deadline) }
        guard let pass = roleChanges.enter() else {
            throw Failure(.unavailable, "another change of the managers is under way")
        }
        try await checkRoles(transaction)
        // The next role change must be validated against this one's outcome, even if this caller has stopped waiting.
        return try await append(proposal, until: deadline) { pass.end() }
    }

    /// The leader's checks of a transaction that need no contact with other nodes.
    private func refusal(of proposal: Proposal) -> Failure? {
        refusalOfMoves(in: proposal.transaction) ?? refusalOfFormat(of: proposal)
    }

    /// Only the entry that raises the format may have a newer one than the state.
    private func refusalOfFormat(of proposal: Proposal) -> Failure? {
        guard let format = proposal.data.first, format > max(view.format, proposal.transaction.raisesFormatTo) else {
            return nil
        }
        return replica.look { $0.refusalBeforeUpgrade(of: "this change") }
    }

    var rolesArePaused: Bool { rolePauses.withLock { $0 > 0 } }

    /// - Returns: a closure that ends the pause.
    func pauseRoles() -> () -> Void {
        rolePauses.withLock { $0 += 1 }
        return { self.rolePauses.withLock { $0 -= 1 } }
    }

    /// - Parameter onOutcome: called on any thread once the outcome is known.
    private func append(
        _ proposal: Proposal, until deadline: Instant, onOutcome: @escaping @Sendable () -> Void = {}
    ) async throws -> LogIndex {
        try await onRaft(
            until: deadline,
            orElse: Failure(
                .unknown,
                "no majority of the managers has written the change in time: they cannot be reached, or a disk hangs; it may or "
                    + "may not have been made: check before you retry")
        ) { completion in
            .propose(proposal) { outcome in
                onOutcome()
                completion(outcome)
            }
        }
    }

    private func encoded(_ transaction: Transaction) throws(Failure) -> [UInt8] {
        let data = transaction.encoded(for: view.format)
        guard data.count <= StateLimits.transactionBytes else {
            throw Failure(
                .invalidArgument, "the change has \(data.count) bytes, the limit is \(StateLimits.transactionBytes)")
        }
        return data
    }

    /// Like ``proposeHere(_:until:)``, but without waiting: `completion` is called once, on any thread.
    func submit(_ proposal: Proposal, _ completion: @escaping RaftCompletion<LogIndex>) {
        if let refusal = refusal(of: proposal) { return completion(.failure(refusal)) }
        guard RolePlan.concerns(proposal.transaction, roster) else {
            if !raft.push(.propose(proposal, completion)) { completion(.failure(notTaken)) }
            return
        }
        // The task needs no handle: the proposal has a deadline.
        Task {
            do {
                completion(.success(try await proposeHere(proposal.transaction)))
            } catch { completion(.failure(error as? Failure ?? Failure(.internal, "\(error)"))) }
        }
    }

    func readIndex(until deadline: Instant) async throws -> LogIndex {
        try await onRaft(until: deadline, orElse: readLate) { .read($0) }
    }

    var readLate: Failure {
        Failure(
            .deadlineExceeded,
            "no majority of the managers has answered in time: they cannot be reached, or this manager's disk hangs")
    }

    /// Applies all changes at once to the membership that they were validated against.
    ///
    /// - Throws: ``Failure`` `unavailable` if that membership is no longer current.
    func changeMembership(_ changes: [MembershipChange], from membership: Membership) async throws -> LogIndex {
        try await onRaft(
            until: Clock.now + ManagerLimits.proposeTimeout,
            orElse: Failure(.unknown, "no answer of Raft in time; the managers may or may not have changed")
        ) { .changeMembership(changes, from: membership, $0) }
    }

    func receive(_ input: RaftInput) { raft.push(input) }

    /// Durably stores a snapshot received from another manager.
    func install(_ tables: ClusterTables, _ message: Consensus.Message) async throws {
        try await onRaft(
            until: Clock.now + ManagerLimits.installTimeout,
            orElse: Failure(.deadlineExceeded, "the snapshot was not kept in time: this manager's disk may hang")
        ) { .snapshot(tables, message, $0) }
    }

    /// - Parameter whenLate: receives an answer that arrives after the caller has stopped waiting.
    func onRaft<Value: Sendable>(
        until deadline: Instant, orElse late: Failure, whenLate: @escaping @Sendable (Value) -> Void = { _ in },
        _ input: (@escaping RaftCompletion<Value>) -> RaftInput
    ) async throws -> Value {
        try await answers.answer(until: deadline, orElse: late, whenLate: whenLate) { completion in
            let input = input(completion)
            if !raft.push(input) { input.fail(notTaken) }
        }
    }

    var notTaken: Failure {
        failure.map(Failure.stopped)
            ?? Failure(.resourceExhausted, "too many changes are under way: try again in a moment")
    }

    /// Retries `body` until the deadline while it fails with `unavailable` (such as no leader) or `unknown`.
    func retrying<Value: Sendable>(
        until deadline: Instant, _ body: () async throws -> Value
    ) async throws -> Value {
        while true {
            do {
                return try await body()
            } catch let error where error.isWorthRetrying && Clock.now < deadline {
                try await Clock.sleep(for: ManagerLimits.proposeRetry)
            }
        }
    }
}

extension Error {
    /// Whether a retry may succeed. If the request may already have taken effect, the retry reveals that.
    fileprivate var isWorthRetrying: Bool {
        [.unavailable, .unknown].contains((self as? Failure)?.code)
    }
}
