import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import Glibc
import LinuxSystem
import ManagerCore
import Primitives
import Synchronization
import Testing

@testable import ManagerNode

/// Stores nothing; only records the calls that it receives.
private struct NotingStorage: RaftStorage, Sendable {
    final class Notes: Sendable {
        let begunBehind = Mutex<[LogIndex]>([])
        /// Snapshots whose write has begun. Writes block until `mayEnd` is set; `adopted` lists the snapshots put in
        /// place.
        let begun = Mutex<[LogIndex]>([])
        let mayEnd = Mutex(false)
        let ended = Mutex<[LogIndex]>([])
        /// The number of snapshots still being written when the storage was closed.
        let begunWhenClosed = Mutex<Int?>(nil)
        let adopted = Mutex<[LogIndex]>([])
        let compacted = Mutex<[LogIndex]>([])
        let discarded = Mutex<[LogIndex]>([])
        /// The error with which the next snapshot write fails.
        let problem = Mutex<Failure?>(nil)
        let holdsClose = Mutex(false)
        let holdsPersist = Mutex(false)
    }

    let notes = Notes()

    func persist(_ requests: [PersistRequest]) {
        while notes.holdsPersist.withLock({ $0 }) { usleep(1_000) }
        notes.begunBehind.withLock { $0 += requests.compactMap(\.snapshot?.index) }
    }
    func readSnapshot() -> (any SnapshotSource)? { nil }
    func compact(through index: LogIndex) { notes.compacted.withLock { $0.append(index) } }
    func snapshotWriter(_ metadata: SnapshotMetadata) -> @Sendable (any Sequence<[UInt8]>) throws -> Int {
        { [notes] pieces in
            notes.begun.withLock { $0.append(metadata.index) }
            if let problem = notes.problem.withLock({ $0 }) { throw problem }
            // If there are no more pieces, the snapshot was cancelled.
            while !notes.mayEnd.withLock({ $0 }), pieces.contains(where: { _ in true }) { usleep(1_000) }
            notes.ended.withLock { $0.append(metadata.index) }
            return 0
        }
    }
    func adoptSnapshot(_ metadata: SnapshotMetadata) { notes.adopted.withLock { $0.append(metadata.index) } }
    func discardSnapshot(_ metadata: SnapshotMetadata) { notes.discarded.withLock { $0.append(metadata.index) } }
    func close() {
        while notes.holdsClose.withLock({ $0 }) { usleep(1_000) }
        notes.begunWhenClosed.withLock { $0 = notes.begun.withLock(\.count) - notes.ended.withLock(\.count) }
    }
}

@Suite struct RaftThreadTests {
    private func start(
        _ thread: RaftThread, _ storage: NotingStorage = NotingStorage(),
        send: @escaping @Sendable ([Message]) -> Void = { _ in }
    ) throws {
        let node = try RaftNode(id: 1, restored: .founding(voters: [1, 2, 3]), random: SeededRandom(seed: 1))
        try thread.start(
            node: node, storage: storage, tables: ClusterTables(), send: send, sendSnapshot: { _, _ in }, warn: { _ in }
        )
    }

    /// Starts the only voter, which soon becomes leader.
    private func startAlone(
        _ thread: RaftThread, _ storage: NotingStorage = NotingStorage(),
        schedule: @escaping @Sendable (SchedulingPolicy) -> Void = { _ in },
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) throws {
        let node = try RaftNode(id: 1, restored: .founding(voters: [1]), random: SeededRandom(seed: 1))
        try thread.start(
            node: node, storage: storage, tables: ClusterTables(), send: { _ in }, sendSnapshot: { _, _ in },
            schedule: schedule, warn: warn)
    }

