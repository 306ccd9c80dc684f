import ArgumentParser
import ClusterModel
import CommandSupport
import Deploying
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

/// Waits until a service has converged.
struct ServiceWait {
    var engine: EngineClient
    var options: WaitOptions
    /// The spec that the command set; nil when waiting for a job's run.
    var requested: RequestedSpec?
    var expectsRun = false
    /// Receives the progress, for the message on interruption.
    var notes: ServiceNotes?
    /// Whether the tasks must also be stable; see ``Settling``.
    var settles = true
    /// Whether the command only scales, and also waits for surplus tasks to stop.
    var waitsForEnds = false
    /// Whether a command without a former spec in `requested` leaves the number of replicas as it is.
    var keepsReplicas = false
    /// For a new service: how long its tasks are watched for failures.
    var monitor: Duration?
    /// Whether a failure shows the log of the task that caused it.
    var showsLog = true
    /// The only slot that is waited for, and the node on which it must run; nil for all.
    var slot: Docker.SlotVolume?

    private struct Poll {
        var service: Docker.Service
        var tasks: [Docker.Task]
        var current: Set<String>
        var progress: ServiceProgress
    }

    /// - Returns: the progress at the last poll.
    /// - Throws: ``CommandFailure`` with the tasks' errors on failure or timeout.
    @discardableResult
    func run(_ service: String) async throws -> ServiceProgress {
        let clock = ContinuousClock()
        let start = clock.now
        let limit = try options.limit()
        var printer = ProgressPrinter(isQuiet: options.quiet)
        defer { printer.end() }
        var since: Duration?
        var settling = Settling()
        var requested = requested
        var canaryTime = Duration.zero
        var data = DataWait()
        var command = notes == nil ? nil : NewCommandWatch(timeout: limit)
        var mistakes = MistakeNotices()
        var watch = monitor.map { FirstStartWatch(monitor: $0, timeout: limit, isNew: true) }
        while true {
            let poll = try await look(at: service, &requested)
            let name = poll.service.Spec.Name ?? service
            var progress = poll.progress
            mistakes.warnOfKills(among: poll.tasks, printer, engine)
            let awaited = poll.tasks.filter { slot?.isOfSlot(of: $0) ?? true }
            if slot != nil, case let wanted = awaited.filter(\.isWanted), !wanted.isEmpty {
                // An earlier update's failure, and other slots, are not this command's.
                var alone = poll.service
                alone.UpdateStatus = nil
                alone.Spec.Mode?.Replicated?.Replicas = 1
                progress = ServiceProgress(alone, tasks: awaited, current: poll.current.union(wanted.map(\.ID)))
                if progress.state.running.contains(where: { $0.node != slot?.NodeID }) { progress.verdict = .working }
            }
            let facts = progress.facts
            settling.note([facts], at: clock.now - start, date: LocalTime.now)
            if watch == nil, notes != nil { watch = FirstStartWatch(afterRollbackOf: facts, timeout: limit) }
            watch?.judge(&progress.state, of: facts, at: clock.now - start, date: LocalTime.now)
            command?.judge(&progress.state, of: facts, at: clock.now - start, date: LocalTime.now)
            notes?.reach(.made(progress: progress.summary, caution: poll.service.rollbackCaution))
            // The error of a failure states its problem.
            let problems = if case .failed = progress.verdict { [TaskProblem]() } else { progress.problems }
            printer.show(
                "\(name): \(progress.summary)", problems: problems, activity: progress.activities.first,
                of: showsLog ? [facts] : [])
            switch progress.verdict {
            case .failed(let reason):
                printer.end()
                throw await explained(
                    CommandFailure("\(name): \(reason)", status: .notReached), by: poll, requested, mistakes)
            case .converged:
                let first: Duration = since ?? clock.now - start
                since = first
                if progress.state.isJob || !settles || settling.isOver(convergedSince: first, at: clock.now - start) {
                    printer.end()
                    if let warning = progress.warning { Console.warning("\(name): \(warning)") }
                    if let warning = progress.state.portWarning { Console.warning(warning) }
                    for text in mistakes.findings(
                        of: progress.state.running, among: poll.tasks, services: [poll.service])
                    {
                        Console.warning(text)
                    }
                    if !options.quiet { try await report(name, progress, after: clock.now - start) }
                    return progress
                }
            case .working:
                since = nil
                if showsLog { await mistakes.show([facts], tasks: poll.tasks, printer, engine) }
                if let failure = await data.failure(among: awaited, engine) { throw failure }
            }
            canaryTime = max(canaryTime, progress.state.canaryTime)
            // A converged service may finish settling after the timeout.
            if since == nil, let limit = limit.map({ $0 + canaryTime + progress.state.watchTime }),
                clock.now - start >= limit
            {
                printer.end()
                let text = progress.state.overdue(facts, after: limit, seen: mistakes.seenProblems(printer, engine))
                throw await explained(CommandFailure(text, status: .timedOut), by: poll, requested, mistakes)
            }
            try await Task.sleep(for: CommandLimits.pollInterval(after: clock.now - start))
        }
    }

