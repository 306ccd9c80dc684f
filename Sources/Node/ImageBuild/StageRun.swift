import ContainerFiles
import ContainerRuntime
import Dockerfile
import ImageStore
import LaunchProtocol
import LinuxSystem
import Primitives

/// Builds one stage from its outline, instruction by instruction, or finds its result in the cache.
struct StageRun {
    let build: Build
    let stage: BuildPlan.Stage
    let outline: StageOutline
    private var result = Build.StageResult()

    /// The result of a step.
    struct Outcome: Sendable {
        var record: CacheIndex.Record
        /// The recipe recorded in the image history; nil if other builders could not compute it before running the
        /// step.
        var recipe: ContentDigest?
        var isCached = true
        /// Stages that were matched only by their definition, not by their result.
        var unseen: Set<Int> = []
    }

    init(_ build: Build, _ stage: BuildPlan.Stage, _ outline: StageOutline) {
        self.build = build
        self.stage = stage
        self.outline = outline
    }

    var builder: ImageBuilder { build.builder }
    var layers: [StoredLayer] { result.layers }
    private var usesCache: Bool { !build.request.options.ignoresCache(of: stage) }

    // MARK: Cache lookup

    /// Returns the stage's result from the cache; nil if any step is not cached.
    mutating func find() async throws -> Build.StageResult? {
        guard try await beginKnown() else { return nil }
        for outcome in try await beginning(without: []) { add(outcome) }
        return isComplete ? finished : nil
    }

    private mutating func beginKnown() async throws -> Bool {
        switch outline.base {
        case .layers(let layers): begin(layers)
        case .stage(let number):
            guard let base = try await build.known(number) else { return false }
            begin(base)
        }
        return true
    }

    private mutating func begin(_ layers: [StoredLayer]) {
        result.layers = layers
        result.inherited = layers.count
        result.config.history = outline.config.history
    }

    private mutating func begin(_ base: Build.StageResult) {
        result = base
    }

    /// The number of instructions processed so far.
    private var done = 0
    private var isComplete: Bool { done == outline.parts.count }

    /// The cached outcomes of the leading steps, up to the first miss. Instructions that change no files have nil.
    ///
    /// - Parameter stages: the stages that this build will build anyway. Cached copies from their earlier results are
    ///   not used.
    private func beginning(without stages: Set<Int>) async throws -> [Outcome?] {
        var run = self
        var found: [Outcome?] = []
        for part in outline.parts {
            var outcome: Outcome?
            if part.step.work != nil {
                guard let known = try await run.find(part, without: stages) else { break }
                outcome = known
            }
            run.add(outcome)
            found.append(outcome)
        }
        return found
    }

    private func find(_ part: StageOutline.Part, without stages: Set<Int>) async throws -> Outcome? {
        guard usesCache, let recipe = part.recipe else { return nil }
        var taken: [ContentDigest] = []
        var unseen: Set<Int> = []
        for number in part.stages {
            if let known = try await build.known(number) {
                taken.append(ContentDigest(of: known.layers))
            } else {
                unseen.insert(number)
            }
        }
        if unseen.isEmpty {
            let record = await build.find(recipe.digest(taking: taken).key(onto: layers, in: build.scope))
            return record.map { Outcome(record: $0, recipe: part.definition) }
        }
        guard unseen.isDisjoint(with: stages), let definition = part.definition,
            let record = await build.find(definition.key(onto: layers, in: build.scope))
        else { return nil }
        return Outcome(record: record, recipe: definition, unseen: unseen)
    }

    // MARK: Building

    mutating func make() async throws -> Build.StageResult {
        if let known = try await build.known(stage.number) {
            tellCached(outline.parts)
            return known
        }
        if try await !beginKnown(), case .stage(let number) = outline.base {
            // Build the other dependencies concurrently with the base stage.
            build.begin(outline.takes)
            begin(try await build.stage(number))
        }
        let found = try await consistentCachedPrefix()
        tellCached(outline.parts.prefix(found.count))
        for outcome in found { add(outcome) }
        build.begin(Set(outline.parts.dropFirst(found.count).flatMap(\.stages)))
        for part in outline.parts.dropFirst(found.count) {
            try Task.checkCancellation()
            var outcome: Outcome?
            if let work = part.step.work { outcome = try await perform(work, part) }
            add(outcome)
        }
        return finished
    }

