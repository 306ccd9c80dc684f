import Primitives

/// Parses the text of one instruction.
struct InstructionParser {
    let line: LogicalLine
    private let splitting: WordSplitting
    /// The keyword as written, with its position.
    let keyword: Word
    /// The text after the keyword.
    let arguments: ArraySlice<Unicode.Scalar>
    let options: [WordSplitting.Option]
    /// The text after the options.
    let rest: ArraySlice<Unicode.Scalar>
    private(set) var heredocs: [Heredoc] = []

    static let keywords = [
        "ADD", "ARG", "CMD", "COPY", "ENTRYPOINT", "ENV", "EXPOSE", "FROM", "HEALTHCHECK", "LABEL", "MAINTAINER",
        "ONBUILD", "RUN", "SHELL", "STOPSIGNAL", "USER", "VOLUME", "WORKDIR",
    ]

    /// - Parameter from: the offset of the instruction in the line; nonzero for the trigger after ONBUILD.
    init(_ line: LogicalLine, from: Int = 0, escape: Unicode.Scalar) {
        self.line = line
        splitting = WordSplitting(escape: escape)
        let text = line.text[from...].trimmedStart
        let first = text.prefix { !$0.isBlank }
        keyword = line.word(first)
        arguments = text[first.endIndex...]
        (options, rest) = splitting.options(arguments, of: line)
    }

    var name: String { keyword.text.uppercased() }

    /// The heredocs whose content follows this line; for ONBUILD, those of its trigger.
    func announcedHeredocs() -> [Heredoc] {
        switch name {
        case "ONBUILD":
            return InstructionParser(line, from: rest.startIndex, escape: splitting.escape).announcedHeredocs()
        case "RUN", "COPY", "ADD": break
        default: return []
        }
        guard JSONList.texts(rest) == nil else { return [] }
        return splitting.quoted(rest).compactMap { Heredoc(word: $0) }
    }

    mutating func take(_ heredocs: [Heredoc]) { self.heredocs = heredocs }

    func error(_ message: String, at place: SourcePlace? = nil) -> DockerfileError {
        DockerfileError(message, at: place ?? keyword.place)
    }

    // MARK: Options

    private func checkOptions(_ known: Set<String>) throws(DockerfileError) {
        for option in options where !known.contains(option.name) {
            let list = known.sorted().map { "--" + $0 }.joined(separator: ", ")
            throw error(
                "\(name) has no option --\(option.name)" + (list.isEmpty ? "" : ": it has \(list)"), at: option.place)
        }
    }

    /// The last value given for the option. An option without a value is an error.
    func value(_ name: String) throws(DockerfileError) -> Word? { try values(name).last }

    func values(_ name: String) throws(DockerfileError) -> [Word] {
        var words: [Word] = []
        for option in options where option.name == name {
            guard let value = option.value else { throw error("--\(name) needs a value", at: option.place) }
            words.append(Word(value, at: option.place))
        }
        return words
    }

    /// Parses `--link`, `--link=true` or `--link=false`; nil if the flag is absent.
    func flag(_ name: String) throws(DockerfileError) -> Bool? {
        guard let option = options.last(where: { $0.name == name }) else { return nil }
        switch option.value?.lowercased() {
        case nil, "true", "1": return true
        case "false", "0": return false
        case let other?: throw error("--\(name)=\(other) is neither true nor false", at: option.place)
        }
    }

    // MARK: Arguments

    /// The text after the options, trimmed.
    func text() throws(DockerfileError) -> Word {
        let text = rest.trimmed
        guard !text.isEmpty else { throw error("\(name) requires at least one argument") }
        return line.word(text)
    }

    /// Parses a JSON array of strings; nil if the text is not a JSON array.
    func texts(in text: ArraySlice<Unicode.Scalar>) throws(DockerfileError) -> [String]? {
        switch JSONList.read(text) {
        case .texts(let texts): return texts
        case .mixed:
            throw error(
                "when using JSON array syntax, arrays must be comprised of strings only: put numbers in quotes, too",
                at: line.place(at: text.startIndex))
        case .none: return nil
        }
    }

