public import Primitives

/// The host address that a published port is bound to.
public enum HostBinding: Hashable, Comparable, Sendable {
    /// All IPv4 and IPv6 addresses.
    case everywhere
    /// One IPv4 address, or all of them for 0.0.0.0.
    case ipv4(IPv4Address)
    /// One IPv6 address, or all of them for `::`.
    case ipv6(IPv6Address)

    public static let allIPv4 = HostBinding.ipv4(IPv4Address(value: 0))
    public static let allIPv6 = HostBinding.ipv6(IPv6Address(value: 0))

    /// Nil if the text is not an IP address. A nil or empty text means ``everywhere``.
    public init?(_ text: String?) {
        if let address = IPv4Address(text ?? "") {
            self = .ipv4(address)
        } else if let address = IPv6Address(text ?? "") {
            self = .ipv6(address)
        } else if text?.isEmpty ?? true {
            self = .everywhere
        } else {
            return nil
        }
    }

    /// Nil for ``everywhere``.
    public var text: String? {
        switch self {
        case .everywhere: nil
        case .ipv4(let address): address.description
        case .ipv6(let address): address.description
        }
    }

    /// The address with a port, for display: `0.0.0.0:80`, `[::1]:80`.
    public func place(_ port: UInt16) -> String {
        if case .ipv6(let address) = self { "[\(address)]:\(port)" } else { "\(text ?? "0.0.0.0"):\(port)" }
    }

    /// Whether this is a wildcard for IPv4, IPv6 or both.
    public var isWide: Bool { [.everywhere, .allIPv4, .allIPv6].contains(self) }

    /// The specific IPv4 address; nil for a wildcard or an IPv6 address.
    public var ipv4Address: IPv4Address? {
        if case .ipv4(let address) = self, !isWide { address } else { nil }
    }

    /// Whether this binding includes all addresses of the other.
    public func covers(_ other: HostBinding) -> Bool {
        switch (self, other) {
        case (.everywhere, _): true
        case (.ipv4, .ipv4), (.ipv6, .ipv6): isWide || self == other
        default: false
        }
    }

    /// Whether the same port would conflict on the two bindings.
    public func overlaps(_ other: HostBinding) -> Bool { covers(other) || other.covers(self) }
}

extension PortConfig {
    /// Nil if the host address is invalid.
    public var binding: HostBinding? { HostBinding(hostAddress) }
}
