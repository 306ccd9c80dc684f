public import Primitives

/// A cluster network: an overlay or a macvlan network.
public struct Network: Hashable, Sendable {
    public var id: NetworkID
    public var meta: Meta
    public var spec: NetworkSpec
    /// Nil until the managers have allocated it.
    public var allocation: NetworkAllocation?
    /// The user has removed the network: it is hidden and its name is free. Its remaining tasks can still communicate
    /// while they stop, and the allocation is released only after the last one has exited.
    public var isRemoved: Bool
    /// The addresses that a new leader avoids. Nodes are not sent this list.
    public var knownAddresses: [KnownAddresses] = []

    public init(
        id: NetworkID, meta: Meta = Meta(), spec: NetworkSpec, allocation: NetworkAllocation? = nil,
        isRemoved: Bool = false
    ) {
        self.id = id
        self.meta = meta
        self.spec = spec
        self.allocation = allocation
        self.isRemoved = isRemoved
    }

    /// The change that marks the network as removed. It fails if the network has changed in the meantime.
    public var removal: Change {
        var removed = self
        removed.isRemoved = true
        return .update(.network(removed), bySpec: false)
    }
}

extension Network: StructMessage {
    public static let blank = Network(id: NetworkID(value: 0), spec: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "spec", &spec)
        try coder.field(4, "allocation", &allocation)
        try coder.field(5, "is_removed", &isRemoved)
        try coder.list(6, "known_addresses", &knownAddresses)
        coder.isNew(if: !knownAddresses.isEmpty)
    }
}

public struct NetworkSpec: Hashable, Sendable {
    public var name: String
    public var labels: [String: String]
    /// The requested subnet; nil allocates the next free one from the pool.
    public var subnet: IPv4Network?
    /// The part of the subnet that addresses are allocated from; nil means all of it.
    public var range: IPv4Network?
    public var gateway: IPv4Address?
    /// Addresses excluded from allocation, by the name of their owner.
    public var reserved: [String: IPv4Address]
    /// The network has no external connectivity.
    public var isInternal: Bool
    public var isAttachable: Bool
    /// The one network that published ports go through.
    public var isIngress: Bool
    public var driverOptions: [String: String]

    public init(
        name: String, labels: [String: String] = [:], subnet: IPv4Network? = nil, range: IPv4Network? = nil,
        gateway: IPv4Address? = nil, reserved: [String: IPv4Address] = [:], isInternal: Bool = false,
        isAttachable: Bool = false, isIngress: Bool = false, driverOptions: [String: String] = [:]
    ) {
        self.name = name
        self.labels = labels
        self.subnet = subnet
        self.range = range
        self.gateway = gateway
        self.reserved = reserved
        self.isInternal = isInternal
        self.isAttachable = isAttachable
        self.isIngress = isIngress
        self.driverOptions = driverOptions
    }
}

extension NetworkSpec: StructMessage {
    public static let blank = NetworkSpec(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.map(2, "labels", &labels)
        try coder.field(3, "subnet", &subnet)
        try coder.field(4, "gateway", &gateway)
        try coder.field(5, "is_internal", &isInternal)
        try coder.field(6, "is_attachable", &isAttachable)
        try coder.field(7, "is_ingress", &isIngress)
        try coder.map(8, "driver_options", &driverOptions)
        try coder.field(9, "range", &range)
        try coder.map(10, "reserved", &reserved)
    }
}

extension NetworkSpec {
    /// A smaller subnet has no room for a gateway and a task.
    public static let greatestPrefixLength: UInt8 = 30

    /// Docker's MTU option, for both bridges and overlays.
    public static let mtuOption = "com.docker.network.driver.mtu"
    /// The valid range: from IPv4's minimum to what still fits into an enclosing UDP datagram.
    public static let mtus: ClosedRange<UInt16> = 576...65_000

    /// The requested MTU; nil derives it from the nodes' underlay.
    public var mtu: UInt16? {
        driverOptions[NetworkSpec.mtuOption].flatMap { UInt16($0) }.flatMap { NetworkSpec.mtus.contains($0) ? $0 : nil }
    }
}

