import ClusterModel
package import DockerSchema
import SwarmClient

/// A service's progress toward the requested state, computed from one poll. Pure.
package struct ServiceProgress: Hashable {
    enum Verdict: Hashable {
        case working
        case converged
        /// Waiting longer will not help.
        case failed(String)
    }

    var verdict: Verdict
    /// For a progress line, see ``TaskCounts``.
    package var summary: String
    /// The errors of tasks that are not running, such as `web.3: no suitable node …`: the newest per slot, sorted.
    var problems: [String]
    var activities: [TaskActivity] = []
    /// The running tasks, for reporting their nodes.
    var running: [Docker.Task]
    /// `3 running`, or `1 running, 2 complete` if completed tasks are not restarted.
    var outcome: String
    /// Completed tasks that are not restarted.
    var completed = 0
    /// Whether the service is a job, which runs to completion.
    var isJob = false
    /// Whether the job is waiting for its schedule.
    var isIdle = false
    var isAsleep = false
    /// The time until a serving canary is promoted, at most. It does not count toward a timeout.
    var canaryTime = Duration.zero
    /// The time by which a timeout is put off while running tasks are watched; see ``FirstStartWatch``.
    var watchTime = Duration.zero
    /// Whether a canary serves until a user promotes it. Commands stop waiting then.
    var awaitsPromotion = false
    /// A problem of the service that the command did not cause, and does not wait for.
    var warning: String?
    /// The error of a running task that listens nowhere, which the managers have accepted.
    var maintenanceWarning: String?

    /// - Parameters:
    ///   - tasks: all tasks of the service.
    ///   - current: IDs of the tasks created from its newest spec.
    ///   - isAsRequested: whether the service has the requested spec. A rollback that led to it is not a failure.
    ///   - expectsRun: whether the user requested a run of a job.
    package init(
        _ service: Docker.Service, tasks: [Docker.Task], current: Set<String>, isAsRequested: Bool = false,
        expectsRun: Bool = false
    ) {
        if let job = service.JobStatus {
            self = ServiceProgress(service, job, tasks: tasks, expectsRun: expectsRun)
            return
        }
        let wanted = tasks.filter { $0.DesiredState == "running" || $0.DesiredState == "ready" }
        let fresh = wanted.filter { current.contains($0.ID) }
        running = fresh.filter(\.isRunningAndReady).sortedByPlace
        let ended = tasks.filter { current.contains($0.ID) && $0.Status.State == "complete" }
        let goal = service.Spec.Mode?.Replicated.map { Int($0.Replicas ?? 1) } ?? max(1, fresh.count)
        problems = ServiceProgress.problems(of: service, tasks: tasks, current: current, running: running)
        activities = TaskActivity.all(of: tasks)
        let isOnce = service.Spec.TaskTemplate?.RestartPolicy?.Condition ?? "any" != "any"
        // A completed task keeps its desired state, because nothing replaces it.
        let unfinished = wanted.filter { $0.Status.State != "complete" }
        let isDone =
            running.count == goal && wanted.count == goal
            || isOnce && unfinished.count == running.count && running.count + ended.count >= goal
        verdict = isDone ? .converged : .working
        outcome = "\(running.count) running"
        if isOnce, running.count < goal {
            completed = min(ended.count, goal - running.count)
            outcome += ", \(completed) complete"
        }
        // For a global service, also count the nodes that only have an outdated task.
        let places = service.Spec.Mode?.Replicated == nil ? Set(wanted.map(ServiceProgress.placeKey)).count : goal
        summary =
            TaskCounts(
                running: wanted.count(where: \.isRunningAndReady), updated: running.count + completed,
                goal: max(goal, places), hasOutdated: wanted.count > fresh.count, update: service.UpdateStatus?.State
            ).text
        maintenanceWarning = running.first {
            $0.Status.cause == .awaitingListener && $0.Status.causeSubject == TaskCause.nowhere
        }.map { ServiceProgress.problem(of: $0, service) }
        if isOnce, !isDone, let failure = ServiceProgress.finalFailure(service, tasks, wanted, problems) {
            verdict = .failed(failure)
        }
        if !isDone, let reason = PermanentFailure.reason(of: service, tasks.filter { current.contains($0.ID) }) {
            verdict = .failed(reason)
        }
        if service.isAsleep {
            (verdict, summary, outcome, problems) = (.converged, "asleep", "asleep", [])
            (running, completed, isAsleep) = ([], 0, true)
        }
        let cause = ServiceProgress.causeOfRollback(of: service, tasks, current: current)
        judgeUpdate(service.UpdateStatus, isAsRequested, cause)
        if service.isTestingCanary { judgeCanary(of: service, wanted: wanted, fresh: fresh) }
    }

    /// - Parameters:
    ///   - wanted: the tasks that should run.
    ///   - fresh: those of them with the newest spec.
    private mutating func judgeCanary(of service: Docker.Service, wanted: [Docker.Task], fresh: [Docker.Task]) {
        summary = service.UpdateStatus?.Message ?? summary
        guard !running.isEmpty, let rule = try? CanaryRule(labels: service.Spec.Labels ?? [:]) else { return }
        if let time = rule.promoteAfter {
            canaryTime = time
        } else if running.count == fresh.count {
            (verdict, awaitsPromotion) = (.converged, true)
            let old = wanted.filter { $0.isRunningAndReady && $0.Canary != true }
            outcome = "\(old.count) running and \(running.count) canary"
            running = old.sortedByPlace + running
        }
    }

    /// Keeps a command that scales waiting while a canary awaits its promotion: the replicas are the tasks beside it.
    mutating func waitForReplicas(of service: Docker.Service, tasks: [Docker.Task]) {
        guard awaitsPromotion, let goal = service.Spec.Mode?.Replicated.map({ Int(clamping: $0.Replicas ?? 1) }) else {
            return
        }
        let replicas = tasks.filter { $0.Canary != true && ["running", "ready"].contains($0.DesiredState) }
        let serving = replicas.filter(\.isRunningAndReady)
        summary = "\(serving.count)/\(goal) running beside the canary"
        guard serving.count != goal || replicas.count != goal else { return }
        verdict = .working
        problems = ServiceProgress.problems(of: service, tasks: tasks, current: Set(tasks.map(\.ID)), running: serving)
    }

    /// Judges a command that only scales by the number of replicas, whatever becomes of another command's update.
    mutating func judgeScaling(of service: Docker.Service, tasks: [Docker.Task]) {
        guard !isJob, !service.isTestingCanary, let update = service.UpdateStatus, update.State != "completed" else {
            return
        }
        var plain = service
        plain.UpdateStatus = nil
        // A slot has two tasks while one replaces the other. The one that serves counts.
        let slots = Dictionary(grouping: tasks.filter(\.isWanted), by: ServiceProgress.placeKey)
        let own = slots.values.compactMap { $0.first(where: \.isRunningAndReady) ?? $0.first }
        let ended = tasks.filter { task in
            !task.isWanted && slots[ServiceProgress.placeKey(task)]?.contains { $0.Spec == task.Spec } == true
        }
        self = ServiceProgress(plain, tasks: own + ended, current: Set((own + ended).map(\.ID)))
        if service.isPaused { warning = update.Message }
    }

    /// Ends the wait for a finished update if only replicas without a node are missing: the update has not stopped a
    /// task for them. Such a replica may still have its old task, on a node that is down.
    mutating func excuseWaitingReplicas(of service: Docker.Service, tasks: [Docker.Task], current: Set<String>) {
        guard verdict == .working, !isJob, !running.isEmpty,
            ["completed", "rollback_completed"].contains(service.UpdateStatus?.State)
        else { return }
        let serving = Set(running.map(\.ID))
        let missing = tasks.filter { $0.isWanted && !serving.contains($0.ID) }
        let failed = tasks.filter { current.contains($0.ID) && ["failed", "rejected"].contains($0.Status.State) }
        let failing = Set(failed.map(ServiceProgress.placeKey))
        let waiting = missing.filter { task in
            current.contains(task.ID) && task.Status.State == "pending" && task.Status.Err?.isEmpty == false
                && !failing.contains(ServiceProgress.placeKey(task))
        }
        let places = Set(waiting.map(ServiceProgress.placeKey))
        guard !places.isEmpty, places.isSuperset(of: missing.map(ServiceProgress.placeKey)) else { return }
        verdict = .converged
        outcome += ", \(places.count) without a node"
        warning = TaskProblems.grouped(problems).joined(separator: "; ")
    }

    /// The commands that end a canary which awaits its promotion; otherwise nil.
    func promotionHint(for name: String) -> String? {
        guard awaitsPromotion else { return nil }
        return "\(name): the canary serves. `swarmctl service promote \(name)` updates all tasks, "
            + "`swarmctl service rollback \(name)` takes it back"
    }

    /// The text for a job, a sleeping service or completed tasks; otherwise nil.
    var end: String? { isJob || isAsleep ? outcome : completed > 0 ? "\(completed) complete" : nil }

    /// - Parameter leaving: the number of tasks that should stop but have not yet.
    mutating func waitForEnds(of leaving: Int) {
        guard leaving > 0 else { return }
        verdict = .working
        summary += ", \(leaving) stopping"
    }

    private mutating func judgeUpdate(_ update: Docker.UpdateStatus?, _ isAsRequested: Bool, _ cause: String?) {
        guard let update, let state = update.State, state != "completed" else { return }
        let message = cause ?? ServiceProgress.withoutState(update.Message ?? "")
        // A problem is `web.1: ERROR`, perhaps with the time of the next attempt before the error.
        let others = problems.prefix(1).filter { problem in
            let error = problem.split(separator: "the last one failed: ").last?.split(separator: ": ", maxSplits: 1)
                .last
            return !message.contains(error ?? problem[...])
        }
        let reason = ([message] + others).filter { !$0.isEmpty }.joined(separator: "; ")
        switch state {
        case "updating", "rollback_started": verdict = .working
        case "rollback_completed" where isAsRequested: break
        case "rollback_completed": verdict = .failed("the update was rolled back: \(reason)")
        case "rollback_paused": verdict = .failed("the rollback is paused: \(reason)")
        case "paused": verdict = .failed("the update is paused: \(reason)")
        default: break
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

    /// Returns the error of a task that is not restarted, if no other task may still come up.
    private static func finalFailure(
        _ service: Docker.Service, _ tasks: [Docker.Task], _ wanted: [Docker.Task], _ problems: [String]
    ) -> String? {
        let isFinal = service.Spec.TaskTemplate?.RestartPolicy?.Condition == "none"
        let pending = wanted.contains {
            !["failed", "rejected", "complete", "running"].contains($0.Status.State)
                || $0.Status.ContainerStatus?.Ready == false
        }
        guard isFinal, !pending, !tasks.isEmpty, let problem = problems.first else { return nil }
        return problem
    }

    /// Returns the task error that caused an automatic rollback. The update's message has it only until the rollback
    /// completes.
    private static func causeOfRollback(
        of service: Docker.Service, _ tasks: [Docker.Task], current: Set<String>
    ) -> String? {
        // Only an automatic rollback has a cause. A manual one leaves a previous spec.
        guard service.UpdateStatus?.State == "rollback_completed", service.PreviousSpec == nil else { return nil }
        // A canary's message keeps its cause, and a failed task with the same spec may be from an earlier attempt.
        if service.UpdateStatus?.isCanaryTakenBack == true { return nil }
        if let id = service.UpdateStatus?.causeSubject {
            guard var task = tasks.first(where: { $0.ID == id }) else { return nil }
            if task.Status.State == "complete" { task.Status.Err = "its program exited with 0" }
            // After a short start period, the task has no error until it has stopped.
            if task.Status.cause == .portClosed, task.Status.Err?.isEmpty != false {
                task.Status.Err = "the start period ended while \(task.Status.Message ?? "")"
            }
            return task.Status.Err?.isEmpty == false ? problem(of: task, service) : nil
        }
        // Older managers name no task.
        let outdated = tasks.filter { !current.contains($0.ID) }.sorted { $0.CreatedAt < $1.CreatedAt }
        // The tasks of the failed version are the newest outdated ones.
        guard let newest = outdated.last else { return nil }
        let failed = outdated.last { task in
            ["failed", "rejected"].contains(task.Status.State) && task.Status.Err?.isEmpty == false
                && task.Spec == newest.Spec
        }
        return failed.map { problem(of: $0, service) }
    }

    private static func problem(of task: Docker.Task, _ service: Docker.Service) -> String {
        let place = task.Slot.map { String($0) } ?? task.NodeID ?? "?"
        return "\(service.Spec.Name ?? "").\(place): \(TerminalText.line(task.Status.Err ?? ""))"
    }

    private static func problems(
        of service: Docker.Service, tasks: [Docker.Task], current: Set<String>, running: [Docker.Task]
    ) -> [String] {
        let failing = tasks.filter { $0.Status.Err?.isEmpty == false && current.contains($0.ID) }
        if failing.isEmpty { return [] }
        let served = Set(running.map { placeKey($0) })
        var newest: [String: Docker.Task] = [:]
        for task in failing where !served.contains(placeKey(task)) {
            let key = placeKey(task)
            if let other = newest[key], other.CreatedAt >= task.CreatedAt { continue }
            newest[key] = task
        }
        return newest.sorted { $0.key < $1.key }.map { problem(of: $0.value, service) }
    }

    static func placeKey(_ task: Docker.Task) -> String { task.paddedSlot ?? task.NodeID ?? "" }

    /// One row per running task, with its node.
    ///
    /// - Parameter nodes: their names by id.
    func places(of name: String, on nodes: [String: String]) -> [[String]] {
        running.map { task in
            let place = task.Slot.map { "\(name).\($0)" } ?? name
            return ["  " + place + task.canaryMark, task.NodeID.map { nodes[$0] ?? $0 } ?? ""]
        }
    }
}

extension Docker.Task {
    /// Whether the task should run, now or after its predecessor or a restart delay. Tasks of jobs should complete.
    package var isWanted: Bool { ["ready", "running", "complete"].contains(DesiredState) }

    package var hasEnded: Bool {
        ["complete", "shutdown", "failed", "rejected", "remove", "orphaned"].contains(Status.State)
    }

    /// The suffix that marks a canary in tables; empty for other tasks.
    var canaryMark: String { Canary == true ? " (canary)" : "" }

    /// The slot padded with zeros, so that string order matches numeric order.
    package var paddedSlot: String? {
        Slot.map { slot in
            let digits = String(slot)
            return String(repeating: "0", count: max(0, 12 - digits.count)) + digits
        }
    }

    /// Whether the task is running and passes its readiness probe, if it has one.
    package var isRunningAndReady: Bool { Status.State == "running" && Status.ContainerStatus?.Ready != false }
}

extension [Docker.Task] {
    /// By slot, or by node in a global service.
    var sortedByPlace: [Docker.Task] { sorted(byKey: ServiceProgress.placeKey) { $0.ID < $1.ID } }
}

extension ServiceProgress {
    /// The progress of a job's newest run. Once the run is complete, it stays complete.
    ///
    /// - Parameter expectsRun: whether the user requested a run. Otherwise a job that waits for its schedule counts as
    ///   converged, whatever the result of its last run.
    package init(_ service: Docker.Service, _ job: Docker.JobStatus, tasks: [Docker.Task], expectsRun: Bool) {
        let own = tasks.filter { $0.JobIteration?.Index == job.JobIteration.Index }
        let places = Dictionary(grouping: own, by: TaskListing.place)
        let unfinished = places.filter { !$0.value.contains { $0.Status.State == "complete" } }
        let complete = places.count - unfinished.count
        // A global job creates all its tasks at once.
        let goal =
            service.Spec.Mode?.ReplicatedJob.map { Int(clamping: $0.TotalCompletions ?? 1) } ?? max(1, places.count)
        running = own.filter { $0.Status.State == "running" }.sortedByPlace
        summary = "\(complete)/\(goal) complete" + (running.isEmpty ? "" : ", \(running.count) running")
        problems = unfinished.sorted { $0.key < $1.key }.compactMap { place, tasks in
            let failed = tasks.filter { $0.Status.Err?.isEmpty == false }
            return failed.max { $0.CreatedAt < $1.CreatedAt }.map {
                "\(place): \(TerminalText.line($0.Status.Err ?? ""))"
            }
        }
        outcome = "\(complete) complete"
        verdict = complete >= goal ? .converged : .working
        activities = TaskActivity.all(of: own)
        isJob = true
        completed = complete
        // A command does not answer for a run that the schedule has started.
        let isAwaited = expectsRun || service.Spec.Labels?.keys.contains(where: JobSchedule.isLabel) != true
        if isAwaited, complete == 0, let error = PermanentFailure.faultOfSpec(of: service, own) {
            verdict = .failed(error)
        }
        guard let update = service.UpdateStatus, let message = update.Message else { return }
        switch update.State {
        case "paused": verdict = .failed(message)
        case "completed":
            isIdle = true
            // The completions may be from an earlier run.
            if !expectsRun { completed = 0 }
            verdict = expectsRun && complete < goal ? .failed(message) : .converged
            outcome = complete > 0 && expectsRun ? "\(outcome); \(message)" : message
        default: break
        }
    }
}
