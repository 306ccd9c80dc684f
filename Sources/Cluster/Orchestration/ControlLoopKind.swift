public import ClusterModel
public import LoopCore
import Placing
public import Primitives

/// The loops that a leader runs.
public enum ControlLoopKind: String, Hashable, Sendable, CaseIterable {
    case volumes, bindings, nodes, autoscaling, sleep, replicas, jobs, restarts, updates, rebalance, allocation,
        scheduling,
        reaping, deployments

    /// Whether a rescan is too costly to follow each refusal. These loops check all that they have proposed in their next
    /// run anyway.
    var readsAllTasksInRescan: Bool {
        switch self {
        case .nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping: true
        case .volumes, .bindings, .autoscaling, .sleep, .jobs, .rebalance, .deployments: false
        }
    }

    /// A fresh loop for a term of leadership.
    ///
    /// - Parameter zones: time zones for scheduled jobs.
    public func makeLoop(
        hostRoutes: [IPv4Network], mtu: UInt16, zones: @escaping TimeZones = { _ in .utc }
    ) -> any ControlLoop {
        switch self {
        case .volumes: VolumesLoop()
        case .bindings: BindingsLoop()
        case .nodes: NodesLoop()
        case .autoscaling: AutoscalingLoop()
        case .sleep: SleepLoop()
        case .replicas: ReplicasLoop()
        case .jobs: JobsLoop(zones: zones)
        case .restarts: RestartsLoop()
        case .updates: UpdatesLoop()
        case .rebalance: RebalanceLoop()
        case .allocation: AllocationLoop(hostRoutes: hostRoutes, mtu: mtu)
        case .scheduling: SchedulingLoop()
        case .reaping: ReapingLoop()
        case .deployments: DeploymentLoop(zones: zones)
        }
    }
}
