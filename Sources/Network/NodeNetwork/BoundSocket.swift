import ClusterModel
import Glibc
import LinuxSystem
import Primitives

/// A host port, bound to one address or to all.
struct BoundPort: Hashable, Sendable {
    var `protocol`: PortProtocol
    var number: UInt16
    var binding = HostBinding.everywhere

    var title: String {
        "\(binding.covers(.allIPv4) ? "\(number)" : binding.place(number))/\(`protocol`.word)"
    }

    /// The part of the binding that the host's IPv4 rules can redirect, or nil if there is none. IPv6 traffic goes
    /// through a relay instead.
    var led: BoundPort? {
        switch binding {
        case .everywhere: BoundPort(protocol: `protocol`, number: number, binding: .allIPv4)
        case .ipv4: self
        case .ipv6: nil
        }
    }

    /// Whether this binding includes all of `other`.
    func covers(_ other: BoundPort) -> Bool {
        number == other.number && `protocol` == other.protocol && binding.covers(other.binding)
    }

    /// Whether bind(2) would reject two sockets with these bindings.
    func overlaps(_ other: BoundPort) -> Bool { covers(other) || other.covers(self) }
}

/// A server socket of the host: a listening TCP socket, or an unconnected UDP socket.
struct BoundSocket: Hashable, Sendable {
    var port: BoundPort
    var inode: UInt64

    /// The server sockets of the calling thread's network namespace.
    static func all(_ kind: PortProtocol) throws(Errno) -> [BoundSocket] {
        // The kernel's SCTP table has a different format.
        if kind == .sctp { return [] }
        let first = try text(of: kind.word, kind)
        // A kernel without IPv6 has no second table.
        var second = ""
        do throws(Errno) { second = try text(of: kind.word + "6", kind) } catch {
            if error != .noSuchFile { throw error }
        }
        return all(first, second, kind, ipv6Only: ipv6Only(kind))
    }

    /// The inodes of IPv6-only sockets. Empty if the kernel cannot report them.
    private static func ipv6Only(_ kind: PortProtocol) -> Set<UInt64> {
        do throws(Errno) {
            var netlink = try NetlinkSocket(.sockets)
            return Set(try netlink.ipv6OnlySockets(kind == .tcp ? .listeningTCP : .unconnectedUDP).map(UInt64.init))
        } catch {
            return []
        }
    }

    /// Parses the IPv4 and IPv6 tables of proc_pid_net(5).
    static func all(
        _ first: String, _ second: String, _ kind: PortProtocol, ipv6Only: Set<UInt64> = []
    ) -> [BoundSocket] {
        let found = rows(first, kind)
        let numbers = Set(found.map(\.port.number))
        return found
            + rows(second, kind).map { socket in
                // A wildcard IPv6 socket also covers IPv4 unless it is IPv6-only, which the table does not show. If
                // netlink does not report it either, an IPv4 socket on the same port proves that it is IPv6-only.
                let isApart = ipv6Only.contains(socket.inode) || numbers.contains(socket.port.number)
                guard socket.port.binding == .everywhere, isApart else { return socket }
                var apart = socket
                apart.port.binding = .allIPv6
                return apart
            }
    }

    private static func rows(_ table: String, _ kind: PortProtocol) -> [BoundSocket] {
        table.split(separator: "\n").dropFirst().compactMap { line in
            let fields = line.split(separator: " ")
            guard fields.count > 9, isWaiting(fields[3], kind), let inode = UInt64(fields[9]) else { return nil }
            let local = fields[1].split(separator: ":")
            guard local.count == 2, let number = UInt16(local[1], radix: 16), let binding = binding(local[0]) else {
                return nil
            }
            return BoundSocket(port: BoundPort(protocol: kind, number: number, binding: binding), inode: inode)
        }
    }

    /// Parses a hexadecimal address. The kernel prints each 32-bit word in network order as if it were in host order.
    private static func binding(_ text: Substring) -> HostBinding? {
        let words = stride(from: 0, to: text.utf8.count, by: 8).compactMap { start in
            UInt32(text.dropFirst(start).prefix(8), radix: 16).map(UInt32.init(bigEndian:))
        }
        if words.count == 1 { return .ipv4(IPv4Address(value: words[0])) }
        guard words.count == 4 else { return nil }
        let value = words.reduce(UInt128(0)) { $0 << 32 | UInt128($1) }
        if value == 0 { return .everywhere }
        // Java programs bind IPv4 addresses in mapped form, such as ::ffff:127.0.0.1.
        return value >> 32 == 0xffff ? .ipv4(IPv4Address(value: words[3])) : .ipv6(IPv6Address(value: value))
    }

    /// Whether the state is TCP_LISTEN or, for UDP, unconnected.
    private static func isWaiting(_ state: Substring, _ kind: PortProtocol) -> Bool {
        state == (kind == .tcp ? "0A" : "07")
    }

    private static func text(of table: String, _ kind: PortProtocol) throws(Errno) -> String {
        let file = try File.open("/proc/thread-self/net/\(table)", O_RDONLY)
        var bytes: [UInt8] = []
        while true {
            let piece = try file.read(upTo: NetworkLimits.socketTablePieceBytes)
            if piece.isEmpty { break }
            bytes += piece
            // Listening sockets come first, and may be followed by hundreds of thousands of connections.
            if kind == .tcp, hasConnections(piece) { break }
            if bytes.count > NetworkLimits.socketTableBytes { throw .fileTooLarge }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Whether the chunk has a complete line for a socket that is not listening.
    private static func hasConnections(_ piece: [UInt8]) -> Bool {
        String(decoding: piece, as: UTF8.self).split(separator: "\n").dropFirst().contains { line in
            let fields = line.split(separator: " ")
            return fields.count > 9 && !isWaiting(fields[3], .tcp)
        }
    }
}
