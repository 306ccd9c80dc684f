import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// How long an update waits for one of its tasks to be placed.
///
/// The task may only be waiting for a host port, published port or memory that stopping tasks still hold. The timeout
/// starts only after those have ended, within the time that they may take to stop.
struct PlacementWait {
    private let service: ServiceID
    private let ports: [PortConfig]
    private let since: Timestamp
    private let now: Timestamp

    init(of task: ClusterTask, _ service: Service, since: Timestamp, now: Timestamp) {
        self.service = service.id
        // A task gets its ports only once they are free.
        ports = task.ports.isEmpty ? service.spec.taskPorts : task.ports
        self.since = since
        self.now = now
    }

    func deadline(behind others: [ClusterTask], _ tables: ClusterTables) -> Timestamp {
        var free = since
        for other in others where !other.isActive {
            if tables.isStopping(other) {
                free = max(free, max(since, other.meta.updatedAt.past(at: now)) + other.spec.longestStop)
            } else if other.status.state.isTerminal, !other.hasFailed, other.status.state != .complete {
                // Tasks that ended by themselves do not count, or a crash loop would extend the deadline forever.
                free = max(free, other.status.timestamp.past(at: now))
            }
        }
        return free + OrchestrationLimits.placementTimeout
    }

    /// Stopping or stopped tasks that hold or held one of the ports: in host mode on any node, otherwise in another
    /// service.
    func holders(in tables: ClusterTables) -> [ClusterTask] {
        if ports.isEmpty { return [] }
        return [TaskState.shutdown, .remove].flatMap { tables.tasks(desiring: $0) }.filter { other in
            other.ports.contains { taken in
                ports.contains { port in
                    port.publishedPort == taken.publishedPort && port.protocol == taken.protocol
                        && (taken.mode == .host || other.serviceID != service)
                }
            }
        }
    }
}

extension TaskSpec {
    /// A task with routes waits for its requests for one grace period, and has another after its signal.
    fileprivate var longestStop: Duration { container.stopGracePeriod * (httpPorts.isEmpty ? 1 : 2) }
}
