import ClusterModel
import Primitives

/// The way of one service through a plan: its dependencies, its hook, and its write.
extension DeploymentMachine {
    enum Readiness {
        case ready
        /// A dependency is not deployed yet.
        case blocked
        case waiting(String)
        case decided(Directive)
    }

    // MARK: Dependencies

    /// The conditions are not awaited for an unchanged service.
    func readiness(of index: Int, _ seen: Observation) -> Readiness {
        let (service, own) = (plan.services[index], progress[index])
        guard service.dependencies.allSatisfy({ positions[$0.service].map { progress[$0].isSettled } ?? true }) else {
            return .blocked
        }
        let awaited = awaitedDependencies(of: service)
        guard !awaited.isEmpty, !seen.isStopped, service.action.isChange, case .due = seen.standing(service, false)
        else {
            return .ready
        }
        guard let facts = seen.facts else { return .decided(.observeTasks) }
        if case let replaced = seen.replaced(), !replaced.isEmpty {
            let rollbacks: [UpdateState?] = [.rollbackStarted, .rollbackPaused, .rollbackCompleted]
            let isUndone = replaced.contains { rollbacks.contains(facts($0)?.update?.state) }
            return .decided(overtaken(replaced.joined(separator: ", "), "", at: seen.now, byRollback: isUndone))
        }
        let waited = own.awaitsSince.map(seen.time(since:)) ?? .zero
        var wait: String?
        for dependency in awaited where !own.givenUp.contains(dependency.service) {
            let (other, denial) = (facts(dependency.service), dependency.condition.denial)
            let isOwner = service.spec?.task.networkOwner == dependency.service
            let state = isOwner ? DependencyState.init(_:ofOwner:) : DependencyState.init(_:of:)
            switch other.map({ state(dependency.condition, $0) }) ?? .failed("it was removed") {
            case .met:
                // The ports of a sidecar's owner may be the sidecar's own.
                guard dependency.condition != .completed, !isOwner,
                    service.hook != nil || service.spec?.isSetUp == true,
                    let other, let listener = AwaitedListener(of: other, waited: waited, date: seen.date)
                else { continue }
                if listener.isOverdue || timeout.map({ waited >= $0 }) == true {
                    return unmet(dependency.onlyStarted, of: service, .timedOut, listener.denial, at: seen.now)
                }
                wait = wait ?? "\(service.name) waits for \(dependency.service) to listen at port \(listener.ports)"
            case .failed(let reason):
                return unmet(dependency, of: service, .tasksFailed, "\(denial): \(reason)", at: seen.now)
            case .waiting where isMutant("CONDITION_IGNORED"): continue
            case .waiting(let text, let problem):
                if let limit = limit(of: dependency, other), waited >= limit {
                    let cause = problem.flatMap { seen.shownProblems.contains($0.origin) ? nil : "; \($0)" } ?? ""
                    let reason = "\(denial): after \(limit.inSeconds) \(text)\(cause)"
                    return unmet(dependency, of: service, .timedOut, reason, at: seen.now)
                }
                // The others are still checked, because one may have failed.
                wait =
                    wait
                    ?? "\(service.name) waits for \(dependency.service) \(dependency.condition.infinitive): \(text)"
            }
        }
        guard let wait else { return .ready }
        guard own.awaitsSince == nil else { return .waiting(wait) }
        return .decided(.record(DeploymentEvent(.awaitsDependencies, service.name, at: seen.now)))
    }

    /// `--detach` waits for a hook, which has one attempt, and so for the start of the new services that it needs.
    func awaitedDependencies(of service: PlannedService) -> [PlannedService.Dependency] {
        guard plan.skipsConditions else { return service.dependencies }
        return service.dependencies.compactMap { dependency in
            guard service.hook != nil, let index = positions[dependency.service], plan.services[index].action == .create
            else { return nil }
            return dependency.onlyStarted
        }
    }

    /// The trial of a canary does not count.
    private func limit(of dependency: PlannedService.Dependency, _ other: ServiceFacts?) -> Duration? {
        if dependency.condition == .started { return min(timeout ?? WaitLimits.startTimeout, WaitLimits.startTimeout) }
        let trial = other?.update == nil ? nil : other?.canary?.promoteAfter
        return timeout.map { $0 + (trial ?? .zero) }
    }

    /// - Parameter reason: follows the dependency's name: `is not healthy: it has no health check`.
    private func unmet(
        _ dependency: PlannedService.Dependency, of service: PlannedService, _ cause: DeploymentCause, _ reason: String,
        at now: Duration
    ) -> Readiness {
        let place = dependency.place.isEmpty ? "" : "\(dependency.place): "
        let text = "\(place)\(dependency.service) \(reason); \(service.name) is"
        // An unmet `service_started` is only a warning: `docker stack deploy` never waits, so existing files declare
        // dependencies that need not start first.
        guard dependency.isOptional || dependency.condition == .started else {
            return .decided(
                .record(DeploymentEvent(.dependencyFailed, service.name, at: now, cause, "\(text) not deployed")))
        }
        var event = DeploymentEvent(.gaveUp, service.name, at: now)
        (event.detail, event.warnings) = (dependency.service, ["\(text) deployed anyway"])
        return .decided(.record(event))
    }

    /// The last line for a change that another command has replaced.
    public static func remedy(afterRollback: Bool) -> String {
        afterRollback
            ? "That was a rollback: correct the new version before you try it again"
            : "To ask for it again, repeat the command"
    }

    private func overtaken(_ names: String, _ how: String, at now: Duration, byRollback: Bool = false) -> Directive {
        let message =
            "\(names) was changed by another command meanwhile\(how)\n" + Self.remedy(afterRollback: byRollback)
        return .record(DeploymentEvent(.failed, "", at: now, .superseded, message))
    }

