import Primitives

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
        switch run.command {
        case .words(let words): work.arguments = words
        case .shell(let line): (work.arguments, work.script) = program(line, run.heredocs)
        }
        var agents = 0
        for option in run.mounts {
            let place = option.place
            var scope = self
            var mount = try MountParser.mount(option, workingDirectory: workingDirectory, agents: agents) {
                (text: String) throws(DockerfileError) -> String in try scope.replaced(text, at: place)
            }
            self = scope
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
