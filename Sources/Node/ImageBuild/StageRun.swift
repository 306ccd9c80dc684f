import ContainerFiles
import Dockerfile
import ImageStore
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

    // MARK: Cache lookup

    /// Nil if any step is not cached.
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
        guard !build.request.options.ignoresCache, let recipe = part.recipe else { return nil }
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
            let record = await build.find(recipe.digest(taking: taken).key(onto: layers))
            return record.map { Outcome(record: $0, recipe: part.definition) }
        }
        guard unseen.isDisjoint(with: stages), let definition = part.definition,
            let record = await build.find(definition.key(onto: layers))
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

    /// The cached leading steps, excluding hits that bypassed a stage which a later step needs to build. Both steps
    /// must see the same files of that stage.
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
            let keys = [recipe, part.definition].compactMap { $0?.key(onto: layers) }
            var outcome: Outcome
            if let key = keys.first, recipe != nil, let known = await build.find(key) {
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
            // For a download, the recipe is based on the content.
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
