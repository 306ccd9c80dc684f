public import Primitives

/// An IPv6 address of a link.
public struct IPv6LinkAddress: Hashable, Sendable {
    public var link: Int32
    public var address: IPv6Address
    public var prefixLength: UInt8

    public init(link: Int32, address: IPv6Address, prefixLength: UInt8) {
        self.link = link
        self.address = address
        self.prefixLength = prefixLength
    }

    init?(_ reply: NetlinkReply) {
        guard let found = reply.address(RouteMessage.ipv6), let address = IPv6Address(networkOrder: found.bytes) else {
            return nil
        }
        self.init(link: found.link, address: address, prefixLength: found.prefixLength)
    }
}

/// An IPv6 route.
public struct IPv6Route: Hashable, Sendable {
    public var destination: IPv6Network
    public var gateway: IPv6Address?
    public var link: Int32
    /// The preferred source address, if this machine has several.
    public var source: IPv6Address?
    /// Whether it was added explicitly, like this program's routes. Others come from a link's address or a router
    /// advertisement.
    public var isStatic: Bool

    public init(
        destination: IPv6Network, gateway: IPv6Address?, link: Int32, source: IPv6Address? = nil, isStatic: Bool = true
    ) {
        self.destination = destination
        self.gateway = gateway
        self.link = link
        self.source = source
        self.isStatic = isStatic
    }

    /// Nil unless the reply is a valid IPv6 unicast route.
    init?(_ reply: NetlinkReply) {
        guard let found = reply.route(RouteMessage.ipv6), found.kind == RouteMessage.unicast else { return nil }
        let address = found.destination.flatMap { IPv6Address(networkOrder: $0) }
        guard
            let destination = IPv6Network(
                address: address ?? IPv6Address(high: 0, low: 0), prefixLength: found.prefixLength)
        else { return nil }
        self.init(
            destination: destination, gateway: found.gateway.flatMap { IPv6Address(networkOrder: $0) },
            link: found.link, source: found.source.flatMap { IPv6Address(networkOrder: $0) },
            isStatic: found.origin == RouteMessage.staticRoute)
    }
}

/// The neighbour message fields for proxy NDP, by which a link answers for an address that it does not have.
private enum ProxyEntry {
    /// NUD_PERMANENT: the entry survives a loss of carrier.
    static let permanent: UInt16 = 0x80
    /// NTF_PROXY.
    static let flag: UInt8 = 8
    /// NDA_DST.
    static let address: UInt16 = 1
}

extension NetlinkRequest {
    /// IFA_F_NODAD: skips duplicate address detection, so the address is usable at once.
    private static let withoutDetection: UInt8 = 2

    /// Adding an existing address is not an error.
    public static func addAddress(_ added: IPv6LinkAddress) -> NetlinkRequest {
        NetlinkRequest(
            type: RouteMessage.newAddress, flags: Flags.acknowledge | Flags.create | Flags.replace,
            payload: address(
                RouteMessage.ipv6, added.address.bytes, prefixLength: added.prefixLength, link: added.link,
                flags: withoutDetection))
    }

    public static func removeAddress(_ removed: IPv6LinkAddress) -> NetlinkRequest {
        NetlinkRequest(
            type: RouteMessage.deleteAddress, flags: Flags.acknowledge,
            payload: address(
                RouteMessage.ipv6, removed.address.bytes, prefixLength: removed.prefixLength, link: removed.link))
    }

    private static func route(_ route: IPv6Route) -> NetlinkBytes {
        let destination = route.destination
        return self.route(
            RouteMessage.ipv6, to: destination.prefixLength > 0 ? destination.address.bytes : nil,
            prefixLength: destination.prefixLength, gateway: route.gateway?.bytes, link: route.link,
            source: route.source?.bytes)
    }

    /// Adds a route, or replaces the one with the same destination.
    public static func setRoute(_ added: IPv6Route) -> NetlinkRequest {
        NetlinkRequest(
            type: RouteMessage.newRoute, flags: Flags.acknowledge | Flags.create | Flags.replace, payload: route(added))
    }

    public static func removeRoute(_ removed: IPv6Route) -> NetlinkRequest {
        NetlinkRequest(type: RouteMessage.deleteRoute, flags: Flags.acknowledge, payload: route(removed))
    }

    private static func proxy(_ address: IPv6Address?, _ link: Int32) -> NetlinkBytes {
        var payload = NetlinkBytes()
        payload.append(UInt32(RouteMessage.ipv6))
        payload.append(link)
        payload.append(address == nil ? 0 : ProxyEntry.permanent)
        payload.append(ProxyEntry.flag)
        payload.append(UInt8(0))
        if let address { payload.attribute(ProxyEntry.address, address.bytes) }
        return payload
    }

    /// Makes a link answer neighbour solicitations for an address that is routed through this machine. Requires
    /// `proxy_ndp`.
    public static func addProxy(of address: IPv6Address, on link: Int32) -> NetlinkRequest {
        NetlinkRequest(
            type: RouteMessage.newNeighbour, flags: Flags.acknowledge | Flags.create | Flags.replace,
            payload: proxy(address, link))
    }

    public static func removeProxy(of address: IPv6Address, on link: Int32) -> NetlinkRequest {
        NetlinkRequest(type: RouteMessage.deleteNeighbour, flags: Flags.acknowledge, payload: proxy(address, link))
    }

    fileprivate static let dumpProxies = NetlinkRequest(
        type: RouteMessage.getNeighbour, flags: Flags.dump, payload: proxy(nil, 0))
}

extension NetlinkSocket {
    /// Every IPv6 address of the namespace.
    public mutating func ipv6Addresses() throws(Errno) -> [IPv6LinkAddress] {
        try dump(.dumpAddresses(RouteMessage.ipv6)).compactMap { IPv6LinkAddress($0) }
    }

    /// The IPv6 routes of the main table.
    public mutating func ipv6Routes() throws(Errno) -> [IPv6Route] {
        try dump(.dumpRoutes(RouteMessage.ipv6)).compactMap { IPv6Route($0) }
    }

    /// The proxy NDP entries.
    public mutating func ipv6Proxies() throws(Errno) -> [(address: IPv6Address, link: Int32)] {
        try dump(.dumpProxies).compactMap { reply in
            var payload = reply.payload
            guard reply.type == RouteMessage.newNeighbour, payload.uint32() == UInt32(RouteMessage.ipv6),
                let link = payload.int32(), payload.uint16() != nil, let flags = payload.uint8(),
                flags & ProxyEntry.flag != 0, payload.uint8() != nil,
                let address = payload.attributes()[ProxyEntry.address].flatMap({ IPv6Address(networkOrder: $0) })
            else { return nil }
            return (address, link)
        }
    }
}

extension IPv6Address {
    init?(networkOrder bytes: [UInt8]) {
        guard bytes.count == 16 else { return nil }
        self.init(value: bytes.reduce(0) { $0 << 8 | UInt128($1) })
    }
}
