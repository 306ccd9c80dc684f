import ContainerFiles
import Dockerfile
import ImageStore
import Primitives

/// Creates the outline of a stage. This reads files of contexts and looks up images.
struct StageOutlineReader {
    private let build: Build
    private let stage: BuildPlan.Stage
    private var outline = StageOutline()
    private var shownSteps = 0
    private var totalSteps: Int
    /// Digest of the stage's base; nil if unknown, like ``StageOutline/definition``.
    private var base: ContentDigest?

    private static let usualPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

    init(_ build: Build, _ stage: BuildPlan.Stage) {
        self.build = build
        self.stage = stage
        totalSteps = stage.visibleSteps
    }

    mutating func read() async throws -> StageOutline {
        do {
            try await begin()
            return try await readInstructions()
        } catch let error as DockerfileError where error.file.isEmpty { throw error.named(build.plan.file.name) }
    }

    private mutating func title(_ text: String) -> String {
        shownSteps += 1
        let name = stage.name ?? (build.plan.stages.count > 1 ? stage.title : "")
        return "[\(name.isEmpty ? "" : name + " ")\(shownSteps)/\(totalSteps)] \(text)"
    }

    // MARK: FROM

    private mutating func begin() async throws {
        switch stage.base {
        case .scratch:
            shownSteps += 1
            outline.config.environment = [StageOutlineReader.usualPath]
            base = ContentDigest(of: [])
        case .stage(let number):
            shownSteps += 1
            let other = try await build.outline(of: number, for: stage.number)
            outline.base = .stage(number)
            outline.config = other.config
            outline.variables = other.variables
            base = other.definition
        case .image(let name):
            let step = build.progress.begin(title(stage.from.text))
            do {
                let image = try await build.image(name, step)
                outline.base = .layers(image.layers)
                outline.config = image.config
                outline.config.diffIDs = []
                base = ContentDigest(of: image.layers)
                build.progress.end(step, isCached: !image.isNew)
            } catch {
                build.progress.end(step, error)
                throw error
            }
        }
    }

    // MARK: Instructions

    private mutating func readInstructions() async throws -> StageOutline {
        var instructions = stage.instructions
        if !outline.config.triggers.isEmpty {
            let from = stage.from
            let triggers = try outline.config.triggers.map {
                try ParsedDockerfile.trigger($0, of: from.text, at: from.place)
            }
            instructions = triggers + instructions
            totalSteps += triggers.count { $0.changesFiles }
            outline.config.triggers = []
        }
        // Use the default PATH if the image sets none.
        var environment = outline.variables + outline.config.environment
        if !environment.contains(where: { $0.hasPrefix("PATH=") }) { environment.append(StageOutlineReader.usualPath) }
        var scope = StageScope(
            build.plan, build.request.options, environment: environment,
            workingDirectory: outline.config.workingDirectory, user: outline.config.user, shell: outline.config.shell)
        for instruction in instructions {
            try Task.checkCancellation()
            let step = try scope.step(for: instruction)
            for warning in scope.warnings { build.progress.warn("\(warning)") }
            outline.parts.append(try await part(for: step))
            for change in step.changes { try outline.config.apply(change, at: instruction.place) }
        }
        outline.variables = scope.environment
        outline.definition = definition
        return outline
    }

    private var definition: ContentDigest? {
        let options = build.request.options
        // Cached stages must not find their copies from an uncached one by its definition.
        guard let base, options.ignoresCache || !options.ignoresCache(of: stage) else { return nil }
        var recipe = StepRecipe("stage")
        recipe.add("base", base.hex)
        for part in outline.parts where part.step.work != nil {
            guard let definition = part.definition else { return nil }
            recipe.add("step", definition.hex)
        }
        return recipe.digest()
    }

    private mutating func part(for step: Step) async throws -> StageOutline.Part {
        var part = StageOutline.Part(step: step)
        guard let work = step.work else { return part }
        part.title = title(step.title)
        do {
            switch work {
            case .run(let run): try await describe(run, &part)
            case .copy(let copy): try await describe(copy, &part)
            case .makeFolder(let path, let owner):
                var recipe = StepRecipe("folder")
                recipe.add("path", path)
                recipe.add("owner", owner)
                part.recipe = recipe
            }
        } catch {
            let number = build.progress.begin(part.title)
            build.progress.end(number, error)
            throw build.placed(error, step)
        }
        part.definition = try await definition(of: part)
        return part
    }

