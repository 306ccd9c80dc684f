package import Primitives

/// Restart backoff for a process: no delay at first, then a longer one each time it exits early.
package struct RestartBackoff: Hashable, Sendable {
    private var startedAt: Instant?
    private var earlyEnds = 0

    package init() {}

    package mutating func onStart(at now: Instant) { startedAt = now }

    /// - Returns: how long to wait.
    package mutating func onEnd(at now: Instant) -> Duration {
        if let startedAt, now - startedAt >= .seconds(KeptProcess.steadySeconds) { earlyEnds = 0 }
        defer { earlyEnds += 1 }
        return earlyEnds == 0 ? .zero : KeptProcess.restartBackoff.pause(after: earlyEnds)
    }
}
