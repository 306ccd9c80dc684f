import ClusterModel
import LinuxSystem
import Primitives

/// A published port at the host's IPv6 addresses. Published ports reach containers only over IPv4, so a proxy forwards
/// the traffic to the same inner port as the IPv4 rules.
struct PortRelay: Hashable, Sendable, LosslessStringConvertible {
    enum Transport: String {
        case tcp, udp
    }

    var transport: Transport
    var port: UInt16
    /// `::` means all addresses.
    var address: IPv6Address

    init(_ transport: Transport, _ port: UInt16, at address: IPv6Address) {
        self.transport = transport
        self.port = port
        self.address = address
    }

    /// For example `tcp 8080 ::`. The format is part of the network process's protocol.
    var description: String { "\(transport.rawValue) \(port) \(address)" }

    init?(_ description: String) {
        let words = description.split(separator: " ", omittingEmptySubsequences: false).map(String.init)
        guard words.count == 3, let transport = Transport(rawValue: words[0]), let port = UInt16(words[1]),
            let address = IPv6Address(words[2])
        else { return nil }
        self.init(transport, port, at: address)
    }

    /// The name used in messages.
    var title: String { "[\(address)]:\(port)/\(transport.rawValue)" }

    func open() throws(Errno) -> OwnedDescriptor {
        switch transport {
        case .tcp: return try IPv6Socket.listenTCP(address, port: port)
        case .udp: return try IPv6Socket.bindUDP(address, port: port)
        }
    }
}

extension PortTranslation {
    /// Nil if the port has no IPv6 binding, or is SCTP, which is not relayed.
    var relay: PortRelay? {
        guard let transport = PortRelay.Transport(rawValue: `protocol`.word) else { return nil }
        return switch binding {
        case .everywhere: PortRelay(transport, port, at: IPv6Address(value: 0))
        case .ipv4: nil
        case .ipv6(let address): PortRelay(transport, port, at: address)
        }
    }
}

extension PortTable {
    /// The relays, with their inner ports in the node's namespace.
    var relays: [PortRelay: UInt16] {
        let open = ports.filter { !$0.isForeign }
        // A port published by a local container takes precedence over a service's.
        let own = open.filter { !$0.isShared } + open.filter(\.isShared)
        return Dictionary(own.compactMap { port in port.relay.map { ($0, port.innerPort) } }) { first, _ in first }
    }
}
