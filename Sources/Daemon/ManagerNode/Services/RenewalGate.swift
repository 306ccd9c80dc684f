import Primitives
import Synchronization

/// Rate-limits certificate renewals: after a root rotation, all nodes request one at once.
final class RenewalGate: Sendable {
    private struct State {
        var tokens = Double(ManagerLimits.renewalsAtOnce)
        var lastTake: Instant?
    }

    private let state = Mutex(State())

    /// Whether a renewal is allowed now. A rejected node retries shortly.
    func take(at now: Instant) -> Bool {
        state.withLock { state in
            if let last = state.lastTake, now > last {
                let seconds = Double(now.nanoseconds - last.nanoseconds) / 1e9
                let gained = state.tokens + seconds * Double(ManagerLimits.renewalsPerSecond)
                state.tokens = min(gained, Double(ManagerLimits.renewalsAtOnce))
            }
            state.lastTake = now
            guard state.tokens >= 1 else { return false }
            state.tokens -= 1
            return true
        }
    }
}
