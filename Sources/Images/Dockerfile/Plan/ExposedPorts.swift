/// Parses the arguments of EXPOSE: `80`, `53/udp` or `8000-8010`.
enum ExposedPorts {
    /// - Returns: one string per port, such as `80/tcp`.
    static func read(_ text: String, at place: SourcePlace) throws(DockerfileError) -> [String] {
        let (own, hosts) = split(text)
        let parts = own.split(separator: "/", omittingEmptySubsequences: false)
        let named = parts.count == 2 ? parts[1].lowercased() : ""
        let transport = named.isEmpty ? "tcp" : named
        guard parts.count <= 2, ["tcp", "udp", "sctp"].contains(transport), let ports = parts.first.flatMap(range),
            hosts.isEmpty || range(hosts) != nil
        else {
            throw DockerfileError("invalid containerPort: \(text): it is written 80, 53/udp or 8000-8010", at: place)
        }
        return ports.map { "\($0)/\(transport)" }
    }

    /// Splits `8080:80` or `127.0.0.1:8080:80`, where the last part is the container port. An image cannot hold the
    /// host parts, and Docker drops them.
    private static func split(_ text: String) -> (own: Substring, hosts: Substring) {
        guard let colon = text.lastIndex(of: ":") else { return (text[...], "") }
        let before = text[..<colon]
        let start = before.lastIndex(of: ":").map { before.index(after: $0) } ?? before.startIndex
        return (text[text.index(after: colon)...], before[start...])
    }

    private static func range(_ text: Substring) -> ClosedRange<UInt16>? {
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { UInt16($0) ?? 0 }
        guard (1...2).contains(ends.count), let first = ends.first, let last = ends.last, first > 0, first <= last
        else { return nil }
        return first...last
    }
}
