/// The rules of a .dockerignore, which exclude files from a build context. The last matching line wins.
public struct IgnoreRules: Hashable, Sendable {
    private struct Rule: Hashable {
        var pattern: PathPattern
        /// The line starts with `!`, so matching paths are included again.
        var isException: Bool
    }

    private var rules: [Rule] = []
    /// The normalized patterns without comments, for a client that filters files itself.
    public private(set) var patterns: [String] = []

    public init() {}

    public var isEmpty: Bool { rules.isEmpty }

    /// - Throws: ``DockerfileError`` for an invalid pattern.
    public init(_ text: String, file: String = ".dockerignore") throws(DockerfileError) {
        var scalars = Array(text.unicodeScalars)[...]
        if scalars.first == "\u{feff}" { scalars.removeFirst() }
        for (index, line) in scalars.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            // Only a `#` in the first column starts a comment.
            if line.first == "#" { continue }
            let place = SourcePlace(line: index + 1, column: 1)
            do throws(DockerfileError) {
                try add(String(line.trimmed), at: place)
            } catch { throw error.named(file) }
        }
    }

    /// Creates the rules for `COPY --exclude`.
    public init(patterns: [String], at place: SourcePlace) throws(DockerfileError) {
        for pattern in patterns { try add(pattern, at: place) }
    }

    private mutating func add(_ text: String, at place: SourcePlace) throws(DockerfileError) {
        guard text.utf8.count <= DockerfileLimits.ignorePatternBytes else {
            throw DockerfileError(
                "the pattern has more than the limit of \(DockerfileLimits.ignorePatternBytes) bytes", at: place)
        }
        var pattern = text
        let isException = pattern.hasPrefix("!")
        if isException { pattern = String(pattern.dropFirst()).trimmed }
        guard !text.isEmpty else { return }
        guard !pattern.isEmpty else { throw DockerfileError("illegal exclusion pattern: \"!\"", at: place) }
        let path = UnixPath.joined("/", pattern).dropFirst()
        // Ignore patterns for the context root or for paths outside it.
        if path.isEmpty || IgnoreRules.leadsOut(pattern) { return }
        guard let compiled = PathPattern(String(path)) else {
            throw DockerfileError("\"\(text)\" is not a pattern: it has an unclosed bracket or ends with \\", at: place)
        }
        rules.append(Rule(pattern: compiled, isException: isException))
        patterns.append((isException ? "!" : "") + path)
    }

    /// Whether the pattern leaves the context: `../a` must not match the `a` inside it.
    private static func leadsOut(_ pattern: String) -> Bool {
        if pattern.hasPrefix("/") { return false }
        var depth = 0
        for name in pattern.split(separator: "/") where name != "." {
            depth += name == ".." ? -1 : 1
            if depth < 0 { return true }
        }
        return false
    }

    /// - Parameter path: relative to the context, without a leading slash.
    public func excludes(_ path: String) -> Bool {
        var isExcluded = false
        for rule in rules where rule.isException == isExcluded {
            if rule.pattern.matchesOrIsAbove(path) { isExcluded = !rule.isException }
        }
        return isExcluded
    }

    /// Whether an exception may include something inside an excluded directory.
    public func mayKeep(below folder: String) -> Bool {
        let start = Array((folder + "/").unicodeScalars)
        return rules.contains { rule in
            guard rule.isException else { return false }
            let head = rule.pattern.head
            return head.count < start.count && !rule.pattern.isPlain
                ? start.starts(with: head) : head.starts(with: start)
        }
    }
}
