/// Handles other programs' firewall rules that block the containers' outbound traffic.
enum ForeignForwarding {
    fileprivate struct Chain {
        var table: String
        /// Whether only the table's owner may change it (`flags owner`), which firewalld 2.2 and later request.
        var isOwned: Bool
        var name: String
        var isForwarding = false
        var drops = false
        /// Our own rules in the chain, with their handles.
        var own: [(rule: String, handle: String)] = []
        /// All rules, in order.
        var rules: [String] = []

        /// Whether an accept rule that starts with `match` comes before any unconditional verdict.
        func accepts(_ match: String) -> Bool {
            rules.prefix { !ForeignForwarding.isFinal($0) }
                .contains { $0.hasPrefix(match) && $0.contains("accept") }
        }
    }

    static let comment = "swarm"
    private static let ownTables = Set([AddressFamily.ipv4, .ipv6].flatMap { [$0.table, $0.forwardingTable] })
    /// The nftables families whose rules see forwarded IPv4 packets.
    private static let families = ["ip", "inet"]

    /// Whether another program filters forwarded packets.
    static func isDecided(_ ruleset: String) -> Bool {
        parse(ruleset).contains { chain in
            chain.isForwarding && (chain.drops || chain.rules.count > chain.own.count)
        }
    }

    /// Commands that insert the missing accept rules, given the host's ruleset as nft prints it with handles.
    static func additions(_ ruleset: String, families: [String] = ForeignForwarding.families) -> [String] {
        transactions(ruleset, families: families).flatMap { $0 }
    }

    /// Like `additions`, with one transaction per chain, so that a rejected change to one chain does not block the
    /// others.
    static func transactions(_ ruleset: String, families: [String] = ForeignForwarding.families) -> [[String]] {
        targets(parse(ruleset, families)).filter { !$0.isOwned }.map { chain in
            ["iifname", "oifname"].flatMap { side -> [String] in
                let match = "\(side) \"\(NetworkLimits.hostLink)\""
                if chain.accepts(match) { return [] }
                // Our existing rule has no effect if another program has inserted a final rule before it, so replace
                // it.
                let stale = chain.own.filter { $0.rule.hasPrefix(match) }
                return stale.map { "delete rule \(chain.table) \(chain.name) handle \($0.handle)" } + [
                    "insert rule \(chain.table) \(chain.name) \(match) accept comment \"\(comment)\""
                ]
            }
        }.filter { !$0.isEmpty }
    }

    /// Warnings about tables that may drop container traffic and that only their owner can change. A table with a rule
    /// for the node's link is taken as already configured.
    static func closedTables(_ ruleset: String) -> [String] {
        let chains = parse(ruleset)
        let link = "\"\(NetworkLimits.hostLink)\""
        let known = Set(chains.filter { $0.rules.contains { $0.contains(link) } }.map(\.table))
        return Set(targets(chains).filter(\.isOwned).map(\.table)).subtracting(known).sorted().map { table in
            "the firewall's table \(table) may drop what containers send, and only its own program can change it; "
                + "with firewalld: firewall-cmd --permanent --zone=trusted --add-interface=\(NetworkLimits.hostLink), "
                + "then firewall-cmd --reload"
        }
    }

    /// Commands that remove our rules from other programs' chains.
    static func removals(_ ruleset: String) -> [String] {
        parse(ruleset).filter { !$0.isOwned }.flatMap { chain in
            chain.own.map { "delete rule \(chain.table) \(chain.name) handle \($0.handle)" }
        }
    }

    /// Whether the rule is an unconditional verdict, which makes all later rules unreachable.
    fileprivate static func isFinal(_ rule: String) -> Bool {
        let verdict = verdict(rule)
        return ["drop", "return", "accept"].contains(verdict) || verdict.hasPrefix("reject")
    }

    /// The rule without handle and counter.
    fileprivate static func verdict(_ rule: String) -> String {
        let text = rule.split(separator: "#").first.map { $0.trimmed } ?? ""
        return text.hasPrefix("counter ") ? String(text.dropFirst("counter ".count)) : text
    }

    /// The chains to insert into: DOCKER-USER if it exists, because Docker rewrites FORWARD, else the chain that drops.
    private static func targets(_ chains: [Chain]) -> [Chain] {
        chains.filter { $0.isForwarding && $0.drops }.map { chain in
            chains.first { $0.table == chain.table && $0.name == "DOCKER-USER" } ?? chain
        }
    }

    private static func parse(_ ruleset: String, _ families: [String] = ForeignForwarding.families) -> [Chain] {
        var chains: [Chain] = []
        var table = ""
        var isOwned = false
        for line in ruleset.split(whereSeparator: \.isNewline) {
            let text = line.trimmed
            let words = text.split(separator: " ")
            if words.first == "table", words.count > 2 {
                table = "\(words[1]) \(words[2])"
                isOwned = false
            } else if words.first == "flags", chains.last?.table != table {
                // The table's flags, such as `flags owner,persist`. A set's flags come later or have other values.
                isOwned = isOwned || words.dropFirst().joined().split(separator: ",").contains("owner")
            } else if words.first == "chain", words.count > 1 {
                chains.append(Chain(table: table, isOwned: isOwned, name: String(words[1])))
            } else if !chains.isEmpty, chains[chains.count - 1].table == table {
                chains[chains.count - 1].take(text)
            }
        }
        return chains.filter { chain in
            families.contains { chain.table.hasPrefix($0 + " ") } && !ownTables.contains(chain.table)
        }
    }
}

/// Finds the end of a change to a ruleset, from polls of its generation. A firewall's reload takes several transactions,
/// and listing a large ruleset after each of them would be expensive.
struct RulesetWatch {
    private var latest: UInt32?
    private var settled: UInt32?

    /// Returns true once for each generation that two polls in a row have seen.
    mutating func hasSettled(at generation: UInt32) -> Bool {
        defer { latest = generation }
        guard generation == latest, generation != settled else { return false }
        settled = generation
        return true
    }
}

extension ForeignForwarding.Chain {
    fileprivate mutating func take(_ text: String) {
        if text.hasPrefix("type filter hook forward") {
            isForwarding = true
            drops = drops || text.contains("policy drop")
            return
        }
        if text == "}" { return }
        rules.append(text)
        if text.contains("comment \"\(ForeignForwarding.comment)\""), let handle = text.split(separator: " ").last {
            own.append((text, String(handle)))
        }
        // Count only unconditional drops. A conditional rule is an administrator's deliberate choice.
        let verdict = ForeignForwarding.verdict(text)
        if verdict == "drop" || verdict.hasPrefix("reject") { drops = true }
    }
}

extension Substring {
    fileprivate var trimmed: String {
        let start = firstIndex { $0 != " " && $0 != "\t" } ?? endIndex
        let end = lastIndex { $0 != " " && $0 != "\t" }.map { index(after: $0) } ?? endIndex
        return start < end ? String(self[start..<end]) : ""
    }
}
