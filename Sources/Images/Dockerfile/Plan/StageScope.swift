import Primitives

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
    var budget: DockerfileBudget

    static let defaultShell = ["/bin/sh", "-c"]

    /// - Parameters:
    ///   - environment: the base image's variables, as `NAME=value`.
    ///   - shell: the base image's shell; empty means the default.
    public init(
        _ plan: BuildPlan, _ options: BuildOptions, environment: [String], workingDirectory: String, user: String,
        shell: [String]
    ) {
        global = plan.scope
        budget = plan.scope.budget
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
        expansion.budget = budget
        defer { budget = expansion.budget }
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
    private mutating func replacedHeredoc(_ text: String, at place: SourcePlace) throws(DockerfileError) -> String {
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

    private var historyArguments: [String] { arguments.compactMap { name in values[name].map { "\(name)=\($0)" } } }

    // MARK: Steps

    /// - Throws: ``DockerfileError`` with the position of the error.
    public mutating func step(for instruction: Instruction) throws(DockerfileError) -> Step {
        var step = Step(history: instruction.text, instruction: instruction)
        switch instruction.action {
        case .from: throw DockerfileError("FROM begins another stage", at: instruction.place)
        case .arguments(let definitions):
            step.history = "ARG " + (try define(definitions, at: instruction.place)).joined(separator: " ")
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
        let bytes = step.history.utf8.count + workingDirectory.utf8.count + user.utf8.count
        try budget.spend(bytes: bytes, at: instruction.place)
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
                for text in try expansion(of: word).words {
                    let range = try ExposedPorts.read(text, at: word.place)
                    try budget.spend(values: range.count, at: word.place)
                    ports += range
                }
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
    private mutating func define(_ definitions: [ArgumentDefinition], at place: SourcePlace) throws(DockerfileError)
        -> [String]
    {
        var texts: [String] = []
        for definition in definitions {
            var value = global.given[definition.name]
            if value == nil, let initial = definition.initial { value = try expand(initial) }
            value = value ?? global.values[definition.name]
            if let value {
                try budget.spend(bytes: value.utf8.count, steps: arguments.count, at: place)
                set(definition.name, value)
                arguments.removeAll { $0 == definition.name }
                arguments.append(definition.name)
            }
            texts.append(value.map { "\(definition.name)=\($0)" } ?? definition.name)
        }
        return texts
    }
}

extension StageScope {
    // MARK: RUN

    mutating func add(_ run: RunInstruction, to step: inout Step) throws(DockerfileError) {
        if run.network == .host, network != .host {
            throw DockerfileError(
                "--network=host: a Dockerfile gets the node's network only if the build has it: use `--network host`",
                at: step.instruction.place)
        }
        var work = RunStep(
            arguments: [], environment: environment, proxies: proxies, user: user, workingDirectory: workingDirectory,
            mounts: [], network: run.network ?? network, hostname: given("BUILDKIT_SANDBOX_HOSTNAME"))
        work.isInsecure = run.isInsecure
        try budget.spend(environment: work.environment, at: step.instruction.place)
        try budget.spend(bytes: run.mounts.count * workingDirectory.utf8.count, at: step.instruction.place)
        switch run.command {
        case .words(let words): work.arguments = words
        case .shell(let line): (work.arguments, work.script) = program(line, run.heredocs)
        }
        var agents = 0
        for option in run.mounts {
            let place = option.place
            var mount = try MountParser.mount(option, workingDirectory: workingDirectory, agents: agents) {
                (text: String) throws(DockerfileError) -> String in try replaced(text, at: place)
            }
            if case .cache(var cache) = mount.kind, let space = given("BUILDKIT_CACHE_MOUNT_NS") {
                cache.id = "\(space)/\(cache.id)"
                mount.kind = .cache(cache)
            }
            if case .agent = mount.kind { agents += 1 }
            work.mounts.append(mount)
        }
        step.work = .run(work)
        let given = historyArguments
        let counted = given.isEmpty ? [] : ["|\(given.count)"] + given
        step.history = (["RUN"] + counted + work.arguments).joined(separator: " ")
    }

    /// If the line is only a heredoc, its content is the script, whose first line may name an interpreter. Otherwise,
    /// as in `<<EOF python3`, the shell gets the line with its heredocs.
    private func program(_ line: String, _ heredocs: [Heredoc]) -> (arguments: [String], script: String?) {
        guard let first = heredocs.first else { return (shell + [line], nil) }
        let words = WordSplitting(escape: "\\").quoted(Array(line.unicodeScalars)[...])
        if heredocs.count == 1, words.count == 1, Heredoc(word: words[0]) != nil {
            let text = first.text
            return StageScope.interpreter(of: text).map { ($0 + [RunStep.scriptPath], text) } ?? (shell + [text], nil)
        }
        let whole = ([line] + heredocs.map { $0.content + $0.name }).joined(separator: "\n")
        return (shell + [whole], nil)
    }

    /// Parses `#!/usr/bin/env python3` as the kernel does: a program, and the rest as one argument.
    private static func interpreter(of script: String) -> [String]? {
        guard script.hasPrefix("#!") else { return nil }
        let line = String(script.dropFirst(2).prefix { !$0.isNewline }).trimmed
        let program = line.prefix { $0 != " " && $0 != "\t" }
        let argument = line[program.endIndex...].trimmed
        return program.isEmpty ? nil : [String(program)] + (argument.isEmpty ? [] : [argument])
    }

    // MARK: COPY, ADD

    mutating func add(_ copy: CopyInstruction, to step: inout Step) throws(DockerfileError) {
        let destination = try replaced(copy.destination.text, at: copy.destination.place)
        let endsInFolder =
            destination.hasSuffix("/") || ["", ".", ".."].contains(destination) || destination.hasSuffix("/.")
        var sources: [CopyStep.Source] = []
        for word in copy.sources { sources.append(try source(word, copy)) }
        for heredoc in copy.heredocs {
            let content = heredoc.expands ? try replacedHeredoc(heredoc.text, at: copy.destination.place) : heredoc.text
            sources.append(.text(name: heredoc.name, content: content))
        }
        guard sources.count == 1 || endsInFolder else {
            throw DockerfileError(
                "with more than one source file, the destination must be a directory and end with a /",
                at: copy.destination.place)
        }
        var work = CopyStep(
            isAdd: copy.isAdd, sources: sources, from: copy.from?.text,
            destination: UnixPath.joined(workingDirectory, destination), endsInFolder: endsInFolder,
            keepsParents: copy.keepsParents, excludes: [], keepsGitFolder: copy.keepsGitFolder,
            unpacksDownloads: copy.unpacks ?? false, unpacksFiles: copy.isAdd && copy.unpacks ?? true)
        if let owner = copy.owner { work.owner = try replaced(owner.text, at: owner.place) }
        if let mode = copy.mode {
            let text = try replaced(mode.text, at: mode.place)
            guard let change = ModeChange(text) else {
                throw DockerfileError("--chmod=\(text) is not a mode like 755 or u=rwX,go=rX", at: mode.place)
            }
            work.mode = change
        }
        for word in copy.excludes { work.excludes.append(try replaced(word.text, at: word.place)) }
        if let checksum = copy.checksum { work.checksum = try self.checksum(checksum, sources) }
        step.work = .copy(work)
    }

    private mutating func source(_ word: Word, _ copy: CopyInstruction) throws(DockerfileError) -> CopyStep.Source {
        let text = try replaced(word.text, at: word.place)
        let isURL = text.hasPrefix("http://") || text.hasPrefix("https://")
        let isGit = GitAddress(text) != nil
        guard isURL || isGit else { return .path(text) }
        guard copy.isAdd else {
            throw DockerfileError("source can't be a \(isGit ? "git ref" : "URL") for COPY: use ADD", at: word.place)
        }
        return isGit ? .git(text) : .url(text)
    }

    private mutating func checksum(
        _ word: Word, _ sources: [CopyStep.Source]
    ) throws(DockerfileError) -> String {
        let text = try replaced(word.text, at: word.place).lowercased()
        func isHex(_ text: some StringProtocol) -> Bool { text.allSatisfy(\.isHexDigit) }
        switch sources.count == 1 ? sources[0] : nil {
        case .url:
            guard text.hasPrefix("sha256:"), text.utf8.count == 71, isHex(text.dropFirst(7)) else {
                throw DockerfileError("--checksum=\(word.text) is not sha256: and 64 digits", at: word.place)
            }
            return text
        case .git:
            guard (7...64).contains(text.utf8.count), isHex(text) else {
                throw DockerfileError("--checksum=\(word.text) is not a commit", at: word.place)
            }
            return text
        default:
            throw DockerfileError(
                "checksum can't be specified for \(sources.count == 1 ? "this source" : "multiple sources")",
                at: word.place)
        }
    }
}
