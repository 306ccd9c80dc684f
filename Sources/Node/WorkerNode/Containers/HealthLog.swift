public import AgentCore
import ClusterModel
public import DockerSchema

extension Docker.Health {
    /// A container's health as `docker inspect` shows it, for tasks and plain containers.
    ///
    /// - Parameter log: oldest first; only the latest probes are kept.
    public init(_ monitor: HealthMonitor, log: [Probe]) {
        self.init(
            Status: monitor.state.dockerName, FailingStreak: monitor.failures,
            Log: Array(log.suffix(WorkerLimits.healthLogProbes)))
    }
}

extension Docker.Health.Probe {
    /// Nil if the check could not be run or timed out.
    public var completedExitCode: Int32? { ExitCode < 0 ? nil : ExitCode }
}
