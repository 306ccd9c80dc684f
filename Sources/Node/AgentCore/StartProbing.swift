import ClusterModel
import Primitives

/// The probe interval for a container that has just started. Dependents wait for it, so probes are frequent at first
/// and then back off. The pause is at least as long as the last probe took, but never exceeds the regular interval.
enum StartProbing {
    /// - Parameters:
    ///   - probes: the number of probes since the start.
    ///   - effort: the duration of the last probe.
    ///   - interval: the regular probe interval.
    static func pause(after probes: Int, effort: Duration = .zero, interval: Duration) -> Duration {
        let backoff = Backoff(first: AgentLimits.firstProbePause, ceiling: ModelLimits.readinessStartInterval)
        return min(interval, max(effort, backoff.pause(after: probes + 1)))
    }
}