    /// The other threads outlive the Raft thread, and must not keep the scheduling policy chosen for its load.
    @Test func batchSchedulingIsResetWhenTheThreadStops() async throws {
        let thread = RaftThread()
        let policies = Mutex<[SchedulingPolicy]>([])
        try startAlone(thread, schedule: { policy in policies.withLock { $0.append(policy) } })
        try await eventually { thread.replica.view.status.role == .leader && thread.replica.view.index > 0 }
        let proposal = Proposal(transaction: Transaction([], time: .zero), data: [])
        try await eventually {
            for _ in 0..<100 { thread.push(.propose(proposal) { _ in }) }
            return policies.withLock { $0.last } == .batch
        }
        thread.push(.stop)
        try await eventually { thread.hasEnded }
        #expect(policies.withLock { $0.last } == .normal)
    }

    /// `recover` keeps these entries, so `holdings` must include them. After a restart, the commit index may be
    /// unknown.
    @Test func uncommittedEntriesCanBeReadWithoutAQuorum() async throws {
        let thread = RaftThread()
        let network = Network(id: NetworkID(value: 7), spec: NetworkSpec(name: "kept"))
        let entry = LogEntry(
            index: 1, term: 1, kind: .normal, data: Transaction([.create(.network(network))], time: .zero).encoded())
        var restored = RestoredState.founding(voters: [1, 2, 3])
        restored.hardState.term = 1
        restored.entries = [entry]
        let node = try RaftNode(id: 1, restored: restored, random: SeededRandom(seed: 1))
        try thread.start(
            node: node, storage: NotingStorage(), tables: ClusterTables(), send: { _ in }, sendSnapshot: { _, _ in },
            warn: { _ in })
        defer { thread.push(.stop) }
        let holdings = try await withCheckedThrowingContinuation { continuation in
            thread.push(.holdings { continuation.resume(with: $0) })
        }
        #expect(holdings.tables.networks.count == 0 && holdings.entries == [entry])
    }

    private func snapshot(
        _ index: LogIndex, _ completion: @escaping RaftCompletion<Void> = { _ in }
    ) -> RaftInput {
        let metadata = SnapshotMetadata(index: index, term: 1, membership: Membership(voters: [1, 2, 3]))
        var tables = ClusterTables()
        tables.skip(to: index)
        return .snapshot(
            tables, Message(from: 2, to: 1, term: 1, payload: .installSnapshot(metadata)), completion)
    }

    /// The quorum check runs before the change, against the membership known at that time.
    @Test func aChangeBasedOnAStaleMembershipIsRejected() async throws {
        let thread = RaftThread()
        try startAlone(thread)
        defer { thread.push(.stop) }
        try await eventually { thread.replica.view.status.role == .leader && thread.replica.view.index > 0 }
        func change(from membership: Membership) async -> Result<LogIndex, Failure> {
            await withCheckedContinuation { continuation in
                thread.push(
                    .changeMembership([.addLearner(2), .addLearner(3)], from: membership) {
                        continuation.resume(returning: $0)
                    })
            }
        }
        let stale = await change(from: Membership(voters: [1], learners: [4]))
        let refusal = #expect(throws: Failure.self) { try stale.get() }
        #expect(refusal?.code == .unavailable)
        _ = try await change(from: Membership(voters: [1])).get()
        #expect(thread.replica.view.membership == Membership(voters: [1], learners: [2, 3]))
    }

    @Test func aDiskThatHangsIsNoticed() async throws {
        let thread = RaftThread()
        let storage = NotingStorage()
        defer {
            storage.notes.holdsPersist.withLock { $0 = false }
            thread.push(.stop)
        }
        try startAlone(thread, storage)
        try await eventually { thread.replica.view.status.role == .leader }
        storage.notes.holdsPersist.withLock { $0 = true }
        thread.push(.propose(Proposal(Transaction(time: .zero))) { _ in })
        try await eventually { thread.isStuck(at: Clock.now) }
        #expect(thread.replica.view.status.role == .leader, "it has not heard of anything")
        storage.notes.holdsPersist.withLock { $0 = false }
        try await eventually { !thread.isStuck(at: Clock.now) }
    }

