/// A rule as nft(8) prints it.
struct FirewallRule: Hashable {
    enum Verdict: Hashable {
        case accept, drop, `return`
        case jump(String)
        case goto(String)
    }

    /// The new connections to a port that a rule applies to.
    enum Scope: Comparable {
        case nothing
        /// The rule has a condition that this type does not evaluate.
        case unknown
        /// Connections from certain addresses or interfaces.
        case someSources
        case all
    }

    struct Match {
        var scope = Scope.all
        /// Whether the rule lists the port, or has a named set that may contain it.
        var namesPort = false
    }

    /// No other machine's traffic arrives from these interfaces and addresses.
    private static let innerSources: Set = ["lo", "swarm0", "docker0", "docker_gwbridge", "127.0.0.0/8", "127.0.0.1"]
    /// Words of counters and logging that take one value.
    private static let annotations: Set = ["packets", "bytes", "name", "prefix", "level"]

    var conditions: [String]
    var verdict: Verdict

    /// Returns no rule for a line without a verdict, and one for each entry of a verdict map.
    static func parse(_ line: Substring) -> [FirewallRule] { parse(words: words(of: line)) }

    private static func parse(words: [String]) -> [FirewallRule] {
        for (index, word) in words.enumerated() {
            let (before, next) = (Array(words[..<index]), words.dropFirst(index + 1).first ?? "")
            let verdict: Verdict
            switch word {
            case "accept": verdict = .accept
            case "drop", "reject": verdict = .drop
            case "return": verdict = .return
            case "jump": verdict = .jump(next)
            case "goto": verdict = .goto(next)
            case "vmap" where next.hasPrefix("@"): return [FirewallRule(conditions: before + [next], verdict: .accept)]
            case "vmap":
                return elements(of: next).flatMap { entry in
                    parse(words: before + entry.split(separator: " ").filter { $0 != ":" }.map { String($0) })
                }
            default: continue
            }
            return [FirewallRule(conditions: before, verdict: verdict)]
        }
        return []
    }

    /// Splits at white space, except within quotes and braces.
    private static func words(of line: Substring) -> [String] {
        var words = [""]
        var closing: Character?
        for character in line {
            if closing == nil, character.isWhitespace {
                words.append("")
                continue
            }
            words[words.count - 1].append(character)
            if closing == character {
                closing = nil
            } else if closing == nil, character == "{" || character == "\"" {
                closing = character == "{" ? "}" : character
            }
        }
        return words.filter { !$0.isEmpty }
    }

    /// The members of `a`, `a,b` or `{ "a", "b" }`.
    private static func elements(of value: String) -> [String] {
        let bare: String = value.filter { !"{}\"".contains($0) }
        return bare.split(separator: ",").map { $0.split(separator: " ").joined(separator: " ") }
    }

    /// Returns nil unless all values are ports or ranges.
    private static func contains(_ port: UInt16, _ values: [String]) -> Bool? {
        var isFound = false
        for value in values {
            let ends = value.split(separator: "-")
            guard let low = UInt16(ends.first ?? ""), let high = UInt16(ends.last ?? "") else { return nil }
            if low <= port, port <= high { isFound = true }
        }
        return isFound
    }

    func match(_ kind: HostReadings.Listener.Kind, _ port: UInt16) -> Match {
        var (match, rest) = (Match(), conditions[...])
        func limit(to scope: Scope) { match.scope = min(match.scope, scope) }
        /// Takes the next comparison, which `test` evaluates if it can.
        func compare(_ test: ([String]) -> Bool?) {
            let isNegated = rest.first == "!="
            if isNegated { rest.removeFirst() }
            let value = rest.popFirst() ?? ""
            // A dot joins several fields to one key.
            guard value != ".", !value.hasPrefix("@"), let isMet = test(FirewallRule.elements(of: value)) else {
                return limit(to: .unknown)
            }
            if isMet == isNegated { limit(to: .nothing) }
        }
        while let word = rest.popFirst() {
            switch word {
            case "counter", "log", "meta", "ip", "ct", "th", kind.rawValue: break
            case _ where FirewallRule.annotations.contains(word): rest = rest.dropFirst()
            case "tcp", "udp": limit(to: .nothing)
            case "l4proto": compare { $0.contains(kind.rawValue) }
            case "protocol": compare { $0.contains(kind.rawValue) || $0.contains("ip") }
            case "state": compare { $0.contains("new") }
            case "dport":
                match.namesPort = true
                compare { FirewallRule.contains(port, $0) }
            case "iif", "iifname", "saddr":
                let isNegated = rest.first == "!="
                if isNegated { rest.removeFirst() }
                let isInner = FirewallRule.innerSources.isSuperset(of: FirewallRule.elements(of: rest.popFirst() ?? ""))
                if !isInner || !isNegated { limit(to: isInner ? .nothing : .someSources) }
            default: limit(to: .unknown)
            }
        }
        return match
    }
}
