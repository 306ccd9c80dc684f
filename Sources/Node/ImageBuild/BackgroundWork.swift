import Synchronization

/// A serial queue for background work, such as cleanup, that a build's result does not wait for.
final class BackgroundWork: Sendable {
    private let last = Mutex<Task<Void, Never>?>(nil)

    func add(_ work: @escaping @Sendable () async -> Void) {
        last.withLock { last in
            let before = last
            last = Task {
                await before?.value
                await work()
            }
        }
    }

    /// Waits for all work that has been queued so far.
    func end() async { await last.withLock { $0 }?.value }
}

/// Runs work once per key. The first caller starts it, and all callers get the same result.
final class OncePerKey<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private struct State {
        var tasks: [Key: Task<Value, any Error>] = [:]
        var isCancelled = false
    }

    private let state = Mutex(State())

    /// Starts the work unless it has been started already. Does not wait.
    @discardableResult
    func start(_ key: Key, _ work: @escaping @Sendable () async throws -> Value) -> Task<Value, any Error> {
        state.withLock { state in
            if let task = state.tasks[key] { return task }
            let task = Task { try await work() }
            state.tasks[key] = task
            if state.isCancelled { task.cancel() }
            return task
        }
    }

    func value(_ key: Key, _ work: @escaping @Sendable () async throws -> Value) async throws -> Value {
        try await start(key, work).value
    }

    /// Cancels all work, including work that is started later.
    func cancel() {
        let tasks = state.withLock { state in
            state.isCancelled = true
            return Array(state.tasks.values)
        }
        for task in tasks { task.cancel() }
    }

    /// Waits until no work is running.
    func end() async {
        while true {
            let tasks = state.withLock { $0.tasks }
            for task in tasks.values { _ = await task.result }
            if state.withLock({ $0.tasks.count }) == tasks.count { return }
        }
    }
}
