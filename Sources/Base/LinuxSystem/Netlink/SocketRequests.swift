/// The kinds of sockets that accept traffic from any peer.
public enum ServerSocketKind: Sendable {
    case listeningTCP
    case unconnectedUDP
}

/// Numbers of linux/sock_diag.h, linux/inet_diag.h and net/tcp_states.h.
private enum SocketMessage {
    static let byFamily: UInt16 = 20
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
    /// Dumps the IPv6 sockets of a kind.
    static func dumpSockets(_ kind: ServerSocketKind) -> NetlinkRequest {
        let isTCP = kind == .listeningTCP
        var payload = NetlinkBytes()
        payload.append(SocketMessage.ipv6)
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
}

/// For sockets of the family `sockets`.
extension NetlinkSocket {
    /// The inodes of the IPv6-only sockets (IPV6_V6ONLY) of a kind.
    public mutating func ipv6OnlySockets(_ kind: ServerSocketKind) throws(Errno) -> [UInt32] {
        var found: [UInt32] = []
        try dump(.dumpSockets(kind)) { reply in
            if let inode = reply.ipv6OnlySocket { found.append(inode) }
        }
        return found
    }
}
