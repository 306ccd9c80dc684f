import ContainerRuntime
import LinuxSystem
import Primitives
import Synchronization

/// Writes on another thread and waits for a limited time, so that a hung disk does not stop the agent.
final class RecordWriter: Sendable {
    private enum State {
        case idle(Result<Void, any Error>)
        case writing(since: Instant)
    }

    /// A pool's thread never ends, so all memberships of a daemon share it.
    private static let pool = Result<BlockingPool, any Error> { try BlockingPool(threads: 1) }

    private let state = Mutex(State.idle(.success(())))
    private let finished: WakeUp
    private let events: EventQueue

    init() throws(Errno) {
        finished = try WakeUp()
        events = try EventQueue()
        try events.add(finished.descriptor, token: 0)
    }

    /// When the write began that has not returned yet; nil if there is none.
    var busySince: Instant? { state.withLock { if case .writing(let since) = $0 { since } else { nil } } }

    /// Calls must not overlap.
    ///
    /// - Returns: false if this write is overdue, or was not begun because an earlier one is.
    func run(_ write: @escaping @Sendable () throws -> Void) throws -> Bool {
        guard busySince == nil else { return false }
        let (pool, start) = (try Self.pool.get(), Clock.now)
        state.withLock { $0 = .writing(since: start) }
        pool.give { [self] in
            let result = Result<Void, any Error> { try write() }
            state.withLock { $0 = .idle(result) }
            finished.signal()
        }
        repeat {
            _ = try events.wait(timeoutMilliseconds: WorkerLimits.recordWaitMilliseconds)
            finished.clear()
            if case .idle(let result) = state.withLock({ $0 }) {
                try result.get()
                return true
            }
        } while Clock.now < start + .milliseconds(WorkerLimits.recordWaitMilliseconds)
        return false
    }
}
