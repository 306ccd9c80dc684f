/// The relevant settings of a resolv.conf(5).
public struct ResolverConfiguration: Hashable, Sendable {
    /// Numeric, IPv4 or IPv6.
    public var nameservers: [String] = []
    public var search: [String] = []
    public var options: [String] = []

    public init(_ text: String) {
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.split(whereSeparator: { $0 == " " || $0 == "\t" }).map(String.init)
            guard let keyword = words.first else { continue }
            switch keyword {
            case "nameserver":
                // Skip addresses with a zone (fe80::1%eth0): it names a host interface, which the socket addresses used
                // here cannot express.
                if words.count > 1, !words[1].contains("%") { nameservers.append(words[1]) }
            case "search", "domain": search = Array(words.dropFirst())
            case "options": options += words.dropFirst()
            default: continue
            }
        }
    }

    /// The resolv.conf of a container: the node's resolver at 127.0.0.11, and the given search list. `ndots` defaults
    /// to 0, because otherwise `web` would be looked up with a search domain before the container's networks.
    public static func forContainer(search: [String], options: [String] = []) -> String {
        var text = "nameserver 127.0.0.11\n"
        // Clients send a single dot to ask for no search domain.
        if !search.isEmpty, search != ["."] { text += "search \(search.joined(separator: " "))\n" }
        let all = options + (dots(in: options) == nil ? ["ndots:0"] : [])
        return text + "options \(all.joined(separator: " "))\n"
    }

    /// The search domains that the node's resolver applies to single-label names on behalf of a container. With
    /// `ndots:0`, musl does not use the search list. With a higher value, all programs apply it themselves.
    public static func searchedByResolver(search: [String], options: [String] = []) -> [String] {
        let isAskedAlone = (dots(in: options) ?? "0").allSatisfy { $0 == "0" }
        return isAskedAlone ? search.filter { $0 != "." } : []
    }

    private static func dots(in options: [String]) -> Substring? {
        let words = options.flatMap { $0.split(separator: " ") }
        return words.last { $0.hasPrefix("ndots:") }?.dropFirst("ndots:".count)
    }
}
