public import ClusterModel
public import Primitives

/// A node's task machine: compares what managers want with what was observed and says what to do next.
///
/// An Instance: no I/O. Every event returns the directives that the shell performs, in order.
public struct Agent: Sendable {
    public enum Directive: Hashable, Sendable {
        /// Pull the image, make volumes and network, create the container without starting it → ``onPrepared``.
        case prepare(ClusterTask, [Secret], [Config])
        /// A preparation is not wanted any more; it ends with ``onPrepared`` all the same.
        case cancelPreparation(TaskID)
        /// Let the created container run → ``onStarted``, and after its end ``onExited``.
        case start(TaskID)
        /// Run the health check → ``onHealthResult``.
        case probe(TaskID, Healthcheck, timeout: Duration)
        /// Ask whether the task is ready → ``onReadinessAnswer``.
        case ask(TaskID, Readiness)
        /// Wait until the task's program listens at these ports, but not for long → ``onListening``.
        case awaitListener(TaskID, [UInt16])
        /// Let the ports of this node lead to the task, or not any more.
        case admit(TaskID, Bool)
        /// Signal, wait for the grace period, kill → ``onExited``.
        case stop(TaskID, signal: String, grace: Duration)
        /// Remove the container and all it left → ``onRemoved``, or ``onRemovalFailed(_:now:)``.
        case remove(TaskID)
        /// Keep this record across a restart of the daemon.
        case save(TaskRecord)
        /// Tell the managers.
        case report(TaskID, TaskStatus)
    }

    var records: [TaskID: TaskRecord] = [:]
    var secrets: [SecretID: Secret] = [:]
    var configs: [ConfigID: Config] = [:]
    var health: [TaskID: HealthMonitor] = [:]
    /// Of running tasks that are asked.
    var readiness: [TaskID: ReadinessMonitor] = [:]
    /// Containers that could not be stopped or removed.
    private var failures: [TaskID: Backoff] = [:]
    /// Since when no manager is heard of; nil while one is.
    private var aloneSince: Instant?
    /// Parts of a complete set until its last one is here.
    private var incoming: [AssignmentItem]?
    /// The machine is going down.
    var isEnding = false

    public private(set) var networks: [NetworkID: Network] = [:]
    public private(set) var endpoints: [AssignmentKey: NetworkEndpoint] = [:]
    public private(set) var services: [AssignmentKey: ServiceEndpoint] = [:]
    public private(set) var peers: [NodeID: OverlayPeer] = [:]

    public init() {}

    public var tasks: [TaskRecord] { records.values.sorted { $0.task.id < $1.task.id } }
    public subscript(task: TaskID) -> TaskRecord? { records[task] }
    public func healthMonitor(of task: TaskID) -> HealthMonitor? { health[task] }

    /// The next time at which ``onTick(now:wallClock:)`` has something to do.
    public var nextWakeUp: Instant? {
        let drains = records.values.compactMap { record in
            if case .draining(let until) = record.phase { until } else { nil }
        }
        let ends = records.values.compactMap { endWithoutManagers(of: $0) }
        let probes = health.values.compactMap(\.nextProbeAt) + readiness.values.compactMap(\.nextProbeAt)
        return (drains + ends + probes + failures.values.compactMap(\.retryAt)).min()
    }

    /// When a task stops by itself, unless a manager is heard of before.
    private func endWithoutManagers(of record: TaskRecord) -> Instant? {
        guard record.phase == .running, record.isWantedRunning, let aloneSince, let limit = record.task.stopsAfter
        else {
            return nil
        }
        return aloneSince + limit
    }

    // MARK: Start and sessions