    /// The cached leading steps. A hit that matched another stage only by its definition is dropped if a later step
    /// needs that stage built, because both steps must see the same files of it.
    private func consistentCachedPrefix() async throws -> [Outcome?] {
        var made: Set<Int> = []
        while true {
            let found = try await beginning(without: made)
            let rest = outline.parts.dropFirst(found.count).flatMap(\.stages)
            let needed = build.plan.needed(by: rest)
            let unseen = found.reduce(into: Set<Int>()) { $0.formUnion($1?.unseen ?? []) }
            guard !unseen.isDisjoint(with: needed.subtracting(made)) else { return found }
            made.formUnion(needed)
        }
    }

    private func tellCached(_ parts: some Sequence<StageOutline.Part>) {
        for part in parts where part.step.work != nil {
            build.progress.end(build.progress.begin(part.title), isCached: true)
        }
    }

    // MARK: Result

    /// Records the outcome of the next instruction, and advances past it.
    private mutating func add(_ outcome: Outcome?) {
        let step = outline.parts[done].step
        done += 1
        let record = outcome?.record
        if let layer = record?.layer { result.layers.append(layer) }
        if let record { result.records.append(record) }
        result.config.history.append(
            .init(
                created: record?.layer == nil ? nil : record?.created, createdBy: step.history,
                comment: outcome?.recipe.map(RecipeMark.text) ?? "", isEmptyLayer: record?.layer == nil))
    }

    private var finished: Build.StageResult {
        var finished = result
        finished.config = outline.config
        finished.config.history = result.config.history
        return finished
    }

    // MARK: Steps

    private func perform(_ work: Step.Work, _ part: StageOutline.Part) async throws -> Outcome {
        let number = build.progress.begin(part.title)
        do {
            var stages: [ContentDigest] = []
            for number in part.stages { stages.append(ContentDigest(of: try await build.stage(number).layers)) }
            let recipe = part.recipe?.digest(taking: stages)
            // The more precise key comes first.
            let keys = [recipe, part.definition].compactMap { $0?.key(onto: layers, in: build.scope) }
            var outcome: Outcome
            if usesCache, let key = keys.first, recipe != nil, let known = await build.find(key) {
                outcome = Outcome(record: known)
            } else {
                switch work {
                case .run(let run): outcome = try await perform(run, part, keys, number)
                case .copy(let copy): outcome = try await perform(copy, part, keys, number)
                case .makeFolder(let path, let owner):
                    outcome = try await makeFolder(path, owner, part.step, keys)
                }
                build.note(outcome.record)
            }
            // A step without a recipe in advance, such as a download, keeps the one computed from its content.
            outcome.recipe = part.definition ?? (part.recipe == nil ? outcome.recipe : nil)
            build.progress.end(number, isCached: outcome.isCached)
            return outcome
        } catch {
            build.progress.end(number, error)
            throw build.placed(error, part.step)
        }
    }

    /// Caches a step's result under all its keys. The first is the primary key.
    func keep(_ layer: StoredLayer?, for keys: [ContentDigest], _ step: Step) async throws -> Outcome {
        guard let key = keys.first else { throw Failure(.internal, "the step has no key") }
        let record = await builder.cache.add(layer, for: key, also: Array(keys.dropFirst()), step.title)
        return Outcome(record: record, isCached: false)
    }

    private func makeFolder(
        _ path: String, _ owner: String, _ step: Step, _ keys: [ContentDigest]
    ) async throws -> Outcome {
        let tree = build.workspace.newTree(step.title, onto: try await build.folders(of: layers))
        guard let archive = try await builder.files.layer(withFolder: path, owner: owner, onto: tree) else {
            return try await keep(nil, for: keys, step)
        }
        return try await keep(try await builder.images.addLayer(archive), for: keys, step)
    }
}

