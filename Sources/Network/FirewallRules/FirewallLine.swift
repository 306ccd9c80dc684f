/// A line of a chain, as nft(8) prints it.
struct FirewallLine {
    /// Marks the rules of swarmd.
    static let comment = "swarm"

    enum Author {
        case swarmd, other
        /// The rule has a comment that nft cannot print, because iptables-restore has written it.
        case hidden
    }

    /// The rule without its counter, comment and handle.
    var text: String
    /// Empty if the listing has no handles.
    var handle = ""
    var author = Author.other
    /// Empty for a line without a verdict. A verdict map has one for each entry.
    var rules: [FirewallRule]
    private var logsAll = false
    private var hasComment = false
    /// Whether nft has printed a part of the rule as `xt`, without translating it from iptables.
    private var isUntranslated = false
    private var rejects: Bool

    /// - Parameter sets: the elements of named sets, as `{ 80, 443 }` by `@web`.
    init(_ line: Substring, sets: [String: String]) {
        var (words, rest) = ([String](), FirewallRule.words(of: line)[...])
        // nft 1.0.6 leaves a gap for the hidden comment.
        if line.firstRange(of: "  counter") != nil { author = .hidden }
        while let word = rest.popFirst() {
            if word == "comment" { hasComment = true }
            switch (word, rest.first) {
            case ("#", "handle"): (handle, rest) = (rest.dropFirst().first ?? "", [])
            case ("comment", _): author = rest.popFirst() == "\"\(Self.comment)\"" ? .swarmd : .other
            case ("counter", let next): rest = rest.dropFirst(next == "packets" ? 4 : next == "name" ? 2 : 0)
            case ("xt", _):
                let name: String = rest.dropFirst().first?.filter { $0 != "\"" } ?? ""
                rest = rest.dropFirst(2)
                let known: [String: [String]] = ["comment": [], "REJECT": ["reject"], "LOG": ["log"], "NFLOG": ["log"]]
                words += known[name] ?? ["xt-" + name]
                if name == "comment" { author = .hidden }
                isUntranslated = true
            default: words.append(word)
            }
        }
        text = words.joined(separator: " ")
        rules = FirewallRule.parse(words: words.map { sets[$0] ?? $0 })
        rejects = words.contains("reject")
        if rules.isEmpty, let rule = FirewallRule.parse(words: words + ["drop"]).first {
            logsAll = rule.isGeneral || rule.isOnlyLimited
        }
    }

    /// Whether this is a catch-all that versions before 0.7.0 overrode too, so that nobody relies on it for containers.
    var isPlainRefusal: Bool {
        !isUntranslated && (text.hasPrefix("reject") || (text == "drop" && !hasComment && author == .other))
    }

    /// The verdict for all new connections, if the line has one.
    var finalVerdict: FirewallRule.Verdict? { rules.first(where: \.isGeneral)?.verdict }

    /// Whether the line, at the end of a chain, only logs or counts what is dropped next, or refuses it politely.
    func isPartOfDefault(beforeCatchAll: Bool) -> Bool {
        guard let rule = rules.first, rule.verdict == .drop else { return logsAll }
        let selectsProtocol = rule.conditions.count == 3 && ["l4proto", "protocol"].contains(rule.conditions[1])
        return rule.isOnlyLimited || rejects && selectsProtocol && (beforeCatchAll || text.hasSuffix("tcp reset"))
    }
}
