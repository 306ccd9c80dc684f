/// Traefik's `redirectregex`, for patterns that spell out their paths.
///
/// The front door runs no pattern of a user, because a slow one would hold up all hosts. So the pattern is applied
/// here, to each path that it names.
struct TraefikRedirect {
    var pattern: String
    var replacement: String
    var isPermanent: Bool

    /// Stands for any rest of a path.
    private static let rest = "*"
    private static let tails = ["(.*)", "(.+)", "(/.*)?", "(/.*)", "(/.*|$)", ".*", ".+"]

    /// The entries of a route's `redirects`; nil if they cannot express the pattern.
    func lines(host: String) -> [String]? {
        guard isCheap, let regex = try? Regex(pattern), let paths else { return nil }
        var lines: [String] = []
        for path in paths {
            for source in [path + Self.rest, path, path + "/" + Self.rest] {
                let targets: [String] = ["https://", "http://"].compactMap { target(of: $0 + host + source, regex) }
                guard var target = targets.first else { continue }
                for origin in ["https://" + host, "http://" + host] where target.hasPrefix(origin + "/") {
                    target.removeFirst(origin.count)
                }
                // The front door itself redirects to HTTPS.
                if target != source { lines.append("\(source) \(target) \(isPermanent ? 301 : 302)") }
                if source == path + Self.rest { break }
            }
        }
        return lines
    }

    /// Whether the pattern has so few choices that backtracking ends soon.
    private var isCheap: Bool {
        let repetitions: Int = pattern.count { $0 == "*" || $0 == "+" }
        let choices: Int = pattern.count { $0 == "?" || $0 == "|" }
        return repetitions <= ComposeLimits.redirectRepetitions && choices <= ComposeLimits.redirectChoices
            && ![")*", ")+", "{"].contains { pattern.contains($0) }
    }

    /// The paths that the pattern names before its tail; nil unless they consist of text, `/?` and `(a|b)`.
    private var paths: [String]? {
        var text: String = pattern.replacing("\\/", with: "/").replacing("[^/]", with: ".").replacing("(?:", with: "(")
        if text.hasSuffix("$") { text.removeLast() }
        if let tail = Self.tails.first(where: { text.hasSuffix($0) }) { text.removeLast(tail.count) }
        let hasScheme = text.contains("://")
        text = text.replacing("://", with: "")
        let origin = String(text.prefix { $0 != "/" })
        var unread: Substring = text.dropFirst(origin.count)
        // Text after a wildcard, as in `https://(.*)\.php`, may belong to any path.
        let isOpen: Bool = [".*", ".+"].contains { origin.contains($0) }
        if unread.isEmpty { return text.isEmpty || text == "^" || hasScheme && !isOpen ? ["/"] : nil }
        var paths = [""]
        while let character = unread.popFirst() {
            var choices = [String(character)]
            if character == "\\", let escaped = unread.popFirst(), !escaped.isLetter {
                choices = [String(escaped)]
            } else if character == "(" {
                let group: Substring = unread.prefix { $0 != ")" }
                unread = unread.dropFirst(group.count + 1)
                choices = group.split(separator: "|", omittingEmptySubsequences: false).map { String($0) }
            }
            if choices.joined().contains(where: { "\\()[]|*+?^$".contains($0) }) { return nil }
            if unread.first == "?" {
                unread.removeFirst()
                choices.append("")
            }
            paths = paths.flatMap { path in choices.map { path + $0 } }
        }
        return paths.filter { $0.hasPrefix("/") }
    }

    private func target(of url: String, _ regex: Regex<AnyRegexOutput>) -> String? {
        guard let match = url.firstMatch(of: regex) else { return nil }
        var text = replacement
        for (number, group) in match.output.enumerated() {
            let value = String(group.substring ?? "")
            for name in ["${\(number)}", "$\(number)", "${\(group.name ?? "")}"] {
                text = text.replacing(name, with: value)
            }
        }
        return String(url[..<match.range.lowerBound]) + text + String(url[match.range.upperBound...])
    }
}
