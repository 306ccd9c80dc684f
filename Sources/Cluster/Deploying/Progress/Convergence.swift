import ClusterModel
import Primitives

/// A service's progress toward its spec, at one moment.
public struct Convergence: Hashable, Sendable {
    public enum Verdict: Hashable, Sendable {
        case working
        case converged
        /// Waiting longer will not help.
        case failed(String)
    }

    public var verdict = Verdict.working
    /// For a progress line, such as `3/5 running`.
    public var summary = ""
    /// The errors of tasks that are not running, such as `web.3: no suitable node …`: the newest per slot, sorted.
    public var problems: [TaskProblem] = []
    /// The errors of running tasks that have not opened the ports of their predecessors.
    private var closedPorts: [TaskProblem] = []
    /// The problems and the closed ports, which together explain a timeout.
    var obstacles: [TaskProblem] { problems + closedPorts.filter { !problems.contains($0) } }
    public private(set) var running: [TaskFacts] = []
    /// `3 running`, or `1 running, 2 complete` if completed tasks are not restarted.
    public var outcome = ""
    /// Completed tasks that are not restarted.
    public private(set) var completed = 0
    /// Whether the service is a job, which runs to completion.
    public private(set) var isJob = false
    /// Whether the job is waiting for its schedule, or the service for the start of its stack.
    public private(set) var isIdle = false
    public private(set) var isAsleep = false
    public private(set) var isStopped = false
    /// The time until a serving canary is promoted, at most. It does not count toward a timeout.
    public private(set) var canaryTime = Duration.zero
    /// The time by which a timeout is put off while running tasks are watched; see ``FirstStartWatch``.
    public internal(set) var watchTime = Duration.zero
    /// Whether a canary serves until a user promotes it. Waits end then.
    public private(set) var awaitsPromotion = false
    /// The error of a running task that listens nowhere, which the managers have accepted.
    public private(set) var maintenanceWarning: TaskProblem?
    /// That error, or the message of a running task that listens elsewhere than its clients are led.
    public private(set) var portWarning: String?

    /// - Parameter expectsRun: whether a run of the job was requested. Otherwise a job that waits for its schedule counts
    ///   as converged, whatever the result of its last run.
    public init(_ service: ServiceFacts, expectsRun: Bool = false) {
        if service.isStopped {
            (verdict, summary, outcome, isStopped, isIdle) = (.converged, "stopped", "stopped", true, true)
            return
        }
        if case .job(let completions) = service.mode {
            judgeRun(of: service, completions: completions, expectsRun: expectsRun)
            return
        }
        let wanted = service.tasks.filter { $0.desiredState == .running || $0.desiredState == .ready }
        countTasks(of: service, wanted: wanted)
        if verdict != .converged, let reason = PermanentFailure.reason(of: service) ?? finalFailure(service, wanted) {
            verdict = .failed(reason)
        }
        if service.isAsleep {
            (verdict, summary, outcome, problems) = (.converged, "asleep", "asleep", [])
            (running, completed, isAsleep) = ([], 0, true)
        }
        judgeUpdate(of: service)
        if service.update?.isCanary == true { judgeCanary(of: service, wanted: wanted) }
    }

    /// A deployment answers for no run of a scheduled job.
    init(inDeployment service: ServiceFacts) {
        self.init(service)
        guard isJob, service.isScheduled, verdict != .converged else { return }
        (verdict, outcome, problems, completed) = (.converged, "a run is under way", [], 0)
    }

    /// The text for a job, a sleeping or stopped service, or completed tasks; otherwise nil.
    public var end: String? { isJob || isAsleep || isStopped ? outcome : completed > 0 ? "\(completed) complete" : nil }

    private mutating func countTasks(of service: ServiceFacts, wanted: [TaskFacts]) {
        let fresh = wanted.filter(\.isCurrent)
        running = fresh.filter(\.isRunningAndReady).sortedByReplica
        // For a global service, the nodes that only have an outdated task count too.
        var (goal, places) = (max(1, fresh.count), 0)
        if case .replicated(let count) = service.mode {
            goal = count
        } else {
            places = Set(wanted.map(\.replica)).count
        }
        problems = service.problems(besides: running)
        closedPorts = running.filter { $0.knownCause == .portClosed && !$0.error.isEmpty }.map(service.problem)
        let isOnce = service.restart.condition != .any
        // A completed task keeps its desired state, because nothing replaces it.
        let ended = service.tasks.count { $0.isCurrent && $0.state == .complete }
        let unfinished = wanted.count { $0.state != .complete }
        let isDone =
            running.count == goal && wanted.count == goal
            || isOnce && unfinished == running.count && running.count + ended >= goal
        verdict = isDone ? .converged : .working
        outcome = "\(running.count) running"
        if isOnce, running.count < goal {
            completed = min(ended, goal - running.count)
            outcome += ", \(completed) complete"
        }
        summary =
            TaskCounts(
                running: wanted.count(where: \.isRunningAndReady), updated: running.count + completed,
                goal: max(goal, places), hasOutdated: wanted.count > fresh.count, update: service.update?.state
            ).text
        maintenanceWarning = running.first {
            $0.knownCause == .awaitingListener && $0.cause?.subject == TaskCause.nowhere
        }
        .map(service.problem)
        let unused = running.first { $0.knownCause == .portUnused }
        portWarning = maintenanceWarning?.description ?? unused.map { "\(service.name): \($0.message)" }
    }

