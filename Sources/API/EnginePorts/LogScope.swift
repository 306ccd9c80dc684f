public import Access
public import ClusterModel
package import ClusterState

/// The tasks whose logs are merged into one stream.
public enum LogScope: Hashable, Sendable {
    case service(ServiceID)
    /// The tasks of several services. Nil stands for any stack, and for any node.
    case cluster(stack: String?, node: NodeID?, rights: Rights = .administrator)

    /// Maximum number of logs that are read at once; nil for no limit.
    public var limit: Int? {
        if case .cluster = self { EngineLimits.mergedLogs } else { nil }
    }

    package static func services(of stack: String?, in tables: ClusterTables) -> [ServiceID] {
        tables.services.sorted.filter { !$0.isCommand && (stack == nil || $0.spec.stack == stack) }.map(\.id)
    }
}
