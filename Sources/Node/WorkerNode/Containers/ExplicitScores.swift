import Synchronization

/// The positive `oom_score_adj` settings of running containers.
///
/// Such a setting asks the kernel to kill its container before those without one, so their score has to stay below it.
final class ExplicitScores: Sendable {
    /// Tasks and plain containers compete for the same memory.
    static let ofNode = ExplicitScores()

    private struct State {
        var scores: [Int32] = []
        var waiters: [UInt64: AsyncStream<Void>.Continuation] = [:]
        var lastWaiter: UInt64 = 0
    }

    private let state = Mutex(State())

    /// The score of containers beyond their reservation: midway between those within it and the lowest setting.
    var unreservedScore: Int32 {
        state.withLock { $0.scores.min() }.map { $0 / 2 } ?? OutOfMemoryPolicy.unreservedScore
    }

    /// Counts a container's setting until the task is cancelled.
    func hold(_ score: Int32) async {
        guard score > 0, score < OutOfMemoryPolicy.buildScore else { return }
        let waiters = state.withLock { state in
            state.scores.append(score)
            return Array(state.waiters.values)
        }
        for waiter in waiters { waiter.finish() }
        let (cancellation, source) = AsyncStream.makeStream(of: Void.self)
        for await _ in cancellation {}
        source.finish()
        state.withLock { state in
            if let index = state.scores.firstIndex(of: score) { state.scores.remove(at: index) }
        }
    }

    /// Returns once a setting counts, or the task is cancelled.
    func waitForAny() async {
        let (arrival, source) = AsyncStream.makeStream(of: Void.self)
        let key = state.withLock { state -> UInt64? in
            guard state.scores.isEmpty else { return nil }
            state.lastWaiter += 1
            state.waiters[state.lastWaiter] = source
            return state.lastWaiter
        }
        guard let key else { return }
        for await _ in arrival {}
        state.withLock { $0.waiters[key] = nil }
    }
}
