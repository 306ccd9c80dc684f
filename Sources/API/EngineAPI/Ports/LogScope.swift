public import Access
public import ClusterModel
public import ClusterState
public import Primitives

/// The tasks whose logs are merged into one stream.
public enum LogScope: Hashable, Sendable {
    case service(ServiceID)
    /// The tasks of several services. Nil stands for any stack, and for any node.
    case cluster(stack: String?, node: NodeID?, rights: Rights = .administrator)

    /// Maximum number of logs that are read at once; nil for no limit.
    public var limit: Int? {
        if case .cluster = self { EngineLimits.mergedLogs } else { nil }
    }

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

    static func services(of stack: String?, in tables: ClusterTables) -> [ServiceID] {
        tables.services.sorted.filter { !$0.isCommand && (stack == nil || $0.spec.stack == stack) }.map(\.id)
    }
}
