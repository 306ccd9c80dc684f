public import ClusterModel

extension DNSConfig {
    /// The resolv.conf of a container without its own networks: the node's file, with the user's settings replacing the
    /// matching lines.
    public func text(over node: String) -> String {
        let own: [(name: String, values: [String], isOneLine: Bool)] = [
            ("nameserver", nameservers, false), ("search", search, true), ("options", options, true),
        ].filter { !$0.values.isEmpty }
        guard !own.isEmpty else { return node }
        var replaced = Set(own.map(\.name))
        if replaced.contains("search") { replaced.insert("domain") }
        let kept = node.split(separator: "\n").filter { line in
            !replaced.contains(String(line.prefix { !$0.isWhitespace }))
        }
        let added = own.flatMap { line in
            line.isOneLine
                ? ["\(line.name) \(line.values.joined(separator: " "))"] : line.values.map { "\(line.name) \($0)" }
        }
        return (added + kept.map(String.init)).joined(separator: "\n") + "\n"
    }
}