    private func definition(of part: StageOutline.Part) async throws -> ContentDigest? {
        guard let recipe = part.recipe else { return nil }
        var definitions: [ContentDigest] = []
        for number in part.stages {
            guard let definition = try await build.outline(of: number, for: stage.number).definition else { return nil }
            definitions.append(definition)
        }
        return recipe.digest(taking: definitions)
    }

    // MARK: Recipes

    private func describe(_ run: RunStep, _ part: inout StageOutline.Part) async throws {
        if run.network == .host, let confinement = build.request.confinement {
            throw confinement.refusal("only administrators run commands in the node's network")
        }
        var recipe = StepRecipe("run")
        if run.isInsecure {
            if let confinement = build.request.confinement {
                throw confinement.refusal("only administrators run commands with --security=insecure")
            }
            guard build.request.options.allowsInsecure else {
                throw Failure(
                    .invalidArgument,
                    "--security=insecure gives the command all rights on the node: allow it with "
                        + "\(Remedy.allowInsecureBuild), or with `privileged: true` under build")
            }
            recipe.add("security", "insecure")
        }
        // The platform is part of the key, because machines of different platforms may share a cache.
        recipe.add("platform", ImageBuilder.platform.description)
        recipe.add("arguments", run.arguments)
        recipe.add("environment", run.environment)
        recipe.add("as", [run.user, run.workingDirectory, run.network.rawValue, run.hostname ?? ""])
        if let script = run.script { recipe.add("script", script) }
        for mount in run.mounts {
            switch mount.kind {
            case .files(let from, let path, _):
                recipe.add("files", [mount.target, path])
                let choice = FileChoice(literal: path)
                let known = try await describe(from, &recipe, &part) { [build] files in
                    try await build.builder.files.select([choice], in: files)
                }
                if let known { recipe.add("content", try await build.builder.files.digest(of: known).hex) }
            case .cache(let cache): recipe.add("cache", [mount.target, cache.id])
            case .memory: recipe.add("memory", mount.target)
            // The secret's value is not part of the key: it must not reach any layer or cache.
            case .secret(let secret): recipe.add("secret", [mount.target, secret.id, secret.variable ?? ""])
            case .agent(let id, _, _, _, _): recipe.add("agent", [mount.target, id])
            }
        }
        part.recipe = recipe
    }

    /// The cache key depends on the content of the copied files, not on their modification times.
    private func describe(_ copy: CopyStep, _ part: inout StageOutline.Part) async throws {
        var recipe = StepRecipe(copying: copy)
        var isOpen = false
        for source in copy.sources {
            switch source {
            case .path: break
            case .text(let name, let content): recipe.add("text", [name, content])
            case .url(let address):
                try checkFetch(of: address)
                guard let checksum = copy.checksum else {
                    isOpen = true
                    continue
                }
                recipe.add("download", [RemoteFiles.fileName(of: address) ?? "", checksum])
            case .git(let address):
                try checkFetch(of: address)
                guard let git = GitAddress(address), let commit = copy.commit ?? git.commit else {
                    isOpen = true
                    continue
                }
                let keepsGitFolder = git.keepsGitFolder ?? copy.keepsGitFolder
                recipe.add("commit", [git.remote, commit, git.folder, "\(keepsGitFolder)", "\(git.hasSubmodules)"])
            }
        }
        if let choices = try copy.choices(at: part.step.instruction.place) {
            let files = try await describe(copy.from, &recipe, &part) { [build] files in
                try await build.builder.files.select(choices, in: files)
            }
            if let files {
                part.files = files
                recipe.add("content", try await build.builder.files.digest(of: files).hex)
            } else {
                recipe.add("paths", copy.paths)
                recipe.add("excludes", copy.excludes)
            }
        }
        part.recipe = isOpen ? nil : recipe
    }

    private func checkFetch(of address: String) throws(Failure) {
        if let confinement = build.request.confinement { throw confinement.refusal(ofFetching: address) }
    }

    /// - Parameter name: the value of `--from` or `from=`.
    /// - Returns: the selected files if the source is a context. For an image or a stage, its identity is enough.
    private func describe(
        _ name: String?, _ recipe: inout StepRecipe, _ part: inout StageOutline.Part,
        _ select: (OpenFiles) async throws -> FileSelection
    ) async throws -> FileSelection? {
        switch build.source(name) {
        case .context(let name): return try await select(try await build.open(try await build.context(name)))
        case .stage(let number):
            // Wait for the other stage's outline.
            _ = try await build.outline(of: number, for: stage.number)
            part.stages.append(number)
        case .image(let name): recipe.add("image", ContentDigest(of: try await build.image(name, nil).layers).hex)
        }
        return nil
    }
}
