import ManagerNode
import Primitives

/// A manager that runs until it is stopped or its Raft member fails permanently.
struct RunningManager: Sendable {
    let manager: Manager
    private let run: Task<Void, Never>

    /// - Parameter waker: signalled when the manager stops; ``Manager/failure`` has the reason.
    init(_ manager: Manager, onStop waker: AsyncStream<Void>.Continuation) {
        self.manager = manager
        // The task ends when the manager stops or `cancel()` is called.
        run = Task {
            try? await manager.run()
            waker.yield()
        }
    }

    /// Stops the manager's leader duties and outgoing calls. Its log stays in use.
    func cancel() { run.cancel() }

    /// Stops the manager, and returns once it no longer writes to its log.
    ///
    /// - Throws: ``Failure`` if it may still write. The log must not be touched then.
    func end() async throws(Failure) {
        try await manager.end()
        await run.value
    }
}
