public import Primitives

/// The connections that a container may open beyond its own networks. It is stored in a container label.
public struct EgressRule: Hashable, Sendable, CustomStringConvertible {
    /// The addresses that are open on all ports, from the fewest to the most.
    public enum Reach: String, CaseIterable, Sendable {
        case nothing = "none"
        /// Public addresses, except for those of the nodes.
        case internet = "public"
        case allButMetadata = "no-metadata"
        case everything = "any"

        fileprivate var rank: Int { Self.allCases.firstIndex(of: self) ?? 0 }
    }

    public static let label = OwnLabel.egress.name
    private static let metadataWord = "metadata"

    public private(set) var reach: Reach
    /// Open in addition to ``reach``. They never open the metadata service, whose addresses only the nodes know.
    public private(set) var destinations: [EgressDestination] = []
    public private(set) var opensMetadata: Bool

    public init(_ reach: Reach) {
        self.reach = reach
        opensMetadata = reach == .everything
    }

    /// Reads one ``Reach``, or a list of `public`, `metadata` and destinations.
    public init(parsing text: String) throws(Failure) {
        let words = try AddressBlock.words(text)
        let whole = Set(words).count == 1 ? Reach(rawValue: words[0]) : nil
        self.init(whole ?? .nothing)
        if whole != nil { return }
        for word in words {
            if word == Reach.internet.rawValue {
                reach = .internet
            } else if word == Self.metadataWord {
                opensMetadata = true
            } else if let destination = EgressDestination(word) {
                if !destinations.contains(destination) { destinations.append(destination) }
            } else if Reach(rawValue: word) != nil {
                throw Failure(.invalidArgument, "\"\(word)\" cannot be combined with other entries")
            } else {
                throw Failure(
                    .invalidArgument,
                    "\"\(word)\" is not none, public, no-metadata, any, metadata or a network with optional ports, "
                        + "such as 10.0.0.0/8, 192.0.2.7:5432/tcp or [2001:db8::/32]:443; host names are not supported")
            }
        }
    }

    public var description: String {
        var words = destinations.map(\.description)
        if opensMetadata, reach != .everything { words.insert(Self.metadataWord, at: 0) }
        if words.isEmpty || reach != .nothing { words.insert(reach.rawValue, at: 0) }
        return words.joined(separator: ",")
    }

    /// Whether `limit` allows all that this rule does. `public` covers no destination, which could be a node.
    public func isWithin(_ limit: EgressRule) -> Bool {
        guard reach.rank <= limit.reach.rank, !opensMetadata || limit.opensMetadata else { return false }
        return limit.reach.rank >= Reach.allButMetadata.rank
            || destinations.allSatisfy { own in limit.destinations.contains { $0.contains(own) } }
    }
}

/// `NETWORK[:PORT[-PORT][/PROTOCOL]]`. An IPv6 network with ports is in brackets.
public struct EgressDestination: Hashable, Sendable, LosslessStringConvertible {
    public let block: AddressBlock
    /// Nil means all traffic, also that without ports.
    public let ports: ClosedRange<UInt16>?
    /// Nil means all protocols.
    public let transport: PortProtocol?

    public init?(_ description: String) {
        if let whole = AddressBlock(description) {
            (block, ports, transport) = (whole, nil, nil)
            return
        }
        guard let colon = description.lastIndex(of: ":") else { return nil }
        let host = description[..<colon]
        let hasBrackets = host.first == "[" && host.last == "]"
        let parts = description[colon...].dropFirst().split(separator: "/", omittingEmptySubsequences: false)
        let ends = parts[0].split(separator: "-", omittingEmptySubsequences: false).map { UInt16($0) }
        let kind = PortProtocol.allCases.first { parts.count == 2 && "\($0)" == parts[1] }
        guard let found = AddressBlock(String(hasBrackets ? host.dropFirst().dropLast() : host)),
            found.isIPv6 == hasBrackets, parts.count == 1 || kind != nil, ends.count <= 2,
            let first = ends[0], let last = ends[ends.count - 1], 0 < first, first <= last
        else { return nil }
        (block, ports, transport) = (found, first...last, kind)
    }

    /// `443` or `8000-8100`.
    public var portsText: String? {
        ports.map { $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound)" }
    }

    public var description: String {
        guard let portsText else { return block.description }
        let host = block.isIPv6 ? "[\(block)]" : block.description
        return "\(host):\(portsText)" + (transport.map { "/\($0)" } ?? "")
    }

    fileprivate func contains(_ other: EgressDestination) -> Bool {
        guard block.contains(other.block), transport == nil || transport == other.transport else { return false }
        guard let ports else { return true }
        return other.ports.map { ports.contains($0.lowerBound) && ports.contains($0.upperBound) } ?? false
    }
}

extension ContainerSpec {
    /// Nil if the way out is open. A label that cannot be read closes it.
    public var egress: EgressRule? {
        guard let text = labels[EgressRule.label] else { return nil }
        let rule = (try? EgressRule(parsing: text)) ?? EgressRule(.nothing)
        return rule.reach == .everything ? nil : rule
    }
}
