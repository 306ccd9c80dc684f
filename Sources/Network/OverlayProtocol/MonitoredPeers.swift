public import ClusterModel
public import Primitives

extension IngressAddresses {
    /// The peers that `node` probes even without traffic, to learn whether its overlay works.
    ///
    /// They are its successors on the ring of node ids, so every node is probed by equally many. Only nodes in the
    /// ingress network take part: without it, a peer may have no reason to know this node.
    public func monitoredPeers(of node: NodeID, among peers: some Sequence<NodeID>) -> [NodeID] {
        guard addresses[node] != nil else { return [] }
        let members = peers.filter { addresses[$0] != nil }.sorted()
        return Array((members.filter { $0 > node } + members.filter { $0 < node }).prefix(OverlayLimits.monitoredPeers))
    }
}
