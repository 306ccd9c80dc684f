import Compose
import DockerSchema

/// Whether a service meets a dependency's condition, computed from one poll. Pure.
enum DependencyState: Hashable {
    case met
    /// The progress, such as `0 of 2 tasks are healthy` (`new tasks` during an update), and the first problem.
    case waiting(String)
    /// A canary serves: its progress, and the time of its test, which does not count toward the timeout.
    case testing(String, Duration)
    /// The condition can no longer be met.
    case failed(String)

    /// - Parameters:
    ///   - tasks: all tasks of the service.
    ///   - current: IDs of the tasks created from the newest spec; others are ignored.
    ///   - isAsRequested: the service has the spec that the deployment gave it.
    init(
        _ condition: ServiceDependency.Condition, of service: Docker.Service, tasks: [Docker.Task],
        current: Set<String>, isAsRequested: Bool
    ) {
        let progress = ServiceProgress(service, tasks: tasks, current: current, isAsRequested: isAsRequested)
        // A `service_started` dependency does not care whether the tasks fail later.
        if condition != .started, case .failed(let reason) = progress.verdict {
            self = .failed(reason)
            return
        }
        if progress.isAsleep {
            self = condition == .completed ? .failed("it is asleep") : .met
            return
        }
        let fresh = tasks.filter { current.contains($0.ID) }
        let isRunning = { (task: Docker.Task) in task.Status.State == "running" }
        let isUnasked = { (task: Docker.Task) in
            task.Status.ContainerStatus?.Health == nil && task.Status.ContainerStatus?.Ready == nil
        }
        if condition == .healthy, fresh.contains(where: { isRunning($0) && isUnasked($0) }) {
            self = .failed("it has no health check")
            return
        }
        // The other tasks follow only after the canary's promotion, which a user may put off for days.
        let isTimed = progress.canaryTime > .zero
        if progress.awaitsPromotion && condition != .completed || isTimed && condition == .started {
            self = .met
            return
        } else if isTimed {
            self = .testing(progress.summary, progress.canaryTime)
            return
        }
        let reached = fresh.filter { task in
            switch condition {
            case .started: DependencyState.hasStarted(task)
            // A running task has passed its health check, except after a restart of its node's daemon, which checks it
            // again.
            case .healthy: task.isRunningAndReady && (task.Status.ContainerStatus?.Health ?? "healthy") == "healthy"
            case .completed: task.Status.State == "complete"
            }
        }
        let count = Set(reached.map(DependencyState.place)).count
        let goal = DependencyState.goal(of: service, fresh)
        guard count < goal else {
            self = .met
            return
        }
        // Older tasks may still be serving.
        let tasks = fresh.count < tasks.count ? "new tasks" : "tasks"
        let text = "\(count) of \(goal) \(tasks) \(condition.participle)"
        self = .waiting(([text] + progress.problems.prefix(1)).joined(separator: "; "))
    }

    private static func goal(of service: Docker.Service, _ tasks: [Docker.Task]) -> Int {
        if let replicated = service.Spec.Mode?.Replicated { return Int(clamping: replicated.Replicas ?? 1) }
        if let job = service.Spec.Mode?.ReplicatedJob {
            return Int(clamping: job.TotalCompletions ?? job.MaxConcurrent ?? 1)
        }
        return max(1, Set(tasks.map(place)).count)
    }

    /// A container that has since exited also counts as started.
    private static func hasStarted(_ task: Docker.Task) -> Bool {
        switch task.Status.State {
        case "running", "complete", "failed": true
        // A task stays `starting` until its health check passes. If it reports a health status, its container runs.
        case "starting": task.Status.ContainerStatus?.Health != nil
        default: false
        }
    }

    private static func place(_ task: Docker.Task) -> String { task.Slot.map { String($0) } ?? task.NodeID ?? task.ID }
}

extension ServiceDependency.Condition {
    fileprivate var participle: String {
        switch self {
        case .started: "have started"
        case .healthy: "are healthy"
        case .completed: "have completed"
        }
    }

    /// The wording after `waits for app_db`.
    var infinitive: String {
        switch self {
        case .started: "to start"
        case .healthy: "to be healthy"
        case .completed: "to complete"
        }
    }

    /// The wording after the service's name if the condition is not met: `app_db is not healthy`.
    var denial: String {
        switch self {
        case .started: "has not started"
        case .healthy: "is not healthy"
        case .completed: "has not completed"
        }
    }
}
