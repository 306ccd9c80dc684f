public import Primitives

/// Exponential backoff: the delay doubles with each failure, up to a ceiling.
public struct Backoff: Hashable, Sendable {
    private let first: Duration
    private let ceiling: Duration
    /// Consecutive failures.
    public private(set) var failures = 0
    /// Nil while an attempt is under way, or nothing has failed.
    public private(set) var retryAt: Instant?

    public init(first: Duration, ceiling: Duration) {
        self.first = first
        self.ceiling = ceiling
    }

    /// For a container that could not be stopped or removed.
    public static let ofContainer = Backoff(
        first: .seconds(AgentLimits.retrySeconds), ceiling: .seconds(AgentLimits.retryCeilingSeconds))

    /// - Returns: the delay until ``retryAt``.
    @discardableResult
    public mutating func onFailure(now: Instant) -> Duration {
        let pause = min(first * (1 << min(failures, 16)), ceiling)
        failures += 1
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
