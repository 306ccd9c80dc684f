import Primitives

/// A rule as nft(8) prints it.
struct FirewallRule: Hashable {
    enum Verdict: Hashable {
        case accept, drop, `return`
        case jump(String)
        case goto(String)

        var target: String? {
            switch self {
            case .jump(let name), .goto(let name): name
            default: nil
            }
        }
    }

    /// A client whose address no rule names.
    struct Client {
        var interface: String
        /// The destination in the forward hook; nil in the input hook.
        var forwardedTo: IPv4Address?
        /// The port before its translation; nil matches any.
        var publishedPort: UInt16?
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

    var conditions: [String]
    var verdict: Verdict

    /// Returns no rule for a line without a verdict, and one for each entry of a verdict map.
    static func parse(words: [String]) -> [FirewallRule] {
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
            return [FirewallRule(conditions: Array(before.prefix { $0 != "log" }), verdict: verdict)]
        }
        return []
    }

    /// Splits at white space, except within quotes and braces.
    static func words(of line: Substring) -> [String] {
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
    static func elements(of value: String) -> [String] {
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

    /// Returns nil unless all values are addresses or subnets.
    private static func contains(_ address: IPv4Address, _ values: [String]) -> Bool? {
        let subnets = values.compactMap { IPv4Network($0.contains("/") ? $0 : $0 + "/32") }
        return subnets.count == values.count ? subnets.contains { $0.contains(address) } : nil
    }

    private static func contains(interface: String, _ values: [String]) -> Bool {
        values.contains { $0.hasSuffix("*") ? interface.hasPrefix($0.dropLast()) : $0 == interface }
    }

    /// The values that a field must have; nil unless the rule lists them.
    private func values(of fields: String...) -> [String]? {
        guard let value = conditions.drop(while: { !fields.contains($0) }).dropFirst().first else { return nil }
        return value == "!=" || value == "." || value.hasPrefix("@") ? nil : Self.elements(of: value)
    }

    /// Whether the rule applies to all new connections.
    var isGeneral: Bool {
        conditions.isEmpty || conditions == ["meta", "nfproto", "ipv4"]
            || conditions.count == 3 && values(of: "state")?.contains("new") == true
    }

    /// Whether its only condition is like `limit rate 3/minute burst 10 packets`.
    var isOnlyLimited: Bool {
        conditions.first == "limit" && (conditions.count == 3 || conditions.count == 6 && conditions[3] == "burst")
    }

    var namesLink: Bool { conditions.contains { Self.elements(of: $0).contains(HostFirewall.link) } }

    /// Whether valid IPv4 packets from or to the node's link can match.
    var mayMatchContainers: Bool {
        let sides = [values(of: "iif", "iifname"), values(of: "oif", "oifname")]
        return !conditions.contains("ip6") && values(of: "state") != ["invalid"]
            && sides.contains { Self.contains(interface: HostFirewall.link, $0 ?? ["*"]) }
    }

    /// Whether the rule may accept new connections from or to containers.
    var admitsContainers: Bool {
        verdict == .accept && mayMatchContainers && values(of: "state")?.contains("new") != false
            && values(of: "iif", "iifname") != ["lo"] && !conditions.contains("icmp")
    }

    var selectsLinkLocalAddresses: Bool {
        conditions.count == 3 && values(of: "saddr", "daddr")?.contains("169.254.0.0/16") == true
    }

    /// - Parameters:
    ///   - port: nil matches any.
    ///   - client: nil stands for all clients of the input hook.
    func match(_ kind: HostFirewall.Transport, _ port: UInt16?, from client: Client? = nil) -> Match {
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
        func compare(port: UInt16?) {
            match.namesPort = true
            guard let port else {
                rest = rest.dropFirst(rest.first == "!=" ? 2 : 1)
                return
            }
            compare { FirewallRule.contains(port, $0) }
        }
        /// Evaluates the conditions that only a known client decides. Returns false for the others.
        func decide(_ word: String, for client: Client) -> Bool {
            switch word {
            case "original" where rest.first == "proto-dst": break
            case "proto-dst": compare(port: client.publishedPort)
            case "direction": compare { $0.contains("original") }
            case "status": compare { $0.contains("dnat") && client.forwardedTo != nil }
            case "nfproto": compare { $0.contains("ipv4") }
            case "ip6": limit(to: .nothing)
            case "iif", "iifname": compare { Self.contains(interface: client.interface, $0) }
            case "oif", "oifname": compare { Self.contains(interface: HostFirewall.link, $0) }
            case "daddr": compare { values in client.forwardedTo.flatMap { Self.contains($0, values) } }
            case "saddr", "sport":
                if rest.first == "!=" { rest.removeFirst() } else if rest.first != "0.0.0.0/0" { limit(to: .nothing) }
                rest = rest.dropFirst()
            case "fib" where rest.starts(with: ["daddr", "type"]):
                rest = rest.dropFirst(2)
                compare { $0.contains(client.forwardedTo == nil ? "local" : "unicast") }
            case "flags":
                let forms = [
                    ["syn", "/", "fin,syn,rst,ack"], ["&", "(fin", "|", "syn", "|", "rst", "|", "ack)", "==", "syn"],
                ]
                guard let syn = forms.first(where: { rest.starts(with: $0) }) else { return false }
                rest = rest.dropFirst(syn.count)
            default: return false
            }
            return true
        }
        while match.scope != .nothing, let word = rest.popFirst() {
            if let client, decide(word, for: client) { continue }
            switch word {
            case "meta", "ip", "ct", "th", kind.rawValue: break
            case "tcp", "udp": limit(to: .nothing)
            case "l4proto": compare { $0.contains(kind.rawValue) }
            case "protocol": compare { $0.contains(kind.rawValue) || $0.contains("ip") }
            case "state": compare { $0.contains("new") }
            case "dport": compare(port: port)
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