extension StageRun {
    /// RUN: runs a container on the current layers, and stores its changes as a layer.
    private func perform(
        _ run: RunStep, _ part: StageOutline.Part, _ keys: [ContentDigest], _ number: Int
    ) async throws -> Outcome {
        var command = BuildStepCommand(
            arguments: run.arguments, environment: run.environment + run.proxies, user: run.user,
            workingDirectory: run.workingDirectory,
            layers: build.workspace.lowerFolders(try await build.folders(of: layers)), network: run.network,
            hostname: run.hostname, isPrivileged: run.isInsecure)
        if let script = run.script {
            command.files.append(MemoryFile(target: RunStep.scriptPath, contents: Array(script.utf8), mode: 0o755))
        }
        for mount in run.mounts { try await add(mount, to: &command) }
        // Resolve the initial content of all caches before acquiring any: the stage that builds that content may need
        // the same caches.
        let caches: [CacheMount] = run.mounts.compactMap { if case .cache(let cache) = $0.kind { cache } else { nil } }
        var origins: [String: SourceFiles] = [:]
        for cache in caches {
            if let from = cache.from { origins[cache.id] = try await build.files(of: build.source(from)) }
        }
        var held: [String: CacheMounts.Held] = [:]
        do {
            // Acquire each cache once and in sorted order, to avoid deadlocks.
            for cache in caches.sorted(by: { $0.id < $1.id }) where held[cache.id] == nil {
                let folder = try await builder.mounts.take(cache, in: build.scope)
                held[cache.id] = folder
                if folder.isNew, let origin = origins[cache.id] { try await fill(folder, cache, origin) }
            }
            for mount in run.mounts {
                guard case .cache(let cache) = mount.kind, let folder = held[cache.id] else { continue }
                command.mounts.append(
                    LaunchMount(
                        .bind(source: folder.path, propagation: .private, isRecursive: false), target: mount.target,
                        isReadOnly: cache.isReadOnly))
            }
            let outcome = try await perform(command, run, part.step, keys, number)
            for folder in held.values { await builder.mounts.release(folder) }
            return outcome
        } catch {
            for folder in held.values { await builder.mounts.release(folder) }
            throw error
        }
    }

    private func perform(
        _ command: BuildStepCommand, _ run: RunStep, _ step: Step, _ keys: [ContentDigest], _ number: Int
    ) async throws -> Outcome {
        try await builder.turns.begin()
        let ended: EndedCommand
        do {
            ended = try await build.runner.run(command) { [progress = build.progress] in progress.say($0, number) }
        } catch {
            await builder.turns.end()
            throw error
        }
        await builder.turns.end()
        // Remove the container in the background; the next step need not wait.
        defer { build.leftovers.add(ended.discard) }
        guard ended.exitCode == 0 else { throw failure(ended, run, step, number) }
        let places = command.mounts.map(\.target) + command.files.map(\.target)
        try await builder.files.removeMountPoints(places, of: ended.tree)
        let layer = try await builder.images.addLayer(try await builder.files.layer(of: ended.tree))
        return try await keep(layer, for: keys, step)
    }

    private func failure(_ ended: EndedCommand, _ run: RunStep, _ step: Step, _ number: Int) -> CommandFailed {
        let file = build.plan.file
        // Keep the command on one line, because some clients show only the first. The excerpt has the rest.
        let lines = run.arguments.joined(separator: " ").split(separator: "\n", maxSplits: 1)
        let command = (lines.first ?? "") + (lines.count > 1 ? " ..." : "")
        var text = "\(file.name):\(step.instruction.place.line): The command '\(command)' "
        text += "returned a non-zero code: \(ended.exitCode)"
        if !ended.reason.isEmpty { text += " (\(ended.reason))" }
        text += "\n" + file.excerpt(step.instruction)
        let output = build.progress.lastLines(of: number)
        if !output.isEmpty { text += "\nIts last output:\n" + output.map { "  " + $0 }.joined(separator: "\n") }
        return CommandFailed(exitCode: ended.exitCode, description: text)
    }

    // MARK: Mounts

