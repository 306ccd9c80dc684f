import Synchronization

/// Limits the number of concurrent uploads. The others wait in FIFO order.
final class UploadLimiter: Sendable {
    private struct State {
        var free: Int
        var waiting: [(number: UInt64, upload: CheckedContinuation<Void, any Error>)] = []
        var next: UInt64 = 0
    }

    private let state: Mutex<State>

    init(_ count: Int) { state = Mutex(State(free: count)) }

    func take(_ body: () async throws -> Void) async throws {
        try await begin()
        defer { end() }
        try await body()
    }

    /// Throws only when the waiting task is cancelled.
    private func begin() async throws {
        let number = state.withLock { state in
            defer { state.next += 1 }
            return state.next
        }
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (upload: CheckedContinuation<Void, any Error>) in
                let answer: Result<Void, any Error>? = state.withLock { state in
                    if Task.isCancelled { return .failure(CancellationError()) }
                    guard state.free == 0 else {
                        state.free -= 1
                        return .success(())
                    }
                    state.waiting.append((number, upload))
                    return nil
                }
                if let answer { upload.resume(with: answer) }
            }
        } onCancel: {
            let upload = state.withLock { state in
                state.waiting.firstIndex { $0.number == number }.map { state.waiting.remove(at: $0).upload }
            }
            upload?.resume(throwing: CancellationError())
        }
    }

    private func end() {
        let next = state.withLock { state -> CheckedContinuation<Void, any Error>? in
            guard state.waiting.isEmpty else { return state.waiting.removeFirst().upload }
            state.free += 1
            return nil
        }
        next?.resume()
    }
}