    /// Parses a JSON array or a whitespace-separated list.
    private func list() throws(DockerfileError) -> [Word] {
        if let texts = try texts(in: rest) { return texts.map { Word($0, at: line.place(at: rest.startIndex)) } }
        return WordSplitting.plain(rest).map { line.word($0) }
    }

    private func commandLine() throws(DockerfileError) -> CommandLine {
        if let words = try texts(in: rest) { return .words(words) }
        return .shell(String(rest.trimmed))
    }

    /// Parses `NAME=value …`, or the legacy form `NAME value`.
    func pairs() throws(DockerfileError) -> [NamedValue] {
        let words = splitting.quoted(rest)
        guard let first = words.first else { throw error("\(name) requires at least one argument") }
        guard first.contains("=") else {
            let value = rest[first.endIndex...].trimmed
            guard !value.isEmpty else { throw error("\(name) must have two arguments") }
            return [NamedValue(name: line.word(first), value: line.word(value))]
        }
        var pairs: [NamedValue] = []
        for word in words {
            guard let equals = word.firstIndex(of: "=") else {
                throw error(
                    "can't find = in \"\(String(word))\": must be of the form NAME=value",
                    at: line.place(at: word.startIndex))
            }
            guard equals > word.startIndex else {
                throw error("\(name) names can not be blank", at: line.place(at: word.startIndex))
            }
            pairs.append(NamedValue(name: line.word(word[..<equals]), value: line.word(word[(equals + 1)...])))
        }
        return pairs
    }

    /// Whether the legacy form `NAME value` is used.
    var hasOldPairs: Bool { splitting.quoted(rest).first.map { !$0.contains("=") } ?? false }
}

extension InstructionParser {
    func instruction(lastLine: Int) throws(DockerfileError) -> Instruction {
        Instruction(
            action: try action(), place: keyword.place, lastLine: lastLine, text: "\(name) \(String(arguments.trimmed))"
        )
    }

    private func action() throws(DockerfileError) -> Instruction.Action {
        switch name {
        case "FROM": return .from(try from())
        case "ARG": return .arguments(try definitions())
        case "RUN": return .run(try run())
        case "COPY", "ADD": return .copy(try copy())
        case "HEALTHCHECK": return .healthcheck(try healthcheck())
        case "ONBUILD": return .onBuild(try onBuild())
        default: break
        }
        try checkOptions([])
        switch name {
        case "ENV": return .environment(try pairs())
        case "LABEL": return .labels(try pairs())
        case "CMD": return .command(try commandLine())
        case "ENTRYPOINT": return .entrypoint(try commandLine())
        case "SHELL":
            guard let words = JSONList.texts(rest), !words.isEmpty else {
                throw error("SHELL requires the arguments to be in JSON form: SHELL [\"/bin/bash\", \"-c\"]")
            }
            return .shell(words)
        case "EXPOSE": return .expose(try filled(WordSplitting.plain(rest).map { line.word($0) }))
        case "VOLUME":
            let paths = try filled(try list())
            if let empty = paths.first(where: { $0.text.isEmpty }) {
                throw error("VOLUME specified can not be an empty string", at: empty.place)
            }
            return .volumes(paths)
        case "USER": return .user(try text())
        case "WORKDIR": return .workingDirectory(try text())
        case "STOPSIGNAL": return .stopSignal(try text())
        case "MAINTAINER": return .maintainer(try text().text)
        default:
            throw error("unknown instruction: \(keyword.text)" + InstructionParser.advice(for: name))
        }
    }

    /// Returns `(did you mean COPY?)` if a keyword is similar.
    private static func advice(for name: String) -> String {
        func differences(_ other: String) -> Int {
            let (a, b) = (Array(name.utf8), Array(other.utf8))
            guard abs(a.count - b.count) <= 1 else { return .max }
            if a.count == b.count { return a.sorted() == b.sorted() ? 1 : zip(a, b).count { $0 != $1 } }
            // One letter was added or dropped.
            let (long, short) = a.count > b.count ? (a, b) : (b, a)
            return long.indices.contains { Array(long[..<$0] + long[($0 + 1)...]) == short } ? 1 : 2
        }
        return keywords.first { differences($0) <= 1 }.map { " (did you mean \($0)?)" } ?? ""
    }

