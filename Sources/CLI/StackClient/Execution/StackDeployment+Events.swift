package import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
package import SwarmClient

/// The client's side of a plan's execution, whoever executes it.
struct Execution {
    var machine: DeploymentMachine
    var printer: ProgressPrinter
    /// The last poll of the stack; nil if something has happened since.
    var look: StackSnapshot?
    /// The last poll of the former writers, likewise.
    var writer: OutgoingWriter??
    var data = DataWait()
    var isOfLeader = false
    var mistakes = MistakeNotices()
    /// The managers' warnings, by the name of a service that is yet to be written.
    var warnings: [String: [DaemonWarning]] = [:]
    /// The images that the hooks of the client's own execution ran with, by the names of their services.
    var images: [String: PinnedImage] = [:]

    func step(_ name: String) -> PlannedService? { machine.plan.services.first { $0.name == name } }

    mutating func forget() { (look, writer) = (nil, nil) }
}

/// Prints the events and the waits of an execution, and explains its failure.
extension StackDeployment {
    /// Plans the services, and has the leader execute the plan. If the cluster takes none, this client does.
    mutating func deployServices(pruning surplus: [Docker.Service], sharers: Set<String>) async throws {
        execution = try await executionPlan(pruning: surplus, sharers: sharers)
        try await noteUnchangedFailures()
        await warnOfVolumes(in: execution)
        var run = Execution(
            machine: DeploymentMachine(execution, stack: plan.name, timeout: wait.limit),
            printer: ProgressPrinter(isQuiet: wait.quiet, to: engine.output))
        defer {
            run.printer.end()
            for warning in serviceWarnings.grouped { engine.output.warning(warning) }
        }
        if try await !followLeader(&run) { try await executeHere(&run) }
    }

    /// - Throws: ``CommandFailure`` for the event of a failure.
    mutating func take(_ event: DeploymentEvent, _ run: inout Execution) async throws {
        run.printer.end()
        if event.kind.isFailure {
            let error = await explanation(of: event, &run)
            throw await keepingSlowDependencies(after: event, error)
        }
        note(event, &run)
        if [.written, .kept].contains(event.kind), run.step(event.subject)?.action != .remove {
            try await startEmpty(event.subject)
        }
    }

    mutating func note(_ event: DeploymentEvent, _ run: inout Execution) {
        let name = event.subject
        run.machine.record(event)
        run.forget()
        recorder.note(event)
        notes.take(event)
        var warnings = event.kind == .written ? run.warnings.removeValue(forKey: name) ?? [] : []
        warnings += event.virtualIPWarnings.map { DaemonWarning(.noVirtualIP, $0) }
        warnings = wait.relevant(warnings).filter { $0.cause != .volumeRenamed || !policy.overrides.newVolumes }
        // The compose reader has named these, with their lines.
        let told: [String] = servicePlan(name)?.spec.task.logDriver?.ignoredOptions.map(\.text) ?? []
        for warning in serviceWarnings.add(warnings, of: name) + event.warnings where !told.contains(warning) {
            engine.output.warning(warning)
        }
        for line in event.lines { say(line) }
        guard let step = run.step(name) else { return }
        if event.kind == .removed { objects.services.removeAll { $0.Spec.Name == name } }
        guard [.written, .kept].contains(event.kind), step.action != .remove else { return }
        if event.kind == .written, step.action != .revive { scope.changed.insert(name) }
        guard let id = event.service?.description ?? existing(name)?.ID else { return }
        if event.kind == .written, step.action == .create {
            made.append(StackObjects.Unused(kind: "services", id: id, name: name))
        }
        // The client's own writes have noted their specs.
        guard requested[id] == nil else { return }
        let version = Docker.ObjectVersion(Index: event.earliestVersion)
        if let spec = step.spec, event.service != nil {
            let sent = run.machine.isPlain(name) ? spec.withoutStaticAddresses : spec
            requested[id] = RequestedSpec(Docker.ServiceSpec(sent), version: version)
        } else if let known = existing(name) {
            requested[known.ID] =
                step.action == .revive ? RequestedSpec(known.Spec, version: version) : RequestedSpec(known)
        }
    }

    // MARK: Observing

    /// Asks the machine, and polls what it needs for its answer.
    ///
    /// - Throws: ``CommandFailure`` if another command has changed a service that was deployed before.
    mutating func directive(
        _ run: inout Execution, at now: Duration,
        standing: @escaping (PlannedService, Bool) -> Observation.Standing = { _, _ in .due(isAsleep: false) }
    ) async throws -> DeploymentMachine.Directive {
        while true {
            var seen = Observation(now: now, standing: standing)
            seen.date = LocalTime.now
            seen.image = { [self] in existing($0)?.Spec.TaskTemplate?.ContainerSpec?.Image }
            if let look = run.look { seen.facts = { [requested] in look.facts(ofService: $0, requested) } }
            if let writer = run.writer { seen.formerWriter = { writer } }
            switch run.machine.next(seen) {
            case .observeWriters:
                let sharers = Set(execution.sharers.map(\.description))
                run.writer = .some(try await succession.formerWriter(engine, except: sharers))
            case .observeTasks:
                let look = try await StackSnapshot(at: plan.name, engine)
                look.confirm(&requested)
                run.look = look
                // A hook runs to its end.
                if run.machine.events.last?.kind != .hookStarted { try await absorbOtherChanges(in: look) }
            case let directive: return directive
            }
        }
    }

