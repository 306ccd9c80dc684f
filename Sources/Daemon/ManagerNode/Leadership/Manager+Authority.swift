import ClusterModel
import ClusterState
public import ClusterWire
import LinuxSystem
import Logging
public import Primitives
import Synchronization
import X509

/// Uses of the cluster's signing key other than answering nodes' requests.
extension Manager {
    /// Whether another manager's state has a different history than this one's (``Cluster/lineage``).
    func parts(from lineage: UInt64) -> Bool { roster.cluster.map { $0.lineage != lineage } ?? false }

    /// Issues this node a new certificate from the locally applied state. For a manager whose certificate expired while
    /// no leader was reachable.
    ///
    /// - Returns: nil if the state does not, or does not yet, list this node as this manager.
    public func renewItself(_ credentials: Credentials, at now: Timestamp) throws -> Credentials? {
        let view = replica.view
        // An older state may contain a root that is no longer trusted.
        guard view.index >= committedAtStart.withLock({ $0 }) else { return nil }
        let roster = view.roster
        let own = credentials.identity
        guard let cluster = roster.cluster, cluster.id == own.cluster, let node = roster.nodes[own.node],
            node.spec.role == .manager, node.manager?.raftID == settings.raftID
        else { return nil }
        let identity = PeerIdentity(node: own.node, role: .manager, cluster: cluster.id)
        let certificate = try cluster.issue(credentials.certificate.publicKey, to: identity, at: now)
        return try Credentials(
            certificatePEM: certificate.pem(), keyPEM: credentials.keyPEM(), rootsPEM: cluster.authority.trusted)
    }

    /// While this manager leads, drops earlier roots once every node has a certificate from the newest.
    func keepRoots() async {
        while !Task.isCancelled {
            if let cluster = roster.cluster, cluster.authority.isRotating {
                do {
                    try await settle(cluster)
                } catch {
                    if Task.isCancelled { return }
                    log.debug("roots: not settled yet: \(error)")
                }
            }
            try? await PollTimer.wait(ManagerLimits.rootLook)
        }
    }

    private func settle(_ cluster: Cluster) async throws {
        let issuer = try cluster.authority.issuer()
        guard roster.nodes(withoutIssuer: issuer).isEmpty else { return }
        var settled = cluster
        settled.authority = try cluster.authority.settled()
        _ = try await proposeHere(Transaction([.update(.cluster(settled), bySpec: false)], time: Clock.wallTime))
        log.info("every node has a certificate of the newest root: earlier ones are trusted no more")
    }
}

extension Roster {
    /// Nodes that present a certificate from another issuer or have not reported one, sorted by id.
    func nodes(withoutIssuer issuer: CertificateInfo) -> [Node] {
        nodes.sorted.filter { node in
            guard let shown = node.description?.certificate else { return true }
            return shown.issuerPublicKey != issuer.issuerPublicKey || shown.issuerSubject != issuer.issuerSubject
        }
    }
}
