/// Returns what `work` returns. If that takes longer than `limit`, cancels it, and returns or throws what `late` does.
/// It returns only once `work` has ended, so `work` must heed its cancellation, or `late` must end it.
public func withTimeout<Value: Sendable>(
    _ limit: Duration, _ work: @escaping @Sendable () async throws -> Value,
    otherwise late: @escaping @Sendable () throws -> Value
) async throws -> Value {
    try await withWatchdog(work) {
        try await Clock.sleep(for: limit)
        return try late()
    }
}

/// Cancels `work` after `limit`, and returns or throws what it does then, such as a partial result.
public func withCutoff<Value: Sendable>(
    _ limit: Duration, _ work: @escaping @Sendable () async throws -> Value
) async throws -> Value {
    let task = Task { try await work() }
    let timer = Task {
        try await Clock.sleep(for: limit)
        task.cancel()
    }
    defer { timer.cancel() }
    return try await task.value
}

/// Runs both, and ends as the one that ends first. The other is cancelled.
public func withWatchdog<Value: Sendable>(
    _ work: @escaping @Sendable () async throws -> Value, watchdog: @escaping @Sendable () async throws -> Value
) async throws -> Value {
    try await withThrowingTaskGroup(of: Value.self) { group in
        group.addTask { try await work() }
        group.addTask { try await watchdog() }
        defer { group.cancelAll() }
        guard let value = try await group.next() else { throw CancellationError() }
        return value
    }
}
