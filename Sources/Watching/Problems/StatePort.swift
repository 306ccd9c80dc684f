public import ClusterModel
public import ClusterState
public import Primitives

/// The part of `ClusterPort` that surveys and notifications need. That protocol describes the methods.
public protocol StatePort: Sendable {
    func tables() async throws -> ClusterTables
    func appliedTables() async -> ClusterTables?
    func propose(_ transaction: Transaction) async throws -> UInt64
    func managerHealth() async -> [NodeID: ManagerHealth]
    func now() -> Timestamp
}

public struct ManagerHealth: Hashable, Sendable {
    public var isLeader: Bool
    /// nil if unknown on this node, or for a manager that does not vote yet.
    public var isReachable: Bool?
    /// `HOST:PORT`.
    public var address: String

    public init(isLeader: Bool, isReachable: Bool?, address: String) {
        self.isLeader = isLeader
        self.isReachable = isReachable
        self.address = address
    }
}
