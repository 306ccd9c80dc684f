import CLinux
import Glibc
public import Primitives

/// A netlink socket for the network namespace that the calling thread was in at `init`.
public struct NetlinkSocket: ~Copyable {
    /// The netlink protocol.
    public enum Family: Int32, Sendable {
        /// Links, addresses and routes, rtnetlink(7).
        case route = 0
        /// The namespace's sockets, sock_diag(7).
        case sockets = 4
        /// Netfilter, used here for conntrack flows and the nftables generation.
        case netfilter = 12
    }

    private static let truncated: Int32 = 0x20

    private let descriptor: OwnedDescriptor
    private var sequence: UInt32 = 0

    public init(_ family: Family = .route) throws(Errno) {
        descriptor = OwnedDescriptor(
            adopting: try checked(clinux_netlink_open(family.rawValue, NetlinkLimits.answerMilliseconds)))
    }

    /// Sends the requests in batches and waits for all replies. Throws the first error other than `allowed`; later
    /// requests are still executed.
    public mutating func perform(_ requests: [NetlinkRequest], allowed: Errno? = nil) throws(Errno) {
        var failure: Errno?
        for start in stride(from: 0, to: requests.count, by: NetlinkLimits.requestsPerBatch) {
            let batch = requests[start..<min(requests.count, start + NetlinkLimits.requestsPerBatch)]
            for error in try send(Array(batch)) where failure == nil && error != allowed { failure = error }
        }
        if let failure { throw failure }
    }

    public mutating func perform(_ request: NetlinkRequest) throws(Errno) { try perform([request]) }

    private mutating func send(_ batch: [NetlinkRequest]) throws(Errno) -> [Errno] {
        var datagram: [UInt8] = []
        let first = sequence &+ 1
        for request in batch {
            sequence &+= 1
            datagram += request.encoded(sequence: sequence)
            while datagram.count % 4 != 0 { datagram.append(0) }
        }
        try transmit(datagram)
        var waiting = Set(first...sequence)
        var failures: [Errno] = []
        while !waiting.isEmpty {
            for reply in NetlinkReply.messages(in: try receive()) where waiting.contains(reply.sequence) {
                guard reply.type == NetlinkReply.Kind.error else { continue }
                waiting.remove(reply.sequence)
                var payload = reply.payload
                if let error = payload.int32(), error != 0 { failures.append(Errno(-error)) }
            }
        }
        return failures
    }

    /// All messages that answer a dump.
    mutating func dump(_ request: NetlinkRequest) throws(Errno) -> [NetlinkReply] {
        var found: [NetlinkReply] = []
        try dump(request) { found.append($0) }
        return found
    }

    /// Passes each message of a dump to `take` as it arrives.
    mutating func dump(_ request: NetlinkRequest, _ take: (NetlinkReply) -> Void) throws(Errno) {
        sequence &+= 1
        try transmit(request.encoded(sequence: sequence))
        while true {
            for reply in NetlinkReply.messages(in: try receive()) where reply.sequence == sequence {
                switch reply.type {
                case NetlinkReply.Kind.done: return
                case NetlinkReply.Kind.error:
                    var payload = reply.payload
                    throw Errno(-(payload.int32() ?? -EIO))
                default: take(reply)
                }
            }
        }
    }

    /// The one message that answers a request.
    mutating func ask(_ request: NetlinkRequest) throws(Errno) -> NetlinkReply {
        sequence &+= 1
        try transmit(request.encoded(sequence: sequence))
        while true {
            for reply in NetlinkReply.messages(in: try receive()) where reply.sequence == sequence {
                guard reply.type == NetlinkReply.Kind.error else { return reply }
                var payload = reply.payload
                throw Errno(-(payload.int32() ?? -EIO))
            }
        }
    }

    private func transmit(_ bytes: [UInt8]) throws(Errno) {
        _ = try retrying { Glibc.send(descriptor.number, bytes, bytes.count, 0) }
    }

    private func receive() throws(Errno) -> [UInt8] {
        // MSG_TRUNC returns the full length, so that a truncated datagram is detected.
        var buffer = [UInt8](repeating: 0, count: NetlinkLimits.datagramBytes)
        let count = try retrying { recv(descriptor.number, &buffer, buffer.count, NetlinkSocket.truncated) }
        if count > buffer.count { throw .messageTooLong }
        return Array(buffer.prefix(count))
    }

    /// Every link of the namespace, sorted by index.
    public mutating func links() throws(Errno) -> [NetworkLink] {
        try dump(.dumpLinks).compactMap { NetworkLink($0) }.sorted { $0.index < $1.index }
    }

