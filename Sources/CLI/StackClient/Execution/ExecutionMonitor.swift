package import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SettingParsers
package import SwarmClient

/// Prints the events and the waits of an execution, and explains its failure.
struct ExecutionMonitor {
    private let plan: StackPlan
    private let policy: DeploymentPolicy
    private let engine: EngineClient
    private let reporter: DeploymentReporter
    var printer: ProgressPrinter
    private var warnings = ServiceWarnings()
    private(set) var data: DataWait
    private(set) var mistakes: MistakeNotices
    private(set) var binds: MissingBindWatch

    init(
        _ plan: StackPlan, _ policy: DeploymentPolicy, binds: MissingBindWatch, _ engine: EngineClient,
        _ reporter: DeploymentReporter
    ) {
        (self.plan, self.policy, self.binds, self.engine, self.reporter) = (plan, policy, binds, engine, reporter)
        printer = ProgressPrinter(isQuiet: policy.wait.quiet, to: engine.output)
        data = DataWait(isUndone: policy.onFailure == .rollback)
        mistakes = MistakeNotices(blamesSettings: policy.blamesSettings, repeatsLines: policy.origin != .user)
    }

    func end() {
        printer.end()
        warnings.grouped.forEach(engine.output.warning)
    }

    /// Notes the event, and carries out `--new-volumes` for a service that it has deployed.
    ///
    /// - Throws: ``CommandFailure`` for the event of a failure.
    mutating func take(_ event: DeploymentEvent, _ run: inout Execution) async throws {
        printer.end()
        if event.kind.isFailure { throw await explanation(of: event, &run) }
        note(event, &run)
        guard policy.overrides.newVolumes, [.written, .kept].contains(event.kind),
            run.step(event.subject)?.action != .remove
        else { return }
        for mount in try await engine.slotVolumes(of: [event.subject]) where mount.Renamed {
            try await engine.useVolume(mount.query + [("empty", "1")])
        }
    }

    mutating func note(_ event: DeploymentEvent, _ run: inout Execution) {
        let name = event.subject
        run.record(event)
        reporter.recorder.note(event)
        reporter.notes.take(event)
        var found = event.kind == .written ? run.warnings.removeValue(forKey: name) ?? [] : []
        found += event.virtualIPWarnings.map { DaemonWarning(.noVirtualIP, $0) }
        found = policy.wait.relevant(found).filter { $0.cause != .volumeRenamed || !policy.overrides.newVolumes }
        // The compose reader has named these, with their lines.
        let told: [String] = plan.service(named: name)?.spec.task.logDriver?.ignoredOptions.map(\.text) ?? []
        for warning in warnings.add(found, of: name) + event.warnings where !told.contains(warning) {
            engine.output.warning(warning)
        }
        event.lines.forEach(reporter.say)
    }

