import ClusterModel
import ClusterState
import Consensus
import HeapModule
import ManagerCore
import Primitives
import Synchronization

/// The locally applied state and the Raft status, as seen by readers on this manager.
final class Replica: Sendable {
    /// The roster and Raft status at one moment. Immutable and shared by readers, at the cost of one retain per access.
    final class View: Sendable {
        let roster: Roster
        /// The locally applied index.
        let index: LogIndex
        /// ``ClusterTables/format``.
        let format: UInt8
        let status: RaftStatus
        let membership: Membership
        let peers: KnownPeers
        /// ``RaftNode/leadsUpToDate``.
        let leadsUpToDate: Bool
        /// Why Raft stopped permanently.
        let failure: Failure?

        init(
            roster: Roster = ClusterTables().roster, index: LogIndex = 0, format: UInt8 = StateFormat.lastRelease,
            status: RaftStatus = RaftStatus(role: .follower, term: 0, leader: nil),
            membership: Membership = Membership(),
            peers: KnownPeers = KnownPeers(), leadsUpToDate: Bool = false, failure: Failure? = nil
        ) {
            self.roster = roster
            self.index = index
            self.format = format
            self.status = status
            self.membership = membership
            self.peers = peers
            self.leadsUpToDate = leadsUpToDate
            self.failure = failure
        }
    }

    private typealias Observer = @Sendable ([StateChange], View) -> Void

    private struct State {
        var view = View()
        var waiters = IndexWaiters()
        /// Sorted by number.
        var observers: [(number: UInt64, body: Observer)] = []
        var nextObserver: UInt64 = 0
    }

    private let state = Mutex(State())

    /// The state, and a copy that readers share until the next change.
    private struct Applied {
        var tables = ClusterTables(format: StateFormat.lastRelease)
        var copy: Copy?
    }

    private final class Copy: Sendable {
        let tables: ClusterTables
        init(_ tables: ClusterTables) { self.tables = tables }
    }

    private let applied = Mutex(Applied())
    private let outcomes = Mutex(RecentOutcomes(after: 0))

    var view: View { state.withLock { $0.view } }

    /// The whole locally applied state. It may be newer than a ``view`` read earlier.
    ///
    /// Holding it forces copy-on-write on later changes; use ``view`` if the roster is enough.
    var tables: ClusterTables {
        applied.withLock { applied in
            let copy = applied.copy ?? Copy(applied.tables)
            applied.copy = copy
            return copy
        }.tables
    }

    /// Reads the applied state without a copy. `body` runs under the lock.
    func look<Result>(_ body: (ClusterTables) -> Result) -> Result { applied.withLock { body($0.tables) } }

    /// Modifies the applied state, blocking its readers meanwhile. Called only by the Raft thread, which calls
    /// ``update(_:_:)`` afterwards.
    func change<Result>(_ body: (inout ClusterTables) -> Result) -> Result {
        applied.withLock { applied in
            applied.copy = nil
            return body(&applied.tables)
        }
    }

    /// Replaces the whole state. Called only by the Raft thread.
    func start(from tables: ClusterTables) {
        outcomes.withLock { $0 = RecentOutcomes(after: tables.index) }
        var tables = tables
        // Swap, so that the old state is freed outside the lock.
        change { swap(&$0, &tables) }
    }

    /// Reads the outcomes of locally applied transactions. `body` blocks the Raft thread.
    func lookAtOutcomes<Result>(_ body: (RecentOutcomes) -> Result) -> Result { outcomes.withLock { body($0) } }

    /// Called only by the Raft thread, before ``update(_:_:)`` publishes that the entries are applied.
    func changeOutcomes(_ body: (inout RecentOutcomes) -> Void) { outcomes.withLock { body(&$0) } }

