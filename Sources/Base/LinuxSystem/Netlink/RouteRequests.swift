public import Primitives

/// Numbers of linux/rtnetlink.h.
enum RouteMessage {
    static let newLink: UInt16 = 16
    static let deleteLink: UInt16 = 17
    static let getLink: UInt16 = 18
    static let newAddress: UInt16 = 20
    static let deleteAddress: UInt16 = 21
    static let getAddress: UInt16 = 22
    static let newRoute: UInt16 = 24
    static let deleteRoute: UInt16 = 25
    static let getRoute: UInt16 = 26
    static let newNeighbour: UInt16 = 28
    static let deleteNeighbour: UInt16 = 29
    static let getNeighbour: UInt16 = 30
    static let newDiscipline: UInt16 = 36
    /// AF_INET.
    static let ipv4: UInt8 = 2
    /// AF_INET6.
    static let ipv6: UInt8 = 10
    static let mainTable: UInt8 = 254
    /// RTPROT_STATIC: added explicitly, not by the kernel or a router.
    static let staticRoute: UInt8 = 4
    /// RTN_UNICAST.
    static let unicast: UInt8 = 1
    /// IFF_UP.
    static let up: UInt32 = 1
}

/// Qdisc constants of linux/pkt_sched.h and linux/rtnetlink.h.
private enum QueueingDiscipline {
    /// TC_H_ROOT.
    static let root: UInt32 = 0xffff_ffff
    /// TCA_KIND.
    static let kind: UInt16 = 1
}

/// IFLA_… of linux/if_link.h.
enum LinkAttribute {
    static let address: UInt16 = 1
    static let name: UInt16 = 3
    static let mtu: UInt16 = 4
    /// The index of the parent interface.
    static let link: UInt16 = 5
    static let master: UInt16 = 10
    static let information: UInt16 = 18
    static let alias: UInt16 = 20
    static let namespace: UInt16 = 28
    static let extensions: UInt16 = 29
    /// RTEXT_FILTER_SKIP_STATS: statistics would be two thirds of a message.
    static let withoutStatistics: UInt32 = 1 << 3
    static let kind: UInt16 = 1
    static let data: UInt16 = 2
    static let vethPeer: UInt16 = 1
    static let bridgeForwardDelay: UInt16 = 1
    static let bridgeSpanningTree: UInt16 = 5
    static let bridgeMulticastSnooping: UInt16 = 23
    static let macvlanMode: UInt16 = 1
    static let vlanID: UInt16 = 1
}

/// IFA_… of linux/if_addr.h.
enum AddressAttribute {
    static let address: UInt16 = 1
    static let local: UInt16 = 2
}

/// RTA_… of linux/rtnetlink.h.
enum RouteAttribute {
    static let destination: UInt16 = 1
    static let link: UInt16 = 4
    static let gateway: UInt16 = 5
    static let source: UInt16 = 7
}

/// The neighbour message fields for a bridge's forwarding table.
private enum BridgeEntry {
    /// AF_BRIDGE.
    static let family: UInt32 = 7
    /// NUD_NOARP.
    static let isStatic: UInt16 = 0x40
    /// NTF_MASTER.
    static let throughMaster: UInt16 = 4
    /// NDA_LLADDR.
    static let mac: UInt16 = 2
}

/// The other end of a veth pair.
public struct VethPeer: Sendable {
    public var name: String
    public var mac: MACAddress?
    public var mtu: UInt32
    /// A descriptor of the network namespace to create the peer in; nil means that of the first end.
    public var namespace: Int32?

    public init(name: String, mac: MACAddress? = nil, mtu: UInt32, namespace: Int32? = nil) {
        self.name = name
        self.mac = mac
        self.mtu = mtu
        self.namespace = namespace
    }
}

extension NetlinkRequest {
    private typealias Kind = RouteMessage

    private static func linkHeader(index: Int32 = 0, up: Bool? = nil) -> NetlinkBytes {
        var payload = NetlinkBytes()
        payload.append(UInt32(0))
        payload.append(index)
        payload.append(up == true ? RouteMessage.up : 0)
        payload.append(up == nil ? 0 : RouteMessage.up)
        return payload
    }

    private static func createLink(_ link: NetlinkBytes, kind: String, data: (inout NetlinkBytes) -> Void)
        -> NetlinkRequest
    {
        var payload = link
        payload.attribute(LinkAttribute.information) { information in
            information.attribute(LinkAttribute.kind, kind)
            information.attribute(LinkAttribute.data) { data(&$0) }
        }
        return NetlinkRequest(
            type: Kind.newLink, flags: Flags.acknowledge | Flags.create | Flags.exclusive, payload: payload)
    }

