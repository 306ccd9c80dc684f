/// Finds out whether a Traefik rule matches only hosts that it names. It reads any matcher, also those that no route
/// can express.
struct TraefikHostScope {
    private var rest: Substring

    private static let hostMatchers: Set<Substring> = ["host", "hostheader", "hostsni"]

    /// - Returns: false also for a rule that cannot be parsed.
    static func namesAllHosts(of rule: String) -> Bool {
        var scope = TraefikHostScope(rest: rule.lowercased().filter { !$0.isWhitespace }[...])
        return scope.alternatives(depth: 0) == true && scope.rest.isEmpty
    }

    private mutating func alternatives(depth: Int) -> Bool? {
        var areAllNamed = true
        repeat {
            var isNamed = false
            repeat {
                guard let namesHosts = term(depth: depth) else { return nil }
                isNamed = isNamed || namesHosts
            } while take("&&")
            areAllNamed = areAllNamed && isNamed
        } while take("||")
        return areAllNamed
    }

    private mutating func term(depth: Int) -> Bool? {
        var isNegated = false
        while take("!") { isNegated = true }
        let matcher = rest.prefix { $0.isLetter }
        rest = rest.dropFirst(matcher.count)
        guard take("(") else { return nil }
        if matcher.isEmpty {
            guard depth < ComposeLimits.traefikRuleDepth, let isNamed = alternatives(depth: depth + 1), take(")") else {
                return nil
            }
            return isNamed && !isNegated
        }
        var isNamed = Self.hostMatchers.contains(matcher) && !isNegated
        repeat {
            guard let quote = rest.popFirst(), "`\"".contains(quote) else { return nil }
            let text = String(rest.prefix { $0 != quote })
            guard take(text + String(quote)) else { return nil }
            if text.contains(where: { $0 == "*" || $0 == "{" }) { isNamed = false }
        } while take(",")
        return take(")") ? isNamed : nil
    }

    private mutating func take(_ text: String) -> Bool {
        guard rest.hasPrefix(text) else { return false }
        rest = rest.dropFirst(text.count)
        return true
    }
}