    private mutating func absorbOtherChanges(in look: StackSnapshot) async throws {
        guard !ReplacedSpecs(among: look.services, requested).isEmpty else { return }
        let networks = try await engine.networkNames()
        try scope.absorb(look.services, into: &requested, networks: networks)
        if scope.isReplaced, let failure = scope.overtaken { throw failure }
    }

    /// Prints the progress.
    ///
    /// - Throws: ``CommandFailure`` if the awaited tasks need something that only the user can give them.
    mutating func show(_ reason: DeploymentMachine.Wait, _ run: inout Execution) async throws {
        defer { run.forget() }
        switch reason {
        case .writer(let writer): run.printer.show(writer.progress, problems: [])
        case .hook(let name):
            guard let look = run.look, let job = look.services.first(where: { $0.Spec.Name == name }) else { return }
            let (tasks, current) = look.tasks(of: job)
            let progress = ServiceProgress(job, tasks: tasks, current: current, expectsRun: true)
            run.printer.show(
                "\(name): \(progress.summary)", problems: progress.problems, activity: progress.activities.first)
            guard var failure = await run.data.failure(among: tasks, engine) else { return }
            let service = job.Spec.Labels?[ServiceSpec.hookLabel] ?? name
            if run.isOfLeader, !scope.isOfCommit, policy.onFailure == nil {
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
            let stack = StackProgress(look.facts(requested))
            run.printer.show(stack.line(lines, of: plan.services.count), problems: [], activity: look.activity(stack))
            let printer = run.printer
            await run.mistakes.show(stack.open.map(\.facts), tasks: look.tasks, printer, engine)
            let deployed = Set(run.machine.events.filter { [.kept, .written].contains($0.kind) }.map(\.subject))
            let left = execution.services.filter { $0.action != .remove && !deployed.contains($0.name) }
            let names = Set(left.flatMap(\.dependencies).map(\.service))
            let awaited = look.services.filter { names.contains($0.Spec.Name ?? "") && requested[$0.ID] != nil }
            let lack = await run.data.failure(among: awaited.flatMap { look.tasks(of: $0).all }, engine)
            guard var failure = lack ?? binds.failure(in: look, among: awaited.map(\.ID)) else { return }
            failure.message += "\nThen deploy again, for " + left.map(\.name).joined(separator: ", ")
            throw failure
        }
    }

    // MARK: Failures

    /// The leader's text has no output of programs and no decrypted setting, so the client words the failure from its own
    /// poll if that shows it too, and adds the logs.
    private mutating func explanation(of event: DeploymentEvent, _ run: inout Execution) async -> any Error {
        let cause = event.failureCause ?? .other
        var failure = CommandFailure(event.detail, status: cause.status)
        failure.isOvertaken = cause == .superseded
        do {
            if case .record(let own) = try await directive(&run, at: event.time), own.kind == event.kind,
                own.subject == event.subject, own.cause == event.cause, event.kind != .failed
            {
                failure.message = own.detail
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
        let names = Set(step.dependencies.map(\.service))
        let open = StackProgress(look.facts(requested)).open.filter { names.contains($0.name) }.map(\.facts.id)
        return await engine.explained(failure, by: look.culprits(among: open, requested))
    }

    /// Appends the log of a failed hook, and removes its job.
    private func endHook(_ id: String, _ name: String, after failure: CommandFailure) async -> CommandFailure {
        var failure = failure
        do {
            let lines = try await engine.lastLines(["services", id], CommandLimits.hookLines)
            if !lines.isEmpty { failure.message += "\nLast lines of its output:" + lines.map { "\n  " + $0 }.joined() }
        } catch { engine.output.warning("the log of x-pre-deploy cannot be read: \(error)") }
        await removeJob(id, name)
        notes.run(nil)
        return failure
    }

    // MARK: The watch

    /// Waits until the services have converged.
    mutating func watch(since beginning: ContinuousClock.Instant) async throws {
        if scope.isOfCommit {
            for name in scope.neighbours.intersection(plan.services.map(\.spec.name)).sorted() {
                engine.output.warning("service \(name) did not work before this commit, which does not change it")
                requested = requested.filter { $0.value.spec.Name != name }
            }
        }
        var stackWait = StackWait(
            engine: engine, stack: plan.name, options: wait, requested: requested, notes: notes, beginning: beginning,
            plan: execution, binds: binds, scope: scope)
        let own = Set(plan.networks.filter { if case .created = $0 { true } else { false } }.map(\.name))
        let guests = plan.services.filter { !own.isSuperset(of: $0.networks.map(\.network)) }
        stackWait.guests = Set(guests.map(\.spec.name))
        if !scope.isOfCommit { stackWait.detachOptions = undoes ? "--detach --on-failure keep" : "--detach" }
        defer { (requested, scope) = (stackWait.requested, stackWait.scope) }
        try await stackWait.watch()
    }
}

extension DeploymentCause {
    package var status: CommandFailure.Status {
        self == .refused ? .refused : self == .timedOut ? .timedOut : .notReached
    }
}
