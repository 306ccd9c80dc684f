public import ClusterModel
public import Primitives

/// Where a node receives datagrams on the underlay.
public struct UnderlayEndpoint: Hashable, Sendable, CustomStringConvertible {
    public var address: IPAddress
    public var port: UInt16

    public init(address: IPAddress, port: UInt16) {
        self.address = address
        self.port = port
    }

    public init(_ address: IPv4Address, port: UInt16) {
        self.init(address: .v4(address), port: port)
    }

    public var description: String {
        switch address {
        case .v4(let address): "\(address):\(port)"
        case .v6(let address): "[\(address)]:\(port)"
        }
    }
}

/// Another node of the cluster, as the managers know it.
public struct PeerEntry: Hashable, Sendable {
    public var node: NodeID
    public var publicKey: PublicKey
    /// The endpoint that the peer has bound, which is preferred.
    public var endpoint: UnderlayEndpoint
    /// See the fields of `OverlayPeer`.
    public var fallbacks: [UnderlayEndpoint] = []
    public var isRelay = false

    public init(node: NodeID, publicKey: PublicKey, endpoint: UnderlayEndpoint) {
        self.node = node
        self.publicKey = publicKey
        self.endpoint = endpoint
    }
}

/// A network in which this node runs a task.
public struct OverlayNetwork: Hashable, Sendable {
    /// 24 bits.
    public var vni: UInt32
    public var gateway: IPv4Address
    /// This node's gateway MAC. All nodes share the gateway address, but each has its own MAC.
    public var gatewayMAC: MACAddress
    /// Set if the network has IPv6.
    public var dualSubnet: DualSubnet?

    public init(vni: UInt32, gateway: IPv4Address, gatewayMAC: MACAddress, dualSubnet: DualSubnet? = nil) {
        self.vni = vni
        self.gateway = gateway
        self.gatewayMAC = gatewayMAC
        self.dualSubnet = dualSubnet
    }
}

/// A container's (or, on the ingress network, a node's) interface in a network.
public struct OverlayEndpoint: Hashable, Sendable {
    public var vni: UInt32
    public var mac: MACAddress
    public var address: IPv4Address
    public var node: NodeID

    public init(vni: UInt32, mac: MACAddress, address: IPv4Address, node: NodeID) {
        self.vni = vni
        self.mac = mac
        self.address = address
        self.node = node
    }
}

/// The nodes' own addresses on the ingress network, at which their kernels respond.
public struct IngressAddresses: Hashable, Sendable {
    public var vni: UInt32
    /// These addresses are also among the network's endpoints.
    public var addresses: [NodeID: IPv4Address]

    public init(vni: UInt32, _ addresses: [NodeID: IPv4Address]) {
        self.vni = vni
        self.addresses = addresses
    }
}

/// The managers' data that one node's overlay needs. The order of the lists is irrelevant.
public struct OverlayTables: Hashable, Sendable {
    /// Excludes this node.
    public var peers: [PeerEntry]
    public var networks: [OverlayNetwork]
    /// The endpoints of all nodes, including this one.
    public var endpoints: [OverlayEndpoint]
    /// Nil if the nodes have no ingress addresses.
    public var nodeAddresses: IngressAddresses?

    public init(
        peers: [PeerEntry] = [], networks: [OverlayNetwork] = [], endpoints: [OverlayEndpoint] = [],
        nodeAddresses: IngressAddresses? = nil
    ) {
        self.peers = peers
        self.networks = networks
        self.endpoints = endpoints
        self.nodeAddresses = nodeAddresses
    }
}
