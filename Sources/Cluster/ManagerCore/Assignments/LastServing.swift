import ClusterModel
import ClusterState
import NodeExchange
import Primitives

/// Handles stopping tasks whose service has no other serving task.
///
/// Their clients have nowhere else to go. So names and ports route to such a task until it exits, and it is told to
/// stop without delay.
extension ClusterTables {
    func isLastServing(_ task: ClusterTask) -> Bool {
        task.isServingToTheEnd && hasSuccessors(task.serviceID) && !hasServer(task.serviceID)
    }

    /// Whether the service still wants tasks after one of them stops.
    func hasSuccessors(_ service: ServiceID) -> Bool {
        switch services[service]?.spec.mode {
        case .replicated(let replicas): replicas > 0
        case .global: true
        case .replicatedJob, .globalJob, nil: false
        }
    }

    /// Whether the service has a serving task that is not stopping. A service with many tasks is assumed to have one.
    private func hasServer(_ service: ServiceID) -> Bool {
        guard taskCount(of: service, desiring: .running) <= AssignmentLimits.tasksSearchedForServer else { return true }
        return tasks(of: service, desiring: .running).contains { task in
            task.status.isServing && task.nodeID.flatMap { nodes[$0] }?.isLost == false
        }
    }

    /// Adds the current endpoints of each stopping task, from which its agent learns whether the clients have somewhere
    /// else to go. The endpoints last sent to all nodes may be outdated.
    func withPlaces(_ updates: [MeasuredItem]) -> [MeasuredItem] {
        let places = updates.flatMap { update -> [MeasuredItem] in
            guard case .task(let task) = update.item, task.desiredState > .running, !task.status.state.isTerminal else {
                return []
            }
            return endpoints(of: task.id).map { MeasuredItem(.endpoint(Shared($0))) }
        }
        if places.isEmpty { return updates }
        let keys = Set(places.map(\.item.key))
        return updates.filter { !keys.contains($0.item.key) } + places
    }

    /// The service's tasks whose ``isLastServing(_:)`` may change when another task changes.
    func leavingTasks(of service: ServiceID) -> [ClusterTask] {
        guard taskCount(of: service, desiring: .running) <= AssignmentLimits.tasksSearchedForServer else { return [] }
        return [TaskState.shutdown, .remove].flatMap { tasks(of: service, desiring: $0) }.filter(\.isServingToTheEnd)
    }
}

extension ClusterTask {
    /// Whether the task should stop but its agent still reports it as serving.
    fileprivate var isServingToTheEnd: Bool { desiredState > .running && status.isServing }
    /// Whether the task is serving and should keep running.
    var isServer: Bool { desiredState == .running && status.isServing }
}
