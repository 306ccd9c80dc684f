import Access
public import ClusterModel
public import ClusterState
public import EnginePorts

extension LogScope {
    /// - Returns: the tasks that have a node. Of several services, the tasks that have not ended come first, then the
    ///   newest, because ``limit`` leaves out the last ones.
    public func tasks(in tables: ClusterTables) -> [ClusterTask] {
        switch self {
        case .service(let id): return tables.tasks(of: id).filter { $0.nodeID != nil }
        case .cluster(let stack, let node, let rights):
            let all = LogScope.services(of: stack, in: tables)
            let services = Set(all.filter { rights.mayDeploy(tables.services[$0]?.spec.stack) })
            let tasks =
                node.map { tables.tasks(on: $0).filter { services.contains($0.serviceID) } }
                ?? services.flatMap { tables.tasks(of: $0) }.filter { $0.nodeID != nil }
            // Sorts the keys, because tasks are large.
            let keys = tasks.map { ($0.status.state.isTerminal ? 0 : 1, $0.meta.createdAt, $0.id) }
            return keys.indices.sorted { keys[$0] > keys[$1] }.map { tasks[$0] }
        }
    }
}
