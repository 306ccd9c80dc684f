import Primitives

extension ServiceSpec {
    /// The host names of its replicas, in lower case. Names that depend on a task's id or node are left out.
    public var replicaHostnames: [String] {
        let template = taskWithLabels.value.container.hostname
        guard template.mayBeTemplate else { return template.isEmpty ? [] : [template.lowercased()] }
        func hostname(of slot: UInt64, id: UInt128) -> String {
            var node = NodeNames(NodeID(value: id), nil)
            node.hostname = "\(id)"
            let sample = ClusterTask(
                id: TaskID(value: id), serviceID: ServiceID(value: id), slot: slot, name: "\(id)", serviceName: name,
                serviceVersion: 0, spec: task)
            return sample.expanded(template, on: node).lowercased()
        }
        guard hostname(of: 1, id: 1) == hostname(of: 1, id: 2) else { return [] }
        guard case .replicated(let replicas) = mode else { return [hostname(of: 1, id: 1)] }
        return (1...max(1, min(replicas, ModelLimits.homesPerService))).map { hostname(of: $0, id: 1) }
    }
}
