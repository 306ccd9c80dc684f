package import Primitives

/// Restart backoff for a process: no delay at first, then a longer one each time it exits early.
package struct RestartBackoff: Hashable, Sendable {
    private var startedAt: Instant?
    private var pauseMilliseconds: Int64 = 0

    package init() {}

    package mutating func onStart(at now: Instant) { startedAt = now }

    /// - Returns: how long to wait.
    package mutating func onEnd(at now: Instant) -> Duration {
        if let startedAt, now - startedAt >= .seconds(KeptProcess.steadySeconds) { pauseMilliseconds = 0 }
        defer {
            pauseMilliseconds = min(
                max(pauseMilliseconds * 2, KeptProcess.firstPauseMilliseconds),
                KeptProcess.greatestPauseMilliseconds)
        }
        return .milliseconds(pauseMilliseconds)
    }
}
