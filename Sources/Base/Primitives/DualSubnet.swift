/// An IPv6 network in CIDR notation; the address is always the network's first.
public struct IPv6Network: Hashable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    public let address: IPv6Address
    public let prefixLength: UInt8

    /// Host bits of `address` are cleared; nil when the prefix length is above 128.
    public init?(address: IPv6Address, prefixLength: UInt8) {
        guard prefixLength <= 128 else { return nil }
        self.prefixLength = prefixLength
        self.address = IPv6Address(value: address.value & IPv6Network.mask(prefixLength))
    }

    /// Reads `fd00:1::/64`.
    public init?(_ description: String) {
        let parts = description.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, let address = IPv6Address(String(parts[0])), let length = UInt8(parts[1]) else {
            return nil
        }
        self.init(address: address, prefixLength: length)
    }

    private static func mask(_ length: UInt8) -> UInt128 { length == 0 ? 0 : ~UInt128(0) << (128 - UInt128(length)) }

    /// Returns a unique local /64 (RFC 4193) built from random bits.
    public static func unique(_ random: UInt128) -> IPv6Network? {
        let address = IPv6Address(high: 0xfd << 56 | UInt64(truncatingIfNeeded: random) >> 8, low: 0)
        return IPv6Network(address: address, prefixLength: 64)
    }

    public var description: String { "\(address)/\(prefixLength)" }

    public func contains(_ other: IPv6Address) -> Bool {
        other.value & IPv6Network.mask(prefixLength) == address.value
    }

    public func overlaps(_ other: IPv6Network) -> Bool { contains(other.address) || other.contains(address) }
}

/// Maps a network's IPv4 addresses to its IPv6 addresses: host 5 of one subnet is host 5 of the other.
public struct DualSubnet: Hashable, Sendable {
    public let ipv4: IPv4Network
    public let ipv6: IPv6Network

    /// The longest IPv6 prefix that leaves 32 bits for the IPv4 host number.
    public static let greatestPrefixLength: UInt8 = 96

    /// Nil if the IPv6 subnet is too small.
    public init?(_ ipv4: IPv4Network, _ ipv6: IPv6Network) {
        guard ipv6.prefixLength <= DualSubnet.greatestPrefixLength else { return nil }
        self.ipv4 = ipv4
        self.ipv6 = ipv6
    }

    /// The IPv6 address for a host of the IPv4 subnet.
    @inlinable
    public func address(of host: IPv4Address) -> IPv6Address {
        IPv6Address(high: ipv6.address.high, low: ipv6.address.low | UInt64(host.value &- ipv4.address.value))
    }

    /// The IPv6 address with its prefix length: `fd00:1::5/64`.
    public func place(of host: IPv4Address) -> String { "\(address(of: host))/\(ipv6.prefixLength)" }

    /// Nil if the address corresponds to no host of the IPv4 subnet.
    @inlinable
    public func ipv4(of address: IPv6Address) -> IPv4Address? {
        guard address.high == ipv6.address.high, address.low >> 32 == ipv6.address.low >> 32 else { return nil }
        let host = IPv4Address(value: ipv4.address.value &+ UInt32(truncatingIfNeeded: address.low))
        return ipv4.contains(host) && host.value >= ipv4.address.value ? host : nil
    }
}