    /// Publishes a new view, resumes the waiters that are due, and notifies the observers. Called only by the Raft
    /// thread.
    func update(_ view: View, _ changes: [StateChange] = []) {
        let (ready, observers) = state.withLock { state in
            state.view = view
            return (state.waiters.take(through: view.failure == nil ? view.index : .max), state.observers)
        }
        for waiter in ready {
            if let failure = view.failure {
                waiter.continuation.resume(throwing: failure)
            } else {
                waiter.continuation.resume()
            }
        }
        for observer in observers { observer.body(changes, view) }
    }

    /// Returns once this manager has applied `index`.
    ///
    /// - Throws: the ``Failure`` that stopped Raft, or `late` if ``failOverdue(at:)`` finds the wait overdue.
    func waitUntilApplied(_ index: LogIndex, until deadline: Instant, orElse late: Failure) async throws {
        let view = view
        if view.failure == nil, view.index >= index { return }
        let key = state.withLock { $0.waiters.nextKey() }
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                let outcome: Result<Void, any Error>? = state.withLock { state in
                    if let failure = state.view.failure { return .failure(failure) }
                    if state.view.index >= index { return .success(()) }
                    if Task.isCancelled { return .failure(CancellationError()) }
                    state.waiters.add(.init(continuation, deadline: deadline, late: late), key, until: index)
                    return nil
                }
                if let outcome { continuation.resume(with: outcome) }
            }
        } onCancel: {
            state.withLock { $0.waiters.remove(key) }?.continuation.resume(throwing: CancellationError())
        }
    }

    /// Fails overdue waiters. Called from outside the Raft thread, which may be blocked on disk I/O.
    func failOverdue(at now: Instant) {
        for waiter in state.withLock({ $0.waiters.takeOverdue(at: now) }) {
            waiter.continuation.resume(throwing: waiter.late)
        }
    }

    /// A state, and the observer that receives every later change.
    struct Watch: Sendable {
        let tables: ClusterTables
        /// The observer's number, for ``endObservation(_:)``.
        let number: UInt64
    }

    /// Calls `body` on the Raft thread after every change of state or status; it must not block. Pass the returned
    /// number to ``endObservation(_:)`` to unsubscribe.
    func observe(_ body: @escaping @Sendable ([StateChange], View) -> Void) -> UInt64 {
        state.withLock { state in
            state.nextObserver += 1
            state.observers.append((state.nextObserver, body))
            return state.nextObserver
        }
    }

    func endObservation(_ observer: UInt64) {
        state.withLock { $0.observers.removeAll { $0.number == observer } }
    }
}

/// Waiters ordered by index, so that those that are due are found without scanning the rest.
private struct IndexWaiters {
    struct Waiter {
        let continuation: CheckedContinuation<Void, any Error>
        let deadline: Instant
        let late: Failure

        init(_ continuation: CheckedContinuation<Void, any Error>, deadline: Instant, late: Failure) {
            self.continuation = continuation
            self.deadline = deadline
            self.late = late
        }
    }

    private struct Due: Comparable {
        let index: LogIndex
        let key: UInt64

        static func < (a: Due, b: Due) -> Bool { (a.index, a.key) < (b.index, b.key) }
    }

    private var due = Heap<Due>()
    private var waiters: [UInt64: Waiter] = [:]
    private var lastKey: UInt64 = 0

    mutating func nextKey() -> UInt64 {
        lastKey += 1
        return lastKey
    }

    mutating func add(_ waiter: Waiter, _ key: UInt64, until index: LogIndex) {
        waiters[key] = waiter
        due.insert(Due(index: index, key: key))
    }

    /// The waiter's heap entry stays until its index is applied.
    mutating func remove(_ key: UInt64) -> Waiter? { waiters.removeValue(forKey: key) }

    mutating func takeOverdue(at now: Instant) -> [Waiter] {
        waiters.filter { $0.value.deadline <= now }.keys.sorted().compactMap { remove($0) }
    }

    mutating func take(through index: LogIndex) -> [Waiter] {
        var taken: [Waiter] = []
        while let first = due.min, first.index <= index {
            due.removeMin()
            if let waiter = waiters.removeValue(forKey: first.key) { taken.append(waiter) }
        }
        return taken
    }
}
