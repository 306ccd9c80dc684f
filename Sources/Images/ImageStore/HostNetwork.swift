import Primitives

/// An IPv4 or IPv6 network in CIDR notation, as used in host lists.
enum HostNetwork: Hashable, Sendable {
    case ipv4(IPv4Network)
    case ipv6(IPv6Network)

    init?(_ text: String) {
        if let network = IPv4Network(text) {
            self = .ipv4(network)
        } else if let network = IPv6Network(text) {
            self = .ipv6(network)
        } else {
            return nil
        }
    }

    /// - Parameter host: an address without brackets. A host name never matches.
    func contains(_ host: String) -> Bool {
        switch self {
        case .ipv4(let network): IPv4Address(host).map(network.contains) ?? false
        case .ipv6(let network): IPv6Address(host).map(network.contains) ?? false
        }
    }
}