    /// A task that an earlier run of the daemon left, with what has become of its container.
    public mutating func onRestored(
        _ record: TaskRecord, _ container: RestoredContainer, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        aloneSince = aloneSince ?? now
        var record = record
        switch container {
        case .running(let status, _):
            records[record.task.id] = record
            return resume(record, status, now: now, wallClock: wallClock)
        case .exited(let exit):
            records[record.task.id] = record
            return record.phase == .ended
                ? [] : onExited(record.task.id, exit, now: now, wallClock: wallClock)
        case .unstarted, .none:
            switch record.phase {
            case .accepted, .preparing, .prepared: record.beginAnew(at: wallClock)
            case .starting where container == .unstarted: record.beginAnew(at: wallClock)
            case .ended: break
            case .starting, .running, .draining, .stopping, .removing: record.loseContainer(at: wallClock)
            }
            records[record.task.id] = record
            return [.save(record)]
        }
    }

    /// A container that went on while no daemon was here.
    private mutating func resume(
        _ record: TaskRecord, _ container: ContainerStatus, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        let id = record.task.id
        if record.phase == .stopping {
            // Nobody knows whether the signal was sent. The health says later whether the end is a failure.
            let health = record.status.container?.health ?? .none
            records[id]?.status.container = container
            records[id]?.status.container?.health = health
            return [stopDirective(record)]
        }
        monitorHealth(of: record, now: now)
        var status = record.status
        if status.state < .running {
            // Started, but the daemon ended before it could say so. Meanwhile it had time to listen.
            status = startedStatus(id, container, wallClock)
        } else {
            status.container = container
            if let health = health[id] { status.container?.health = health.state }
            status = judged(status, of: id)
        }
        return move(id, to: .running, status) + reconcile(id, now: now, wallClock: wallClock)
    }

    /// A session with a manager began: it is told where every task stands.
    public mutating func onSession() -> [Directive] {
        incoming = nil
        return tasks.map { .report($0.task.id, $0.status) }
    }

    /// The session with the managers is over, if there was one.
    public mutating func onSessionEnd(now: Instant) { aloneSince = aloneSince ?? now }

    /// What a manager wants, or a change of it.
    public mutating func onAssignments(_ message: AssignmentMessage, now: Instant, wallClock: Timestamp) -> [Directive]
    {
        // The beginning of a session is no sign yet that anybody answers.
        aloneSince = nil
        switch message.kind {
        case .complete:
            incoming = (incoming ?? []) + message.updates
            guard message.isLast, let items = incoming else { return [] }
            incoming = nil
            let keys = Set(items.map(\.key))
            let gone = heldKeys.filter { !keys.contains($0) }
            return take(items, removals: gone, now: now, wallClock: wallClock)
        case .incremental:
            return take(message.updates, removals: message.removals, now: now, wallClock: wallClock)
        }
    }

    private var heldKeys: [AssignmentKey] {
        let held =
            records.keys.map(AssignmentKey.task) + secrets.keys.map(AssignmentKey.secret)
            + configs.keys.map(AssignmentKey.config) + networks.keys.map(AssignmentKey.network) + Array(endpoints.keys)
            + Array(services.keys) + peers.keys.map(AssignmentKey.peer)
        return held.sorted()
    }

    private mutating func take(
        _ items: [AssignmentItem], removals: [AssignmentKey], now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        var touched: [TaskID] = []
        var directives: [Directive] = []
        // What tasks need comes before the tasks.
        for item in items {
            switch item {
            case .secret(let secret): secrets[secret.id] = secret
            case .config(let config): configs[config.id] = config
            case .network(let network): networks[network.id] = network
            case .endpoint(let endpoint): endpoints[item.key] = endpoint
            case .service(let service): services[item.key] = service
            case .peer(let peer): peers[peer.node] = peer
            case .task: break
            }
        }
        for case .task(let task) in items {
            directives += accept(task, wallClock: wallClock)
            touched.append(task.id)
        }
        for key in removals {
            switch key {
            case .secret(let id): secrets[id] = nil
            case .config(let id): configs[id] = nil
            case .network(let id): networks[id] = nil
            case .endpoint: endpoints[key] = nil
            case .service: services[key] = nil
            case .peer(let id): peers[id] = nil
            case .task(let id):
                records[id]?.isForgotten = true
                touched.append(id)
            }
        }
        return directives + touched.flatMap { reconcile($0, now: now, wallClock: wallClock) }
    }

