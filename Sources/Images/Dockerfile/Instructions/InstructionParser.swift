import Primitives

/// Parses the text of one instruction.
struct InstructionParser {
    let line: LogicalLine
    let splitting: WordSplitting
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

    func checkOptions(_ known: Set<String>) throws(DockerfileError) {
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
    func list() throws(DockerfileError) -> [Word] {
        if let texts = try texts(in: rest) { return texts.map { Word($0, at: line.place(at: rest.startIndex)) } }
        return WordSplitting.plain(rest).map { line.word($0) }
    }

    func commandLine() throws(DockerfileError) -> CommandLine {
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
