import ClusterModel
public import NodeExchange
import Primitives

/// Sends this node's clients to its own tasks that become ready while no manager can announce them.
extension Agent {
    public var hasManager: Bool { aloneSince == nil }

    /// Whether ``routedEndpoints()`` may change without new assignments.
    public var admitsOwnTasks: Bool { aloneSince != nil || !admitted.isEmpty }

    /// What the node's networks should carry; nil before the last part of the first assignments.
    public mutating func networkView() -> NetworkView? {
        guard let httpOrders else { return nil }
        return NetworkView(
            networks: networks.values.sorted { $0.id < $1.id },
            endpoints: routedEndpoints(),
            services: services.sorted { $0.key < $1.key }.map(\.value),
            peers: peers.values.sorted { $0.node < $1.node },
            httpOrders: httpOrders.sorted { $0.key < $1.key }.map(\.value))
    }

    /// The managers' endpoints, sorted, with this node's admissions. Each of those lasts until the managers have caught
    /// up, since their first assignments still show the task as starting.
    mutating func routedEndpoints() -> [NetworkEndpoint] {
        var all = endpoints.sorted { $0.key < $1.key }.map(\.value.value)
        guard admitsOwnTasks else { return all }
        let former = exchange(&admitted, with: [])
        for (index, endpoint) in all.enumerated() where !endpoint.isServing && !endpoint.isStopping {
            guard aloneSince != nil || former.contains(endpoint.task), let record = records[endpoint.task],
                record.phase == .running, record.isWantedRunning, record.status.isServing
            else { continue }
            admitted.insert(endpoint.task)
            (all[index].isServing, all[index].lacksPort) = (true, record.status.lacksPort)
            all[index].httpPorts = record.task.httpPorts(in: record.status.container)
            all[index].ownNames.removeAll { $0 == "tasks." + endpoint.serviceName }
        }
        return all
    }
}