extension NetworkSpec {
    /// The driver option that holds the IPv6 subnet; an empty value asks for one to be allocated. As an option, it is
    /// preserved by software that does not know it.
    public static let ipv6Option = "swarm.ipv6.subnet"
    /// IPv6's minimum link MTU (RFC 8200 section 5).
    public static let leastIPv6MTU: UInt16 = 1_280

    /// Whether containers also get an IPv6 address.
    public var hasIPv6: Bool { driverOptions[NetworkSpec.ipv6Option] != nil }

    /// Nil without IPv6, and until the subnet is allocated.
    public var ipv6Subnet: IPv6Network? {
        get { driverOptions[NetworkSpec.ipv6Option].flatMap { IPv6Network($0) } }
        set { driverOptions[NetworkSpec.ipv6Option] = newValue?.description }
    }
}

extension NetworkSpec {
    /// The driver option that holds ``configuration``.
    public static let configurationOption = "swarm.macvlan.configuration"

    /// For a macvlan network, whose containers are on their node's LAN: the name of the config-only network that sets
    /// the parent interface on each node. Nil for an overlay.
    public var configuration: String? {
        get { driverOptions[NetworkSpec.configurationOption] }
        set { driverOptions[NetworkSpec.configurationOption] = newValue }
    }

    public var isOverlay: Bool { configuration == nil }
}

extension NetworkSpec {
    /// The subnets that each node uses for its own link to its containers, and for tasks without a network.
    public static let nodeSubnets: [IPv4Network] = ["169.254.57.0/30", "169.254.60.0/22"].compactMap { IPv4Network($0) }
    private static let hostlessSubnets: [IPv4Network] = ["0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/4", "240.0.0.0/4"]
        .compactMap { IPv4Network($0) }

    /// Subnets that a new overlay must not overlap, each with the reason. Existing networks are not affected.
    public static let unusableSubnets: [(subnet: IPv4Network, reason: String)] =
        hostlessSubnets.map { (subnet: $0, reason: "whose addresses no container can have") }
        + nodeSubnets.map { (subnet: $0, reason: "by which nodes reach their own containers") }
}

extension Network {
    /// Nil for an IPv4-only network.
    public var dualSubnet: DualSubnet? {
        guard let allocation, let ipv6 = spec.ipv6Subnet else { return nil }
        return DualSubnet(allocation.subnet, ipv6)
    }
}

public struct NetworkAllocation: Hashable, Sendable {
    /// Encapsulation overhead per packet, including the IP, UDP and Ethernet headers.
    public static let outerBytesIPv4: UInt16 = 82
    public static let outerBytesIPv6: UInt16 = 102
    /// Upper bound on the assumed underlay MTU, because the path between nodes may carry less than their interfaces.
    public static let greatestUnderlay: UInt16 = 1_500

    /// The overlay MTU for an underlay MTU; valid for both IPv4 and IPv6 underlays.
    public static func mtu(underlay: UInt16) -> UInt16 {
        max(min(underlay, greatestUnderlay), NetworkSpec.mtus.lowerBound + outerBytesIPv6) - outerBytesIPv6
    }

    /// VXLAN network identifier, 24 bits.
    public var vni: UInt32
    public var subnet: IPv4Network
    public var gateway: IPv4Address
    /// In bytes; the same on every node (RFC 7348 forbids fragmentation by the tunnel endpoint).
    public var mtu: UInt16
    /// On the ingress network: the address that each node forwards from.
    public var nodeAddresses: [NodeID: IPv4Address]

    public init(
        vni: UInt32, subnet: IPv4Network, gateway: IPv4Address, mtu: UInt16, nodeAddresses: [NodeID: IPv4Address] = [:]
    ) {
        self.vni = vni
        self.subnet = subnet
        self.gateway = gateway
        self.mtu = mtu
        self.nodeAddresses = nodeAddresses
    }
}

extension NetworkAllocation: StructMessage {
    public static let blank = NetworkAllocation(
        vni: 0, subnet: .everything, gateway: IPv4Address(value: 0), mtu: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "vni", &vni)
        try coder.field(2, "subnet", &subnet)
        try coder.field(3, "gateway", &gateway)
        try coder.field(4, "mtu", &mtu)
        try coder.map(5, "node_addresses", &nodeAddresses)
    }
}
