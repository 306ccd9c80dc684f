public import Primitives

/// The kernel's tables of TCP and UDP sockets, proc_net_tcp(5).
public enum SocketTable {
    enum Address: Hashable, Sendable {
        /// Also an IPv6 address that maps one.
        case ipv4(IPv4Address)
        case anyIPv6
        case otherIPv6
    }

    public struct Entry: Hashable, Sendable {
        var address: Address
        public var port: UInt16
        var peer: Address
        var state: UInt8

        public var isListening: Bool { state == SocketTable.listening }
        /// Whether a UDP socket takes datagrams from any peer.
        var isUnconnected: Bool { state == SocketTable.closed }

        /// Whether a listener takes connections to one of the addresses. The table does not show IPV6_V6ONLY.
        public func accepts(at addresses: [IPv4Address]) -> Bool {
            switch address {
            case .ipv4(let own): own == IPv4Address(0, 0, 0, 0) || addresses.contains(own)
            case .anyIPv6: true
            case .otherIPv6: false
            }
        }

        /// Whether it is a connection with one of the peers on which the container may still have to send.
        public func isOpen(to peers: Set<IPv4Address>) -> Bool {
            guard case .ipv4(let address) = peer else { return false }
            return SocketTable.open.contains(state) && peers.contains(address)
        }
    }

    private static let timeWait: UInt8 = 6
    private static let closed: UInt8 = 7
    private static let listening: UInt8 = 10
    /// ESTABLISHED, SYN_RECV, and FIN_WAIT1, in which the peer has not yet acknowledged the end of the data.
    private static let open: [UInt8] = [1, 3, 4]

    /// Whether one of the TCP sockets is an unfinished connection to a listener among them, or to one of the ports.
    static func hasClient(among sockets: [Entry], at ports: Set<UInt16>) -> Bool {
        let served: Set<UInt16> = ports.union(sockets.filter(\.isListening).map(\.port))
        return sockets.contains { served.contains($0.port) && ![timeWait, closed, listening].contains($0.state) }
    }

    /// Each line has its number, the local and remote `ADDRESS:PORT`, the state, and further fields.
    public static func entries(in table: String) -> [Entry] {
        table.utf8.split(separator: UInt8(ascii: "\n")).dropFirst().compactMap { line in
            let fields = line.split(separator: UInt8(ascii: " "), maxSplits: 4).map { Substring($0) }
            guard fields.count > 3, let own = endpoint(fields[1]), let peer = endpoint(fields[2]),
                let state = UInt8(fields[3], radix: 16)
            else { return nil }
            return Entry(address: own.address, port: own.port, peer: peer.address, state: state)
        }
    }

    /// An address is written as words of 32 bits in the machine's byte order, which is little-endian.
    private static func endpoint(_ text: Substring) -> (address: Address, port: UInt16)? {
        let parts = text.utf8.split(separator: UInt8(ascii: ":")).map { Substring($0) }
        guard parts.count == 2, let port = UInt16(parts[1], radix: 16) else { return nil }
        let digits = parts[0]
        guard digits.utf8.count == 8 || digits.hasPrefix("0000000000000000FFFF0000") else {
            return (digits.allSatisfy { $0 == "0" } ? .anyIPv6 : .otherIPv6, port)
        }
        guard let word = UInt32(digits.suffix(8), radix: 16) else { return nil }
        func byte(_ index: UInt32) -> UInt8 { UInt8(truncatingIfNeeded: word >> (8 * index)) }
        return (.ipv4(IPv4Address(byte(0), byte(1), byte(2), byte(3))), port)
    }
}
