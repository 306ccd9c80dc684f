import AsyncHTTPClient
package import ClusterModel
import Compose
import Deploying
import DockerSchema
import NIOCore
import Primitives
package import SourceSchema
package import SwarmClient
import Synchronization

/// Thrown by every request of a deployment that the cluster has ended. It is no ``CommandFailure``, so nothing is
/// rolled back or cleaned up for it.
struct DeploymentEnded: Error, CustomStringConvertible {
    var view: DeploymentView

    var description: String { "deployment \(view.ID) of stack \(view.Stack) has ended: \(view.Message ?? view.Phase)" }

    var failure: CommandFailure {
        var failure = CommandFailure(description, status: .notReached)
        failure.isOvertaken = true
        return failure
    }
}

/// Keeps a deployment's record in the cluster up to date, and takes and releases the stack's turn.
package final class DeploymentRecorder: CommandRecord {
    typealias Step = StoredDeployment.Step

    /// The deployment to which the current task's requests and warnings belong.
    static var current: DeploymentRecorder? { EngineClient.record as? DeploymentRecorder }

    private enum Standing {
        case unsent
        case stored(DeploymentView)
        case ended(DeploymentView)
        /// The leader has the client's verdict. Later requests belong to no deployment.
        case handedOver(DeploymentView)
        /// The process is about to exit for a signal.
        case interrupted
    }

    private struct State {
        var draft: StoredDeployment
        var wantsTurn = false
        /// The cluster has granted the turn, and no report has released it since.
        var holdsTurn = false
        var standing = Standing.unsent
        var start: ContinuousClock.Instant?
        /// Whether another deployment may have had the turn since this one last took it.
        var hasYielded = false
        var secrets: [String] = []
        /// See ``DeploymentReport/ContinuesFrom``.
        var continuedRevision: UInt64?
        /// How many events of its plan the draft has.
        var events = 0
        /// Reports are sent one after the other.
        var lastReport: Task<Void, any Error>?
        var renewals: Task<Void, Never>?

        var elapsed: Duration { start.map { ContinuousClock.now - $0 } ?? .zero }

        mutating func loseTurn() { (hasYielded, holdsTurn) = (hasYielded || holdsTurn, false) }
    }

    private let engine: EngineClient
    private let state: Mutex<State>

    package init(_ engine: EngineClient, stack: String, rollsBack: Bool, id: DeploymentID? = nil) {
        self.engine = engine
        var random = SystemRandomNumberGenerator()
        var draft = StoredDeployment(id: id ?? DeploymentID(using: &random), stack: stack, author: Author(name: ""))
        draft.rollsBack = rollsBack
        state = Mutex(State(draft: draft))
    }

    var id: String { state.withLock { $0.draft.id.description } }

    /// The cluster's last answer; nil before the first report.
    package var view: DeploymentView? {
        switch state.withLock({ $0.standing }) {
        case .stored(let view), .ended(let view), .handedOver(let view): view
        case .unsent, .interrupted: nil
        }
    }

    // MARK: Notes for the next report

    package func describe(commit: String, author: String, subject: String) {
        state.withLock {
            ($0.draft.author.commit, $0.draft.commitAuthor, $0.draft.commitSubject) = (commit, author, subject)
        }
    }

    /// - Parameter secrets: values that no text of the record may contain.
    func describe(timeout: Duration?, secrets: [String]) {
        state.withLock { ($0.draft.timeout, $0.secrets) = (timeout, secrets) }
    }

    func continueAttempt(from revision: UInt64?) { state.withLock { $0.continuedRevision = revision } }

    func plan(_ steps: [Step]) { state.withLock { $0.draft.steps += steps } }

    func enter(_ phase: StoredDeployment.Phase) { state.withLock { $0.draft.phase = phase } }

    /// Sets the state of a step, and adds the step if the plan lacks it.
    func mark(_ kind: Step.Kind, _ subject: String = "", _ new: Step.State) {
        state.withLock { state in
            let time = state.elapsed
            state.draft.mark(kind, subject, new, at: time)
        }
    }

    func note(_ event: DeploymentEvent) {
        state.withLock { state in
            state.draft.markSteps(for: event)
            state.events += 1
            if event.kind == .finished { state.draft.phase = .watching }
        }
    }

    /// The time since the deployment's creation.
    var elapsed: Duration { state.withLock { $0.elapsed } }

    /// The notes so far.
    var draftReport: DeploymentReport {
        state.withLock { state in
            state.draft.clip()
            return DeploymentReport(state.draft)
        }
    }

    /// - Parameter line: the client's own words, which quote no task's output.
    func log(_ line: String) { state.withLock { $0.draft.log.append(HiddenValues.masked(line)) } }

    package func warn(_ text: String) {
        state.withLock { state in
            let text = Self.masked(text, state.secrets)
            if !state.draft.warnings.contains(text) { state.draft.warnings.append(text) }
        }
    }

    private static func masked(_ text: String, _ secrets: [String]) -> String {
        ClearText.masking(secrets, in: HiddenValues.masked(text))
    }

    // MARK: The turn

    /// Waits until the deployment may write.
    ///
    /// - Returns: whether another deployment may have written since this one last had the turn.
    /// - Throws: ``CommandFailure`` if a living deployment still has the turn after the timeout.
    @discardableResult
    func takeTurn(_ wait: Waiting) async throws -> Bool {
        let (limit, start) = (wait.limit, ContinuousClock.now)
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        defer { printer.end() }
        var first: DeploymentView.Holder?
        state.withLock { $0.wantsTurn = true }
        while !state.withLock({ $0.holdsTurn }) {
            let view: DeploymentView = try await report()
            if view.hasTurn { break }
            if let ahead = view.Ahead {
                printer.show(ahead.progress(ofStack: view.Stack), problems: [])
                first = first ?? ahead
            }
            // The turn of a killed client lapses soon, which a short timeout has to outlast.
            let grace = view.Ahead == first ? DeploymentLimits.turnTimeout * 2 : .zero
            if let limit, let ahead = view.Ahead, ContinuousClock.now - start >= max(limit, grace) {
                releaseTurn()
                throw ahead.failure(ofStack: view.Stack, after: limit)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
        }
        return state.withLock { exchange(&$0.hasYielded, with: false) }
    }

    /// Takes effect with the next report, so a short wait costs no request.
    func releaseTurn() { state.withLock { $0.wantsTurn = false } }

    // MARK: Reports

    /// Stores the record with all notes so far.
    ///
    /// - Throws: ``DeploymentEnded``, or the failure of the request.
    @discardableResult
    func report() async throws -> DeploymentView {
        try await deliver()
        _ = try await header()
        guard let view else { throw CancellationError() }
        return view
    }

    private func deliver() async throws {
        guard let restart = engine.restart else { return try await enqueueReport() }
        // A report can be repeated, like a read.
        try await restart.outlast(isRead: true) { try await enqueueReport() }
    }

    /// The header for a request of this deployment. Never returns once a signal is ending the process.
    ///
    /// - Throws: ``DeploymentEnded``
    package func header() async throws -> (String, String)? {
        while true {
            switch state.withLock({ $0.standing }) {
            case .unsent, .handedOver: return nil
            case .stored(let view): return (DeploymentReport.header, view.ID)
            case .ended(let view): throw DeploymentEnded(view: view)
            case .interrupted: try await Task.sleep(for: DeploymentLimits.renewalInterval)
            }
        }
    }

    private func enqueueReport() async throws {
        let task = state.withLock { state in
            let previous = state.lastReport
            let task = Task {
                _ = await previous?.result
                _ = try await EngineClient.$record.withValue(nil) { try await self.send() }
            }
            state.lastReport = task
            return task
        }
        try await task.value
    }

    @discardableResult
    private func send() async throws -> DeploymentView? {
        let next = state.withLock { state -> (stack: String, report: DeploymentReport)? in
            switch state.standing {
            case .ended: return nil
            case .unsent, .stored, .handedOver: break
            case .interrupted:
                (state.draft.phase, state.draft.cause) = (.failed, Cause(DeploymentCause.cancelled))
                state.draft.message = "its client was interrupted"
            }
            state.start = state.start ?? .now
            state.draft.renewals += 1
            state.draft.turn = state.wantsTurn ? .queued : .released
            if !state.wantsTurn { state.loseTurn() }
            state.draft.clip()
            var report = DeploymentReport(state.draft)
            report.SeenEvents = state.events
            report.ContinuesFrom = state.continuedRevision
            return (state.draft.stack, report)
        }
        guard let sent = next else { return nil }
        let response = try await engine.answer(
            "POST", ["stacks", sent.stack, "deployments"], headers: [("Content-Type", "application/json")],
            body: .bytes(ByteBuffer(bytes: try DockerJSON.encode(sent.report))),
            within: CommandLimits.reportSeconds)
        let view = try await engine.decoded(response, as: DeploymentView.self)
        note(view)
        return view
    }

    func note(_ view: DeploymentView) {
        state.withLock { state in
            if case .interrupted = state.standing { return }
            if case .handedOver = state.standing { return }
            // A client that returns goes on with a deployment that the leader has ended without it.
            let mayGoOn = view.client == .silent && view.cause != .superseded
            let isOver = view.isFinished && !mayGoOn || view.client == .detached
            state.standing = isOver ? .ended(view) : .stored(view)
            if view.hasTurn { state.holdsTurn = true } else { state.loseTurn() }
            guard state.renewals == nil, !isOver else { return }
            state.renewals = Task {
                while (try? await Task.sleep(for: DeploymentLimits.renewalInterval)) != nil {
                    // The deployment's own requests report a daemon that is away.
                    try? await self.enqueueReport()
                }
            }
        }
    }

    // MARK: The end

    func note(_ failure: CommandFailure) {
        state.withLock { state in
            state.draft.cause = Cause(failure.deploymentCause)
            state.draft.message = Self.masked(failure.wholeMessage, state.secrets)
        }
    }

    /// Stops the leader's execution of the plan. The view then has its last events.
    func stop(after failure: CommandFailure) async throws {
        note(failure)
        try await report()
    }

    /// Notes why the deployment is to be rolled back.
    func beginRollback(after failure: CommandFailure) {
        for step in state.withLock({ $0.draft.steps }) where step.state == .running {
            mark(step.kind, step.subject, .failed)
        }
        enter(.rollingBack)
        note(failure)
        mark(.rollback, "", .running)
    }

    /// Leaves the ending to the leader, with the verdict that the notes have. A rollback keeps its turn.
    func handOver() async throws -> DeploymentView {
        state.withLock { $0.draft.client = .detached }
        try await deliver()
        stopRenewals()
        return try state.withLock { state in
            switch state.standing {
            case .stored(let view), .ended(let view), .handedOver(let view):
                state.standing = .handedOver(view)
                return view
            case .unsent, .interrupted: throw CancellationError()
            }
        }
    }

    func noteRolledBack() { state.withLock { $0.draft.isRolledBack = true } }

    /// Stores the outcome. If that fails, the leader ends the deployment.
    ///
    /// - Parameter detaches: whether the leader watches the services.
    package func end(_ outcome: DeploymentOutcome, detaches: Bool = false) async {
        let failure = outcome.failure
        let isRollbackDue = if case .rollbackDue = outcome { true } else { false }
        _ = try? await header()
        stopRenewals()
        // The daemon is out of reach, or has not even taken the first report.
        if failure?.disconnection != nil || failure?.isLeftToLeader == true { return }
        if view == nil && state.withLock({ $0.start != nil }) { return }
        if case .handedOver = state.withLock({ $0.standing }) {
            if failure == nil { await reportLateWarnings() }
            return
        }
        state.withLock { state in
            state.wantsTurn = false
            if detaches || isRollbackDue && state.draft.phase == .rollingBack { state.draft.client = .detached }
            if state.draft.client == .detached { return }
            state.draft.phase = failure == nil ? .succeeded : .failed
            state.draft.cause = failure.map { Cause($0.deploymentCause) }
            state.draft.message = Self.masked(failure?.wholeMessage ?? "", state.secrets)
        }
        do { try await enqueueReport() } catch {
            if failure == nil { engine.output.warning("the deployment's outcome is not recorded yet: \(error)") }
        }
    }

    /// Adds the warnings about routes and backups, which follow the leader's ending. They are printed in any case.
    private func reportLateWarnings() async {
        guard state.withLock({ !$0.draft.warnings.isEmpty }) else { return }
        enter(.succeeded)
        try? await enqueueReport()
    }

    private func stopRenewals() { state.withLock { $0.renewals }?.cancel() }

    /// Stops all further requests, and ends the deployment as cancelled, so that the leader does and undoes nothing more.
    ///
    /// - Returns: the cluster's answer.
    package func interrupt() async -> DeploymentView? {
        let wasSent = state.withLock { state in
            defer { state.standing = .interrupted }
            switch state.standing {
            case .unsent: return state.start != nil
            case .stored: return true
            case .ended, .handedOver, .interrupted: return false
            }
        }
        stopRenewals()
        guard wasSent else { return nil }
        do { return try await EngineClient.$record.withValue(nil) { try await send() } } catch {
            engine.output.error("WARNING: the cluster does not know that the deployment was interrupted: \(error)")
            return nil
        }
    }
}

extension CommandFailure {
    /// Any error that ends a deployment.
    package init(ofDeployment error: any Error) {
        self =
            error as? CommandFailure ?? (error as? DeploymentEnded)?.failure ?? CommandFailure(ofConnection: error)
            ?? CommandFailure("\(error)")
    }

    package var deploymentCause: DeploymentCause {
        if isOvertaken { return .superseded }
        return status == .timedOut ? .timedOut : status == .notReached ? .tasksFailed : .refused
    }
}

extension DeploymentView.Holder {
    func progress(ofStack stack: String) -> String {
        Hook.map(ConcurrentHook.progress(of:)) ?? "Waiting for deployment \(ID) of stack \(stack), by \(Author)"
    }

    func failure(ofStack stack: String, after limit: Duration) -> CommandFailure {
        if let service = Hook {
            return CommandFailure(ConcurrentHook.failure(of: service, inStack: stack, after: limit), status: .timedOut)
        }
        return CommandFailure(
            "deployment \(ID) of stack \(stack), by \(Author), still has the turn after \(Humanize.seconds(limit)): deploy "
                + "again once it has ended. `swarmctl stack status \(stack)` shows it, and `swarmctl stack cancel` ends it",
            status: .timedOut)
    }
}
