import ClusterModel

/// Starts the services again that have ended without completing their work, and that no restart policy brings back.
extension StackPlanner {
    /// The names of the services that start again although their files have not changed.
    public var reruns: Set<String> { Set(wanted.filter { rerun(of: $0)?.action == .restart }.map(\.spec.name)) }

    /// Nil unless the service has to start again, and no change of the files replaces its tasks anyway.
    func rerun(of service: WantedService) -> PlannedService? {
        guard var existing = present[service.spec.name], let reason = reasonToRerun(service) else { return nil }
        // The failure may have paused its update.
        existing.isPaused = false
        let (spec, isChange) = comparison.compare(service, with: existing, restarts: false)
        guard !isChange || comparison.keepsTasks(of: existing, with: spec) else { return nil }
        var step = PlannedService(spec.name, isChange ? .update : .restart, spec: spec)
        step.spec?.task.forceUpdate += 1
        step.details = reason
        return step
    }

    /// Jobs and replicas that have used up their restarts get new attempts from any update.
    private func reasonToRerun(_ service: WantedService) -> String? {
        guard let facts = facts[service.spec.name], facts.restart.condition != .any, !service.spec.mode.isJob else {
            return nil
        }
        let tasks = facts.tasks.filter(\.isWanted)
        guard !tasks.isEmpty, tasks.allSatisfy(\.state.isTerminal) else { return nil }
        if let ended = tasks.last(where: { $0.state != .complete }) {
            guard facts.restart.condition == .none else { return nil }
            return ended.knownCause == .machineShutdown ? "it was stopped" : "its last run has failed"
        }
        // A database also exits with 0 at a command such as `pg_ctl stop`, which its node does not see.
        let isAwaited = wanted.flatMap(\.dependencies).contains {
            $0.service == facts.name && $0.condition == .completed
        }
        let isDatabase = service.spec.task.container.runsDatabaseServer && !isAwaited
        return isDatabase || tasks.contains { $0.knownCause == .stopped } ? "it was stopped" : nil
    }
}
