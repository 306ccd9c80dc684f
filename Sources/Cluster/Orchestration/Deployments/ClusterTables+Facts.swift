import Access
public import ClusterModel
public import ClusterState
import Deploying
import LoopCore
import Placing
public import Primitives

extension ClusterTables {
    /// Whether a task matches its service's spec. The version alone does not tell: a rollback keeps matching tasks of
    /// an older version.
    public func isUpToDate(_ task: ClusterTask, of service: Service) -> Bool {
        if task.serviceVersion == service.taskVersion || task.isOfJob {
            return task.serviceVersion == service.taskVersion
        }
        return !task.status.state.isTerminal && !service.isOutdated(task, on: task.nodeID.flatMap { nodes[$0] })
    }

    /// Whether a deployment that begins now would count the service as failing.
    public func isFailing(_ service: Service, at now: Timestamp) -> Bool {
        facts(of: service, for: .blank).isFailing(at: now)
    }

    /// A service as a deployment judges it. The texts go into its record, so they are those that a viewer would get,
    /// without the output of programs and without decrypted settings.
    func facts(of service: Service, for deployment: StoredDeployment) -> ServiceFacts {
        let hidden = DecryptedSettings(service.spec.labels)
        func error(of task: ClusterTask) -> String {
            if task.status.error.isEmpty { return leaseWait(of: task) ?? "" }
            return hidden.outline(ofError: task.status.error, quotedBytes: task.status.quotedBytes).onOneLine
        }
        let mode: ServiceFacts.Mode =
            switch service.spec.mode {
            case .replicated(let count): .replicated(Int(clamping: count))
            case .global: .global
            case .replicatedJob(let completions, _): .job(completions: Int(clamping: completions))
            case .globalJob: .job(completions: nil)
            }
        let own = tasks(of: service.id).map { task -> TaskFacts in
            var facts = TaskFacts(task)
            (facts.isCurrent, facts.error) = (isUpToDate(task, of: service), error(of: task))
            return facts
        }
        var facts = ServiceFacts(id: service.id.description, name: service.spec.name, mode: mode, tasks: own)
        facts.rollsBack = deployment.rollsBack
        (facts.restart, facts.monitor) = (service.spec.task.restart, service.spec.update.monitor)
        (facts.updatedAt, facts.canary, facts.isAsleep) = (
            service.meta.updatedAt, service.spec.canary, service.isAsleep
        )
        (facts.isScheduled, facts.isStopped) = (service.spec.schedule != nil, isStopped(service))
        facts.isDatabase = service.spec.task.container.runsDatabaseServer
        facts.exposedPorts = ExposedPorts.ports(in: service.spec.labels[ExposedPorts.label])
        for port in service.spec.ports where port.protocol == .tcp { facts.exposedPorts.insert(port.targetPort) }
        if let old = service.previousSpec?.task.container, case let new = service.spec.task.container {
            facts.newCommand = ServiceFacts.NewCommand(
                [new.command, new.arguments], replacing: [old.command, old.arguments], labels: service.spec.labels)
        }
        facts.exhaustedTasks = exhaustedTasks(of: service)?.map(\.description)
        facts.isAsRequested =
            deployment.changes.first { $0.name == service.spec.name }?.holds(for: service.spec) ?? true
        if let job = outcome(ofJob: service, error: error, nextRun: { _ in "it waits for its schedule" }) {
            facts.update = ServiceFacts.Update(job.state, job.message)
        } else if let update = service.update {
            let message = hidden.outline(ofError: update.message, quotedBytes: update.quotedBytes)
            facts.update = ServiceFacts.Update(update.state, message.onOneLine)
            facts.update?.isCanary = update.isCanary
            if service.hasRolledBackByItself, update.cause != .canaryTakenBack {
                facts.update?.culprit = update.causeSubject
            }
        }
        return facts
    }

    /// A job's outcome, in the form of an update's status. Docker's clients wait on that field and have no notion of a
    /// failed job: a paused update makes them fail, and a completed one makes them return.
    ///
    /// - Returns: nil for a running job, a job without a schedule that has succeeded, and a service that is not a job.
    public func outcome(ofJob service: Service, error: (ClusterTask) -> String, nextRun: (JobSchedule) -> String)
        -> (state: UpdateState, message: String)?
    {
        guard service.spec.mode.isJob else { return nil }
        let progress = JobProgress(service, in: self)
        guard progress.isOver else { return nil }
        let failure = progress.failure.map { task in
            let (place, text) = (task.name.dropLast(task.id.description.count + 1), error(task))
            return "task \(place) failed" + (text.isEmpty ? "" : ": \(text)")
        }
        if let schedule = service.spec.schedule {
            let isStopped = service.job?.startedAt == nil && service.job?.setback?.hasTimedOut == true
            let last: String? = isStopped ? "it was stopped at its timeout" : failure
            return (.completed, nextRun(schedule) + (last.map { "; last run: \($0)" } ?? ""))
        }
        if let failure { return (.paused, "the job has failed for good: \(failure)") }
        return progress.complete == 0 ? (.completed, "the job has nothing to do") : nil
    }

    /// Why the service is not up at this moment, for clients that do not watch it; nil if it is.
    public func glance(at service: Service) -> String? { RestoreWatch.glance(at: facts(of: service, for: .blank)) }
}

extension TaskFacts {
    fileprivate init(_ task: ClusterTask) {
        self.init(
            id: task.id.description, name: task.name, slot: task.shownSlot == 0 ? nil : task.shownSlot,
            node: task.nodeID?.description)
        let status = task.status
        (state, desiredState, isCanary) = (status.state, task.shownDesiredState, task.isCanary)
        (message, cause) = (status.message, status.knownCause)
        listeningPorts = task.measuredPorts
        findings = status.findings
        (health, isReady) = (status.container?.health ?? .none, status.container?.isReady)
        (createdAt, since) = (task.meta.createdAt, status.stateSince)
    }
}

extension Service {
    /// An automatic rollback leaves no previous spec.
    var hasRolledBackByItself: Bool {
        previousSpec == nil && [.rollbackStarted, .rollbackPaused, .rollbackCompleted].contains(update?.state)
    }
}

extension String {
    fileprivate var onOneLine: String { split(whereSeparator: \.isNewline).joined(separator: " ") }
}
