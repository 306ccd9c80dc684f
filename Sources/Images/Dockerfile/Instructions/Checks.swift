/// A construct that is valid but probably a mistake. The check names are those of Docker's build checks.
public struct DockerfileWarning: Hashable, Sendable, CustomStringConvertible {
    public var check: String
    public var message: String
    public var place: SourcePlace

    public init(_ check: String, _ message: String, at place: SourcePlace) {
        self.check = check
        self.message = message
        self.place = place
    }

    public var description: String { "\(check): \(message) (line \(place.line))" }

    /// The error that replaces this warning under `# check=error=true`.
    var asError: DockerfileError { DockerfileError("\(check): \(message) (# check=error=true)", at: place) }
}

/// Runs the checks that need no image.
struct Checks {
    private var found: [DockerfileWarning] = []
    private var keywords: [Word] = []
    private var stages: Set<String> = []
    /// Positions, in the current stage, of the instructions for which only the last occurrence counts.
    private var single: [String: SourcePlace] = [:]
    private var hasFolder = false
    private var hasShell = false

    private mutating func warn(_ check: String, _ message: String, at place: SourcePlace) {
        found.append(DockerfileWarning(check, message, at: place))
    }

    mutating func look(atEmptyContinuations places: [SourcePlace]) {
        for place in places { warn("NoEmptyContinuation", "Empty continuation line", at: place) }
    }

    mutating func look(at instruction: Instruction, _ reading: InstructionParser) {
        let place = instruction.place
        keywords.append(reading.keyword)
        switch instruction.action {
        case .from(let from): look(at: from, reading)
        case .maintainer:
            warn(
                "MaintainerDeprecated",
                "Maintainer instruction is deprecated in favor of using label \"org.opencontainers.image.authors\"",
                at: place)
        case .workingDirectory(let path):
            let isOpen = path.text.hasPrefix("/") || path.text.hasPrefix("$") || path.text.hasPrefix("\"")
            if !isOpen, !hasFolder {
                warn(
                    "WorkdirRelativePath",
                    "Relative workdir \"\(path.text)\" can have unexpected results if the base image changes", at: place
                )
            }
            hasFolder = true
        case .shell: hasShell = true
        case .expose(let ports):
            // Skip variables, whose values are not known yet.
            for port in ports where !port.text.contains("$") {
                if port.text.contains(":") {
                    warn(
                        "ExposeInvalidFormat",
                        "EXPOSE instruction should not define an IP address or host-port mapping, found '\(port.text)'",
                        at: port.place)
                }
                if port.text != port.text.lowercased() {
                    warn(
                        "ExposeProtoCasing",
                        "Defined protocol '\(port.text)' in EXPOSE instruction should be lowercase", at: port.place)
                }
            }
        case .command(let command), .entrypoint(let command):
            if case .shell = command, !hasShell {
                warn(
                    "JSONArgsRecommended",
                    "JSON arguments recommended for \(reading.name) to prevent unintended behavior related to OS signals",
                    at: place)
            }
        case .environment(let pairs), .labels(let pairs):
            if reading.hasOldPairs {
                warn(
                    "LegacyKeyValueFormat",
                    "\"\(reading.name) key=value\" should be used instead of legacy "
                        + "\"\(reading.name) key value\" format", at: place)
            }
            if case .environment = instruction.action {
                for pair in pairs { lookForSecret(pair.name.text, "ENV", place) }
            }
        case .arguments(let definitions): for definition in definitions { lookForSecret(definition.name, "ARG", place) }
        default: break
        }
        if ["CMD", "ENTRYPOINT", "HEALTHCHECK"].contains(reading.name) {
            if let earlier = single.updateValue(place, forKey: reading.name) {
                warn(
                    "MultipleInstructionsDisallowed",
                    "Multiple \(reading.name) instructions should not be used in the same stage because only the last "
                        + "one will be used", at: earlier)
            }
        }
    }

    private mutating func look(at from: FromInstruction, _ reading: InstructionParser) {
        single = [:]
        hasFolder = false
        hasShell = false
        if let platform = from.platform { look(atPlatform: platform, stage: from.stage ?? "") }
        guard let name = from.stage else { return }
        let words = WordSplitting.plain(reading.rest).map { reading.line.word($0) }
        guard words.count == 3 else { return }
        if words[2].text != name {
            warn("StageNameCasing", "Stage name '\(words[2].text)' should be lowercase", at: words[2].place)
        }
        let isLower = reading.keyword.text == reading.keyword.text.lowercased()
        if (words[1].text == words[1].text.lowercased()) != isLower {
            warn(
                "FromAsCasing", "'\(words[1].text)' and '\(reading.keyword.text)' keywords' casing do not match",
                at: words[1].place)
        }
        if ["scratch", "context"].contains(name) {
            warn(
                "ReservedStageName", "Stage name should not use the same name as reserved stage \"\(name)\"",
                at: words[2].place)
        }
        if !stages.insert(name).inserted {
            warn(
                "DuplicateStageName", "Duplicate stage name \"\(name)\", stage names should be unique",
                at: words[2].place)
        }
    }

    private mutating func look(atPlatform platform: Word, stage: String) {
        let text = platform.text
        if ["$TARGETPLATFORM", "${TARGETPLATFORM}"].contains(text) {
            warn(
                "RedundantTargetPlatform",
                "Setting platform to predefined \(text) in FROM is redundant as this is the default behavior",
                at: platform.place)
        }
        // No warning if the stage's name contains the OS or architecture: the constant platform is then intentional.
        let parts = text.split(separator: "/").prefix(2)
        guard !text.contains("$"), !parts.isEmpty, !parts.contains(where: { stage.contains($0.lowercased()) }) else {
            return
        }
        warn(
            "FromPlatformFlagConstDisallowed", "FROM --platform flag should not use constant value \"\(text)\"",
            at: platform.place)
    }

    private static let secretWords: Set<Substring> = [
        "apikey", "auth", "credential", "credentials", "key", "password", "pword", "passwd", "secret", "token",
    ]

    private mutating func lookForSecret(_ name: String, _ keyword: String, _ place: SourcePlace) {
        let words = name.lowercased().split(separator: "_")
        guard !words.contains("public"), words.contains(where: Checks.secretWords.contains) else { return }
        warn(
            "SecretsUsedInArgOrEnv",
            "Do not use ARG or ENV instructions for sensitive data (\(keyword) \"\(name)\")", at: place)
    }

    /// Runs the checks that concern the whole file, and returns all enabled warnings.
    mutating func finish(_ instructions: [Instruction], _ directives: ParserDirectives) -> [DockerfileWarning] {
        let upper = keywords.count { $0.text == $0.text.uppercased() }
        let isMostlyUpper = 2 * upper >= keywords.count
        for keyword in keywords {
            let wanted = isMostlyUpper ? keyword.text.uppercased() : keyword.text.lowercased()
            if keyword.text != wanted {
                warn(
                    "ConsistentInstructionCasing",
                    "Command '\(keyword.text)' should match the case of the command majority "
                        + "(\(isMostlyUpper ? "uppercase" : "lowercase"))", at: keyword.place)
            }
        }
        return found.filter(directives.wants).sorted { ($0.place, $0.check) < ($1.place, $1.check) }
    }
}