    /// A bridge without spanning tree and multicast snooping; not yet up.
    public static func createBridge(name: String, mac: MACAddress, mtu: UInt32) -> NetlinkRequest {
        var payload = linkHeader()
        payload.attribute(LinkAttribute.name, name)
        payload.attribute(LinkAttribute.mtu, mtu)
        payload.attribute(LinkAttribute.address, mac.bytes)
        return createLink(payload, kind: "bridge") { data in
            data.attribute(LinkAttribute.bridgeForwardDelay, UInt32(0))
            data.attribute(LinkAttribute.bridgeSpanningTree, UInt32(0))
            data.attribute(LinkAttribute.bridgeMulticastSnooping, UInt8(0))
        }
    }

    /// Both ends of a veth pair, the peer in its namespace; not yet up.
    public static func createVeth(name: String, mac: MACAddress? = nil, mtu: UInt32, peer: VethPeer) -> NetlinkRequest {
        var payload = linkHeader()
        payload.attribute(LinkAttribute.name, name)
        payload.attribute(LinkAttribute.mtu, mtu)
        if let mac { payload.attribute(LinkAttribute.address, mac.bytes) }
        return createLink(payload, kind: "veth") { data in
            data.attribute(LinkAttribute.vethPeer) { other in
                other.append(linkHeader())
                other.attribute(LinkAttribute.name, peer.name)
                other.attribute(LinkAttribute.mtu, peer.mtu)
                if let mac = peer.mac { other.attribute(LinkAttribute.address, mac.bytes) }
                if let namespace = peer.namespace {
                    other.attribute(LinkAttribute.namespace, UInt32(bitPattern: namespace))
                }
            }
        }
    }

    /// Creates a macvlan interface on a parent's LAN, in another network namespace; not yet up. Macvlans of one parent
    /// reach each other, but not the parent's host.
    public static func createMacvlan(
        name: String, parent: Int32, mac: MACAddress, namespace: Int32
    ) -> NetlinkRequest {
        // MACVLAN_MODE_BRIDGE.
        let bridge: UInt32 = 4
        var payload = linkHeader()
        payload.attribute(LinkAttribute.name, name)
        payload.attribute(LinkAttribute.link, UInt32(bitPattern: parent))
        payload.attribute(LinkAttribute.address, mac.bytes)
        payload.attribute(LinkAttribute.namespace, UInt32(bitPattern: namespace))
        return createLink(payload, kind: "macvlan") { data in
            data.attribute(LinkAttribute.macvlanMode, bridge)
        }
    }

    /// Creates an 802.1Q VLAN interface on a parent; not yet up.
    public static func createVLAN(name: String, parent: Int32, id: UInt16) -> NetlinkRequest {
        var payload = linkHeader()
        payload.attribute(LinkAttribute.name, name)
        payload.attribute(LinkAttribute.link, UInt32(bitPattern: parent))
        return createLink(payload, kind: "vlan") { data in
            data.attribute(LinkAttribute.vlanID, withUnsafeBytes(of: id) { Array($0) })
        }
    }

    /// Changes the given properties of a link. `master` 0 removes it from its bridge.
    public static func changeLink(
        _ name: String, up: Bool? = nil, mac: MACAddress? = nil, mtu: UInt32? = nil, master: Int32? = nil,
        alias: String? = nil, namespace: Int32? = nil
    ) -> NetlinkRequest {
        var payload = linkHeader(up: up)
        payload.attribute(LinkAttribute.name, name)
        if let mac { payload.attribute(LinkAttribute.address, mac.bytes) }
        if let mtu { payload.attribute(LinkAttribute.mtu, mtu) }
        if let master { payload.attribute(LinkAttribute.master, UInt32(bitPattern: master)) }
        if let alias { payload.attribute(LinkAttribute.alias, Array(alias.utf8)) }
        if let namespace { payload.attribute(LinkAttribute.namespace, UInt32(bitPattern: namespace)) }
        return NetlinkRequest(type: Kind.newLink, flags: Flags.acknowledge, payload: payload)
    }

    /// Sets the `noqueue` qdisc, so that packets go directly to the link's driver.
    public static func removeQueueing(from link: Int32) -> NetlinkRequest {
        var payload = NetlinkBytes()
        payload.append(UInt32(0))
        payload.append(link)
        payload.append(UInt32(0))
        payload.append(QueueingDiscipline.root)
        payload.append(UInt32(0))
        payload.attribute(QueueingDiscipline.kind, "noqueue")
        return NetlinkRequest(
            type: Kind.newDiscipline, flags: Flags.acknowledge | Flags.create | Flags.exclusive, payload: payload)
    }

    public static func deleteLink(_ name: String) -> NetlinkRequest {
        var payload = linkHeader()
        payload.attribute(LinkAttribute.name, name)
        return NetlinkRequest(type: Kind.deleteLink, flags: Flags.acknowledge, payload: payload)
    }

