public import ClusterModel
public import Primitives
public import SettingParsers

/// A network for plain containers that exists only on this machine.
public struct LocalNetwork: Hashable, Sendable {
    public var id: NetworkID
    public var name: String
    /// Overlaps neither another local network nor a route of the host.
    public var subnet: IPv4Network
    /// An address of the host, as in Docker. Host programs can listen on it for containers.
    public var gateway: IPv4Address
    public var mtu: UInt32
    /// Whether its containers can reach only each other and the host.
    public var isInternal: Bool
    /// Whether outbound traffic is masqueraded with the host's address.
    public var isMasqueraded: Bool
    /// Whether this is Docker's `bridge`, where names resolve only through links, and whose gateway exists as long as
    /// any plain container does.
    public var isDefault: Bool
    /// The parent interface of a macvlan network; nil for a bridge network.
    public var parent: String?
    /// Nil if the network is IPv4 only. Otherwise the host also has the IPv6 address that corresponds to the gateway.
    public var dualSubnet: DualSubnet?

    public init(
        id: NetworkID, name: String, subnet: IPv4Network, gateway: IPv4Address, mtu: UInt32 = 1_500,
        isInternal: Bool = false, isMasqueraded: Bool = true, isDefault: Bool = false, parent: String? = nil,
        dualSubnet: DualSubnet? = nil
    ) {
        self.id = id
        self.name = name
        self.subnet = subnet
        self.gateway = gateway
        self.mtu = mtu
        self.isInternal = isInternal
        self.isMasqueraded = isMasqueraded
        self.isDefault = isDefault
        self.parent = parent
        self.dualSubnet = dualSubnet
    }
}

/// The settings of a config-only network, which connect this node's containers to a macvlan network of the cluster.
public struct ParentLAN: Hashable, Sendable {
    /// The host interface.
    public var parent: String
    /// Nil accepts any subnet that the managers specify.
    public var subnet: IPv4Network?
    /// Nil if the LAN is IPv4 only.
    public var ipv6Subnet: IPv6Network?

    public init(parent: String, subnet: IPv4Network? = nil, ipv6Subnet: IPv6Network? = nil) {
        self.parent = parent
        self.subnet = subnet
        self.ipv6Subnet = ipv6Subnet
    }
}

/// A plain container's endpoint in a local network or an attachable cluster network.
public struct LocalEndpoint: Hashable, Sendable {
    public var network: NetworkID
    /// The interface's name in the container: `eth0`.
    public var interface: String
    public var address: IPv4Address
    /// In a cluster network this must be the MAC derived from the address, because other nodes rely on that.
    public var mac: MACAddress
    /// The container's DNS names in the network. The first one is used for reverse lookups.
    public var names: [String]
    /// Whether the container's default route uses this endpoint. True for at most one.
    public var isExit: Bool
    /// A requested IPv6 address that overrides the one derived from `address`.
    public var givenIPv6: IPv6Address?
    /// Sysctls of the interface, in addition to those in the container's spec.
    public var parameters: [InterfaceParameter]

    public init(
        network: NetworkID, interface: String, address: IPv4Address, mac: MACAddress, names: [String], isExit: Bool,
        givenIPv6: IPv6Address? = nil, parameters: [InterfaceParameter] = []
    ) {
        self.network = network
        self.interface = interface
        self.address = address
        self.mac = mac
        self.names = names
        self.isExit = isExit
        self.givenIPv6 = givenIPv6
        self.parameters = parameters
    }
}

/// A plain container as the network layer sees it: a task without a service, and its endpoints.
public struct LocalContainer: Hashable, Sendable {
    /// The task's `networks` are ignored.
    public var task: ClusterTask
    public var endpoints: [LocalEndpoint]
    /// Link aliases, visible only to this container.
    public var links: [String: String]

    public init(task: ClusterTask, endpoints: [LocalEndpoint], links: [String: String] = [:]) {
        self.task = task
        self.endpoints = endpoints
        self.links = links
    }

    /// The address that published ports forward to: one in the given networks, preferably on the default route.
    func publishedAddress(_ open: Set<NetworkID>) -> IPv4Address? {
        let outward = endpoints.filter { open.contains($0.network) }
        return (outward.first(where: \.isExit) ?? outward.first)?.address
    }
}
