public import ClusterModel
public import Primitives

/// The way that datagrams take to a peer, or have taken from it.
public enum PeerRoute: Hashable, Sendable {
    case direct(UnderlayEndpoint)
    /// Through this node, which cannot decrypt them.
    case relayed(NodeID)

    public var relay: NodeID? { if case .relayed(let node) = self { node } else { nil } }
}

/// The encoding in a ``PeerHandover``: a kind, 16 bytes of address or node id, and a port.
extension PeerRoute {
    static let encodedBytes = 1 + 16 + 2

    private enum Kind: UInt8 {
        case relay = 1
        case ipv4 = 4
        case ipv6 = 6
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        guard let kind = Kind(rawValue: try reader.readUInt8()) else {
            throw DecodeError("the kind of a route", offset: reader.offset)
        }
        let value = HandshakeMessage.value(of: try reader.readBytes(16))
        let port = try reader.readUInt16()
        switch kind {
        case .relay: self = .relayed(NodeID(value: value))
        case .ipv4: self = .direct(UnderlayEndpoint(IPv4Address(value: UInt32(truncatingIfNeeded: value)), port: port))
        case .ipv6: self = .direct(UnderlayEndpoint(address: .v6(IPv6Address(value: value)), port: port))
        }
    }

    func write(to writer: inout ByteWriter) {
        func write(_ kind: Kind, _ value: UInt128, port: UInt16) {
            writer.write(kind.rawValue)
            writer.write(bytes: HandshakeMessage.bytes(of: value))
            writer.write(port)
        }
        switch self {
        case .relayed(let node): write(.relay, node.value, port: 0)
        case .direct(let endpoint):
            switch endpoint.address {
            case .v4(let address): write(.ipv4, UInt128(address.value), port: endpoint.port)
            case .v6(let address): write(.ipv6, address.value, port: endpoint.port)
            }
        }
    }
}
