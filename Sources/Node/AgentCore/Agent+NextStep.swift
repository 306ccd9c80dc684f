import ClusterModel
public import Primitives

/// Chooses a task's next step from its desired state and its phase.
extension Agent {
    // MARK: Machine shutdown

    /// The machine is shutting down: running tasks are withdrawn and stopped as usual, and none is started. Tasks that
    /// have not run yet start when the node is back.
    public mutating func onMachineEnd(now: Instant, wallClock: Timestamp) -> [Directive] {
        isEnding = true
        return tasks.flatMap { reconcile($0.task.id, now: now, wallClock: wallClock) }
    }

    // MARK: Reconciliation

    /// Takes the next step towards the task's desired state.
    mutating func reconcile(_ id: TaskID, now: Instant, wallClock: Timestamp) -> [Directive] {
        guard var record = records[id] else { return [] }
        if isEnding {
            guard record.phase == .running else { return [] }
            record.status.error = "stopped: its machine was shut down"
            return withdraw(record, now: now, wallClock: wallClock)
        }
        switch (record.phase, record.isWantedRunning) {
        case (.accepted, true):
            let container = record.task.spec.container
            let status = TaskStatus(state: .preparing, timestamp: wallClock, message: "preparing")
            return move(id, to: .preparing, status) + [
                .prepare(
                    record.task, container.secrets.compactMap { secrets[$0.id] },
                    container.configs.compactMap { configs[$0.id] })
            ]
        case (.prepared, true):
            guard record.task.desiredState == .running else { return [] }
            let status = TaskStatus(
                state: .starting, timestamp: wallClock, message: "starting", container: record.status.container)
            return move(id, to: .starting, status) + [.start(id)]
        case (.accepted, false):
            return move(id, to: .ended, TaskStatus(state: .shutdown, timestamp: wallClock, message: "shutdown"))
                + reconcile(id, now: now, wallClock: wallClock)
        case (.preparing, false): return [.cancelPreparation(id)]
        // The container never ran, so it needs no grace period and its replacement need not wait.
        case (.prepared, false):
            return move(id, to: .stopping, record.status) + [.stop(id, signal: "", grace: .zero)]
        case (.running, false): return withdraw(record, now: now, wallClock: wallClock)
        case (.ended, _):
            guard record.isForgotten else { return [] }
            records[id]?.phase = .removing
            return [.remove(id)]
        case (.preparing, true), (.starting, _), (.running, true), (.draining, _), (.stopping, _), (.removing, _):
            return []
        }
    }

    /// Removes the task from DNS and load balancing before it is stopped, so that no request is lost.
    private mutating func withdraw(_ record: TaskRecord, now: Instant, wallClock: Timestamp) -> [Directive] {
        let id = record.task.id
        // Clients have no other task to go to, so this one serves until it exits.
        if record.task.desiredState > .running, isLed(to: record.task) {
            return move(id, to: .stopping, record.status) + [stopDirective(record)]
        }
        var status = record.status
        status.isServing = false
        status.timestamp = wallClock
        // A task that was draining when the daemon exited drains again in full: local clients may have had less time.
        let isReachable =
            record.status.state == .running && (!record.task.networks.isEmpty || !record.task.ports.isEmpty)
        guard isReachable else { return move(id, to: .stopping, status) + [stopDirective(record)] }
        status.message = "withdrawn, draining"
        return move(id, to: .draining(until: now + .seconds(AgentLimits.drainSeconds)), status)
    }

    /// Whether DNS and published ports route to the task, according to the managers.
    private func isLed(to task: ClusterTask) -> Bool {
        task.networks.contains { endpoints[.endpoint($0.network, task.id)]?.isServing == true }
    }

    func stopDirective(_ record: TaskRecord) -> Directive {
        let container = record.task.spec.container
        return .stop(record.task.id, signal: container.stopSignal, grace: container.stopGracePeriod)
    }

    mutating func move(_ id: TaskID, to phase: TaskRecord.Phase, _ status: TaskStatus) -> [Directive] {
        guard var record = records[id] else { return [] }
        var status = status
        if phase != .running {
            readiness[id] = nil
            status.container?.isReady = nil
        }
        let isNews = record.status != status
        record.phase = phase
        record.status = status
        records[id] = record
        return [.save(record)] + (isNews ? [.report(id, status)] : [])
    }

    mutating func monitorHealth(of record: TaskRecord, now: Instant) {
        // A task with a health check reaches `.running` only when healthy.
        let known: HealthState? = record.status.state == .running ? .healthy : nil
        health[record.task.id] = HealthMonitor(record.healthcheck, startedAt: now, known: known)
        monitorReadiness(of: record, now: now)
    }
}
