/// The parser directives in the comments at the top of a Dockerfile: `# escape=`, `# syntax=`, `# check=`.
public struct ParserDirectives: Hashable, Sendable {
    /// The escape and line continuation character: `\` or `` ` ``.
    var escape: Unicode.Scalar = "\\"
    /// Has no effect: the whole language is built in, and no frontend is fetched.
    public var syntax: String?
    /// Names of disabled checks; `all` disables every check.
    var skippedChecks: Set<String> = []
    /// Whether a warning fails the build.
    public var failsOnWarnings = false

    private var seen: Set<String> = []

    func wants(_ warning: DockerfileWarning) -> Bool {
        !skippedChecks.contains("all") && !skippedChecks.contains(warning.check)
    }

    /// - Returns: whether the line was a directive, in which case another may follow.
    mutating func read(_ line: ArraySlice<Unicode.Scalar>, at place: SourcePlace) throws(DockerfileError) -> Bool {
        let comment = line.trimmed
        guard comment.first == "#" else { return false }
        let parts = comment.dropFirst().split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2 else { return false }
        let name = String(parts[0].trimmed).lowercased()
        let value = String(parts[1].trimmed)
        guard ["escape", "syntax", "check"].contains(name), !value.isEmpty else { return false }
        guard seen.insert(name).inserted else {
            throw DockerfileError("only one \(name) parser directive can be used", at: place)
        }
        switch name {
        case "escape":
            guard value == "\\" || value == "`", let scalar = value.unicodeScalars.first else {
                throw DockerfileError("invalid ESCAPE \"\(value)\": it must be \\ or `", at: place)
            }
            escape = scalar
        case "syntax": syntax = value
        default: try readChecks(value, at: place)
        }
        return true
    }

    /// Applies `BUILDKIT_DOCKERFILE_CHECK`, which overrides the file's directive.
    mutating func replaceChecks(_ text: String) throws(DockerfileError) {
        skippedChecks = []
        failsOnWarnings = false
        try readChecks(text, at: SourcePlace(line: 1, column: 1))
    }

    /// `skip=JSONArgsRecommended,StageNameCasing;error=true`
    private mutating func readChecks(_ text: String, at place: SourcePlace) throws(DockerfileError) {
        for option in text.split(separator: ";") {
            let parts = option.split(separator: "=", maxSplits: 1).map(\.trimmed)
            switch (parts.first ?? "", parts.count == 2 ? parts[1] : "") {
            case ("skip", let names):
                skippedChecks = Set(names.split(separator: ",").map(\.trimmed))
            case ("error", "true"), ("error", "1"): failsOnWarnings = true
            case ("error", "false"), ("error", "0"): failsOnWarnings = false
            // Enables Docker's experimental checks, none of which exist here.
            case ("experimental", _): break
            default:
                throw DockerfileError(
                    "check: \"\(option)\" is neither skip=CHECK[,CHECK …] nor error=true or error=false", at: place)
            }
        }
    }
}
