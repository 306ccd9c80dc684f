import Compose
import DockerSchema
import SwarmClient

/// Waits until all services of a stack have converged, polling them together.
struct StackWait {
    var engine: EngineClient
    var stack: String
    var options: WaitOptions
    /// Specs that the services are to have, by id.
    var requested: [String: RequestedSpec]
    /// Receives the progress, for the message on interruption.
    var notes: DeploymentNotes?
    /// The start of the command, for the reported duration. Nil uses the start of this wait.
    var beginning: ContinuousClock.Instant?
    /// By service ID.
    var watches: [String: FirstStartWatch] = [:]
    var crashes: CrashWatch?
    /// The start periods of the services whose new command has to listen, by ID. The managers do not know that the
    /// deployment is to be rolled back if it fails, so they accept a command that listens nowhere.
    var listenerTimeouts: [String: Duration] = [:]
    var binds = MissingBindWatch()

    /// - Throws: ``CommandFailure`` naming every service that failed, that was not done in time, or that another command has changed.
    func run() async throws {
        let clock = ContinuousClock()
        let start = clock.now
        let limit = try options.limit()
        var printer = ProgressPrinter(isQuiet: options.quiet)
        var since: ContinuousClock.Instant?
        var failedSince: ContinuousClock.Instant?
        var canaryTime = Duration.zero
        var (watches, crashes, binds) = (watches, crashes, binds)
        var data = DataWait()
        while true {
            let look = try await look()
            let replaced = ReplacedSpecs(among: look.services, requested)
            if !replaced.isEmpty {
                printer.end()
                throw replaced.failure(networks: try await engine.networkNames())
            }
            var progress = StackProgress(look, requested)
            progress.apply(&watches, to: look, at: clock.now, date: LocalTime.now)
            progress.requireListeners(within: listenerTimeouts, after: clock.now - start)
            progress.fail(crashes?.verdicts(of: progress.services, tasks: look.tasks, date: LocalTime.now) ?? [:])
            notes?.show(complete: progress.complete, open: progress.incomplete)
            if progress.isWorking {
                printer.show(
                    progress.line(progress.incomplete), problems: progress.problems, activity: progress.activity)
            }
            failedSince = progress.failures.isEmpty ? nil : failedSince ?? clock.now
            // The other services may wait for the failed one, and never converge.
            if let failedSince,
                !progress.isWorking || clock.now - failedSince >= .seconds(CommandLimits.othersAfterFailureSeconds)
            {
                printer.end()
                let working = progress.services.filter { $0.progress.verdict == .working }.map(\.name)
                let rest = working.isEmpty ? [] : ["not complete yet: " + working.joined(separator: ", ")]
                throw await engine.explained(
                    CommandFailure((progress.failures + rest).joined(separator: "; "), status: .notReached),
                    by: look.culprits(among: progress.open, requested))
            }
            if let failure = binds.failure(in: look, among: progress.open) {
                printer.end()
                throw failure
            }
            let open = Set(progress.open)
            if let failure = await data.failure(among: look.tasks.filter { open.contains($0.ServiceID ?? "") }, engine)
            {
                printer.end()
                throw failure
            }
            if progress.isConverged {
                let first = since ?? clock.now
                since = first
                if clock.now - first >= .milliseconds(CommandLimits.settleMilliseconds) {
                    printer.end()
                    for service in progress.services {
                        if let warning = service.progress.maintenanceWarning { Console.error("WARNING: \(warning)") }
                    }
                    if !options.quiet { try await report(progress, after: clock.now - (beginning ?? start)) }
                    return
                }
            } else {
                since = nil
            }
            canaryTime = progress.services.map(\.progress.canaryTime).reduce(canaryTime, max)
            let watchTime = progress.services.map(\.progress.watchTime).max() ?? .zero
            // A converged stack may finish settling after the timeout.
            if since == nil, let limit = limit.map({ $0 + canaryTime + watchTime }), clock.now - start >= limit {
                printer.end()
                let text =
                    [progress.incomplete.joined(separator: ", ")].filter { !$0.isEmpty } + progress.failures
                    + TaskProblems.grouped(progress.problems) + (progress.activity.map { [$0.line] } ?? [])
                let failure = CommandFailure(
                    "stack \(stack): not complete after \(Humanize.seconds(limit)): \(text.joined(separator: "; "))",
                    status: .timedOut)
                throw await engine.explained(failure, by: look.culprits(among: progress.open, requested))
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    private func look() async throws -> StackSnapshot {
        let look = try await StackSnapshot(at: stack, engine)
        let missing = requested.filter { id, _ in !look.services.contains { $0.ID == id } }
        guard missing.isEmpty else {
            let names = missing.map { $1.spec.Name ?? $0 }.sorted().joined(separator: ", ")
            var failure = CommandFailure("removed by another command meanwhile: \(names)", status: .notReached)
            failure.isOvertaken = true
            throw failure
        }
        return look
    }

    /// Prints where the tasks run, and which have completed.
    private func report(_ progress: StackProgress, after time: Duration) async throws {
        let names = try await engine.nodeNames(reporting: progress.services.flatMap(\.progress.running))
        let running = progress.services.reduce(0) { $0 + $1.progress.running.count }
        let completed = progress.services.reduce(0) { $0 + $1.progress.completed }
        var counts: [String] = []
        if running > 0 || completed == 0 { counts.append("\(running) \(running == 1 ? "task" : "tasks") running") }
        if completed > 0 { counts.append("\(completed) complete") }
        Console.line("\(stack): \(counts.joined(separator: ", ")) after \(Humanize.seconds(time))")
        let rows = progress.services.flatMap { service in
            service.progress.places(of: service.name, on: names)
                + (service.progress.end.map { [["  " + service.name, $0]] } ?? [])
        }
        for line in TextTable(rows: rows).lines(width: Console.width) { Console.line(line) }
        for service in progress.services {
            if let hint = service.progress.promotionHint(for: service.name) { Console.line(hint) }
        }
    }
}
