import Primitives
import Synchronization

/// A value that is set once, and that any number of tasks can await.
package final class Announcement<Value: Sendable>: Sendable {
    private struct State {
        var value: Value?
        var waiters: [UInt64: CheckedContinuation<Value, any Error>] = [:]
        var nextWaiter: UInt64 = 1
    }

    private let state = Mutex(State())

    package init() {}

    package var isKnown: Bool { state.withLock { $0.value != nil } }
    package var isAwaited: Bool { state.withLock { !$0.waiters.isEmpty } }

    /// - Returns: true for the first call; later values are ignored.
    @discardableResult
    package func announce(_ value: Value) -> Bool {
        let waiters: [CheckedContinuation<Value, any Error>]? = state.withLock { state in
            if state.value != nil { return nil }
            state.value = value
            defer { state.waiters = [:] }
            return state.waiters.sorted { $0.key < $1.key }.map(\.value)
        }
        for waiter in waiters ?? [] { waiter.resume(returning: value) }
        return waiters != nil
    }

    /// Throws only when the waiting task is cancelled.
    package func value() async throws -> Value {
        let token = state.withLock { state in
            defer { state.nextWaiter += 1 }
            return state.nextWaiter
        }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                let known: Result<Value, any Error>? = state.withLock { state in
                    if let value = state.value { return .success(value) }
                    if Task.isCancelled { return .failure(CancellationError()) }
                    state.waiters[token] = continuation
                    return nil
                }
                if let known { continuation.resume(with: known) }
            }
        } onCancel: {
            let waiter = state.withLock { $0.waiters.removeValue(forKey: token) }
            waiter?.resume(throwing: CancellationError())
        }
    }

    /// - Throws: ``Failure`` `unavailable` with the message `problem` on timeout.
    package func value(within limit: Duration, orSay problem: String) async throws -> Value {
        try await withTimeout(limit, { try await self.value() }, otherwise: { throw Failure(.unavailable, problem) })
    }
}
