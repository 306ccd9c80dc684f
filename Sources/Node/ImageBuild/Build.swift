import ContainerFiles
import ContainerRuntime
import Dockerfile
import Glibc
import ImageStore
import LinuxSystem
import Primitives
import Synchronization

/// A running build. It first reads all stages that may be needed. It then builds the uncached ones concurrently, each
/// as soon as its dependencies are ready.
final class Build: Sendable {
    let builder: ImageBuilder
    let request: BuildRequest
    let plan: BuildPlan
    let workspace: Workspace
    let context: String
    let upload: String
    let runner: any CommandRunner
    let progress: StepProgress
    /// Cached steps in registries, and layers that have not been downloaded yet.
    let remote: RemoteCache

    struct StageResult: Sendable {
        var layers: [StoredLayer] = []
        var config = ImageConfig()
        /// The number of layers that come from the base image.
        var inherited = 0
        /// The cache records of the stage's steps.
        var records: [CacheIndex.Record] = []
    }

    private struct State {
        /// The first failure; later ones are consequences of it.
        var failure: (any Error)?
        var isCancelled = false
        /// For each stage, the stages that it waits for.
        var waits: [Int: Set<Int>] = [:]
        /// The records found or created by this build, by cache key.
        var records: [ContentDigest: CacheIndex.Record] = [:]
    }

    private let state = Mutex(State())
    private let outlines = OncePerKey<Int, StageOutline>()
    private let known = OncePerKey<Int, StageResult?>()
    private let stages = OncePerKey<Int, StageResult>()
    let images = OncePerKey<String, BaseImage>()
    let contexts = OncePerKey<String, SourceFiles>()
    /// Keyed by layer directories, topmost first.
    private let opened = OncePerKey<[String], OpenFiles>()
    /// Removes the containers of steps whose layers have been stored.
    let leftovers = BackgroundWork()

    init(_ prepared: PreparedBuild, _ runner: any CommandRunner, _ progress: StepProgress, _ remote: RemoteCache) {
        builder = prepared.builder
        request = prepared.request
        plan = prepared.plan
        workspace = prepared.source.workspace
        context = prepared.context
        upload = (prepared.request.upload ?? prepared.source).upload
        self.runner = runner
        self.progress = progress
        self.remote = remote
    }

    @concurrent
    func run() async throws -> BuiltImage {
        try await withTaskCancellationHandler {
            for number in plan.needed { readAhead(number) }
            let outcome: Result<StageResult, any Error>
            do { outcome = .success(try await stage(plan.target)) } catch { outcome = .failure(error) }
            if case .failure = outcome { cancel() }
            // Wait until all containers are removed before reporting the result.
            await stages.end()
            await known.end()
            await outlines.end()
            await contexts.end()
            await leftovers.end()
            if let failure = state.withLock({ $0.failure }) { throw failure }
            return try await finish(try outcome.get())
        } onCancel: {
            cancel()
        }
    }

    private func cancel() {
        state.withLock { $0.isCancelled = true }
        stages.cancel()
        known.cancel()
        outlines.cancel()
        images.cancel()
        contexts.cancel()
        opened.cancel()
        remote.cancel()
    }

