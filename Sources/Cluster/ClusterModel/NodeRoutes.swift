public import Primitives

/// The subnets that a node has routes to. A network with the same addresses hides their hosts from its containers.
public struct NodeRoutes: Hashable, Sendable {
    /// A local network of the node that overlaps one of its routes.
    public struct LocalOverlap: Hashable, Sendable {
        public var network: String
        public var subnet: IPv4Network
        public var route: IPv4Network

        public init(network: String, subnet: IPv4Network, route: IPv4Network) {
            self.network = network
            self.subnet = subnet
            self.route = route
        }
    }

    public static let maximumDestinations = 128
    public static let maximumLocalOverlaps = 16
    public static let maximumUnguardedRanges = 128
    private static let maximumTakenPorts = 32
    private static let nameBytes = 255
    private static let privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"].compactMap { IPv4Network($0) }

    /// Sorted, and without catch-all routes and those to the node's own containers.
    public var destinations: [IPv4Network]
    /// Whether neighbouring routes were merged, so that the destinations include addresses without a route.
    public var isSummary = false
    public var localOverlaps: [LocalOverlap]
    /// The limits and protections that the node cannot enforce. Entries that affect all containers come first.
    public var shortfalls: [Shortfall] = []
    /// The gaps in the node's firewall, which it reports together with its routes.
    public var unguardedPorts: [UnguardedPorts] = []
    public var takenPorts: [TakenPort] = []

    public init(_ destinations: [IPv4Network] = [], localOverlaps: [LocalOverlap] = []) {
        self.destinations = destinations
        self.localOverlaps = localOverlaps
    }

    public static func isPrivate(_ subnet: IPv4Network) -> Bool { privateRanges.contains { $0.overlaps(subnet) } }

    /// The report within its limits. If there are too many routes, public ones are dropped, and then the closest
    /// private ones are merged: every private address that has a route stays covered.
    public var bounded: NodeRoutes {
        var result = self
        var routes = Array(Set(destinations.filter { !$0.isCatchAllRoute }))
        if routes.count > Self.maximumDestinations { routes = routes.filter(Self.isPrivate) }
        let wide = routes.filter(\.isWideRoute)
        var narrow = routes.filter { !$0.isWideRoute }
        // The private ranges have 32 wide subnets and 35 of the next size, so the loop ends before a route gets wide.
        for length in (0..<UInt8(32)).reversed() where wide.count + narrow.count > Self.maximumDestinations {
            let groups = Dictionary(grouping: narrow) { route in
                IPv4Network(address: route.address, prefixLength: min(length, route.prefixLength)) ?? route
            }
            narrow = groups.map { $0.value.count == 1 ? $0.value[0] : $0.key }
            result.isSummary = true
        }
        result.destinations = (wide + narrow).sorted { ($0.address, $0.prefixLength) < ($1.address, $1.prefixLength) }
        result.shortfalls = shortfalls.prefix(Shortfall.maximumPerNode).map(\.bounded)
        let named = localOverlaps.filter { $0.network.utf8.count <= Self.nameBytes }
        result.localOverlaps = Array(named.prefix(Self.maximumLocalOverlaps))
        result.unguardedPorts = Array(unguardedPorts.prefix(Self.maximumUnguardedRanges))
        let taken = takenPorts.filter { $0.owner.utf8.count <= 2 * Self.nameBytes }
        result.takenPorts = Array(taken.prefix(Self.maximumTakenPorts))
        return result
    }
}

extension IPv4Network {
    /// Whether a route to this subnet is wider than any private range: the default route, or a VPN's replacement for
    /// it, such as 0.0.0.0/1.
    public var isCatchAllRoute: Bool { prefixLength < 8 }

    /// Whether a route to this subnet is as wide as 172.16.0.0/12. Most addresses of such a route are unused.
    public var isWideRoute: Bool { prefixLength <= 12 }
}

extension NodeRoutes: StructMessage {
    public static let blank = NodeRoutes()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "destinations", &destinations)
        try coder.field(2, "is_summary", &isSummary)
        try coder.list(3, "local_overlaps", &localOverlaps)
        try coder.list(4, "unguarded_ports", &unguardedPorts)
        try coder.list(10, "shortfalls", &shortfalls)
        try coder.list(20, "taken_ports", &takenPorts)
    }
}

extension NodeRoutes.LocalOverlap: StructMessage {
    public static let blank = NodeRoutes.LocalOverlap(network: "", subnet: .everything, route: .everything)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "network", &network)
        try coder.field(2, "subnet", &subnet)
        try coder.field(3, "route", &route)
    }
}
