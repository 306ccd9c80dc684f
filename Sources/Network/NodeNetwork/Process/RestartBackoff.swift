import Primitives

/// Restart backoff for a process: no delay at first, then a longer one each time it exits early.
struct RestartBackoff: Hashable, Sendable {
    private var startedAt: Instant?
    private var pauseMilliseconds: Int64 = 0

    mutating func onStart(at now: Instant) { startedAt = now }

    /// - Returns: how long to wait.
    mutating func onEnd(at now: Instant) -> Duration {
        if let startedAt, now - startedAt >= .seconds(ProcessLimits.steadySeconds) { pauseMilliseconds = 0 }
        defer {
            pauseMilliseconds = min(
                max(pauseMilliseconds * 2, ProcessLimits.firstPauseMilliseconds),
                ProcessLimits.greatestPauseMilliseconds)
        }
        return .milliseconds(pauseMilliseconds)
    }
}
