/// The state of a stage between instructions: variables, user, working directory and shell. Turns each instruction into
/// a step.
public struct StageScope: Sendable {
    private let global: GlobalScope
    let network: RunInstruction.Network
    /// The image's variables and the ARGs that have a value, in order of definition.
    private var names: [String] = []
    private var values: [String: String] = [:]
    /// ARGs of this stage, for the image's history.
    private var arguments: [String] = []
    private(set) var workingDirectory: String
    private(set) var user: String
    private(set) var shell: [String]
    private var hasCommand = false
    private let directives: ParserDirectives
    /// Warnings about undefined variables, with the position of each use.
    public private(set) var warnings: [DockerfileWarning] = []

    static let defaultShell = ["/bin/sh", "-c"]

    /// - Parameters:
    ///   - environment: the base image's variables, as `NAME=value`.
    ///   - shell: the base image's shell; empty means the default.
    public init(
        _ plan: BuildPlan, _ options: BuildOptions, environment: [String], workingDirectory: String, user: String,
        shell: [String]
    ) {
        global = plan.scope
        directives = plan.file.directives
        network = options.network
        self.workingDirectory = workingDirectory.isEmpty ? "/" : workingDirectory
        self.user = user
        self.shell = shell.isEmpty ? StageScope.defaultShell : shell
        for variable in environment {
            let parts = variable.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            set(parts[0], parts.count > 1 ? parts[1] : "")
        }
    }

    private mutating func set(_ name: String, _ value: String) {
        if values.updateValue(value, forKey: name) == nil { names.append(name) }
    }

    // MARK: Expansion

    private mutating func expand(_ word: Word) throws(DockerfileError) -> String { try expansion(of: word).text }

    private mutating func expansion(
        of word: Word, isHeredoc: Bool = false
    ) throws(DockerfileError) -> Expansion.Result {
        let values = values
        var expansion = Expansion(escape: isHeredoc ? "\\" : global.escape, readsQuotes: !isHeredoc) { values[$0] }
        let result: Expansion.Result
        do throws(Expansion.Fault) {
            result = try expansion.expand(word.text)
        } catch { throw DockerfileError("failed to process \"\(word.text)\": \(error.message)", at: word.place) }
        for name in expansion.undefined where !GlobalScope.proxies.contains(name) {
            let warning = DockerfileWarning("UndefinedVar", "Usage of undefined variable '$\(name)'", at: word.place)
            guard directives.wants(warning) else { continue }
            guard !directives.failsOnWarnings else { throw warning.asError }
            warnings.append(warning)
        }
        return result
    }

    private mutating func expandAll(_ words: [Word]) throws(DockerfileError) -> [String] {
        var texts: [String] = []
        for word in words { texts.append(try expand(word)) }
        return texts
    }

    mutating func replaced(_ text: String, at place: SourcePlace) throws(DockerfileError) -> String {
        try expand(Word(text, at: place))
    }

    /// Expands variables in a heredoc, where quotes have no special meaning.
    mutating func replacedHeredoc(_ text: String, at place: SourcePlace) throws(DockerfileError) -> String {
        try expansion(of: Word(text, at: place), isHeredoc: true).text
    }

    // MARK: Command environment

    /// All variables as `NAME=value`, including ARGs.
    public var environment: [String] { names.compactMap { name in values[name].map { "\(name)=\($0)" } } }

    /// The proxy variables that no ARG or ENV overrides. Set in both upper and lower case, because programs differ in
    /// which they read.
    var proxies: [String] {
        GlobalScope.proxies.sorted().compactMap { name in
            let other = name == name.uppercased() ? name.lowercased() : name.uppercased()
            guard values[name] == nil, let value = global.given[name] ?? global.given[other] else { return nil }
            return "\(name)=\(value)"
        }
    }

    /// A build argument that configures the builder, and is not passed to commands.
    func given(_ name: String) -> String? { global.given[name].flatMap { $0.isEmpty ? nil : $0 } }

    var historyArguments: [String] { arguments.compactMap { name in values[name].map { "\(name)=\($0)" } } }

    // MARK: Steps

