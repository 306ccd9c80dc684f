import Primitives

/// Runs work on a disposable thread. Use it for work that changes per-thread state, or that would block one of Swift's
/// cooperative threads.
package enum OwnThread {
    package static func run<Result: Sendable>(
        _ name: String, _ work: @escaping @Sendable () throws -> Result
    ) async throws -> Result {
        try await withCheckedThrowingContinuation { (done: CheckedContinuation<Result, any Error>) in
            do {
                try SystemThread.start(name: name) { done.resume(with: Swift.Result { try work() }) }
            } catch { done.resume(throwing: Failure(.resourceExhausted, "cannot start a thread: \(error)")) }
        }
    }
}
