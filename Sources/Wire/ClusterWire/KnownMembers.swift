import ClusterModel
public import NodeExchange

/// Membership as known to a node without the cluster state, from the managers' messages in its sessions.
public struct KnownMembers: Sendable {
    /// The current managers. Empty if the leader does not send the list or there was no session yet; the role in a
    /// certificate is then trusted.
    private var managers: Set<NodeID> = []
    private var removed: Set<NodeID> = []

    public init() {}

    public mutating func take(_ message: AssignmentMessage) {
        managers = Set(message.managerNodes)
        // A new session may come from a restored state, in which some removals never happened.
        if message.sequence == 1 { removed = [] }
        removed.formUnion(message.removedNodes)
    }

    public func standing(of peer: PeerIdentity) -> Standing {
        if removed.contains(peer.node) { return .revoked }
        let isDemoted = peer.role == .manager && !managers.isEmpty && !managers.contains(peer.node)
        return isDemoted ? .demoted() : .member(peer.role)
    }
}
