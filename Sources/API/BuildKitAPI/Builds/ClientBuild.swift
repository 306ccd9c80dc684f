import Dockerfile
import EnginePorts
import ImageAPI
import LinuxSystem
import Primitives
import Synchronization

/// One build, driven by concurrent calls from its client: `Control.Solve` specifies the export, `LLBBridge.Solve` what
/// to build, `LLBBridge.Return` selects the result, and `Control.Status` streams progress.
final class ClientBuild: Sendable {
    /// Chosen by the client.
    let reference: String
    let request = Announcement<BuildKitSolveRequest>()
    /// The client's `Return`: the id of a prepared result, nil for none, or an error.
    let choice = Announcement<Result<String?, Failure>>()

    private enum Phase {
        /// Other calls have arrived, but not yet `Control.Solve`.
        case expected(since: Instant)
        case underWay
        case ended(Instant, why: Failure?)
    }

    private typealias Run = Task<String, any Error>

    private struct State {
        var phase: Phase
        var ready: [String: any ReadyBuild] = [:]
        /// Prepared builds that are running or have run.
        var runs: [String: Run] = [:]
        /// The image of each finished run. Kept after the build ends, because the client may use one in another build.
        var images: [String: String] = [:]
        /// File listings of the results that the client has read, by result id.
        var files: [String: ResultFiles] = [:]
        /// The error of the first failed run. The client may end the build before it receives that error.
        var failure: (any Error)?
    }

    private let state: Mutex<State>

    private struct Told {
        var status: BuildStatus
        /// Failed steps that are not reported yet, because the reason is known only when the build ends.
        var failed: [Int] = []
    }

    private let told: Mutex<Told>
    private let messages = BuildOutputQueue<BuildKitStatusResponse>(maximumBytes: BuildKitLimits.waitingOutputBytes)

    init(reference: String, at now: Instant = Clock.now) {
        self.reference = reference
        state = Mutex(State(phase: .expected(since: now)))
        told = Mutex(Told(status: BuildStatus(reference: reference)))
    }

    // MARK: Lifecycle

    /// - Returns: false if the build has already begun.
    func begin(_ request: BuildKitSolveRequest) -> Bool {
        let isFirst = state.withLock { state in
            guard case .expected = state.phase else { return false }
            state.phase = .underWay
            return true
        }
        if isFirst { self.request.announce(request) }
        return isFirst
    }

    var hasEnded: Bool { state.withLock { if case .ended = $0.phase { true } else { false } } }

    /// Whether the build has expired: it ended, or began to wait for `Control.Solve`, more than `relatedCallTimeout`
    /// ago.
    func isOver(at now: Instant) -> Bool {
        state.withLock { state in
            switch state.phase {
            case .underWay: false
            case .expected(let time), .ended(let time, _): now - time > BuildKitLimits.relatedCallTimeout
            }
        }
    }

    /// - Throws: the reason why the build ended, for calls that arrive too late.
    func checkIsOpen() throws(Failure) { try state.withLock { state throws(Failure) in try check(state.phase) } }

    private func check(_ phase: Phase) throws(Failure) {
        guard case .ended(_, let reason) = phase else { return }
        throw reason ?? Failure(.failedPrecondition, "the build \(reference) has ended")
    }

    /// Stores a prepared build until its result is needed.
    ///
    /// - Returns: the result's id.
    func keep(_ build: any ReadyBuild) throws(Failure) -> String {
        try state.withLock { state throws(Failure) in
            try check(state.phase)
            let id = "\(state.ready.count + state.runs.count + 1)"
            state.ready[id] = build
            return id
        }
    }

    /// The images built so far, by result id.
    var images: [String: String] { state.withLock { $0.images } }

    /// Runs a prepared build. All callers share one run.
    ///
    /// - Returns: the image's id.
    func image(of id: String) async throws -> String {
        if let image = images[id] { return image }
        let run = try state.withLock { state throws(Failure) -> Run in
            try check(state.phase)
            if let run = state.runs[id] { return run }
            guard let build = state.ready.removeValue(forKey: id) else {
                throw Failure(.notFound, "the build \(reference) has no result \(id)")
            }
            let run = Task { [self] in try await self.run(build, as: id) }
            state.runs[id] = run
            return run
        }
        return try await withTaskCancellationHandler {
            try await run.value
        } onCancel: {
            run.cancel()
        }
    }

    /// Lists the files of a result. The list is kept: clients look for several files, one after the other.
    func files(of id: String, _ builds: any BuildPort) async throws -> ResultFiles {
        if let known = state.withLock({ $0.files[id] }) { return known }
        let files = try await ResultFiles(try await builds.files(of: try await image(of: id)))
        state.withLock { $0.files[id] = files }
        return files
    }

    private func run(_ build: any ReadyBuild, as id: String) async throws -> String {
        do {
            let image = try await build.run { self.tell($0) }.id
            state.withLock { $0.images[id] = image }
            return image
        } catch {
            if !(error is CancellationError) {
                state.withLock { $0.failure = $0.failure ?? error }
                fail(error)
            }
            throw error
        }
    }

    /// Ends the build. Sends the pending step failures, then closes the status stream.
    func end(_ error: (any Error)? = nil) {
        if let error { fail(error) }
        let skipped = messages.skippedLines
        if skipped > 0 { tell(.warning("\(skipped) lines of output were skipped, as they were not read in time")) }
        messages.finish()
        let runs = state.withLock { state in
            defer {
                let reason = error.map { state.failure ?? $0 }.map {
                    $0 as? Failure ?? Failure(.failedPrecondition, ClientBuild.text(of: $0))
                }
                state = State(phase: .ended(Clock.now, why: reason), images: state.images)
            }
            return state.runs.values
        }
        for run in runs { run.cancel() }
    }

    // MARK: Status messages

    /// Waits for status messages, and returns all since the last call, joined into as few as possible; nil after the
    /// build's end.
    func nextMessages() async -> [BuildKitStatusResponse]? {
        await messages.next().map(BuildKitStatusResponse.joining)
    }

    func tell(_ event: BuildEvent) {
        let message: BuildKitStatusResponse? = told.withLock { told in
            if case .ended(let step, .failed) = event {
                told.failed.append(step)
                return nil
            }
            return told.status.message(of: event, at: Clock.wallTime)
        }
        guard let message else { return }
        if case .said(_, let text) = event {
            messages.add(line: message, bytes: text.utf8.count)
        } else {
            messages.add(message)
        }
    }

    /// Reports the pending failed steps with this error as their reason.
    private func fail(_ error: any Error) {
        let reason = ClientBuild.text(of: error).split(separator: "\n").first.map(String.init) ?? "it has failed"
        let reasons = told.withLock { told in
            defer { told.failed = [] }
            return told.failed.map { told.status.failure(of: $0, reason, at: Clock.wallTime) }
        }
        for message in reasons { messages.add(message) }
    }

    private static func text(of error: any Error) -> String {
        error is CancellationError ? BuildStatus.cancelled : "\(error)"
    }

    /// Runs and reports a step that is not from the Dockerfile.
    func step<Result>(
        _ number: Int, _ title: String, _ body: () async throws -> Result
    ) async throws -> Result {
        tell(.begun(step: number, title: title))
        do {
            let result = try await body()
            tell(.ended(step: number, .done(milliseconds: 0)))
            return result
        } catch {
            tell(.ended(step: number, error is CancellationError ? .cancelled : .failed))
            throw error
        }
    }
}
