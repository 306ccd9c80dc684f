/// An IPv4 address as a number in host order.
public struct IPv4Address: Hashable, Comparable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    public var value: UInt32

    @inlinable public init(value: UInt32) {
        self.value = value
    }

    public init(_ a: UInt8, _ b: UInt8, _ c: UInt8, _ d: UInt8) {
        value = UInt32(a) << 24 | UInt32(b) << 16 | UInt32(c) << 8 | UInt32(d)
    }

    /// Reads dotted decimal; nil for anything else, leading zeros included (RFC 6943 section 3.1.1).
    public init?(_ description: String) {
        let parts = description.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 4 else { return nil }
        var value: UInt32 = 0
        for part in parts {
            guard let byte = UInt8(part), String(byte) == part else { return nil }
            value = value << 8 | UInt32(byte)
        }
        self.value = value
    }

    /// The four bytes in network order.
    public var bytes: [UInt8] {
        [UInt8(value >> 24), UInt8(value >> 16 & 0xff), UInt8(value >> 8 & 0xff), UInt8(value & 0xff)]
    }

    public var description: String { bytes.map(String.init).joined(separator: ".") }

    public static func < (a: Self, b: Self) -> Bool { a.value < b.value }
}

/// An IPv4 network in CIDR notation; the address is always the network's first.
public struct IPv4Network: Hashable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    public let address: IPv4Address
    public let prefixLength: UInt8

    /// All addresses: 0.0.0.0/0.
    public static let everything = IPv4Network()

    private init() { (address, prefixLength) = (IPv4Address(value: 0), 0) }

    /// Host bits of `address` are cleared; nil when the prefix length is above 32.
    public init?(address: IPv4Address, prefixLength: UInt8) {
        guard prefixLength <= 32 else { return nil }
        self.prefixLength = prefixLength
        self.address = IPv4Address(value: address.value & IPv4Network.mask(prefixLength))
    }

    /// Reads `10.0.0.0/24`.
    public init?(_ description: String) {
        let parts = description.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, let address = IPv4Address(String(parts[0])), let length = UInt8(parts[1]) else {
            return nil
        }
        self.init(address: address, prefixLength: length)
    }

    private static func mask(_ length: UInt8) -> UInt32 { length == 0 ? 0 : ~UInt32(0) << (32 - UInt32(length)) }

    public var broadcast: IPv4Address { IPv4Address(value: address.value | ~IPv4Network.mask(prefixLength)) }
    public var description: String { "\(address)/\(prefixLength)" }

    public func contains(_ other: IPv4Address) -> Bool {
        other.value & IPv4Network.mask(prefixLength) == address.value
    }

    public func overlaps(_ other: IPv4Network) -> Bool {
        contains(other.address) || other.contains(address)
    }
}

/// An IPv6 address.
public struct IPv6Address: Hashable, Comparable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    /// The upper and lower eight bytes, each in host order.
    ///
    /// Not a single UInt128, because Swift 6.3 loads that from under-aligned memory in an enum payload.
    public let high: UInt64
    public let low: UInt64

    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    public init(value: UInt128) {
        self.init(high: UInt64(truncatingIfNeeded: value >> 64), low: UInt64(truncatingIfNeeded: value))
    }

    public var value: UInt128 { UInt128(high) << 64 | UInt128(low) }

    /// Parses the forms of RFC 4291 section 2.2. Nil for anything else, including a zone suffix, which is specific to
    /// one machine.
    public init?(_ description: String) {
        let halves = description.split(separator: "::", omittingEmptySubsequences: false)
        guard halves.count <= 2, let first = halves.first, let last = halves.last,
            let start = IPv6Address.groups(first, mayEndAsIPv4: halves.count == 1),
            let end = halves.count == 1 ? [] : IPv6Address.groups(last, mayEndAsIPv4: true)
        else { return nil }
        let missing = 8 - start.count - end.count
        guard halves.count == 1 ? missing == 0 : missing > 0 else { return nil }
        let groups = start + [UInt16](repeating: 0, count: missing) + end
        self.init(value: groups.reduce(0) { $0 << 16 | UInt128($1) })
    }

    private static func groups(_ text: Substring, mayEndAsIPv4: Bool) -> [UInt16]? {
        if text.isEmpty { return [] }
        var found: [UInt16] = []
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        for (index, part) in parts.enumerated() {
            if mayEndAsIPv4, index == parts.count - 1, let tail = IPv4Address(String(part)) {
                found += [UInt16(tail.value >> 16), UInt16(truncatingIfNeeded: tail.value)]
            } else if part.utf8.count <= 4, part.first?.isHexDigit == true, let group = UInt16(part, radix: 16) {
                found.append(group)
            } else {
                return nil
            }
        }
        return found
    }

    /// The canonical form of RFC 5952: `2001:db8::1`.
    public var description: String {
        if high == 0, low >> 32 == 0xffff { return "::ffff:\(IPv4Address(value: UInt32(truncatingIfNeeded: low)))" }
        let groups = [high, low].flatMap { half in
            [48, 32, 16, 0].map { UInt16(truncatingIfNeeded: half >> UInt64($0)) }
        }
        // Elide the first of the longest runs of zero groups, but never a single group.
        var gap = 0..<0
        var start = 0
        for index in 0...8 where index == 8 || groups[index] != 0 {
            if index - start > max(1, gap.count) { gap = start..<index }
            start = index + 1
        }
        func text(_ part: ArraySlice<UInt16>) -> String { part.map { String($0, radix: 16) }.joined(separator: ":") }
        return gap.isEmpty
            ? text(groups[...]) : text(groups[..<gap.lowerBound]) + "::" + text(groups[gap.upperBound...])
    }

    /// The sixteen bytes in network order.
    public var bytes: [UInt8] {
        [high, low].flatMap { half in (0..<8).map { UInt8(truncatingIfNeeded: half >> UInt64(56 - 8 * $0)) } }
    }

    public static func < (a: Self, b: Self) -> Bool { (a.high, a.low) < (b.high, b.low) }
}

/// An IPv4 or IPv6 address.
public enum IPAddress: Hashable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    case v4(IPv4Address)
    case v6(IPv6Address)

    public init?(_ description: String) {
        if let address = IPv4Address(description) {
            self = .v4(address)
        } else if let address = IPv6Address(description) {
            self = .v6(address)
        } else {
            return nil
        }
    }

    public var description: String {
        switch self {
        case .v4(let address): address.description
        case .v6(let address): address.description
        }
    }
}

/// An Ethernet address.
public struct MACAddress: Hashable, Comparable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    /// The six bytes in the low 48 bits, first byte highest.
    public let value: UInt64

    public init(value: UInt64) {
        self.value = value & 0xffff_ffff_ffff
    }

    /// The address Docker gives a container: the locally administered prefix 02:42 and the IPv4 address.
    public init(container address: IPv4Address) {
        self.init(value: 0x0242_0000_0000 | UInt64(address.value))
    }

    public init?(_ description: String) {
        let parts = description.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 6 else { return nil }
        var value: UInt64 = 0
        for part in parts {
            guard part.utf8.count == 2, let byte = UInt8(part, radix: 16) else { return nil }
            value = value << 8 | UInt64(byte)
        }
        self.value = value
    }

    public var bytes: [UInt8] { (0..<6).map { UInt8(truncatingIfNeeded: value >> UInt64(40 - 8 * $0)) } }

    public var description: String {
        bytes.map { Hexadecimal.text(of: [$0]) }.joined(separator: ":")
    }

    public static func < (a: Self, b: Self) -> Bool { a.value < b.value }
}
