import ClusterModel
import Deploying
import DockerSchema
package import SwarmClient

/// The client's shell of the ``StackWatch``: polls the services of a stack until they have converged.
struct StackWait {
    var engine: EngineClient
    var stack: String
    var options: Waiting
    /// Specs that the services are to have, by id.
    var requested: [String: RequestedSpec]
    /// Receives the progress, for the message on interruption.
    var notes: DeploymentNotes?
    /// The start of the command, for the reported duration. Nil uses the start of this wait.
    var beginning: ContinuousClock.Instant?
    /// The plan that has written the services; empty after a rollback.
    var plan = DeploymentPlan()
    var binds = MissingBindWatch()
    var scope = DeploymentScope()
    /// The names of the services in networks that are not the stack's.
    var guests: Set<String> = []
    /// The options that deploy a crashing program without a failure; nil if the user cannot give any.
    var detachOptions: String?
    var data = DataWait()
    var mistakes = MistakeNotices()
    var rollsBack = false
    /// See ``StackWatch/watchesRollbacks``.
    var watchesRollbacks = false
    /// False after a failure, which a list of running tasks would seem to contradict.
    var listsTasks = true

    func run() async throws {
        var own = self
        try await own.watch()
    }

    /// - Throws: ``CommandFailure`` naming every service that failed, that was not done in time, or that another command has changed.
    mutating func watch() async throws {
        let start = ContinuousClock.now
        var watch = StackWatch(stack: stack, timeout: options.limit, plan: plan, guests: guests)
        watch.excuse(scope.excused)
        watch.watchesRollbacks = watchesRollbacks
        var printer = ProgressPrinter(isQuiet: options.quiet, to: engine.output)
        defer { printer.end() }
        var unanswered = UnansweredStarts()
        while true {
            let look = try await StackSnapshot(at: stack, engine, rollsBack: rollsBack)
            look.confirm(&requested)
            mistakes.warnOfKills(among: look.tasks, printer, engine)
            unanswered.note(look.tasks, at: .now - start)
            let present = Set(look.services.map(\.ID))
            if !present.isSuperset(of: requested.keys) || !ReplacedSpecs(among: look.services, requested).isEmpty {
                let networks = try await engine.networkNames()
                try scope.absorb(look.services, into: &requested, networks: networks)
            }
            let neighbours = scope.neighbours
            watch.seenProblems = mistakes.seenProblems(printer, engine)
            let (progress, verdict) = watch.judge(
                look.facts(requested), neighbours: neighbours, at: .now - start, date: LocalTime.now)
            notes?.show(complete: progress.complete, open: progress.incomplete)
            if progress.isWorking, verdict == .waiting {
                // The error will state the problems of the services that have failed.
                let problems = progress.working.flatMap(\.progress.problems)
                printer.show(
                    progress.line(progress.incomplete), problems: problems, activity: look.activity(progress),
                    of: progress.open.map(\.facts))
            }
            if case .failed(let text) = verdict {
                throw await error(for: CommandFailure(text, status: .notReached), progress, look, watch)
            }
            let (open, own) = (progress.open, progress.open.filter { !neighbours.contains($0.name) })
            let judged = (own.isEmpty ? open : own).map(\.facts.id)
            var lack = binds.failure(in: look, among: judged)
            if lack == nil {
                lack = await data.failure(among: look.tasks.filter { judged.contains($0.ServiceID ?? "") }, engine)
            }
            if let lack { throw scope.error(for: lack, open: open.map(\.name)) }
            if case .timedOut(let text) = verdict {
                throw await error(for: CommandFailure(text, status: .timedOut), progress, look, watch)
            }
            if verdict == .converged {
                printer.end()
                if let failure = scope.overtaken { throw failure }
                let findings = mistakes.findings(
                    of: progress.services.flatMap(\.progress.running), among: look.tasks, services: look.services)
                for warning in progress.services.compactMap(\.progress.portWarning) + findings {
                    engine.output.warning(warning)
                }
                if !options.quiet, listsTasks { try await report(progress, after: .now - (beginning ?? start)) }
                unanswered.warnings(about: look.services, tasks: look.tasks).forEach(engine.output.warning)
                return
            }
            await mistakes.show(open.map(\.facts), tasks: look.tasks, printer, engine)
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    private func error(
        for failure: CommandFailure, _ progress: StackProgress, _ look: StackSnapshot, _ watch: StackWatch
    ) async -> any Error {
        let culprits = look.culprits(among: progress.open.map(\.facts.id), requested)
        var failure = await mistakes.explained(failure, by: culprits, engine)
        failure.note(progress.obstacles, shown: watch.seenProblems)
        for service in look.services {
            guard let facts = progress.open.first(where: { $0.facts.id == service.ID })?.facts else { continue }
            if let remedy = await engine.remedy(forConstraintsOf: service.Spec, facts) {
                failure.message += "\n" + remedy
            }
        }
        if let detachOptions, progress.open.contains(where: \.facts.crashesInFirstVersion) {
            failure.message +=
                "\nIf it needs a later step, such as creating its schema, use x-pre-deploy or deploy with \(detachOptions)."
        }
        return scope.error(for: failure, open: progress.open.map(\.name))
    }

    /// Prints where the tasks run, and which have completed.
    private func report(_ progress: StackProgress, after time: Duration) async throws {
        let names = try await engine.nodeNames(reporting: progress.services.flatMap(\.progress.running))
        let running = progress.services.reduce(0) { $0 + $1.progress.running.count }
        let completed = progress.services.reduce(0) { $0 + $1.progress.completed }
        var counts: [String] = []
        if running > 0 || completed == 0 { counts.append("\(running) \(running == 1 ? "task" : "tasks") running") }
        if completed > 0 { counts.append("\(completed) complete") }
        let summary = "\(stack): \(counts.joined(separator: ", ")) after \(Humanize.seconds(time))"
        DeploymentRecorder.current?.log(summary)
        engine.output.line(summary)
        let rows = progress.services.flatMap { service in
            service.progress.places(of: service.name, on: names)
                + (service.progress.end.map { [["  " + service.name, $0]] } ?? [])
        }
        for line in TextTable(rows: rows).lines(width: engine.output.width) { engine.output.line(line) }
        if progress.services.contains(where: \.facts.isStopped) {
            engine.output.warning(Docker.Service.note(onStopped: stack))
        }
        for service in progress.services {
            if let hint = service.progress.promotionHint(for: service.name) { engine.output.line(hint) }
        }
    }
}

extension EngineClient {
    /// Waits until the stack's services have converged to their present specs.
    package func awaitStack(_ name: String, _ wait: Waiting) async throws {
        let requested = try await StackSnapshot(at: name, self).requested
        try await StackWait(engine: self, stack: name, options: wait, requested: requested, watchesRollbacks: true)
            .run()
    }
}

extension ServiceFacts {
    /// Whether a service that was never updated exits with an error, and is started again.
    fileprivate var crashesInFirstVersion: Bool {
        if case .job = mode { return false }
        return update == nil && restart.condition != .none
            && tasks.contains { $0.cause?.kind(TaskCause.self) == .nonZeroExit }
    }
}