    /// Adds a mount to the command. Cache mounts are skipped: they are acquired just before the command runs.
    private func add(_ mount: RunMount, to command: inout BuildStepCommand) async throws {
        switch mount.kind {
        case .files(let from, let path, let isReadOnly):
            let origin = try await build.files(of: build.source(from))
            command.mounts.append(
                LaunchMount(
                    .image(layers: build.workspace.lowerFolders(origin.folders), path: String(path.dropFirst())),
                    target: mount.target, isReadOnly: isReadOnly))
        case .cache: break
        case .memory(let bytes):
            var settings = LaunchMount.TmpfsSettings()
            settings.allowsExecution = true
            command.mounts.append(
                LaunchMount(.tmpfs(sizeBytes: UInt64(clamping: bytes), mode: 0o1777, settings), target: mount.target))
        case .secret(let secret): try await add(secret, at: mount.target, to: &command)
        case .agent(let id, let isRequired, let user, let group, let mode):
            guard let socket = try await build.request.credentials.agent(id) else {
                guard isRequired else { return }
                throw Failure(.invalidArgument, "the ssh agent \"\(id)\" was not given: use --ssh \(id)")
            }
            guard user == 0 else {
                throw Failure(.invalidArgument, "an ssh agent answers root alone: leave uid=\(user) out")
            }
            // The socket may be the user's own, so swarmd must not change its group or mode.
            let ignored = "of --mount=type=ssh is ignored: only root can use an ssh agent"
            if group != 0 { build.progress.warn("gid=\(group) \(ignored)") }
            if mode != 0o600 { build.progress.warn("mode=0\(String(mode, radix: 8)) \(ignored)") }
            command.mounts.append(
                LaunchMount(.bind(source: socket, propagation: .private, isRecursive: false), target: mount.target))
            // With several agents, the first one sets the variable.
            if !command.environment.contains(where: { $0.hasPrefix("SSH_AUTH_SOCK=") }) {
                command.environment.append("SSH_AUTH_SOCK=\(mount.target)")
            }
        }
    }

    private func add(_ secret: SecretMount, at target: String, to command: inout BuildStepCommand) async throws {
        guard let content = try await build.request.credentials.secret(secret.id) else {
            guard secret.isRequired else { return }
            throw Failure(
                .invalidArgument, "the secret \"\(secret.id)\" was not given: use --secret id=\(secret.id),src=FILE")
        }
        if let variable = secret.variable {
            command.environment.append("\(variable)=\(String(decoding: content, as: UTF8.self))")
        }
        guard !target.isEmpty else { return }
        command.files.append(
            MemoryFile(
                target: target, contents: content, mode: secret.mode, user: secret.user, group: secret.group))
    }

    /// Copies the initial content into a new cache.
    private func fill(_ folder: CacheMounts.Held, _ cache: CacheMount, _ origin: SourceFiles) async throws {
        var tree = build.workspace.newTree("cache \(cache.id)", onto: [])
        tree.upper = folder.path
        tree.work = folder.work
        do {
            let files = try await builder.files.select(
                [FileChoice(literal: cache.source)], in: try await build.open(origin))
            try await builder.files.copy(files, to: CopyDestination(path: "/", isFolder: true), in: tree)
        } catch {
            await builder.mounts.forget(folder)
            throw error
        }
    }
}

extension StageRun {
    /// The files selected by one source of a COPY.
    private struct Chosen {
        var files: FileSelection
        /// Whether archives among them are unpacked.
        var unpacks: Bool
    }

    /// COPY and ADD.
    ///
    /// - Parameter keys: the cache keys that are known without reading the files.
    private func perform(
        _ copy: CopyStep, _ part: StageOutline.Part, _ keys: [ContentDigest], _ number: Int
    ) async throws -> Outcome {
        let chosen = try await chosen(copy, part, number)
        var keys = keys
        var content: ContentDigest?
        // Hash the files unless the recipe already covers their content, as it does for files from a context.
        if part.files == nil || part.recipe == nil {
            var recipe = StepRecipe(copying: copy)
            for part in chosen { recipe.add("content", try await builder.files.digest(of: part.files).hex) }
            let digest = recipe.digest()
            content = digest
            let key = digest.key(onto: layers, in: build.scope)
            if let known = await build.find(key) {
                await builder.cache.link(keys, to: known.key)
                return Outcome(record: known, recipe: content)
            }
            keys.insert(key, at: 0)
        }
        let destination = CopyDestination(
            path: copy.destination, isFolder: copy.endsInFolder || chosen.count > 1, owner: copy.owner, mode: copy.mode)
        let layer = try await builder.images.addLayer(try await archive(of: chosen, at: destination, part.step))
        var outcome = try await keep(layer, for: keys, part.step)
        outcome.recipe = content
        return outcome
    }

