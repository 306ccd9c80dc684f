/// Exponential backoff: the pause grows by a factor with each failure, up to a ceiling.
public struct Backoff: Hashable, Sendable {
    private let first: Duration
    private let ceiling: Duration
    private let factor: Int
    /// Consecutive failures.
    public private(set) var failures = 0
    /// Nil while an attempt is under way, or nothing has failed.
    public private(set) var retryAt: Instant?

    public init(first: Duration, ceiling: Duration, factor: Int = 2) {
        precondition(factor > 1, "a backoff must grow")
        (self.first, self.ceiling, self.factor) = (first, ceiling, factor)
    }

    /// The pause after this many failures in a row, for callers that count them themselves.
    public func pause(after failures: Int) -> Duration {
        var (pause, rest) = (first, failures)
        while rest > 1, pause > .zero, pause < ceiling { (pause, rest) = (pause * factor, rest - 1) }
        return min(pause, ceiling)
    }

    /// Counts a failure, and returns the pause that follows it.
    public mutating func next() -> Duration {
        failures += 1
        return pause(after: failures)
    }

    /// - Returns: the delay until ``retryAt``.
    @discardableResult
    public mutating func onFailure(now: Instant) -> Duration {
        let pause = next()
        retryAt = now + pause
        return pause
    }

    /// Marks the next attempt as started, whether or not it is due.
    public mutating func begin() { retryAt = nil }

    /// - Returns: true if the next attempt is due; it is then marked as started.
    public mutating func beginIfDue(now: Instant) -> Bool {
        guard let retryAt, retryAt <= now else { return false }
        begin()
        return true
    }

    public mutating func reset() { (failures, retryAt) = (0, nil) }
}