    private let dueEntries = Int(MemberLimits.entriesBetweenSnapshots) + 10

    /// Starts a single member and proposes enough entries to trigger a snapshot.
    private func beginSnapshot(
        _ thread: RaftThread, _ storage: NotingStorage, warn: @escaping @Sendable (String) -> Void = { _ in }
    ) async throws {
        try startAlone(thread, storage, warn: warn)
        try await eventually { thread.replica.view.status.role == .leader }
        let proposal = Proposal(Transaction(time: .zero))
        for _ in 0..<dueEntries { thread.push(.propose(proposal) { _ in }) }
        try await eventually { !storage.notes.begun.withLock { $0 }.isEmpty }
    }

    /// A slow snapshot write must not block proposals. The log is compacted only once the snapshot is durable.
    @Test func writesGoOnWhileASnapshotIsWritten() async throws {
        let thread = RaftThread()
        let storage = NotingStorage()
        defer { thread.push(.stop) }
        try await beginSnapshot(thread, storage)
        let before = thread.replica.view.index
        thread.push(.propose(Proposal(Transaction(time: .zero))) { _ in })
        try await eventually { thread.replica.view.index > max(before, LogIndex(dueEntries)) }
        #expect(storage.notes.adopted.withLock { $0 }.isEmpty)
        #expect(storage.notes.compacted.withLock { $0 }.isEmpty)
        storage.notes.mayEnd.withLock { $0 = true }
        try await eventually { !storage.notes.compacted.withLock { $0 }.isEmpty }
        let index = try #require(storage.notes.begun.withLock { $0 }.first)
        #expect(storage.notes.adopted.withLock { $0 } == [index])
        #expect(storage.notes.compacted.withLock { $0 } == [index - MemberLimits.entriesKeptBehindSnapshot])
    }

    /// Another member may use the same directory next.
    @Test func stoppingEndsTheSnapshotWriteBeforeStorageCloses() async throws {
        let thread = RaftThread()
        let storage = NotingStorage()
        try await beginSnapshot(thread, storage)
        thread.push(.stop)
        try await eventually { storage.notes.begunWhenClosed.withLock { $0 } != nil }
        #expect(storage.notes.begunWhenClosed.withLock { $0 } == 0)
    }

    /// The results of received snapshots, in order of completion.
    private final class Outcomes: Sendable {
        let all = Mutex<[(LogIndex, Result<Void, Failure>)]>([])

        var indexes: [LogIndex] { all.withLock { $0.map(\.0) } }
        var codes: [Failure.Code?] {
            all.withLock { $0.map { if case .failure(let failure) = $0.1 { failure.code } else { nil } } }
        }
    }

    private func push(_ index: LogIndex, to thread: RaftThread, _ outcomes: Outcomes) {
        thread.push(snapshot(index) { result in outcomes.all.withLock { $0.append((index, result)) } })
    }

    /// The write takes as long as the disk needs. Meanwhile the member must answer its peers and vote in elections.
    @Test func writingAReceivedSnapshotDoesNotBlockRaft() async throws {
        let (thread, storage, outcomes) = (RaftThread(), NotingStorage(), Outcomes())
        let answers = Mutex(0)
        try start(thread, storage) { messages in
            let count = messages.count { if case .heartbeatResponse = $0.payload { true } else { false } }
            answers.withLock { $0 += count }
        }
        defer { thread.push(.stop) }
        push(10, to: thread, outcomes)
        try await eventually { storage.notes.begun.withLock { $0 } == [10] }
        let heartbeat = Heartbeat(commit: 0, readRound: 0)
        thread.push(.message(Message(from: 2, to: 1, term: 1, payload: .heartbeat(heartbeat))))
        try await eventually { answers.withLock { $0 } > 0 }
        // Two concurrent snapshots would be written to the same place.
        push(10, to: thread, outcomes)
        try await eventually { outcomes.codes == [.unavailable] }
        #expect(thread.replica.view.index == 0 && storage.notes.adopted.withLock { $0 }.isEmpty)
        storage.notes.mayEnd.withLock { $0 = true }
        try await eventually { outcomes.codes == [.unavailable, nil] }
        #expect(thread.replica.view.index == 10)
        #expect(storage.notes.adopted.withLock { $0 } == [10] && storage.notes.begunBehind.withLock { $0 } == [10])
        // An older snapshot is ignored and replaces nothing.
        push(5, to: thread, outcomes)
        try await eventually { outcomes.codes == [.unavailable, nil, nil] }
        #expect(storage.notes.begun.withLock { $0 } == [10] && storage.notes.discarded.withLock { $0 }.isEmpty)
    }