    // MARK: The service

    func step(_ index: Int, _ seen: Observation) -> Directive {
        var service = plan.services[index]
        let (own, now) = (progress[index], seen.now)
        if let hook = service.hook, let run = own.hook, !own.hasHookEnded {
            return awaitHook(hook, of: service, job: run.job, time: seen.time(since: run.since), seen)
        }
        if own.addressRefusal != nil { service.spec = service.spec?.withoutStaticAddresses }
        var event = DeploymentEvent(.written, service.name, at: now)
        event.warnings = service.addressPlaces.compactMap { place in
            own.addressRefusal.map { "\(place): ipv4_address is ignored: \($0)" }
        }
        switch seen.standing(service, own.addressRefusal != nil) {
        case .overtaken: return overtaken(service.name, ": a newer deployment of stack \(stack)", at: now)
        case .removed:
            let message = "removed by another command meanwhile: \(service.name)"
            return .record(DeploymentEvent(.failed, service.name, at: now, .superseded, message))
        case .due(let isAsleep) where service.action != .keep:
            if service.action.isChange, let hook = service.hook, own.hook == nil {
                guard seen.isStopped else {
                    return startHook(hook, of: service, wakes: isAsleep && !own.isWoken, at: now)
                }
                let reason = "x-pre-deploy of service \(service.name) cannot run while stack \(stack) is stopped"
                // Another image may need its migration.
                guard seen.image(service.name) == service.spec?.task.container.image else {
                    let message =
                        "\(reason), and its image is new: run \(Remedy.startStack(stack)), and deploy again"
                    return .record(DeploymentEvent(.failed, service.name, at: now, .refused, message))
                }
                event.warnings.append(
                    "\(reason): after the start, \(Remedy.runPreDeploy(service.name)) runs it")
            }
            event.lines = [service.announcement] + service.notes
            return .perform(.write, service, then: event)
        case .due, .asPlanned:
            (event.kind, event.lines) = (.kept, ["Unchanged service \(service.name)"])
            if service.action == .keep { event.lines += service.notes }
            return .record(event)
        }
    }

    // MARK: Hooks

    private func startHook(_ hook: PlannedService.Hook, of service: PlannedService, wakes: Bool, at now: Duration)
        -> Directive
    {
        // The job of a sticky service runs on the node of its tasks, so it would wait for a sleeping one.
        if wakes, service.spec?.isSticky == true {
            var event = DeploymentEvent(.woken, service.name, at: now)
            event.lines = ["Waking service \(service.name) for its x-pre-deploy"]
            return .perform(.wake, service, then: event)
        }
        var event = DeploymentEvent(.hookStarted, service.name, at: now)
        event.lines = ["Running x-pre-deploy of service \(service.name): \(hook.title)"]
        return .perform(.startHook, service, then: event)
    }

    /// A failed job stays, so that the client can read its log first.
    private func awaitHook(
        _ hook: PlannedService.Hook, of service: PlannedService, job id: ServiceID?, time: Duration, _ seen: Observation
    ) -> Directive {
        func failure(_ cause: DeploymentCause, _ reason: String) -> Directive {
            let message = "x-pre-deploy failed, so service \(service.name) was not changed: \(reason)"
            var event = DeploymentEvent(.hookFailed, service.name, at: seen.now, cause, message)
            event.service = id
            return .record(event)
        }
        guard let facts = seen.facts else { return .observeTasks }
        guard let job = facts(hook.job.name), job.id == id?.description else {
            return failure(.tasksFailed, "\(hook.job.name) was removed")
        }
        let run = Convergence(job, expectsRun: true)
        switch run.verdict {
        case .failed(let reason):
            let failed = job.update?.state == .paused ? job.tasks.last { $0.isCurrent && !$0.error.isEmpty } : nil
            return failure(.tasksFailed, "\(job.name): \(failed?.error ?? reason)")
        case .converged:
            var event = DeploymentEvent(.hookEnded, service.name, at: seen.now)
            (event.service, event.lines) = (id, ["\(job.name): \(run.outcome) after \(time.inSeconds)"])
            return .perform(.removeHook, service, then: event)
        case .working:
            guard let limit = hook.timeout ?? timeout, limit > .zero, time >= limit + dataWait(of: hook, job) else {
                return .wait(.hook(job.name))
            }
            return failure(.timedOut, run.overdue(job, after: limit))
        }
    }

    /// The time that does not count towards a hook's timeout, since a user may be restoring its volumes.
    private func dataWait(of hook: PlannedService.Hook, _ job: ServiceFacts) -> Duration {
        guard let task = job.tasks.first, let created = task.createdAt,
            hook.job.task.container.mounts.contains(where: { $0.folderName != nil || $0.boundPath != nil })
        else { return .zero }
        if task.state == .pending { return task.knownCause == .volumeMissing ? WaitLimits.hookDataTimeout : .zero }
        return min(max(.zero, (task.since ?? created) - created), WaitLimits.hookDataTimeout)
    }
}

extension PlannedService.Dependency {
    fileprivate var onlyStarted: Self {
        var dependency = self
        dependency.condition = .started
        return dependency
    }
}

extension PlannedService {
    fileprivate var announcement: String {
        let suffix = details.isEmpty ? "" : ": \(details)"
        return switch action {
        case .create: "Creating service \(name)"
        case .restart: "Restarting service \(name)\(suffix)"
        case .revive: "Retrying service \(name), whose restarts were used up"
        case .update, .resend, .keep, .remove: "Updating service \(name)\(suffix)"
        }
    }
}
