import ClusterModel
import ClusterState
import ClusterWire

extension Roster {
    /// A certificate is not accepted if its node was removed or has another key. An unknown node may be newer than this
    /// manager's state. A new manager is stored as a manager before it gets its certificate.
    func standing(of peer: PeerIdentity) -> Standing {
        if isRevoked(peer.node) { return .revoked }
        guard let node = nodes[peer.node] else { return .member(peer.role) }
        let key = node.description?.certificate?.keyDigest ?? []
        return peer.role == .manager && node.manager == nil ? .demoted(key: key) : .member(peer.role, key: key)
    }

    /// The node left over from a failed join with the same key. Each join generates a new key unless the previous
    /// attempt failed. A ready node is not a leftover: it belongs to another machine with a copy of the key.
    func leftover(ofKey digest: [UInt8]) -> NodeID? {
        var found: NodeID?
        nodes.forEachUnordered { node in
            if node.status.state != .ready, node.description?.certificate?.keyDigest == digest { found = node.id }
        }
        return found
    }

    /// The only root accepted for an unknown node during a rotation. The holder of an earlier root's key could forge
    /// certificates for nodes that never existed, while a real newcomer has one from the newest root.
    ///
    /// - Returns: the root as PEM; nil if all trusted roots are accepted.
    func root(for peer: PeerIdentity) -> String? {
        guard let authority = cluster?.authority, authority.isRotating, nodes[peer.node] == nil else { return nil }
        return authority.rootCertificate
    }
}
