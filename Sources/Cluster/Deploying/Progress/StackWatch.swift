public import ClusterModel
public import Primitives
import SettingParsers

/// Decides whether the services of a deployment, rollback or restore have converged. A client that waits asks it after each
/// poll, and the leader does for a deployment without a client.
public struct StackWatch: Sendable {
    public enum Verdict: Hashable, Sendable {
        case waiting
        case converged
        case failed(String)
        case timedOut(String)
    }

    private let stack: String
    private let timeout: Duration?
    // The dictionaries go by the names of services.
    private var firstStarts: [String: FirstStartWatch] = [:]
    /// The start periods of the services whose new command has to listen. Their updates accept one that listens nowhere.
    private var listenerTimeouts: [String: Duration] = [:]
    /// The start periods of the services whose tasks have to open their former ports, although no update watches them.
    private var portTimeouts: [String: Duration] = [:]
    private var commands: NewCommandWatch
    private var crashes: CrashWatch?
    private var settling: Settling
    private var convergedSince: Duration?
    private var failedSince: Duration?
    private var canaryTime = Duration.zero
    private var monitored: [String: (action: PlannedService.Action, hasPeers: Bool, isStrict: Bool)] = [:]
    private let countsAllFailures: Bool
    /// Whether a command has rolled the stack back, so that the former versions are watched for failures.
    public var watchesRollbacks = false
    /// The problems that the reader has seen, which the text of a verdict omits.
    public var seenProblems: Set<TaskProblem.Origin> = []

    /// - Parameters:
    ///   - plan: says which services are new, and which are watched strictly: even after their health check has
    ///     passed, and with a limit to their crashes.
    ///   - guests: the names of the services in networks that are not the stack's. They may crash until another stack is up.
    public init(stack: String, timeout: Duration?, plan: DeploymentPlan = DeploymentPlan(), guests: Set<String> = []) {
        (self.stack, self.timeout, countsAllFailures) = (stack, timeout, plan.countsAllFailures)
        commands = NewCommandWatch(timeout: timeout)
        let services = plan.services.filter { $0.action != .remove }
        let changes = plan.services.contains { $0.action.isChange || $0.action == .remove }
        settling = Settling(isUnchanged: !services.isEmpty && !changes)
        // These have until the timeout, since their database may be anywhere.
        let patient: Set<String> =
            plan.countsAllFailures ? [] : guests.union(services.filter { !$0.isMonitored }.map(\.name))
        for service in services {
            let hasPeers = services.count > 1 || patient.contains(service.name)
            monitored[service.name] = (service.action, hasPeers, service.isMonitored)
            if service.mustListen { listenerTimeouts[service.name] = service.spec?.startTimeout }
        }
        guard let timeout else { return }
        let created = Set(services.filter { $0.action == .create }.map(\.name)).subtracting(patient)
        crashes = CrashWatch(created: created, timeout: timeout, isPatient: !countsAllFailures)
    }

    /// Watches services that start on restored data like new ones with a stated `monitor`.
    init(restarting specs: [ServiceSpec], timeout: Duration?) {
        var plan = DeploymentPlan(services: specs.map { PlannedService($0.name, .create) })
        for index in plan.services.indices { plan.services[index].isMonitored = true }
        self.init(stack: specs.first?.stack ?? "", timeout: timeout, plan: plan)
        for spec in specs {
            portTimeouts[spec.name] = spec.startTimeout
            // Only a service with data may need the whole timeout, as a database that replays its log does.
            guard let timeout, spec.task.container.mounts.allSatisfy(\.readOnly) else { continue }
            crashes?.startTimes[spec.name] = max(timeout / WaitLimits.startTimesPerTimeout, WaitLimits.listenTimeout)
        }
    }

    /// Judges these services only by whether they run, however soon their tasks fail.
    public mutating func excuse(_ names: Set<String>) { for name in names { monitored[name] = nil } }