    /// Runs `body`. The first failure is recorded and cancels the whole build.
    private func noting<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch {
            let isFirst = state.withLock { state in
                guard state.failure == nil, !state.isCancelled else { return false }
                state.failure = error
                return true
            }
            if isFirst { cancel() }
            throw error
        }
    }

    /// Adds the step's position in the Dockerfile to an error.
    func placed(_ error: any Error, _ step: Step) -> any Error {
        guard let failure = error as? Failure else { return error }
        let place = "\(plan.file.name):\(step.instruction.place.line): \(step.title)"
        return Failure(failure.code, "\(place): \(failure.message)", cause: failure.cause)
    }

    // MARK: Stages

    private func reading(_ number: Int) -> @Sendable () async throws -> StageOutline {
        { [self] in
            try await noting {
                var reading = StageOutlineReader(self, plan.stages[number])
                return try await reading.read()
            }
        }
    }

    private func readAhead(_ number: Int) { outlines.start(number, reading(number)) }

    /// Returns the outline of a stage, reading it if necessary.
    ///
    /// - Parameter other: the stage that needs the outline, and waits for it.
    func outline(of number: Int, for other: Int? = nil) async throws -> StageOutline {
        if let other { try wait(for: number, other) }
        return try await outlines.value(number, reading(number))
    }

    /// Detects dependency cycles. ONBUILD triggers can add dependencies that were unknown when the stages were ordered.
    private func wait(for number: Int, _ other: Int) throws(Failure) {
        let isCircle = state.withLock { state in
            var open = [number]
            var seen: Set<Int> = []
            while let next = open.popLast() {
                if next == other { return true }
                if seen.insert(next).inserted { open += state.waits[next] ?? [] }
            }
            state.waits[other, default: []].insert(number)
            return false
        }
        guard isCircle else { return }
        throw Failure(
            .invalidArgument,
            "the stage \(plan.stages[number].title) waits for \(plan.stages[other].title), which depends on it in turn: "
                + "remove the circular dependency"
        )
    }

    /// The result of a stage if all its steps are cached; nil if any step must run.
    func known(_ number: Int) async throws -> StageResult? {
        try await known.value(number) { [self] in
            var run = StageRun(self, plan.stages[number], try await outline(of: number))
            return try await run.find()
        }
    }

    /// Builds a stage unless it is cached. The stages that it depends on are built only if it needs them.
    func stage(_ number: Int) async throws -> StageResult { try await stages.value(number, making(number)) }

    /// Starts building the stages without waiting for them.
    func begin(_ numbers: Set<Int>) { for number in numbers.sorted() { stages.start(number, making(number)) } }

    private func making(_ number: Int) -> @Sendable () async throws -> StageResult {
        { [self] in
            try await noting {
                var run = StageRun(self, plan.stages[number], try await outline(of: number))
                return try await run.make()
            }
        }
    }

    // MARK: Steps

    var scope: String? { request.confinement?.cacheScope }

    /// Looks up a key in the local cache, then in remote caches. Nil if the build ignores the cache.
    func find(_ key: ContentDigest) async -> CacheIndex.Record? {
        if request.options.ignoresCache { return nil }
        if let record = await builder.cache.find(key) {
            note(record)
            return record
        }
        guard let record = remote.find(key) else { return nil }
        note(record)
        // A record with a layer is added to the local cache only after the layer is downloaded.
        if record.layer == nil { await builder.cache.adopt([record]) }
        return record
    }

    func note(_ record: CacheIndex.Record) { state.withLock { $0.records[record.key] = record } }

    /// The records of all steps of this build.
    var records: [CacheIndex.Record] { state.withLock { Array($0.records.values) } }

    /// The directories of the layers, topmost first. Downloads layers that are still in a registry.
    func folders(of layers: [StoredLayer]) async throws -> [String] {
        try await fetch(layers)
        return try await builder.images.folders(of: layers)
    }

    func fetch(_ layers: [StoredLayer]) async throws {
        let records = try await remote.fetch(layers, into: builder.images, progress)
        if !records.isEmpty { await builder.cache.adopt(records) }
    }
}

/// An image that a stage is based on, or takes files from.
struct BaseImage: Sendable {
    var config: ImageConfig
    /// The layers may not have been downloaded yet.
    var layers: [StoredLayer]
    /// Whether the registry was contacted.
    var isNew: Bool
}

/// Host directories that steps take files from, topmost first.
struct SourceFiles: Sendable {
    var name: String
    var folders: [String]
    /// A plain directory rather than a stack of layers.
    var isContext = false
}

/// The sources that steps take files from.
extension Build {
    enum Source: Sendable {
        /// A named context; nil means the main context.
        case context(String?)
        case stage(Int)
        case image(String)
    }

    /// - Parameter name: the value of `--from`.
    func source(_ name: String?) -> Source {
        guard let name else { return .context(nil) }
        if let number = plan.stage(named: name) { return .stage(number) }
        switch request.context(named: name) {
        case .uploaded, .remote: return .context(name)
        case .image, .layout, nil: return .image(name)
        }
    }