    /// Looks up one link without dumping all; nil if none has this name.
    public mutating func link(named name: String) throws(Errno) -> NetworkLink? {
        do throws(Errno) { return NetworkLink(try ask(.link(named: name))) } catch {
            if error == .noDevice { return nil }
            throw error
        }
    }

    /// Every IPv4 address of the namespace.
    public mutating func addresses() throws(Errno) -> [LinkAddress] {
        try dump(.dumpAddresses()).compactMap { LinkAddress($0) }
            .sorted { ($0.link, $0.address) < ($1.link, $1.address) }
    }

    /// The IPv4 routes of the main table.
    public mutating func routes() throws(Errno) -> [IPv4Route] {
        try dump(.dumpRoutes()).compactMap { IPv4Route($0) }
    }
}

/// A network interface.
public struct NetworkLink: Hashable, Sendable {
    public var index: Int32
    public var name: String
    public var mac: MACAddress?
    public var mtu: UInt32
    /// The index of the bridge that the link is a port of.
    public var master: Int32?
    public var isUp: Bool
    /// `bridge`, `veth`, `tun`; nil for a physical device.
    public var kind: String?
    public var alias: String?

    public init(
        index: Int32, name: String, mac: MACAddress? = nil, mtu: UInt32 = 1500, master: Int32? = nil,
        isUp: Bool = true, kind: String? = nil, alias: String? = nil
    ) {
        self.index = index
        self.name = name
        self.mac = mac
        self.mtu = mtu
        self.master = master
        self.isUp = isUp
        self.kind = kind
        self.alias = alias
    }

    init?(_ reply: NetlinkReply) {
        var payload = reply.payload
        guard reply.type == RouteMessage.newLink, payload.uint32() != nil, let index = payload.int32(),
            let flags = payload.uint32(), payload.uint32() != nil
        else { return nil }
        self.init(index: index, name: "", mtu: 0, isUp: flags & RouteMessage.up != 0)
        // There may be thousands of links, so copy only the needed attributes.
        while let (type, value) = payload.attribute() { take(type, value) }
        if name.isEmpty { return nil }
    }

    private mutating func take(_ type: UInt16, _ value: NetlinkReader) {
        var value = value
        switch type {
        case LinkAttribute.name: name = value.text
        case LinkAttribute.address:
            let bytes = value.rest
            mac = bytes.count == 6 ? MACAddress(value: bytes.reduce(0) { $0 << 8 | UInt64($1) }) : nil
        case LinkAttribute.mtu: mtu = value.uint32() ?? 0
        case LinkAttribute.master: master = value.int32()
        case LinkAttribute.alias: alias = value.text
        case LinkAttribute.information:
            while let (type, part) = value.attribute() { if type == LinkAttribute.kind { kind = part.text } }
        default: break
        }
    }
}

/// An IPv4 address of a link.
public struct LinkAddress: Hashable, Sendable {
    public var link: Int32
    public var address: IPv4Address
    public var prefixLength: UInt8

    public init(link: Int32, address: IPv4Address, prefixLength: UInt8) {
        self.link = link
        self.address = address
        self.prefixLength = prefixLength
    }

    init?(_ reply: NetlinkReply) {
        guard let found = reply.address(RouteMessage.ipv4), let address = IPv4Address(networkOrder: found.bytes) else {
            return nil
        }
        self.init(link: found.link, address: address, prefixLength: found.prefixLength)
    }
}

/// An IPv4 route.
public struct IPv4Route: Hashable, Sendable {
    public var destination: IPv4Network
    public var gateway: IPv4Address?
    public var link: Int32
    /// The preferred source address, if this machine has several.
    public var source: IPv4Address?

    public init(destination: IPv4Network, gateway: IPv4Address?, link: Int32, source: IPv4Address? = nil) {
        self.destination = destination
        self.gateway = gateway
        self.link = link
        self.source = source
    }

    init?(_ reply: NetlinkReply) {
        guard let found = reply.route(RouteMessage.ipv4) else { return nil }
        let address = found.destination.flatMap { IPv4Address(networkOrder: $0) }
        guard
            let destination = IPv4Network(address: address ?? IPv4Address(value: 0), prefixLength: found.prefixLength)
        else { return nil }
        self.init(
            destination: destination, gateway: found.gateway.flatMap { IPv4Address(networkOrder: $0) },
            link: found.link, source: found.source.flatMap { IPv4Address(networkOrder: $0) })
    }
}

extension IPv4Address {
    init?(networkOrder bytes: [UInt8]) {
        guard bytes.count == 4 else { return nil }
        self.init(bytes[0], bytes[1], bytes[2], bytes[3])
    }
}