    /// - Parameters:
    ///   - neighbours: the names of the services that were failing before, and are unchanged. They do not cut short the
    ///     time of the others.
    ///   - now: the time since the wait began.
    ///   - date: the wall clock's time.
    public mutating func judge(
        _ services: [ServiceFacts], neighbours: Set<String> = [], at now: Duration, date: Timestamp
    ) -> (progress: StackProgress, verdict: Verdict) {
        let progress = progress(of: services, at: now, date: date)
        settling.note(services, at: now, date: date)
        let open = progress.open
        let own = open.filter { !neighbours.contains($0.name) }
        let hasFailed = (own.isEmpty ? open : own).contains { $0.progress.verdict != .working }
        failedSince = hasFailed ? failedSince ?? now : nil
        let obstacles = progress.obstacles.filter { !seenProblems.contains($0.origin) }.grouped
        // The other services may wait for the failed one, and never converge.
        if let failedSince, !progress.isWorking || now - failedSince >= WaitLimits.othersAfterFailure {
            let working = progress.working.map(\.name)
            let rest = working.isEmpty ? [] : ["not complete yet: " + working.joined(separator: ", ")] + obstacles
            return (progress, .failed((progress.failures + rest).joined(separator: "; ")))
        }
        // The watch of first starts counts as settling.
        convergedSince = open.allSatisfy { $0.progress.watchTime > .zero } ? convergedSince ?? now : nil
        // A converged stack may finish settling after the timeout.
        if let convergedSince, open.isEmpty {
            return (progress, settling.isOver(convergedSince: convergedSince, at: now) ? .converged : .waiting)
        }
        canaryTime = progress.services.map(\.progress.canaryTime).reduce(canaryTime, max)
        let watchTime = progress.services.map(\.progress.watchTime).max() ?? .zero
        let watchStart: Duration = convergedSince ?? .zero
        guard let limit = timeout.map({ max($0 + canaryTime, watchStart) + watchTime }), now >= limit else {
            return (progress, .waiting)
        }
        var parts = [progress.incomplete.joined(separator: ", ")] + progress.failures + obstacles
        parts += progress.services.compactMap(\.facts.activity).prefix(1)
        let text = "stack \(stack): not complete after \(limit.inSeconds): \(parts.joined(separator: "; "))"
        return (progress, .timedOut(text))
    }

    private mutating func progress(of services: [ServiceFacts], at now: Duration, date: Timestamp) -> StackProgress {
        var all = StackProgress(services)
        for (index, service) in all.services.enumerated() {
            let name = service.name
            var progress = service.progress
            if let (action, hasPeers, isStrict) = monitored.removeValue(forKey: name) {
                var watch = FirstStartWatch(monitor: service.facts.monitor, timeout: timeout, isNew: action == .create)
                watch.isUpdated = action == .update
                (watch.hasPeers, watch.countsAllFailures) = (hasPeers, countsAllFailures)
                watch.trustsHealth = !isStrict
                firstStarts[name] = watch
            }
            if watchesRollbacks, firstStarts[name] == nil {
                firstStarts[name] = FirstStartWatch(afterRollbackOf: service.facts, timeout: timeout)
            }
            // The managers watch the tasks of an update.
            if watchesRollbacks || service.facts.update == nil || service.facts.update?.state == .completed {
                firstStarts[name]?.judge(&progress, of: service.facts, at: now, date: date)
            }
            if progress.verdict == .converged, let limit = listenerTimeouts[name],
                let problem = progress.maintenanceWarning
            {
                progress.verdict = now < limit ? .working : .failed(problem.description)
                progress.problems.append(problem)
            }
            for task in service.facts.tasks where task.knownCause == .portClosed && !task.state.isTerminal {
                guard let limit = portTimeouts[name], date - (task.since ?? date) >= limit else { continue }
                progress.verdict = .failed("\(task.name): the start period ended while \(task.message)")
            }
            commands.judge(&progress, of: service.facts, at: now, date: date)
            all.services[index].progress = progress
        }
        let reasons = crashes?.verdicts(of: all.services, date: date) ?? [:]
        for (index, service) in all.services.enumerated() where service.progress.verdict == .working {
            if let reason = reasons[service.name] { all.services[index].progress.verdict = .failed(reason) }
        }
        return all
    }
}