    /// Returns the files of a source for reading. A stage is built if necessary.
    func files(of source: Source) async throws -> SourceFiles {
        switch source {
        case .context(let name): return try await context(name)
        case .stage(let number):
            return SourceFiles(
                name: plan.stages[number].title, folders: try await folders(of: try await stage(number).layers))
        case .image(let name):
            return SourceFiles(name: name, folders: try await folders(of: try await image(name, nil).layers))
        }
    }

    func open(_ files: SourceFiles) async throws -> OpenFiles {
        try await opened.value(files.folders) { [self] in
            if files.isContext, let folder = files.folders.first { return try await builder.files.open(folder: folder) }
            return try await builder.files.open(workspace.tree(files.name, of: files.folders))
        }
    }

    // MARK: Contexts

    func context(_ name: String?) async throws -> SourceFiles {
        guard let name else { return SourceFiles(name: "the context", folders: [context], isContext: true) }
        return try await contexts.value(name) { [self] in
            let folder: String
            switch request.context(named: name) {
            case .uploaded(let path): folder = try Workspace.folder(path, in: upload)
            case .remote(let address): folder = try await fetched(address, name)
            case .image, .layout, nil: throw Failure(.invalidArgument, "there is no context \(name)")
            }
            return SourceFiles(name: "the context \(name)", folders: [folder], isContext: true)
        }
    }

    private func fetched(_ address: String, _ name: String) async throws -> String {
        if let confinement = request.confinement { throw confinement.refusal(ofFetching: address) }
        let step = progress.begin("fetching the context \(name)")
        do {
            // This argument is for the main context only.
            var request = request
            request.options.arguments["BUILDKIT_CONTEXT_KEEP_GIT_DIR"] = nil
            let source = try await builder.fetch(address, for: request)
            defer { source.workspace.remove() }
            let place = workspace.newPlace()
            try ContainerRuntime.attempt("take the context \(name)") { () throws(Errno) in
                if rename(source.upload, place) == -1 { throw Errno.current }
            }
            progress.end(step, isCached: false)
            return place
        } catch {
            progress.end(step, error)
            throw error
        }
    }

    var remoteFiles: RemoteFiles {
        RemoteFiles(
            workspace: workspace, files: builder.files, environment: request.options.arguments,
            credentials: request.credentials)
    }

    // MARK: Images

    /// Returns a local image, or gets it from its registry; once per build.
    ///
    /// - Parameter step: the step that progress is reported under; nil creates a separate step.
    func image(_ name: String, _ step: Int?) async throws -> BaseImage {
        var wanted = name
        switch request.context(named: name) {
        case .image(let other): wanted = other
        case .layout(let path, let reference):
            // A layout may claim the layers of any image on this node.
            if let confinement = request.confinement {
                throw confinement.refusal("only administrators build from an OCI layout: push its image, and name that")
            }
            return try await images.value("layout \(path) \(reference)") { [self] in
                let image = try await builder.images.load(layout: try Workspace.folder(path, in: upload), reference)
                return BaseImage(
                    config: image.config, layers: try await builder.images.layers(of: image.id), isNew: false)
            }
        case .uploaded, .remote:
            throw Failure(.invalidArgument, "the context \(name) is not an image, so FROM cannot use it")
        case nil: break
        }
        return try await images.value(wanted) { [self, wanted] in try await lookUp(wanted, step) }
    }

    private func lookUp(_ name: String, _ step: Int?) async throws -> BaseImage {
        try await request.confinement?.checkImage(name)
        let store = builder.images
        func local(_ image: ImageSummary, isNew: Bool) async throws -> BaseImage {
            BaseImage(config: image.config, layers: try await store.layers(of: image.id), isNew: isNew)
        }
        // An image id can only refer to a local image.
        if !request.options.pulls || ContentDigest(name) != nil, let image = try? await store.runnable(name) {
            return try await local(image, isNew: false)
        }
        let reference = try ImageReference(parsing: name)
        let account = try await request.credentials.account(at: reference.registry)
        // With remote caches the image's layers may never be needed, so fetch only its configuration. On errors fall
        // back to the pull, which reports them.
        if remote.hasSteps, await !store.isOfCluster(reference),
            let found = try? await store.look(at: reference, credentials: account), case .image(let config) = found.kind
        {
            remote.add(found.storedLayers, at: reference, account)
            return BaseImage(config: config, layers: found.storedLayers, isNew: true)
        }
        let own = step == nil ? progress.begin("pulling \(name)") : nil
        do {
            let image = try await store.pull(reference, credentials: account) { [progress] event in
                if case .complete(let layer) = event { progress.say("\(layer.short): pulled", step ?? own ?? 0) }
            }
            if let own { progress.end(own, isCached: false) }
            return try await local(image, isNew: true)
        } catch {
            if let own { progress.end(own, error) }
            throw error
        }
    }
}

