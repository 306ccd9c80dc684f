public import Primitives

/// A name that the front door serves: a DNS name in lower case, or a wildcard for one label, such as `*.example.com`.
///
/// It consists of letters, digits, `-`, `.` and a leading `*`, so it needs no quoting anywhere.
public struct HostName: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let description: String

    /// - Throws: ``Failure`` `invalidArgument`.
    public init(_ text: some StringProtocol) throws(Failure) {
        func refusal(_ reason: String) -> Failure {
            Failure(.invalidArgument, "\(String(text).debugDescription) is not a host name: \(reason)")
        }
        if text.contains("://") { throw refusal("leave out the scheme") }
        if text.contains("/") { throw refusal("give the path as `path`") }
        if text.contains(":") { throw refusal("give the container's port as `port`") }
        guard text.allSatisfy(\.isASCII) else { throw refusal("write it in Punycode (xn--…)") }
        let name = text.lowercased()
        let labels = name.dropFirst(name.hasPrefix("*.") ? 2 : 0).split(
            separator: ".", omittingEmptySubsequences: false)
        let isValid = labels.allSatisfy { label in
            (1...63).contains(label.count) && label.first != "-" && label.last != "-"
                && label.allSatisfy { $0.isLetter || $0.isNumber || $0 == "-" }
        }
        guard isValid, name.count <= 253 else { throw refusal("write one like shop.example.com or *.example.com") }
        description = name
    }

    public var isWildcard: Bool { description.hasPrefix("*") }
    public var isAddress: Bool { IPv4Address(description) != nil }

    /// The wildcard whose certificate is valid for this name too. Clients accept none for a top-level domain.
    public var coveringWildcard: HostName? {
        let domain = description.drop { $0 != "." }
        return isWildcard || !domain.dropFirst().contains(".") ? nil : try? HostName("*" + domain)
    }

    /// Whether no public authority issues certificates for it: an address, a single label, or a name below a domain
    /// that is reserved (RFC 6761, RFC 6762, RFC 8375) or commonly used in private networks.
    public var isPrivate: Bool {
        let labels = description.split(separator: ".").filter { $0 != "*" }
        let domains = ["localhost", "test", "example", "invalid", "local", "internal", "arpa", "lan", "home", "corp"]
        return labels.count < 2 || isAddress || domains.contains { $0[...] == labels.last }
    }

    public static func < (a: Self, b: Self) -> Bool { a.description < b.description }
}