    /// The error of a task that is not restarted, if no other task may still come up.
    private func finalFailure(_ service: ServiceFacts, _ wanted: [TaskFacts]) -> String? {
        let isPending = wanted.contains {
            ![.failed, .rejected, .complete, .running].contains($0.state) || $0.isReady == false
        }
        return service.restart.condition == .none && !isPending ? problems.first?.description : nil
    }

    // MARK: Updates

    private mutating func judgeUpdate(of service: ServiceFacts) {
        guard let update = service.update, let state = update.state, state != .completed else { return }
        let message = Self.causeOfRollback(of: service) ?? Self.withoutState(update.message)
        let others = problems.prefix(1).filter { !message.contains($0.origin.error) }.map(\.description)
        let reason = ([message] + others).filter { !$0.isEmpty }.joined(separator: "; ")
        switch state {
        case .updating, .rollbackStarted: verdict = .working
        case .rollbackCompleted:
            if !service.isAsRequested { verdict = .failed("the update was rolled back: \(reason)") }
        case .rollbackPaused: verdict = .failed("the rollback is paused: \(reason)")
        case .paused where service.rollsBack: verdict = .failed("the update failed: \(reason)")
        case .paused: verdict = .failed("the update is paused: \(reason)")
        case .completed: break
        }
    }

    /// Removes the state from the start of an update's message, because the verdict names it.
    private static func withoutState(_ message: String) -> String {
        let prefixes = [
            "rollback completed: ", "update rolled back due to ", "update paused due to ", "update paused: ",
            "rollback paused due to ",
        ]
        var rest = message
        for prefix in prefixes where rest.hasPrefix(prefix) { rest.removeFirst(prefix.count) }
        return rest
    }

    /// The task error that caused an automatic rollback. The update's message has it only until the rollback completes.
    private static func causeOfRollback(of service: ServiceFacts) -> String? {
        guard service.update?.state == .rollbackCompleted, let id = service.update?.culprit,
            var task = service.tasks.first(where: { $0.id == id })
        else { return nil }
        if task.state == .complete { task.error = "its program exited with 0" }
        // After a short start period, the task has no error until it has stopped.
        if task.knownCause == .portClosed {
            task.error = task.error(or: "the start period ended while \(task.message)")
        }
        return task.error.isEmpty ? nil : service.problem(of: task).description
    }

    private mutating func judgeCanary(of service: ServiceFacts, wanted: [TaskFacts]) {
        if let message = service.update?.message, !message.isEmpty { summary = message }
        guard !running.isEmpty, let rule = service.canary else { return }
        if let time = rule.promoteAfter {
            canaryTime = time
        } else if running.count == wanted.count(where: \.isCurrent) {
            (verdict, awaitsPromotion) = (.converged, true)
            let old = wanted.filter { $0.isRunningAndReady && !$0.isCanary }
            outcome = "\(old.count) running and \(running.count) canary"
            running = old.sortedByReplica + running
        }
    }

    // MARK: Jobs

    /// Judges a job's newest run. Once the run is complete, it stays complete.
    private mutating func judgeRun(of service: ServiceFacts, completions: Int?, expectsRun: Bool) {
        let own = service.tasks.filter(\.isCurrent)
        let places = Dictionary(grouping: own, by: \.name)
        let unfinished = places.filter { !$0.value.contains { $0.state == .complete } }
        (isJob, completed) = (true, places.count - unfinished.count)
        // A global job creates all its tasks at once.
        let goal = completions ?? max(1, places.count)
        running = own.filter { $0.state == .running }.sortedByReplica
        summary = "\(completed)/\(goal) complete" + (running.isEmpty ? "" : ", \(running.count) running")
        problems = unfinished.sorted { $0.key < $1.key }.compactMap { place, tasks in
            tasks.last { !$0.error.isEmpty }.map { TaskProblem(place, $0.error, of: service.name) }
        }
        outcome = "\(completed) complete"
        verdict = completed >= goal ? .converged : .working
        // A wait does not answer for a run that the schedule has started.
        if expectsRun || !service.isScheduled, completed == 0, let error = PermanentFailure.faultOfSpec(of: service) {
            verdict = .failed(error)
        }
        guard let update = service.update, !update.message.isEmpty else { return }
        if update.state == .paused { verdict = .failed(update.message) }
        guard update.state == .completed else { return }
        isIdle = true
        verdict = expectsRun && completed < goal ? .failed(update.message) : .converged
        outcome = completed > 0 && expectsRun ? "\(outcome); \(update.message)" : update.message
        // The completions may be from an earlier run.
        if !expectsRun { completed = 0 }
    }

    /// The text for a wait that has reached its limit, without the problems that its reader has seen.
    public func overdue(_ service: ServiceFacts, after limit: Duration, seen: Set<TaskProblem.Origin> = []) -> String {
        let reasons = obstacles.filter { !seen.contains($0.origin) }.grouped + (service.activity.map { [$0] } ?? [])
        return (["\(service.name): not complete after \(limit.inSeconds): \(summary)"] + reasons).joined(
            separator: "; ")
    }
}
