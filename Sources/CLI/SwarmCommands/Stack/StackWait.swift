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
    var scope = DeploymentScope()

    func run() async throws {
        var own = self
        try await own.watch()
    }

    /// - Throws: ``CommandFailure`` naming every service that failed, that was not done in time, or that another command has changed.
    mutating func watch() async throws {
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
            let look = try await StackSnapshot(at: stack, engine)
            let present = Set(look.services.map(\.ID))
            if !present.isSuperset(of: requested.keys) || !ReplacedSpecs(among: look.services, requested).isEmpty {
                printer.end()
                let networks = try await engine.networkNames()
                try scope.absorb(look.services, into: &requested, networks: networks)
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
            let (open, neighbours) = (progress.services.filter { !$0.isDone }, scope.neighbours)
            // A service that was failing before does not cut short the time of those that the deployment changed.
            let own = open.filter { !neighbours.contains($0.name) }
            let hasFailed = (own.isEmpty ? open : own).contains { $0.progress.verdict != .working }
            failedSince = hasFailed ? failedSince ?? clock.now : nil
            // The other services may wait for the failed one, and never converge.
            if let failedSince,
                !progress.isWorking || clock.now - failedSince >= .seconds(CommandLimits.othersAfterFailureSeconds)
            {
                printer.end()
                let working = progress.services.filter { $0.progress.verdict == .working }.map(\.name)
                let rest = working.isEmpty ? [] : ["not complete yet: " + working.joined(separator: ", ")]
                let failure = await engine.explained(
                    CommandFailure((progress.failures + rest).joined(separator: "; "), status: .notReached),
                    by: look.culprits(among: progress.open, requested))
                throw scope.error(for: failure, open: open.map(\.name))
            }
            let judged = (own.isEmpty ? open : own).map(\.id)
            var lack = binds.failure(in: look, among: judged)
            if lack == nil {
                lack = await data.failure(among: look.tasks.filter { judged.contains($0.ServiceID ?? "") }, engine)
            }
            if let lack {
                printer.end()
                throw scope.error(for: lack, open: open.map(\.name))
            }
            if progress.isConverged {
                let first = since ?? clock.now
                since = first
                if clock.now - first >= .milliseconds(CommandLimits.settleMilliseconds) {
                    printer.end()
                    if let failure = scope.overtaken { throw failure }
                    for service in progress.services {
                        if let warning = service.progress.maintenanceWarning { Console.warning(warning) }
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
                let explained = await engine.explained(failure, by: look.culprits(among: progress.open, requested))
                throw scope.error(for: explained, open: open.map(\.name))
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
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
        Console.line(summary)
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