    /// Waits for the service, or with `--detach` only prints its name.
    func run(_ service: Docker.Service, named name: String) async throws {
        if options.detach { Console.line(name) } else { try await run(service.ID) }
    }

    private func explained(
        _ failure: CommandFailure, by poll: Poll, _ requested: RequestedSpec?, _ mistakes: MistakeNotices
    ) async -> CommandFailure {
        var failure = failure
        let version = requested?.version ?? poll.service.Version.Index
        if showsLog, let culprit = Culprit(of: poll.service, tasks: poll.tasks, current: poll.current, since: version) {
            failure = await mistakes.explained(failure, by: [culprit], engine)
        }
        if let remedy = await engine.remedy(forConstraintsOf: poll.service.Spec, poll.progress.facts) {
            failure.message += "\n" + remedy
        }
        // Only commands that replace a version have notes.
        guard notes != nil else { return failure }
        return await engine.withWayBack(failure, ofService: poll.service.ID, requested)
    }

    /// - Throws: ``CommandFailure`` where another command has changed what this one asked for.
    private func look(
        at service: String, _ requested: inout RequestedSpec?
    ) async throws -> Poll {
        do {
            return try await poll(service, &requested)
        } catch var failure as CommandFailure where failure.disconnection != nil && notes == nil {
            failure.message +=
                "\nThe cluster goes on with the change: `swarmctl service ps \(service)` shows how far it is"
            throw failure
        } catch var failure as CommandFailure where failure.httpStatus == 503 {
            failure.message +=
                "\nThe change is stored, and goes on when the managers are back: "
                + "`swarmctl service ps \(service)` shows how far it is"
            throw failure
        }
    }

    private func poll(_ service: String, _ requested: inout RequestedSpec?) async throws -> Poll {
        let object = try await engine.get(["services", service], as: Docker.Service.self)
        requested?.note(object)
        let standing = requested?.standing(of: object)
        if case .replaced? = standing, let requested {
            throw ReplacedSpecs(among: [object], [object.ID: requested])
                .failure(networks: try await engine.networkNames())
        }
        let tasks = try await engine.get(
            ["tasks"], try EngineClient.filters([("service", object.ID)]), as: [Docker.Task].self)
        let current = try await engine.upToDateTasks([("service", object.ID)])
        var progress = ServiceProgress(
            object, tasks: tasks, current: current, isAsRequested: standing == .requested,
            expectsRun: expectsRun)
        if waitsForEnds || requested?.onlyScales == true {
            progress.judgeScaling(of: object, tasks: tasks)
        } else if standing == .requested, keepsReplicas || requested?.former != nil && requested?.scales == false {
            progress.excuseWaitingReplicas(of: object, tasks: tasks, current: current)
        }
        if waitsForEnds || requested?.scales == true { progress.waitForReplicas(of: object, tasks: tasks) }
        if waitsForEnds, progress.verdict == .converged { progress.waitForEnds(of: try await leaving(tasks)) }
        return Poll(service: object, tasks: tasks, current: current, progress: progress)
    }

    /// Counts the tasks that should stop but have not. Excludes nodes that are down, where that cannot be observed.
    private func leaving(_ tasks: [Docker.Task]) async throws -> Int {
        let leaving = tasks.filter { ["shutdown", "remove"].contains($0.DesiredState) && !$0.hasEnded }
        if leaving.isEmpty { return 0 }
        let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
        let down = Set(nodes.filter { $0.Status.State == "down" }.map(\.ID))
        return leaving.count { !down.contains($0.NodeID ?? "") }
    }

    /// Prints where the tasks run.
    private func report(_ name: String, _ progress: ServiceProgress, after time: Duration) async throws {
        let names = try await engine.nodeNames(reporting: progress.state.running)
        Console.line(
            "\(name): \(progress.state.outcome)" + (progress.state.isIdle ? "" : " after \(Humanize.seconds(time))"))
        for line in TextTable(rows: progress.state.places(of: name, on: names)).lines(width: Console.width) {
            Console.line(line)
        }
        if let hint = progress.state.promotionHint(for: name) { Console.line(hint) }
    }
}
