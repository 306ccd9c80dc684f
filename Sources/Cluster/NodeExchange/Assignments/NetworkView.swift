public import ClusterModel

/// The networks of this node's tasks as the managers describe them.
public struct NetworkView: Hashable, Sendable {
    public var networks: [Network]
    public var endpoints: [NetworkEndpoint]
    public var services: [ServiceEndpoint]
    public var peers: [OverlayPeer]
    public var httpOrders: [HTTPOrder]
    /// ``Protections/isolatesIngress``.
    public var isolatesIngress = false

    public init(
        networks: [Network], endpoints: [NetworkEndpoint], services: [ServiceEndpoint] = [], peers: [OverlayPeer],
        httpOrders: [HTTPOrder] = []
    ) {
        self.networks = networks
        self.endpoints = endpoints
        self.services = services
        self.peers = peers
        self.httpOrders = httpOrders
    }
}