    /// The payload of an IPv4 or IPv6 address message.
    static func address(
        _ family: UInt8, _ address: [UInt8], prefixLength: UInt8, link: Int32, flags: UInt8 = 0
    ) -> NetlinkBytes {
        var payload = NetlinkBytes()
        for byte in [family, prefixLength, flags, 0] { payload.append(byte) }
        payload.append(link)
        payload.attribute(AddressAttribute.local, address)
        payload.attribute(AddressAttribute.address, address)
        return payload
    }

    private static func address(_ added: LinkAddress) -> NetlinkBytes {
        address(RouteMessage.ipv4, added.address.bytes, prefixLength: added.prefixLength, link: added.link)
    }

    /// Adding an existing address is not an error.
    public static func addAddress(_ added: LinkAddress) -> NetlinkRequest {
        NetlinkRequest(
            type: Kind.newAddress, flags: Flags.acknowledge | Flags.create | Flags.replace, payload: address(added))
    }

    public static func removeAddress(_ removed: LinkAddress) -> NetlinkRequest {
        NetlinkRequest(type: Kind.deleteAddress, flags: Flags.acknowledge, payload: address(removed))
    }

    /// The payload of an IPv4 or IPv6 route message. Addresses are raw bytes; a nil destination is the default route.
    static func route(
        _ family: UInt8, to destination: [UInt8]?, prefixLength: UInt8, gateway: [UInt8]?, link: Int32,
        source: [UInt8]?
    ) -> NetlinkBytes {
        let scope: UInt8 = gateway == nil ? 253 : 0
        var payload = NetlinkBytes()
        for byte in [
            family, prefixLength, 0, 0, RouteMessage.mainTable, RouteMessage.staticRoute, scope, RouteMessage.unicast,
        ] { payload.append(byte) }
        payload.append(UInt32(0))
        if let destination { payload.attribute(RouteAttribute.destination, destination) }
        if let gateway { payload.attribute(RouteAttribute.gateway, gateway) }
        payload.attribute(RouteAttribute.link, UInt32(bitPattern: link))
        if let source { payload.attribute(RouteAttribute.source, source) }
        return payload
    }

    private static func route(_ route: IPv4Route) -> NetlinkBytes {
        let destination = route.destination
        return self.route(
            RouteMessage.ipv4, to: destination.prefixLength > 0 ? destination.address.bytes : nil,
            prefixLength: destination.prefixLength, gateway: route.gateway?.bytes, link: route.link,
            source: route.source?.bytes)
    }

    /// Adds a route, or replaces the one with the same destination.
    public static func setRoute(_ added: IPv4Route) -> NetlinkRequest {
        NetlinkRequest(
            type: Kind.newRoute, flags: Flags.acknowledge | Flags.create | Flags.replace, payload: route(added))
    }

    public static func removeRoute(_ removed: IPv4Route) -> NetlinkRequest {
        NetlinkRequest(type: Kind.deleteRoute, flags: Flags.acknowledge, payload: route(removed))
    }

    /// Adds a static forwarding entry for a MAC to a bridge port. It overrides learned entries for as long as the port
    /// exists.
    public static func setBridgeEntry(port link: Int32, mac: MACAddress) -> NetlinkRequest {
        var payload = NetlinkBytes()
        payload.append(BridgeEntry.family)
        payload.append(link)
        payload.append(BridgeEntry.isStatic)
        payload.append(BridgeEntry.throughMaster)
        payload.attribute(BridgeEntry.mac, mac.bytes)
        return NetlinkRequest(
            type: Kind.newNeighbour, flags: Flags.acknowledge | Flags.create | Flags.replace, payload: payload)
    }

    static let dumpLinks: NetlinkRequest = {
        var payload = linkHeader()
        payload.attribute(LinkAttribute.extensions, LinkAttribute.withoutStatistics)
        return NetlinkRequest(type: Kind.getLink, flags: Flags.dump, payload: payload)
    }()

    static func link(named name: String) -> NetlinkRequest {
        var payload = linkHeader()
        payload.attribute(LinkAttribute.name, name)
        payload.attribute(LinkAttribute.extensions, LinkAttribute.withoutStatistics)
        return NetlinkRequest(type: Kind.getLink, flags: 0, payload: payload)
    }

    static func dumpAddresses(_ family: UInt8 = RouteMessage.ipv4) -> NetlinkRequest {
        var payload = NetlinkBytes()
        payload.append(UInt32(family))
        payload.append(UInt32(0))
        return NetlinkRequest(type: Kind.getAddress, flags: Flags.dump, payload: payload)
    }

    static func dumpRoutes(_ family: UInt8 = RouteMessage.ipv4) -> NetlinkRequest {
        var payload = NetlinkBytes()
        payload.append(UInt32(family))
        payload.append(UInt32(0))
        payload.append(UInt32(0))
        return NetlinkRequest(type: Kind.getRoute, flags: Flags.dump, payload: payload)
    }
}
