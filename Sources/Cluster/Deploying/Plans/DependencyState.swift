import ClusterModel

/// Whether a service meets the condition of a dependency, at one moment.
enum DependencyState: Hashable {
    case met
    /// The progress, such as `0 of 2 tasks are healthy` (`new tasks` during an update), and the first problem.
    case waiting(String, TaskProblem? = nil)
    /// The condition can no longer be met.
    case failed(String)

    /// The state of a sidecar's owner, whose ports and probes may need the sidecar. The node waits for its health.
    init(_ condition: ServiceProcedure.Dependency.Condition, ofOwner service: ServiceFacts) {
        self.init(condition, of: service)
        guard case .waiting = self, condition != .completed else { return }
        if service.tasks.contains(where: { $0.isCurrent && [.starting, .running].contains($0.state) }) { self = .met }
    }

    init(_ condition: ServiceProcedure.Dependency.Condition, of service: ServiceFacts) {
        let progress = Convergence(service)
        let fresh = service.tasks.filter(\.isCurrent)
        // The other tasks follow only after the canary's promotion, which a user may put off for days.
        let isTimed = progress.canaryTime > .zero
        if progress.isJob, service.isScheduled {
            // Its next run may be weeks away.
            self = .met
        } else if condition != .started, case .failed(let reason) = progress.verdict {
            // A `service_started` dependency does not care whether the tasks fail later.
            self = .failed(reason)
        } else if progress.isAsleep {
            self = condition == .completed ? .failed("it is asleep") : .met
        } else if condition == .healthy, fresh.contains(where: \.runsUnchecked) {
            self = .failed("it has no health check")
        } else if condition != .completed, fresh.contains(where: { $0.knownCause == .otherTaskFillsDisk }) {
            // Its former task still runs, and the dependent service may be the one whose update makes room.
            self = .met
        } else if progress.awaitsPromotion && condition != .completed || isTimed && condition == .started {
            self = .met
        } else if isTimed {
            self = .waiting(progress.summary)
        } else {
            let count = Set(fresh.filter { $0.meets(condition, isDatabase: service.isDatabase) }.map(\.place)).count
            let goal =
                switch service.mode {
                case .replicated(let count), .job(let count?): count
                case .global, .job(nil): max(1, Set(fresh.map(\.place)).count)
                }
            // Older tasks may still be serving.
            let tasks = fresh.count < service.tasks.count ? "new tasks" : "tasks"
            let text = "\(count) of \(goal) \(tasks) \(condition.participle)"
            self = count >= goal ? .met : .waiting(text, progress.problems.first)
        }
    }
}

extension TaskFacts {
    /// For a database: it stays `starting` during its first import, although its container runs and no check fails.
    var isHeldForImport: Bool { state == .starting && health != .starting && knownCause == .portUnopened }
    fileprivate var place: String { replica.isEmpty ? id : replica }
    fileprivate var runsUnchecked: Bool { state == .running && health == .none && isReady == nil }

    fileprivate func meets(_ condition: ServiceProcedure.Dependency.Condition, isDatabase: Bool) -> Bool {
        switch condition {
        case .started where isDatabase && isHeldForImport: true
        // A task stays `starting` until its health check passes. If it reports a health status, its container runs.
        case .started: [.running, .complete, .failed].contains(state) || state == .starting && health != .none
        // A running task has passed its health check, except after a restart of its node's daemon, which checks it again.
        case .healthy: isRunningAndReady && [.none, .healthy].contains(health)
        case .completed: state == .complete
        }
    }
}

extension ServiceProcedure.Dependency.Condition {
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
