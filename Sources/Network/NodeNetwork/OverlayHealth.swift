public import ClusterModel
import LinuxSystem
import NodeExchange
import OverlayProtocol
public import Primitives

/// What the round trips to the monitored peers say about this node's overlay.
public struct OverlayHealth: Hashable, Sendable {
    /// The number of peers that are probed even without traffic.
    public var probed = 0
    /// Those of them that have not answered for a while. They may be down.
    public var silent: [NodeID] = []

    public var isCutOff: Bool { probed > 0 && silent.count == probed }
}

extension OverlayHealth {
    /// A shorter silence may be a peer's restart, or a new node whose key has not reached the others yet.
    static let lastingSilence: Duration = .seconds(5)

    init(view: NetworkView, node: NodeID, unreachableSince: [NodeID: Instant], now: Instant) {
        let ingress = view.networks.first(where: \.spec.isIngress)?.allocation
        let addresses = ingress.map { IngressAddresses(vni: $0.vni, $0.nodeAddresses) }
        let peers = addresses?.monitoredPeers(of: node, among: view.peers.map(\.node)) ?? []
        let silent = peers.filter { unreachableSince[$0].map { now >= $0 + Self.lastingSilence } ?? false }
        self.init(probed: peers.count, silent: silent)
    }
}

extension NodeNetwork {
    public var overlayHealth: OverlayHealth {
        guard let part, let view = part.view else { return OverlayHealth() }
        return OverlayHealth(
            view: view, node: part.membership.node, unreachableSince: part.unreachableSince, now: Clock.now)
    }
}
