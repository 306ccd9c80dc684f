public import ClusterModel
public import NodeExchange

/// The calls about volumes between this node and others. The daemon implements it.
public protocol ClusterVolumePort: Sendable {
    /// Asks a node for the users, the progress of moves and, with `measures`, the sizes of its volumes.
    ///
    /// - Throws: if the node does not answer within `timeout`.
    func survey(_ node: Node, measures: Bool, timeout: Duration) async throws -> [VolumeReading]

    /// Asks a node whether it has the paths. The answer omits those that its file systems are too slow for.
    func states(of paths: [String], on node: Node, timeout: Duration) async throws -> [PathState]

    /// Asks a node what backups of its volumes and folders would take. Without names, it reports its volumes to the leader, and
    /// names the written ones.
    func estimates(of names: [String], on node: Node, timeout: Duration) async throws -> [BackupEstimate]

    /// Asks a manager which volumes of this node the services name.
    func namedVolumes() async -> NamedVolumes

    /// Asks a manager for the stopped or sleeping services that use this node's volume. Empty outside a cluster.
    ///
    /// - Throws: if no manager answers.
    func stoppedUsers(ofVolume name: String) async throws -> [String]
}

/// The volumes of this node that pruning keeps although no container uses them.
public enum NamedVolumes: Hashable, Sendable {
    /// Empty outside a cluster, and if the managers are too old to tell.
    case named(Set<String>)
    /// No manager has answered, so any volume that a task has used may still be named.
    case unknown(reason: String)
}