    private mutating func accept(_ task: ClusterTask, wallClock: Timestamp) -> [Directive] {
        var record: TaskRecord
        if let known = records[task.id] {
            record = known
            record.task = task
            record.isForgotten = false
        } else {
            // An end that this agent no longer knows of: nothing is here, and nothing may be started.
            if task.status.state.isTerminal { return [] }
            record = TaskRecord(
                task: task, phase: .accepted,
                status: TaskStatus(state: .accepted, timestamp: wallClock, message: "accepted"))
        }
        // It was started here once: its container ended with the machine, and the last record of it went with the power.
        #if !MUTANT_LOST_TASK_STARTED_AGAIN
            if record.phase == .accepted, task.status.state >= .starting { record.loseContainer(at: wallClock) }
        #endif
        let isNews = records[task.id]?.status != record.status
        records[task.id] = record
        return [.save(record)] + (isNews ? [.report(task.id, record.status)] : [])
    }

    // MARK: Results

    /// - Parameters:
    ///   - imageHealthcheck: what the image says of its health.
    ///   - hasEmptyStorage: see ``Healthcheck/withDockersPace``.
    ///   - logDriver: the one in force; nil: the service's.
    public mutating func onPrepared(
        _ id: TaskID, _ result: Result<ContainerStatus, Failure>, imageHealthcheck: Healthcheck? = nil,
        hasEmptyStorage: Bool = false, logDriver: LogDriver? = nil, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .preparing else { return [] }
        if let imageHealthcheck {
            records[id]?.healthcheck = (record.healthcheck ?? Healthcheck(test: [])).completed(by: imageHealthcheck)
        }
        if let logDriver { records[id]?.logDriver = logDriver }
        if hasEmptyStorage, let check = records[id]?.healthcheck { records[id]?.healthcheck = check.withDockersPace }
        switch result {
        case .success(let container):
            let status = TaskStatus(state: .ready, timestamp: wallClock, message: "prepared", container: container)
            return move(id, to: .prepared, status) + reconcile(id, now: now, wallClock: wallClock)
        case .failure(let failure):
            let isWanted = record.task.desiredState <= .running && !record.isForgotten
            let status = TaskStatus(
                state: isWanted ? .rejected : .shutdown, timestamp: wallClock, message: "preparing",
                error: isWanted ? failure.description : "")
            return move(id, to: .ended, status) + reconcile(id, now: now, wallClock: wallClock)
        }
    }

    public mutating func onStarted(
        _ id: TaskID, _ result: Result<ContainerStatus, Failure>, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .starting else { return [] }
        switch result {
        case .success(let container):
            monitorHealth(of: record, now: now)
            let ports = awaitedPorts(of: record.task)
            return move(id, to: .running, startedStatus(id, container, awaiting: ports, wallClock))
                + (ports.isEmpty ? [] : [.awaitListener(id, ports)])
                + reconcile(id, now: now, wallClock: wallClock)
        case .failure(let failure):
            let status = TaskStatus(
                state: .failed, timestamp: wallClock, message: "starting", error: failure.description,
                container: record.status.container)
            return move(id, to: .ended, status) + reconcile(id, now: now, wallClock: wallClock)
        }
    }

    /// The status of a container that has just started; one with a health check has still to pass it.
    ///
    /// - Parameter ports: at which it has to listen first.
    private func startedStatus(
        _ id: TaskID, _ container: ContainerStatus, awaiting ports: [UInt16] = [], _ wallClock: Timestamp
    ) -> TaskStatus {
        var container = container
        container.health = health[id] == nil ? .none : .starting
        let message: String
        if health[id] != nil {
            message = "waiting for the first healthy check"
        } else if !ports.isEmpty {
            message = "waiting until it listens at port \(ports.map(\.description).joined(separator: ", "))"
        } else {
            message = "started"
        }
        let isUp = health[id] == nil && ports.isEmpty
        let status = TaskStatus(
            state: isUp ? .running : .starting, timestamp: wallClock, message: message, container: container,
            isServing: isUp)
        return judged(status, of: id)
    }