    /// - Throws: ``DockerfileError`` with the position of the error.
    public mutating func step(for instruction: Instruction) throws(DockerfileError) -> Step {
        var step = Step(history: instruction.text, instruction: instruction)
        switch instruction.action {
        case .from: throw DockerfileError("FROM begins another stage", at: instruction.place)
        case .arguments(let definitions): step.history = "ARG " + (try define(definitions)).joined(separator: " ")
        case .environment(let pairs):
            // Expand all pairs before setting any, so that they see the previous values.
            let expanded = try expand(pairs)
            for (name, value) in expanded {
                set(name, value)
                step.changes.append(.environment(name: name, value: value))
            }
            step.history = "ENV " + expanded.map { "\($0)=\($1)" }.joined(separator: " ")
        case .labels(let pairs):
            let expanded = try expand(pairs)
            step.changes = expanded.map { .label(name: $0, value: $1) }
            step.history = "LABEL " + expanded.map { "\($0)=\($1)" }.joined(separator: " ")
        case .run(let run): try add(run, to: &step)
        case .copy(let copy): try add(copy, to: &step)
        case .workingDirectory(let word):
            // An empty path, such as an unset variable, leaves the directory unchanged.
            workingDirectory = UnixPath.joined(workingDirectory, try expand(word))
            step.changes = [.workingDirectory(workingDirectory)]
            if workingDirectory != "/" { step.work = .makeFolder(workingDirectory, owner: user) }
            step.history = "WORKDIR \(workingDirectory)"
        default: try describe(instruction, in: &step)
        }
        return step
    }

    /// Handles the instructions that only change the image configuration.
    private mutating func describe(_ instruction: Instruction, in step: inout Step) throws(DockerfileError) {
        switch instruction.action {
        case .command(let line):
            hasCommand = true
            let words = words(of: line)
            step.changes = [.command(words)]
            step.history = "CMD \(JSONList.text(of: words))"
        case .entrypoint(let line):
            let words = words(of: line)
            step.changes = [.entrypoint(words)]
            // Clear the base image's CMD, which was meant for a different entrypoint.
            if !hasCommand { step.changes.append(.command(nil)) }
            step.history = "ENTRYPOINT \(JSONList.text(of: words))"
        case .shell(let words):
            shell = words
            step.changes = [.shell(words)]
        case .expose(let words):
            var ports: [String] = []
            for word in words {
                for text in try expansion(of: word).words { ports += try ExposedPorts.read(text, at: word.place) }
            }
            step.changes = [.expose(ports)]
            step.history = "EXPOSE \(ports.joined(separator: " "))"
        case .volumes(let words):
            let paths = try expandAll(words)
            if let index = paths.firstIndex(of: "") {
                throw DockerfileError(
                    "VOLUME specified can not be an empty string: \(words[index].text)", at: words[index].place)
            }
            step.changes = [.volumes(paths)]
        case .user(let word):
            user = try expand(word)
            step.changes = [.user(user)]
            step.history = "USER \(user)"
        case .stopSignal(let word):
            let signal = try expand(word)
            step.changes = [.stopSignal(signal)]
            step.history = "STOPSIGNAL \(signal)"
        case .healthcheck(let check): step.changes = [.healthcheck(check)]
        case .onBuild(let text): step.changes = [.onBuild(text)]
        case .maintainer(let name): step.changes = [.author(name)]
        case .from, .arguments, .environment, .labels, .run, .copy, .workingDirectory: break
        }
    }

    private func words(of line: CommandLine) -> [String] {
        switch line {
        case .words(let words): words
        case .shell(let text): shell + [text]
        }
    }

    private mutating func expand(_ pairs: [NamedValue]) throws(DockerfileError) -> [(String, String)] {
        var expanded: [(String, String)] = []
        for pair in pairs {
            let name = try expand(pair.name)
            guard !name.isEmpty else { throw DockerfileError("\(pair.name.text) is empty", at: pair.name.place) }
            expanded.append((name, try expand(pair.value)))
        }
        return expanded
    }

    /// - Returns: the definitions as shown in the image history.
    private mutating func define(_ definitions: [ArgumentDefinition]) throws(DockerfileError) -> [String] {
        var texts: [String] = []
        for definition in definitions {
            var value = global.given[definition.name]
            if value == nil, let initial = definition.initial { value = try expand(initial) }
            value = value ?? global.values[definition.name]
            if let value {
                set(definition.name, value)
                arguments.removeAll { $0 == definition.name }
                arguments.append(definition.name)
            }
            texts.append(value.map { "\(definition.name)=\($0)" } ?? definition.name)
        }
        return texts
    }
}