    /// Prints the progress.
    ///
    /// - Throws: ``CommandFailure`` if the awaited tasks need something that only the user can give them.
    mutating func show(_ reason: DeploymentMachine.Wait, _ run: inout Execution) async throws {
        defer { run.discardPolls() }
        switch reason {
        case .writer(let writer): printer.show(writer.progress, problems: [])
        case .hook(let name):
            guard let look = run.look, let job = look.services.first(where: { $0.Spec.Name == name }) else { return }
            let (tasks, current) = look.tasks(of: job)
            let progress = ServiceProgress(job, tasks: tasks, current: current, expectsRun: true)
            printer.show(
                "\(name): \(progress.summary)", problems: progress.problems, activity: progress.activities.first)
            guard var failure = await data.failure(among: tasks, engine) else { return }
            let service = job.Spec.Labels?[ServiceSpec.hookLabel] ?? name
            if !run.journal.scope.isOfCommit, policy.onFailure == nil {
                failure.isLeftToLeader = true
                failure.message +=
                    "\nThe managers then go on with the deployment: `swarmctl stack wait \(plan.name)` tells its "
                    + "outcome, and `swarmctl stack cancel \(plan.name)` ends it"
                throw failure
            }
            failure.message = "x-pre-deploy failed, so service \(service) was not changed: \(failure.message)"
            throw await endHook(job.ID, name, after: failure)
        case .dependencies(let lines, _):
            guard let look = run.look else { return }
            let requested = run.journal.requested
            let stack = StackProgress(look.facts(requested))
            let deployed = Set(run.machine.events.filter { [.kept, .written].contains($0.kind) }.map(\.subject))
            let left = run.machine.plan.services.filter { $0.action != .remove && !deployed.contains($0.name) }
            let names = Set(left.flatMap(\.dependencies).map(\.service))
            printer.show(
                stack.line(lines, of: plan.services.count),
                problems: stack.open.filter { names.contains($0.name) }.flatMap(\.progress.problems),
                activity: look.activity(stack), of: stack.open.map(\.facts))
            await mistakes.show(stack.open.map(\.facts), tasks: look.tasks, printer, engine)
            let awaited = look.services.filter { names.contains($0.Spec.Name ?? "") && requested[$0.ID] != nil }
            let lack = await data.failure(among: awaited.flatMap { look.tasks(of: $0).all }, engine)
            guard var failure = lack ?? binds.failure(in: look, among: awaited.map(\.ID)) else { return }
            failure.message += "\nThen deploy again, for " + left.map(\.name).joined(separator: ", ")
            throw failure
        }
    }

    /// The leader's text has no output of programs and no decrypted setting, so the client words the failure from its own
    /// poll if that shows it too, and adds the logs.
    private mutating func explanation(of event: DeploymentEvent, _ run: inout Execution) async -> CommandFailure {
        let cause = event.failureCause ?? .other
        var failure = CommandFailure(event.detail, status: cause.status)
        failure.isOvertaken = cause == .superseded
        let shown = mistakes.seenProblems(printer, engine)
        var omitted: Set<TaskProblem.Origin> = []
        do {
            if case .record(let own) = try await run.directive(at: event.time, shown: shown), own.kind == event.kind,
                own.subject == event.subject, own.cause == event.cause, event.kind != .failed
            {
                failure.message = own.detail
                if cause == .timedOut { omitted = shown }
            }
        } catch let other as CommandFailure where other.isOvertaken {
            // It names the fields that another command has changed.
            if cause == .superseded || event.kind == .dependencyFailed { failure = other }
        } catch {
            // The event's own text stands if the poll fails.
        }
        let look = run.look
        note(event, &run)
        guard let step = run.step(event.subject) else { return failure }
        if event.kind == .hookFailed, let id = event.service, let job = step.hook?.job {
            return await endHook(id.description, job.name, after: failure)
        }
        guard event.kind == .dependencyFailed, let look else { return failure }
        let requested = run.journal.requested
        let names = Set(step.dependencies.map(\.service))
        let open = StackProgress(look.facts(requested)).open.filter { names.contains($0.name) }
        failure.note(open.flatMap(\.progress.problems), shown: omitted)
        return await mistakes.explained(failure, by: look.culprits(among: open.map(\.facts.id), requested), engine)
    }

    /// Appends the log of a failed hook, and removes its job.
    private func endHook(_ id: String, _ name: String, after failure: CommandFailure) async -> CommandFailure {
        var failure = failure
        do {
            let lines = try await engine.lastLines(["services", id], CommandLimits.hookLines)
            if !lines.isEmpty { failure.message += "\nLast lines of its output:" + lines.map { "\n  " + $0 }.joined() }
        } catch { engine.output.warning("the log of x-pre-deploy cannot be read: \(error)") }
        await engine.removeHookJob(id, name)
        reporter.notes.run(nil)
        return failure
    }
}

extension DeploymentCause {
    package var status: CommandFailure.Status {
        self == .refused ? .refused : self == .timedOut ? .timedOut : .notReached
    }
}