    private func filled(_ words: [Word]) throws(DockerfileError) -> [Word] {
        guard !words.isEmpty else { throw error("\(name) requires at least one argument") }
        return words
    }

    // MARK: FROM, ARG

    private func from() throws(DockerfileError) -> FromInstruction {
        try checkOptions(["platform"])
        let words = WordSplitting.plain(rest).map { line.word($0) }
        guard words.count == 1 || words.count == 3, let base = words.first else {
            throw error("FROM requires either one or three arguments: FROM IMAGE [AS NAME]")
        }
        var stage: String?
        if words.count == 3 {
            guard words[1].text.uppercased() == "AS" else {
                throw error("expected AS before the stage name, found \"\(words[1].text)\"", at: words[1].place)
            }
            let name = words[2].text.lowercased()
            guard let first = name.utf8.first, (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(first),
                name.utf8.allSatisfy({ $0.isLetterOrDigit || "-_.".utf8.contains($0) })
            else {
                throw error(
                    "invalid name for build stage: \"\(words[2].text)\": a letter, then letters, digits, - _ and .",
                    at: words[2].place)
            }
            stage = name
        }
        return FromInstruction(base: base, stage: stage, platform: try value("platform"))
    }

    private func definitions() throws(DockerfileError) -> [ArgumentDefinition] {
        try checkOptions([])
        let words = splitting.quoted(rest)
        guard !words.isEmpty else { throw error("ARG requires at least one argument") }
        var definitions: [ArgumentDefinition] = []
        for word in words {
            let name = word.prefix { $0 != "=" }
            let place = line.place(at: word.startIndex)
            guard !name.isEmpty else { throw error("ARG names can not be blank", at: place) }
            let initial = name.count < word.count ? line.word(word[(name.endIndex + 1)...]) : nil
            definitions.append(ArgumentDefinition(name: String(name), initial: initial, place: place))
        }
        return definitions
    }

    // MARK: RUN

    private func run() throws(DockerfileError) -> RunInstruction {
        try checkOptions(["device", "mount", "network", "security"])
        guard !rest.trimmed.isEmpty else { throw error("RUN requires at least one argument") }
        var run = RunInstruction(command: try commandLine(), heredocs: heredocs)
        if case .words(let words) = run.command, words.isEmpty { throw error("RUN requires at least one argument") }
        for word in try values("mount") { run.mounts.append(try MountOption(word.text, at: word.place)) }
        if let network = try value("network") {
            guard let known = RunInstruction.Network(rawValue: network.text) else {
                throw error("--network=\(network.text) is not one of default, none, host", at: network.place)
            }
            // `default` means the build's network: if the build has none, no command gets one.
            run.network = known == .standard ? nil : known
        }
        // As in BuildKit, a command runs without a missing device unless the device is marked as required.
        for device in try values("device") {
            let fields = device.text.split(separator: ",").map { $0.lowercased() }
            guard ["required", "required=true", "required=1"].allSatisfy({ !fields.contains($0) }) else {
                throw error(
                    "--device=\(device.text) is required, but nodes give no CDI devices to containers", at: device.place
                )
            }
        }
        if let security = try value("security"), security.text != "sandbox" {
            guard security.text == "insecure" else {
                throw error("--security=\(security.text) is not one of sandbox, insecure", at: security.place)
            }
            run.isInsecure = true
        }
        return run
    }

    // MARK: COPY, ADD

    private func copy() throws(DockerfileError) -> CopyInstruction {
        let isAdd = name == "ADD"
        let common: Set = ["chown", "chmod", "link", "exclude"]
        try checkOptions(common.union(isAdd ? ["keep-git-dir", "checksum", "unpack"] : ["from", "parents"]))
        var words = try list()
        guard words.count >= 2, let destination = words.popLast() else {
            throw error("\(name) requires at least two arguments: sources, and where they go")
        }
        if Heredoc(word: Array(destination.text.unicodeScalars)[...]) != nil {
            throw error("\(name) cannot accept a heredoc as destination", at: destination.place)
        }
        var copy = CopyInstruction(isAdd: isAdd, heredocs: heredocs, destination: destination)
        copy.sources =
            heredocs.isEmpty ? words : words.filter { Heredoc(word: Array($0.text.unicodeScalars)[...]) == nil }
        let isFolder = destination.text.hasSuffix("/") || destination.text == "." || destination.text.hasSuffix("/.")
        // A destination with a variable is checked later, after expansion.
        if words.count > 1, !isFolder, !destination.text.contains("$") {
            throw error(
                "when using \(name) with more than one source file, the destination must be a directory and end with a /",
                at: destination.place)
        }
        copy.from = try value("from")
        if copy.from?.text.contains("$") == true {
            throw error(
                "--from takes no variables: give a stage a name with FROM … AS, and name that", at: copy.from?.place)
        }
        copy.owner = try value("chown")
        copy.mode = try value("chmod")
        copy.isLinked = try flag("link") ?? false
        copy.keepsParents = try flag("parents") ?? false
        copy.excludes = try values("exclude")
        copy.keepsGitFolder = try flag("keep-git-dir") ?? false
        copy.checksum = try value("checksum")
        copy.unpacks = try flag("unpack")
        return copy
    }

    // MARK: HEALTHCHECK, ONBUILD

    private func healthcheck() throws(DockerfileError) -> ImageHealthcheck {
        try checkOptions(["interval", "timeout", "start-period", "start-interval", "retries"])
        let keyword = rest.prefix { !$0.isBlank }
        let command = rest[keyword.endIndex...].trimmed
        switch String(keyword).uppercased() {
        case "NONE":
            // Docker accepts options here, and ignores them.
            guard command.isEmpty else { throw error("HEALTHCHECK NONE takes no arguments") }
            return ImageHealthcheck(test: ["NONE"])
        case "CMD":
            guard !command.isEmpty else { throw error("missing command after HEALTHCHECK CMD") }
            let words = try texts(in: command)
            guard words?.isEmpty != true else { throw error("missing command after HEALTHCHECK CMD") }
            var check = ImageHealthcheck(test: words.map { ["CMD"] + $0 } ?? ["CMD-SHELL", String(command)])
            check.interval = try duration("interval")
            check.timeout = try duration("timeout")
            check.startPeriod = try duration("start-period")
            check.startInterval = try duration("start-interval")
            if let retries = try value("retries") {
                guard let count = Int(retries.text), (0...DockerfileLimits.healthcheckRetries).contains(count) else {
                    throw error("--retries=\(retries.text) is not a number of retries", at: retries.place)
                }
                check.retries = count > 0 ? count : nil
            }
            return check
        default: throw error("unknown type \"\(String(keyword))\" in HEALTHCHECK: it takes CMD or NONE")
        }
    }

    /// Parses a duration option; nil if it is absent or zero.
    private func duration(_ name: String) throws(DockerfileError) -> Duration? {
        guard let word = try value(name) else { return nil }
        guard let duration = Duration(goNotation: word.text) else {
            throw error("--\(name)=\(word.text) is not a time like 1m30s", at: word.place)
        }
        if duration == .zero { return nil }
        guard duration >= .milliseconds(1) else {
            throw error("--\(name)=\(word.text) is less than 1ms", at: word.place)
        }
        return duration
    }

    private func onBuild() throws(DockerfileError) -> String {
        try checkOptions([])
        guard !rest.trimmed.isEmpty else { throw error("ONBUILD requires at least one argument") }
        var inner = InstructionParser(line, from: rest.startIndex, escape: splitting.escape)
        switch inner.name {
        case "ONBUILD": throw error("chaining ONBUILD via `ONBUILD ONBUILD` isn't allowed")
        case "FROM", "MAINTAINER": throw error("\(inner.name) isn't allowed as an ONBUILD trigger")
        default: break
        }
        // Parse the trigger now, so that errors reach the image's author rather than its users.
        inner.take(heredocs)
        _ = try inner.instruction(lastLine: 0)
        return ([String(rest.trimmed)] + heredocs.map { $0.content + $0.name }).joined(separator: "\n")
    }
}