    /// Creates the archive of the step's layer. It is streamed directly if there is one source, nothing to unpack and
    /// no conflict with existing files; otherwise the files are first copied to disk.
    private func archive(
        of chosen: [Chosen], at destination: CopyDestination, _ step: Step
    ) async throws -> ArchivePieces {
        let tree = build.workspace.newTree(step.title, onto: try await build.folders(of: layers))
        for part in chosen {
            var unpacked: Set<String> = []
            if part.unpacks {
                for path in part.files.askedForFiles
                where try await builder.files.unpack(path, of: part.files, to: destination, in: tree) {
                    unpacked.insert(path)
                }
            }
            let files = unpacked.isEmpty ? part.files : part.files.without(unpacked)
            if files.isEmpty { continue }
            if chosen.count == 1, unpacked.isEmpty,
                let archive = try await builder.files.layer(of: files, at: destination, onto: tree)
            {
                return archive
            }
            try await builder.files.copy(files, to: destination, in: tree)
        }
        return try await builder.files.layer(of: tree, hasProcess: false)
    }

    // MARK: Sources

    private func chosen(_ copy: CopyStep, _ part: StageOutline.Part, _ number: Int) async throws -> [Chosen] {
        var chosen: [Chosen] = []
        if let files = part.files {
            chosen.append(Chosen(files: files, unpacks: copy.unpacksFiles))
        } else if let choices = try copy.choices(at: part.step.instruction.place) {
            let origin = try await build.open(try await build.files(of: build.source(copy.from)))
            chosen.append(
                Chosen(files: try await builder.files.select(choices, in: origin), unpacks: copy.unpacksFiles))
        }
        let excludes = try IgnoreRules(patterns: copy.excludes, at: part.step.instruction.place)
        for source in copy.sources {
            if case .path = source { continue }
            chosen.append(try await fetch(source, copy, excludes, number))
        }
        return chosen
    }

    /// Obtains a source that is not in a context: a heredoc, a URL or a Git repository.
    private func fetch(
        _ source: CopyStep.Source, _ copy: CopyStep, _ excludes: IgnoreRules, _ number: Int
    ) async throws -> Chosen {
        let place = build.workspace.newPlace()
        let remote = build.remoteFiles
        var path = "/"
        switch source {
        case .path: break
        case .text(let name, let content):
            try ContainerRuntime.attempt("write \(name)") { () throws(Errno) in
                try File.createFolders(place, mode: 0o755)
                try File.replace(
                    "\(place)/\(UnixPath.name(of: name))", with: Array(content.utf8), mode: 0o644, isDurable: false)
            }
            path += UnixPath.name(of: name)
        case .url(let address):
            build.progress.say("downloading \(address)", number)
            path += try await remote.download(
                address, to: place, checksum: copy.checksum, mayBeUnnamed: !copy.endsInFolder)
        case .git(let address):
            build.progress.say("fetching \(address)", number)
            guard let git = GitAddress(address) else { break }
            let commit = try await remote.checkOut(
                git, to: place, keepsGitFolder: git.keepsGitFolder ?? copy.keepsGitFolder
            ).commit
            if let wanted = copy.checksum, !commit.hasPrefix(wanted) {
                throw Failure(.invalidArgument, "\(address) is at the commit \(commit), not at \(wanted)")
            }
            path = UnixPath.joined("/", git.folder)
        }
        let tree = try await builder.files.open(folder: place)
        let files = try await builder.files.select([FileChoice(literal: path, excludes: excludes)], in: tree)
        var unpacks = false
        if case .url = source { unpacks = copy.unpacksDownloads }
        return Chosen(files: files, unpacks: unpacks)
    }
}
