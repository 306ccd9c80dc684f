public import ClusterModel
public import Primitives

/// While other tasks of its service are serving, a new task without a health check or readiness probe gets traffic only
/// once its program listens.
extension Agent {
    /// The program is listening, or the wait timed out.
    public mutating func onListening(_ id: TaskID, wallClock: Timestamp) -> [Directive] {
        guard let record = records[id], record.phase == .running, record.status.state == .starting, health[id] == nil
        else { return [] }
        var status = record.status
        (status.state, status.isServing, status.message, status.timestamp) = (.running, true, "started", wallClock)
        return move(id, to: .running, status)
    }

    /// The ingress TCP ports on which the task must listen before it gets traffic. Empty if it has a probe, or no other
    /// task is serving.
    func awaitedPorts(of task: ClusterTask) -> [UInt16] {
        guard health[task.id] == nil, readiness[task.id] == nil else { return [] }
        let ports = task.ports.filter { $0.mode == .ingress && $0.protocol == .tcp }.map(\.targetPort)
        return ports.isEmpty || !hasOtherServing(than: task) ? [] : ports
    }

    private func hasOtherServing(than task: ClusterTask) -> Bool {
        let networks = Set(task.networks.map(\.network))
        return endpoints.values.contains { endpoint in
            endpoint.isServing && endpoint.serviceName == task.serviceName && endpoint.task != task.id
                && networks.contains(endpoint.network)
        }
    }
}
