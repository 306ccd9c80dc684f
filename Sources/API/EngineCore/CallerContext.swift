package import Access
package import ClusterState
package import EnginePorts

/// The caller of a request, and the cluster that each part of the API reads, writes and audits for that caller.
package struct CallerContext: Sendable {
    package let cluster: any ClusterPort
    package let audit: AuditWriter
    package let localTables: @Sendable () -> ClusterTables?
    package let warn: @Sendable (String) -> Void
    package var caller: Caller = .root
    /// Set if the caller is a stored user.
    package var grant: Grant?
    /// Whether a manager has checked the request, and forwarded it to this node.
    package var isForwarded: Bool = false
    /// False for requests that a manager has forwarded, and recorded.
    package var recordsCalls: Bool = true
    /// Set if a manager has forwarded a request for files.
    package var fileGrant: FileGrant?
    /// The deployment that the request says it belongs to.
    package var deploymentID: String?

    package init(
        cluster: any ClusterPort, localTables: @escaping @Sendable () -> ClusterTables?,
        warn: @escaping @Sendable (String) -> Void
    ) {
        self.cluster = cluster
        self.localTables = localTables
        self.warn = warn
        audit = AuditWriter(cluster)
    }
}
