public import Telemetry

/// The runtime's metrics.
public final class RuntimeMetrics: Sendable {
    let creations = Histogram(.latency)
    let starts = Histogram(.latency)
    let removals = Histogram(.latency)
    private let healthChecks = Counter()
    private let failedHealthChecks = Counter()

    /// Counts a health check. The runtime's callers evaluate the checks and report them here.
    public func noteHealthCheck(hasFailed: Bool) {
        healthChecks.add()
        if hasFailed { failedHealthChecks.add() }
    }

    public func write(to exposition: inout Exposition) {
        exposition.add(EngineMetric.containerActions) { samples in
            samples.add(creations, ["action": "create"])
            samples.add(starts, ["action": "start"])
            samples.add(removals, ["action": "delete"])
        }
        exposition.add(EngineMetric.healthChecks, healthChecks.value)
        exposition.add(EngineMetric.failedHealthChecks, failedHealthChecks.value)
    }
}
