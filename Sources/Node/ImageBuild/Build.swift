import ContainerFiles
import Dockerfile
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
    let opened = OncePerKey<[String], OpenFiles>()
    /// Removes the containers of steps whose layers have been stored.
    let leftovers = BackgroundWork()

    init(_ prepared: PreparedBuild, _ runner: any CommandRunner, _ progress: StepProgress, _ remote: RemoteCache) {
        builder = prepared.builder
        request = prepared.request
        plan = prepared.plan
        workspace = prepared.source.workspace
        context = prepared.context
        upload = prepared.source.upload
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

    /// Builds a stage unless it is cached. Only then does it become clear which other stages are needed.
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
