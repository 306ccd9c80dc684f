import Synchronization

/// An asynchronous FIFO lock per name.
///
/// Cancellation does not wake a waiter: all work under the lock has its own timeout.
package final class Turns: Sendable {
    /// The waiters by name. A name has an entry, possibly empty, while it is locked.
    private let waiting = Mutex<[String: [CheckedContinuation<Void, Never>]]>([:])

    package init() {}

    package func take<Result: Sendable>(
        _ name: String, _ body: @Sendable () async throws -> Result
    ) async throws -> Result {
        await begin(name)
        defer { end(name) }
        return try await body()
    }

    /// Takes the locks in the order of their names, so that two callers cannot deadlock.
    package func take(all names: [String], _ body: @Sendable () async throws -> Void) async throws {
        let names = Set(names).sorted()
        for name in names { await begin(name) }
        defer { names.forEach(end) }
        try await body()
    }

    /// Runs `body` under the lock, unless that would have to wait.
    func ifFree(_ name: String, _ body: () -> Void) {
        let isFree = waiting.withLock { waiting in
            guard waiting[name] == nil else { return false }
            waiting[name] = []
            return true
        }
        guard isFree else { return }
        defer { end(name) }
        body()
    }

    private func begin(_ name: String) async {
        await withCheckedContinuation { continuation in
            let isFree = waiting.withLock { waiting in
                guard waiting[name] != nil else {
                    waiting[name] = []
                    return true
                }
                waiting[name]?.append(continuation)
                return false
            }
            if isFree { continuation.resume() }
        }
    }

    private func end(_ name: String) {
        let next = waiting.withLock { waiting -> CheckedContinuation<Void, Never>? in
            guard let queue = waiting[name], !queue.isEmpty else {
                waiting[name] = nil
                return nil
            }
            return waiting[name]?.removeFirst()
        }
        next?.resume()
    }
}
