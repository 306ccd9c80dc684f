/// The kinds of sockets that accept traffic from any peer.
public enum ServerSocketKind: Sendable {
    case listeningTCP
    case unconnectedUDP
}

/// A listening TCP socket.
public struct TCPListener: Hashable, Sendable {
    public var port: UInt16
    /// The IPv4 address whose connections it accepts, in network byte order: zeros for all, nil for none.
    public var ipv4: [UInt8]?
}

/// Numbers of linux/sock_diag.h, linux/inet_diag.h and net/tcp_states.h.
private enum SocketMessage {
    static let byFamily: UInt16 = 20
    static let ipv4: UInt8 = 2
    static let ipv6: UInt8 = 10
    /// struct inet_diag_sockid, in words of four bytes.
    static let identityWords = 12
    /// The offset of the inode in struct inet_diag_msg.
    static let bytesBeforeInode = 68
    static let ipv6Only: UInt16 = 11

    static let closed: UInt32 = 1 << 7
    static let listening: UInt32 = 1 << 10
}

extension NetlinkRequest {
    /// Dumps the sockets of a kind and family.
    static func dumpSockets(_ kind: ServerSocketKind, isIPv6: Bool = true) -> NetlinkRequest {
        let isTCP = kind == .listeningTCP
        var payload = NetlinkBytes()
        payload.append(isIPv6 ? SocketMessage.ipv6 : SocketMessage.ipv4)
        payload.append(isTCP ? TrackedFlow.tcp : TrackedFlow.udp)
        payload.append(UInt16(0))
        payload.append(isTCP ? SocketMessage.listening : SocketMessage.closed)
        for _ in 0..<SocketMessage.identityWords { payload.append(UInt32(0)) }
        return NetlinkRequest(type: SocketMessage.byFamily, flags: Flags.dump, payload: payload)
    }
}

extension NetlinkReply {
    /// The inode of an IPv6-only socket; nil for others.
    var ipv6OnlySocket: UInt32? {
        var reader = payload
        guard type == SocketMessage.byFamily, reader.bytes(SocketMessage.bytesBeforeInode) != nil,
            let inode = reader.uint32(), reader.attributes()[SocketMessage.ipv6Only] == [1]
        else { return nil }
        return inode
    }

    /// Reads struct inet_diag_msg: the family and three bytes of state, both ports, and the local address.
    var listener: TCPListener? {
        var reader = payload
        guard type == SocketMessage.byFamily, let head = reader.bytes(4), let ports = reader.bytes(4),
            let address = reader.bytes(16)
        else { return nil }
        let port = UInt16(ports[0]) << 8 | UInt16(ports[1])
        if head[0] == SocketMessage.ipv4 { return TCPListener(port: port, ipv4: Array(address.prefix(4))) }
        let isMapped = address.starts(with: [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff])
        let isDualStack = address.allSatisfy { $0 == 0 } && ipv6OnlySocket == nil
        return TCPListener(port: port, ipv4: isMapped || isDualStack ? Array(address.suffix(4)) : nil)
    }
}

/// For sockets of the family `sockets`.
extension NetlinkSocket {
    /// The namespace's listeners. Empty also if the kernel lacks tcp_diag.
    public mutating func tcpListeners() throws(Errno) -> [TCPListener] {
        var found: [TCPListener] = []
        for isIPv6 in [false, true] {
            found += try dump(.dumpSockets(.listeningTCP, isIPv6: isIPv6)).compactMap(\.listener)
        }
        return found
    }

    /// The inodes of the IPv6-only sockets (IPV6_V6ONLY) of a kind.
    public mutating func ipv6OnlySockets(_ kind: ServerSocketKind) throws(Errno) -> [UInt32] {
        var found: [UInt32] = []
        try dump(.dumpSockets(kind)) { reply in
            if let inode = reply.ipv6OnlySocket { found.append(inode) }
        }
        return found
    }
}