    /// A health check's exit code; nil when it could not be run or took too long.
    public mutating func onHealthResult(
        _ id: TaskID, exitCode: Int32?, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .running else { return [] }
        health[id]?.onResult(exitCode: exitCode, now: now)
        guard let state = health[id]?.state, var container = record.status.container, container.health != state else {
            return []
        }
        container.health = state
        var status = record.status
        status.container = container
        // One that ran when the daemon was started again only shows once more that it is healthy.
        if state != .healthy || status.state != .running { status.timestamp = wallClock }
        switch state {
        case .healthy:
            status.state = .running
            status.isServing = true
            status.message = "started"
            return move(id, to: .running, judged(status, of: id))
        case .unhealthy:
            status.isServing = false
            status.error = "unhealthy container"
            return move(id, to: .stopping, status) + [stopDirective(record)]
        case .none, .starting:
            return move(id, to: .running, status)
        }
    }

    public mutating func onExited(
        _ id: TaskID, _ exit: ContainerExit, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase != .ended else { return [] }
        #if MUTANT_EXIT_IGNORED
            if record.phase == .running { return [] }
        #endif
        health[id] = nil
        failures[id] = nil
        var status = TaskStatus(
            state: .shutdown, timestamp: exit.finishedAt, message: "finished", container: record.status.container)
        status.container?.exitCode = exit.code
        status.container?.pid = 0
        let wasUnhealthy = record.status.container?.health == .unhealthy
        if wasUnhealthy {
            status.state = .failed
            status.error = "task: unhealthy container (exit \(exit.code))"
        } else if record.isWantedRunning, record.phase == .stopping {
            status.error = record.status.error
        } else if record.isWantedRunning {
            status.state = exit.code == 0 ? .complete : .failed
            status.error = exit.code == 0 ? "" : "task: non-zero exit (\(exit.code))"
            if exit.wasOutOfMemory { status.error += ": out of memory" }
        }
        return move(id, to: .ended, status) + reconcile(id, now: now, wallClock: wallClock)
    }

    /// The container could not be told to stop: it is told again, later each time.
    public mutating func onStopFailed(_ id: TaskID, now: Instant) {
        if records[id]?.phase == .stopping { failures[id, default: .ofContainer].onFailure(now: now) }
    }

    /// The container may still be there: its record stays until it is not.
    public mutating func onRemovalFailed(_ id: TaskID, now: Instant) {
        if records[id]?.phase == .removing { failures[id, default: .ofContainer].onFailure(now: now) }
    }

    public mutating func onRemoved(_ id: TaskID) {
        records[id] = nil
        health[id] = nil
        failures[id] = nil
    }

    public mutating func onTick(now: Instant, wallClock: Timestamp) -> [Directive] {
        var directives: [Directive] = []
        for record in tasks {
            let id = record.task.id
            if case .draining(let until) = record.phase, until <= now {
                directives += move(id, to: .stopping, record.status) + [stopDirective(record)]
            }
            if let end = endWithoutManagers(of: record), end <= now {
                var status = record.status
                status.isServing = false
                status.timestamp = wallClock
                status.error = "stopped: no manager was heard of for \(record.task.stopsAfter?.description ?? "long")"
                directives += move(id, to: .stopping, status) + [stopDirective(record)]
            }
            if failures[id]?.beginIfDue(now: now) == true {
                directives.append(record.phase == .removing ? .remove(id) : stopDirective(record))
            }
            for case .probe(let timeout) in health[id]?.onTick(now: now) ?? [] {
                guard let check = record.healthcheck else { continue }
                directives.append(.probe(id, check, timeout: timeout))
            }
            if readiness[id]?.onTick(now: now) == true, let probe = readiness[id]?.readiness {
                directives.append(.ask(id, probe))
            }
        }
        return directives
    }
}
