public import Primitives

/// An IPv4 or IPv6 network, or a single address.
public enum AddressBlock: Hashable, Sendable, LosslessStringConvertible {
    case v4(IPv4Network)
    case v6(IPv6Network)

    /// The most entries of one list.
    public static let listLimit = 256

    /// Reads `10.0.0.0/8`, `10.0.0.1` and their IPv6 forms. Nil for an IPv4-mapped address, which no packet has.
    public init?(_ description: String) {
        let hasLength = description.contains("/")
        if let network = IPv4Network(hasLength ? description : description + "/32") {
            self = .v4(network)
        } else if let network = IPv6Network(hasLength ? description : description + "/128"),
            network.address.high != 0 || network.address.low >> 32 != 0xffff
        {
            self = .v6(network)
        } else {
            return nil
        }
    }

    public var description: String {
        switch self {
        case .v4(let network): network.prefixLength == 32 ? network.address.description : network.description
        case .v6(let network): network.prefixLength == 128 ? network.address.description : network.description
        }
    }

    public var isIPv6: Bool { if case .v6 = self { true } else { false } }

    public func contains(_ other: AddressBlock) -> Bool {
        switch (self, other) {
        case (.v4(let own), .v4(let other)): own.prefixLength <= other.prefixLength && own.contains(other.address)
        case (.v6(let own), .v6(let other)): own.prefixLength <= other.prefixLength && own.contains(other.address)
        default: false
        }
    }

    /// Reads a list that is separated by commas or spaces.
    public static func list(_ text: String) throws(Failure) -> [AddressBlock] {
        var blocks: [AddressBlock] = []
        for word in try words(text) {
            guard let block = AddressBlock(word) else {
                throw Failure(.invalidArgument, "\"\(word)\" is not an address or a network, such as 203.0.113.0/24")
            }
            if !blocks.contains(block) { blocks.append(block) }
        }
        return blocks
    }

    static func words(_ text: String) throws(Failure) -> [String] {
        let words = text.split { $0 == "," || $0.isWhitespace }.map(String.init)
        guard (1...listLimit).contains(words.count) else {
            throw Failure(.invalidArgument, "the list has \(words.count) entries: give 1 to \(listLimit)")
        }
        return words
    }
}
