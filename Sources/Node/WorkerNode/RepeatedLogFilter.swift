public import Primitives
import Synchronization

/// Limits a repeated log message to once a minute. Messages are compared without digits, because times and ports change
/// with each attempt.
public final class RepeatedLogFilter: Sendable {
    private let known = Mutex<[String: Instant]>([:])

    public init() {}

    public func isNews(_ complaint: String, at now: Instant) -> Bool {
        let key = String(complaint.filter { !$0.isNumber })
        return known.withLock { known in
            if let last = known[key], now < last + WorkerLimits.complaintPeriod { return false }
            if known.count >= WorkerLimits.knownComplaints { known = [:] }
            known[key] = now
            return true
        }
    }

    /// Resets the filter once the problem is resolved, so that a recurrence is logged at once.
    public func forget() { known.withLock { $0 = [:] } }
}