extension BuildRequest {
    /// Compares normalized names: `alpine` equals `docker.io/library/alpine:latest`.
    func context(named name: String) -> NamedContext? {
        if let context = contexts[name] { return context }
        func whole(_ text: String) -> ImageReference? { try? ImageReference(parsing: text) }
        guard let wanted = whole(name) else { return nil }
        return contexts.keys.sorted().first { whole($0) == wanted }.flatMap { contexts[$0] }
    }
}

/// Creates the image from the target stage.
extension Build {
    /// `SOURCE_DATE_EPOCH`, if the user wants a reproducible build.
    private func epoch() throws(Failure) -> Timestamp? {
        guard let text = plan.sourceDateEpoch else { return nil }
        guard let seconds = Int64(text), (0..<Int64.max / 1_000_000_000).contains(seconds) else {
            throw Failure(.invalidArgument, "SOURCE_DATE_EPOCH=\(text) is not a number of seconds since 1970")
        }
        return Timestamp(nanoseconds: seconds * 1_000_000_000)
    }

    func finish(_ result: StageResult) async throws -> BuiltImage {
        try Task.checkCancellation()
        try await fetch(result.layers)
        let step = progress.begin("exporting to image")
        let built: BuiltImage
        do {
            var image = result
            image.config.labels.merge(request.options.labels) { $1 }
            image.config.fillInTimes()
            if let epoch = try epoch() { image = try await rewritten(image, until: epoch) }
            let names = try request.options.names.map { try ImageReference(parsing: $0) }
            let images = builder.images
            let made: ImageSummary
            let source: ImageSource = request.isForDeployment ? .deployment : .person
            if let existing = try await images.existing(image.config, of: image.layers, names: names, source: source) {
                made = existing
            } else {
                made = try await images.addImage(image.config, of: image.layers, names: names, source: source)
            }
            progress.say("writing image \(made.id)", step)
            for name in names { progress.say("naming to \(name)", step) }
            progress.end(step, isCached: false)
            built = BuiltImage(
                id: made.id.description, names: names.map(\.familiar), warnings: progress.warnings)
        } catch {
            progress.end(step, error)
            throw error
        }
        for target in request.options.cacheTargets { try await export(result, to: target) }
        return built
    }

    /// Clamps the timestamps in this build's layers and in the image configuration to `epoch`.
    private func rewritten(_ result: StageResult, until epoch: Timestamp) async throws -> StageResult {
        var result = result
        var recipe = StepRecipe("times")
        recipe.add("until", "\(epoch.nanoseconds)")
        for index in result.layers.indices.dropFirst(result.inherited) {
            let layer = result.layers[index]
            let key = recipe.digest().key(onto: [layer], in: scope)
            if let known = await find(key)?.layer {
                try await fetch([known])
                result.layers[index] = known
            } else {
                let made = try await builder.images.layer(layer, until: epoch)
                note(await builder.cache.add(made, for: key, "layer \(layer.diffID.short) until \(epoch.rfc3339)"))
                result.layers[index] = made
            }
        }
        result.config.limitTimes(to: epoch)
        return result
    }
}

extension ImageConfig {
    /// Gives each history entry without a layer the time of the previous layer, or of the first one, so that a fully
    /// cached build produces the same image.
    mutating func fillInTimes() {
        var latest = history.first { $0.created != nil }?.created ?? Clock.wallTime
        for index in history.indices {
            if let time = history[index].created { latest = time } else { history[index].created = latest }
        }
        created = latest
    }

    mutating func limitTimes(to time: Timestamp) {
        for index in history.indices { history[index].created = history[index].created.map { min($0, time) } }
        created = time
    }
}
