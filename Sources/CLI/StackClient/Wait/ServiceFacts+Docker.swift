import ClusterModel
import Deploying
import DockerSchema
import Primitives
import SwarmClient

extension ServiceFacts {
    /// - Parameters:
    ///   - tasks: all tasks of the service.
    ///   - current: IDs of the tasks created from its newest spec.
    init(_ service: Docker.Service, tasks: [Docker.Task], current: Set<String>, isAsRequested: Bool = false) {
        let (spec, labels) = (service.Spec, service.Spec.Labels ?? [:])
        var mode = spec.Mode?.Replicated.map { Mode.replicated(Int(clamping: $0.Replicas ?? 1)) } ?? .global
        if service.JobStatus != nil {
            mode = .job(completions: spec.Mode?.ReplicatedJob.map { Int(clamping: $0.TotalCompletions ?? 1) })
        }
        let own = tasks.map { task -> TaskFacts in
            var facts = TaskFacts(task)
            facts.isCurrent = service.JobStatus == nil ? current.contains(task.ID) : service.isOfNewestRun(task)
            return facts
        }
        self.init(id: service.ID, name: spec.Name ?? service.ID, mode: mode, tasks: own)
        if let policy = spec.TaskTemplate?.RestartPolicy {
            restart.condition = .known(policy.Condition) ?? .any
            restart.delay = policy.Delay.map { Duration.nanoseconds($0) } ?? restart.delay
            (restart.maxAttempts, restart.window) = (policy.MaxAttempts ?? 0, .nanoseconds(policy.Window ?? 0))
        }
        monitor = .nanoseconds(spec.UpdateConfig?.Monitor ?? 0)
        (updatedAt, isAsleep, isStopped) = (Timestamp(rfc3339: service.UpdatedAt), service.isAsleep, service.isStopped)
        (exhaustedTasks, self.isAsRequested) = (service.ExhaustedTasks, isAsRequested)
        isScheduled = labels.keys.contains(where: JobSchedule.isLabel)
        if let stated = spec.TaskTemplate?.ContainerSpec {
            var container = ContainerSpec(image: stated.Image ?? "")
            container.command = stated.Command ?? []
            container.arguments = stated.Args ?? []
            isDatabase = container.runsDatabaseServer
        }
        exposedPorts = ExposedPorts.ports(in: labels[ExposedPorts.label])
        for port in service.claimedPorts where port.protocol == .tcp { exposedPorts.insert(port.targetPort) }
        activity = service.activities(of: tasks.filter { $0.Status.Err?.isEmpty != false }).first?.line
        if let old = service.PreviousSpec?.TaskTemplate?.ContainerSpec, let new = spec.TaskTemplate?.ContainerSpec {
            let former: [[String]] = [old.Command ?? [], old.Args ?? []]
            newCommand = NewCommand([new.Command ?? [], new.Args ?? []], replacing: former, labels: labels)
        }
        guard let status = service.UpdateStatus else { return }
        canary = try? CanaryRule(labels: labels)
        update = Update(.known(status.State), status.Message ?? "")
        update?.isCanary = service.isTestingCanary
        let config = update?.state == .rollbackStarted ? spec.RollbackConfig : spec.UpdateConfig
        update?.stopsAtFailure = config?.FailureAction != "continue" && config?.MaxFailureRatio ?? 0 == 0
        // A canary's message keeps its cause, and a failed task with the same spec may be from an earlier attempt.
        if service.hasRolledBackByItself, !status.isCanaryTakenBack {
            update?.culprit = status.causeSubject ?? Self.lastFailure(among: tasks.filter { !current.contains($0.ID) })
        }
    }

    /// A status that an early release stored names no task. Those of the failed version are the newest outdated ones.
    private static func lastFailure(among outdated: [Docker.Task]) -> String? {
        let sorted = outdated.sorted { $0.CreatedAt < $1.CreatedAt }
        return sorted.last { task in
            ["failed", "rejected"].contains(task.Status.State) && task.Status.Err?.isEmpty == false
                && task.Spec == sorted.last?.Spec
        }?.ID
    }
}

extension TaskFacts {
    private static let states = Dictionary(uniqueKeysWithValues: TaskState.allCases.map { ($0.dockerName, $0) })

    fileprivate init(_ task: Docker.Task) {
        self.init(id: task.ID, name: task.Name ?? task.ID, slot: task.Slot, node: task.NodeID)
        let status = task.Status
        (state, desiredState) = (Self.states[status.State] ?? .new, Self.states[task.DesiredState] ?? .new)
        (error, message) = (status.Err.map(TerminalText.line) ?? "", TerminalText.line(status.Message ?? ""))
        (cause, isCanary, isReady) = (status.knownCause, task.Canary == true, status.ContainerStatus?.Ready)
        listeningPorts = status.ContainerStatus?.ListeningPorts
        findings = TaskFindings(names: status.ContainerStatus?.Findings ?? [])
        if let text = status.ContainerStatus?.Health { health = .known(text) ?? .starting }
        (createdAt, since) = (Timestamp(rfc3339: task.CreatedAt), status.Timestamp.flatMap { Timestamp(rfc3339: $0) })
    }
}

extension DockerNamed {
    /// Nil for a name that only a newer daemon knows.
    fileprivate static func known(_ name: String?) -> Self? { allCases.first { $0.dockerName == name } }
}

extension Docker.Service {
    fileprivate func isOfNewestRun(_ task: Docker.Task) -> Bool {
        task.JobIteration?.Index == JobStatus?.JobIteration.Index
    }

    func activities(of tasks: [Docker.Task]) -> [TaskActivity] {
        TaskActivity.all(of: JobStatus == nil ? tasks : tasks.filter(isOfNewestRun))
    }
}
