import ManagerCore
import Primitives
import Synchronization

/// Callers waiting for the Raft thread. Each gets a timeout even if that thread is blocked on disk I/O.
final class PendingAnswers: Sendable {
    private struct Waiter {
        let deadline: Instant
        let late: Failure
        let giveUp: @Sendable (any Error) -> Void
    }

    private struct State {
        var waiters: [UInt64: Waiter] = [:]
        var lastNumber: UInt64 = 0

        mutating func nextNumber() -> UInt64 {
            lastNumber += 1
            return lastNumber
        }
    }

    private let state = Mutex(State())

    /// Calls `ask` and waits for its completion.
    ///
    /// - Parameters:
    ///   - late: thrown if ``failOverdue(at:)`` finds the call overdue. A cancelled caller gets `CancellationError`.
    ///   - whenLate: receives an answer that arrives after that.
    ///   - ask: receives the completion, which must be called once.
    func answer<Value: Sendable>(
        until deadline: Instant, orElse late: Failure, whenLate: @escaping @Sendable (Value) -> Void = { _ in },
        _ ask: (@escaping RaftCompletion<Value>) -> Void
    ) async throws -> Value {
        let number = state.withLock { $0.nextNumber() }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Value, any Error>) in
                let waiter = Waiter(deadline: deadline, late: late) { continuation.resume(throwing: $0) }
                state.withLock { $0.waiters[number] = waiter }
                if Task.isCancelled { return cancel(number) }
                ask { result in
                    if self.remove(number) {
                        continuation.resume(with: result.mapError { $0 as any Error })
                    } else if case .success(let value) = result {
                        whenLate(value)
                    }
                }
            }
        } onCancel: {
            cancel(number)
        }
    }

    private func cancel(_ number: UInt64) {
        state.withLock { $0.waiters.removeValue(forKey: number) }?.giveUp(CancellationError())
    }

    func failOverdue(at now: Instant) {
        let overdue = state.withLock { state in
            let numbers = state.waiters.filter { $0.value.deadline <= now }.keys.sorted()
            return numbers.compactMap { state.waiters.removeValue(forKey: $0) }
        }
        for waiter in overdue { waiter.giveUp(waiter.late) }
    }

    /// Returns whether the waiter was still pending. The caller that removes a waiter must resume it.
    private func remove(_ number: UInt64) -> Bool {
        state.withLock { $0.waiters.removeValue(forKey: number) != nil }
    }
}
