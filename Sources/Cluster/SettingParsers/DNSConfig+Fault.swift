public import ClusterModel
import Primitives

extension DNSConfig {
    /// A human-readable error for the first invalid entry; nil if all are valid. Each entry becomes part of a line in
    /// the container's resolv.conf(5).
    public var fault: String? {
        if let server = nameservers.first(where: { IPv4Address($0) == nil && IPv6Address($0) == nil }) {
            return "DNS server \(quoted(server)) is not an IP address"
        }
        if let domain = search.first(where: { !DNSConfig.isDomains($0) }) {
            return "DNS search domain \(quoted(domain)) is not a valid domain"
        }
        if let option = options.first(where: { !DNSConfig.isOptions($0) }) {
            return "DNS option \(quoted(option)) is not one of resolv.conf, as ndots:2 or use-vc"
        }
        return nil
    }

    /// Quotes the text and escapes unprintable characters.
    private func quoted(_ text: String) -> String { text.debugDescription }

    /// One entry may hold several domains, like the `search` line. `.` alone means none.
    private static func isDomains(_ text: String) -> Bool {
        isList(text) { word in
            if word == "." { return true }
            let labels = (word.hasSuffix(".") ? word.dropLast() : word)
                .split(separator: ".", omittingEmptySubsequences: false)
            return word.utf8.count <= 254
                && labels.allSatisfy { label in
                    (1...63).contains(label.utf8.count)
                        && label.utf8.allSatisfy { $0.isLetterOrDigit || "-_".utf8.contains($0) }
                }
        }
    }

    private static func isOptions(_ text: String) -> Bool {
        isList(text) { word in word.utf8.allSatisfy { $0.isLetterOrDigit || "-_.:/".utf8.contains($0) } }
    }

    private static func isList(_ text: String, of isValid: (Substring) -> Bool) -> Bool {
        let words = text.split(separator: " ")
        return !words.isEmpty && words.allSatisfy(isValid)
    }
}