    @Test func aFailedWriteOfAReceivedSnapshotDoesNotStopTheManager() async throws {
        let (thread, storage, outcomes) = (RaftThread(), NotingStorage(), Outcomes())
        storage.notes.problem.withLock { $0 = Failure(.resourceExhausted, "the disk is full") }
        try start(thread, storage)
        push(10, to: thread, outcomes)
        try await eventually { outcomes.codes == [.unavailable] }
        #expect(storage.notes.discarded.withLock { $0 } == [10] && thread.replica.view.failure == nil)
        storage.notes.problem.withLock { $0 = nil }
        push(10, to: thread, outcomes)
        try await eventually { storage.notes.begun.withLock { $0 } == [10, 10] }
        thread.push(.stop)
        try await eventually { thread.hasEnded }
        #expect(
            outcomes.codes.count == 2 && storage.notes.begunWhenClosed.withLock { $0 } == 1,
            "the first began and failed")
    }

    /// The request or its response was lost. The read fails so that the caller can retry.
    @Test func anUnconfirmedReadFailsAsUnavailable() async throws {
        final class Outcome: Sendable { let result = Mutex<Result<LogIndex, Failure>?>(nil) }
        let outcome = Outcome()
        let thread = RaftThread()
        thread.push(.message(Message(from: 2, to: 1, term: 1, payload: .heartbeat(Heartbeat(commit: 0, readRound: 0)))))
        thread.push(.read { result in outcome.result.withLock { $0 = result } })
        try start(thread)
        defer { thread.push(.stop) }
        try await eventually {
            // The leader keeps sending heartbeats, so no leader change ends the read, unless the machine is too slow.
            let heartbeat = Heartbeat(commit: 0, readRound: 0)
            thread.push(.message(Message(from: 2, to: 1, term: 1, payload: .heartbeat(heartbeat))))
            return outcome.result.withLock { $0 } != nil
        }
        let result = outcome.result.withLock { $0 }
        let failure = #expect(throws: Failure.self) { try result?.get() }
        #expect(failure?.code == .unavailable)
    }

    /// A response that was in flight when the member restarted must not match a new read.
    @Test func readContextsDifferAcrossRestarts() async throws {
        final class Contexts: Sendable { let seen = Mutex<[UInt64]>([]) }
        let contexts = Contexts()
        for life in 1...2 {
            let thread = RaftThread()
            let heartbeat = Heartbeat(commit: 0, readRound: 0)
            thread.push(.message(Message(from: 2, to: 1, term: 1, payload: .heartbeat(heartbeat))))
            thread.push(.read { _ in })
            try start(thread) { messages in
                for message in messages {
                    if case .readIndex(let context) = message.payload { contexts.seen.withLock { $0.append(context) } }
                }
            }
            defer { thread.push(.stop) }
            try await eventually { contexts.seen.withLock { $0.count } >= life }
        }
        #expect(Set(contexts.seen.withLock { $0 }).count == 2)
    }

    /// A caller is waiting for each of these inputs.
    @Test func requestsQueuedAfterAStopFail() async throws {
        let thread = RaftThread()
        let outcomes = Mutex<[Result<LogIndex, Failure>]>([])
        let isKept = Mutex<Result<Void, Failure>?>(nil)
        thread.push(.stop)
        thread.push(.read { result in outcomes.withLock { $0.append(result) } })
        thread.push(.propose(Proposal(Transaction(time: .zero))) { result in outcomes.withLock { $0.append(result) } })
        guard case .snapshot(let tables, let message, _) = snapshot(10) else { return }
        thread.push(.snapshot(tables, message) { result in isKept.withLock { $0 = result } })
        try start(thread)
        try await eventually { thread.hasEnded }
        #expect(outcomes.withLock { $0.count } == 2)
        for outcome in outcomes.withLock({ $0 }) { #expect(throws: Failure.self) { try outcome.get() } }
        #expect(throws: Failure.self) { try #require(isKept.withLock { $0 }).get() }
    }

    /// A disk without space for a snapshot may still have space for many entries.
    @Test func aFailedSnapshotWriteDoesNotStopTheManager() async throws {
        let thread = RaftThread()
        let storage = NotingStorage()
        storage.notes.problem.withLock { $0 = Failure(.resourceExhausted, "the disk is full") }
        let warnings = Mutex<[String]>([])
        defer { thread.push(.stop) }
        try await beginSnapshot(thread, storage) { warning in warnings.withLock { $0.append(warning) } }
        try await eventually { !warnings.withLock { $0 }.isEmpty }
        let index = try #require(storage.notes.begun.withLock { $0 }.first)
        #expect(storage.notes.discarded.withLock { $0 } == [index])
        #expect(warnings.withLock { $0.first?.contains("the disk is full") } == true)
        let before = thread.replica.view.index
        thread.push(.propose(Proposal(Transaction(time: .zero))) { _ in })
        try await eventually { thread.replica.view.index > before }
        #expect(thread.replica.view.failure == nil)
        // Without a backoff, each new entry would trigger another attempt.
        #expect(storage.notes.begun.withLock { $0.count } == 1)
    }

    /// Even if the disk hangs, the manager's owner learns that it has stopped, and that it may still write.
    @Test func aStopIsReportedBeforeStorageHasClosed() async throws {
        let thread = RaftThread()
        let storage = NotingStorage()
        storage.notes.holdsClose.withLock { $0 = true }
        try start(thread, storage)
        thread.push(.stop)
        try await eventually { thread.replica.view.failure != nil }
        #expect(!thread.hasEnded)
        storage.notes.holdsClose.withLock { $0 = false }
        try await eventually { thread.hasEnded }
    }

    /// No change is missed, and none is delivered that the initial state already contains.
    @Test func aWatchDeliversAStateAndEveryLaterChangeOnce() async throws {
        let thread = RaftThread()
        try startAlone(thread)
        defer { thread.push(.stop) }
        try await eventually { thread.replica.view.status.role == .leader }
        let configs = 1...3_000
        for number in configs {
            let config = Config(id: ConfigID(value: UInt128(number)), name: "c\(number)", data: [1])
            thread.push(.propose(Proposal(Transaction([.create(.config(config))], time: .zero))) { _ in })
        }
        for _ in 0..<20 {
            let seen = Mutex<[ConfigID]>([])
            let watch = try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<_, any Error>) in
                thread.push(
                    .watch(
                        { changes, _ in
                            for case .config(let config)? in changes.map(\.after) {
                                seen.withLock { $0.append(config.id) }
                            }
                        }, { continuation.resume(with: $0.mapError { $0 as any Error }) }))
            }
            try await eventually { thread.replica.tables.configs.count == configs.count }
            try await eventually { watch.tables.configs.count + seen.withLock { $0.count } >= configs.count }
            let all = watch.tables.configs.sorted.map(\.id) + seen.withLock { $0 }
            #expect(all.count == configs.count && Set(all).count == configs.count)
            thread.replica.endObservation(watch.number)
        }
    }
}
