public import ClusterModel
public import NodeExchange
public import Primitives

/// A node's task state machine: compares the desired state from the managers with the observed state.
///
/// An Instance: no I/O. Every event returns the directives that the shell performs, in order.
public struct Agent: Sendable {
    public enum Directive: Hashable, Sendable {
        /// Pull the image, set up volumes and network, create the container without starting it → ``onPrepared``.
        case prepare(ClusterTask, [Secret], [Config])
        /// Cancel a preparation; it still completes with ``onPrepared``.
        case cancelPreparation(TaskID)
        /// After the delay, search for a server outside of the tasks on the task's database → ``onServerSearch``.
        case searchServers(TaskID, after: Duration)
        /// Start the created container → ``onStarted``, and ``onExited`` when it exits.
        case start(TaskID)
        /// Run the health check → ``onHealthResult``.
        case probe(TaskID, Healthcheck, timeout: Duration)
        /// Run the readiness probe → ``onReadinessAnswer``.
        case ask(TaskID, Readiness)
        /// After the delay, find the ports at which clients reach the task → ``onPorts``.
        case scanPorts(TaskID, after: Duration)
        /// Find out whether anything in the draining task's network namespace listens → ``onNoClients``, if not.
        case findListener(TaskID)
        /// While the task drains, wait until it has no connection at these or its open ports → ``onNoClients``.
        case awaitClients(TaskID, ports: Set<UInt16>)
        /// Enable or disable forwarding from this node's ports to the task.
        case admit(TaskID, Bool)
        /// Signal, wait for the grace period, kill → ``onExited``.
        case stop(TaskID, signal: String, grace: Duration)
        /// Remove the container and its resources → ``onRemoved``, or ``onRemovalFailed(_:now:)``.
        case remove(TaskID)
        /// Persist the record, so that it survives a daemon restart.
        case save(TaskRecord)
        /// Report the status to the managers.
        case report(TaskID, TaskStatus)
    }

    /// The start of an unhealthy task's error, in Docker's words.
    private static let unhealthy = "unhealthy container"
    /// The message of a task whose program does not run yet.
    static let startingMessage = "starting"
    static let uncheckedMessage = "waiting for the first healthy check"

    var records: [TaskID: TaskRecord] = [:]
    private var secrets: [SecretID: Secret] = [:]
    private var configs: [ConfigID: Config] = [:]
    var health: [TaskID: HealthMonitor] = [:]
    /// Monitors of the running tasks that have a readiness probe.
    var readiness: [TaskID: ReadinessMonitor] = [:]
    /// Monitors of the running tasks that clients can reach.
    var ports: [TaskID: PortMonitor] = [:]
    private(set) var serving = ServingTasks()
    /// Containers that could not be stopped or removed.
    private var failures: [TaskID: Backoff] = [:]
    /// When contact with the managers was lost; nil while there is contact.
    private(set) var aloneSince: Instant?
    public internal(set) var leases: [VolumeTransfer.Slot: LeaseHolder.Standing] = [:]
    /// Stopping tasks whose grace period was cut short.
    private(set) var killed: Set<TaskID> = []
    /// Buffers the parts of a complete assignment set until the last one arrives.
    private(set) var incoming: [AssignmentItem]?
    /// The prepared tasks that wait for another writer of their volumes.
    var waitingWriters: Set<TaskID> = []
    /// The tasks in each task's network namespace.
    private(set) var sidecarIDs: [TaskID: Set<TaskID>] = [:]
    /// The machine is going down.
    var isEnding = false
    /// The tasks that run on during a shutdown, each with those that have to end first.
    var dependents: [TaskID: [TaskID]] = [:]
    var stopOrderDeadline: Instant?
    /// The tasks that get this node's clients although the managers have not announced them.
    var admitted: Set<TaskID> = []

    public private(set) var networks: [NetworkID: Network] = [:]
    public private(set) var endpoints: [AssignmentKey: Shared<NetworkEndpoint>] = [:]
    public private(set) var services: [AssignmentKey: ServiceEndpoint] = [:]
    public private(set) var peers: [NodeID: OverlayPeer] = [:]
    /// The result of ``digests()``, until the next assignments.
    private var knownDigests: [ViewDigest]?
    /// By key; nil until the first complete assignments have arrived.
    public private(set) var volumeOrders: [String: VolumeOrder]?
    /// Likewise.
    public private(set) var httpOrders: [String: HTTPOrder]?

    public init() {}

    public var tasks: [TaskRecord] { records.keys.sorted().compactMap { records[$0] } }
    public subscript(task: TaskID) -> TaskRecord? { records[task] }
    public func healthMonitor(of task: TaskID) -> HealthMonitor? { health[task] }

    /// The next time at which ``onTick(now:wallClock:)`` must be called.
    public var nextWakeUp: Instant? {
        var next = stopOrderDeadline
        func note(_ time: Instant?) { if let time { next = min(next ?? time, time) } }
        // Records are large, and this runs after every event: they are copied only while managers are missing.
        for index in records.values.indices {
            if case .draining(let until) = records.values[index].phase { note(until) }
            guard aloneSince != nil else { continue }
            note(endWithoutManagers(of: records.values[index]) ?? killTime(of: records.values[index]))
        }
        for monitor in health.values { note(monitor.nextProbeAt) }
        for monitor in readiness.values { note(monitor.nextProbeAt) }
        for backoff in failures.values { note(backoff.retryAt) }
        return next
    }

    /// When the agent stops the task unless contact with a manager is restored first.
    private func endWithoutManagers(of record: TaskRecord) -> Instant? {
        guard record.phase == .running, record.isWantedRunning, let aloneSince, let limit = record.task.stopsAfter,
            !outlivesManagers(record.task)
        else {
            return nil
        }
        return aloneSince + limit
    }

    // MARK: Start and sessions

    /// Restores a task from an earlier run of the daemon, given the current state of its container.
    public mutating func onRestored(
        _ record: TaskRecord, _ container: RestoredContainer, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        aloneSince = aloneSince ?? now
        if let owner = record.task.ownerTask { sidecarIDs[owner, default: []].insert(record.task.id) }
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
            if killsSetUp(of: record, nil, wallClock: wallClock) {
                record.status.container?.findings.insert(.killedSetUp)
            }
            switch record.phase {
            case .accepted, .preparing, .prepared: record.beginAnew(at: wallClock)
            case .starting where container == .unstarted: record.beginAnew(at: wallClock)
            case .ended: break
            case .starting, .running, .draining, .stopping, .removing: record.loseContainer(at: wallClock)
            }
            records[record.task.id] = record
            return [.save(record)] + reconcileSidecars(of: record.task.id, now: now, wallClock: wallClock)
        }
    }

    /// Adopts a container that kept running while the daemon was down.
    private mutating func resume(
        _ record: TaskRecord, _ container: ContainerStatus, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        let id = record.task.id
        if record.phase == .stopping {
            // The signal may not have been sent. Keep the health state: it decides later whether the exit is a failure.
            let health = record.status.container?.health ?? .none
            records[id]?.status.container = container
            records[id]?.status.container?.health = health
            return stopSidecars(of: id) + [stopDirective(record)]
        }
        monitorHealth(of: record, now: now)
        var status = record.status
        if status.state < .running {
            // Started, but the daemon exited before recording it.
            status = startedStatus(id, container, now: now, wallClock)
        } else {
            status.container = container
            if let health = health[id] { status.container?.health = health.state }
            status = judged(status, of: id, now: now)
        }
        return move(id, to: .running, status) + nextScan(of: id, now: now)
            + reconcile(id, now: now, wallClock: wallClock)
    }

    /// A session with a manager began: reports the status of every task.
    public mutating func onSession() -> [Directive] {
        incoming = nil
        return records.keys.sorted().compactMap { id in (records[id]?.status).map { .report(id, $0) } }
    }

    /// The digests for a registration, sorted. No assignments of an earlier session may be applied afterwards.
    public mutating func digests() -> [ViewDigest] {
        if let knownDigests { return knownDigests }
        var sums = networks.mapValues { AssignmentItem.network($0).digest }
        for endpoint in endpoints.values {
            sums[endpoint.value.network]? &+= AssignmentItem.endpoint(endpoint).digest
        }
        for service in services.values { sums[service.network]? &+= AssignmentItem.service(service).digest }
        var found = sums.sorted { $0.key < $1.key }.map { ViewDigest(.network($0.key), value: $0.value) }
        if !peers.isEmpty {
            found.insert(
                ViewDigest(.peers, value: peers.values.reduce(0) { $0 &+ AssignmentItem.peer($1).digest }), at: 0)
        }
        knownDigests = found
        return found
    }

    /// The session with the managers is over, if there was one.
    public mutating func onSessionEnd(now: Instant) { aloneSince = aloneSince ?? now }

    /// Applies a complete or incremental assignment set.
    public mutating func onAssignments(_ message: AssignmentMessage, now: Instant, wallClock: Timestamp) -> [Directive]
    {
        // Reset here and not in `onSession`: opening a session does not prove that a manager responds.
        aloneSince = nil
        knownDigests = nil
        switch message.kind {
        case .complete:
            incoming = (incoming.take() ?? []) + message.updates
            guard message.isLast, let items = incoming else { return [] }
            incoming = nil
            (volumeOrders, httpOrders) = ([:], [:])
            let keys = Set(items.map(\.key))
            let kept = Set(message.kept.map(\.part))
            let gone = heldKeys.filter { !($0.viewPart.map(kept.contains) ?? false) && !keys.contains($0) }.sorted()
            return take(items, removals: gone, now: now, wallClock: wallClock)
        case .incremental:
            let directives = take(message.updates, removals: message.removals, now: now, wallClock: wallClock)
            return directives + message.droppedTasks.compactMap(watchOfClients)
        }
    }

    private var heldKeys: [AssignmentKey] {
        let held =
            records.keys.map(AssignmentKey.task) + secrets.keys.map(AssignmentKey.secret)
            + configs.keys.map(AssignmentKey.config) + networks.keys.map(AssignmentKey.network) + Array(endpoints.keys)
            + Array(services.keys) + peers.keys.map(AssignmentKey.peer)
        return held
    }

    private mutating func take(
        _ items: [AssignmentItem], removals: [AssignmentKey], now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        var touched: [TaskID] = []
        var directives: [Directive] = []
        // Apply the tasks' dependencies before the tasks.
        for item in items {
            switch item {
            case .secret(let secret): secrets[secret.id] = secret
            case .config(let config): configs[config.id] = config
            case .network(let network): networks[network.id] = network
            case .endpoint(let endpoint):
                serving.replace(endpoints.updateValue(endpoint, forKey: item.key)?.value, by: endpoint.value)
            case .service(let service): services[item.key] = service
            case .peer(let peer): peers[peer.node] = peer
            case .volume(let order): volumeOrders?[order.key] = order
            case .http(let order): httpOrders?[order.key] = order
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
            case .endpoint: serving.replace(endpoints.removeValue(forKey: key)?.value, by: nil)
            case .service: services[key] = nil
            case .peer(let id): peers[id] = nil
            case .volume(let key): volumeOrders?[key] = nil
            case .http(let key): httpOrders?[key] = nil
            case .task(let id):
                records[id]?.isForgotten = true
                touched.append(id)
            }
        }
        return directives + touched.flatMap { reconcile($0, now: now, wallClock: wallClock) }
            + reconcileWaitingWriters(now: now, wallClock: wallClock)
    }

    private mutating func accept(_ task: ClusterTask, wallClock: Timestamp) -> [Directive] {
        var record: TaskRecord
        if let known = records[task.id] {
            record = known
            record.task = task
            // The managers no longer know the rivals of a removed service.
            if task.rivals == [ServiceID(value: 0)] { record.task.rivals = known.task.rivals }
            record.isForgotten = false
        } else {
            // The task has terminated and this agent has no record of it: nothing to clean up, and it must not be
            // started.
            if task.status.state.isTerminal { return [] }
            record = TaskRecord(
                task: task, phase: .accepted,
                status: TaskStatus(state: .accepted, timestamp: wallClock, message: "accepted"))
        }
        // The task was started here before: a power failure ended its container and lost its latest record.
        if !isMutant("LOST_TASK_STARTED_AGAIN"), record.phase == .accepted, task.status.state >= .starting {
            record.loseContainer(at: wallClock)
        }
        if let owner = task.ownerTask { sidecarIDs[owner, default: []].insert(task.id) }
        let isNews = records[task.id]?.status != record.status
        records[task.id] = record
        return [.save(record)] + (isNews ? [.report(task.id, record.status)] : [])
    }

    // MARK: Results

    /// Reports what a slow preparation is doing. The record is not saved, because a restarted daemon prepares anew.
    ///
    /// - Parameter activity: nil if there is nothing specific to report.
    public mutating func onPreparing(_ id: TaskID, activity: String?) -> [Directive] {
        guard var status = records[id]?.status, records[id]?.phase == .preparing else { return [] }
        let message = activity ?? "preparing"
        guard exchange(&status.message, with: message) != message else { return [] }
        records[id]?.status = status
        return [.report(id, status)]
    }

    /// - Parameters:
    ///   - imageHealthcheck: the health check defined by the image.
    ///   - hasEmptyStorage: see ``Healthcheck/withDockerProbeInterval``.
    ///   - logDriver: the effective driver; nil keeps the service's.
    ///   - cause: why the preparation failed, if it did.
    ///   - sharesSlotVolume: the container has inherited an anonymous volume that another task still has.
    ///   - newDatabaseFolders: see ``TaskRecord/importFolders``.
    public mutating func onPrepared(
        _ id: TaskID, _ result: Result<ContainerStatus, Failure>, imageHealthcheck: Healthcheck? = nil,
        hasEmptyStorage: Bool = false, logDriver: LogDriver? = nil, cause: TaskCause = .other, subject: String = "",
        imagePorts: Set<UInt16> = [], sharesSlotVolume: Bool = false, newDatabaseFolders: [String] = [],
        now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .preparing else { return [] }
        records[id]?.imagePorts = imagePorts
        records[id]?.sharesSlotVolume = sharesSlotVolume
        records[id]?.importFolders = record.task.showsEndOfImport && !imagePorts.isEmpty ? newDatabaseFolders : []
        if let imageHealthcheck {
            records[id]?.healthcheck = (record.healthcheck ?? Healthcheck(test: [])).completed(by: imageHealthcheck)
        }
        if let logDriver { records[id]?.logDriver = logDriver }
        if hasEmptyStorage, let check = records[id]?.healthcheck {
            records[id]?.healthcheck = check.withDockerProbeInterval
        }
        switch result {
        case .success(let container):
            let status = TaskStatus(state: .ready, timestamp: wallClock, message: "prepared", container: container)
            return move(id, to: .prepared, status) + reconcile(id, now: now, wallClock: wallClock)
        case .failure(let failure):
            let isWanted = record.task.desiredState <= .running && !record.isForgotten
            var status = TaskStatus(
                state: isWanted ? .rejected : .shutdown, timestamp: wallClock, message: "preparing",
                error: isWanted ? failure.description : "")
            if isWanted { status.cause = cause }
            status.statedCause?.subject = subject
            return move(id, to: .ended, status) + reconcile(id, now: now, wallClock: wallClock)
        }
    }

    /// - Parameter quote: the end of the failure's text that quotes a command or its output.
    public mutating func onStarted(
        _ id: TaskID, _ result: Result<ContainerStatus, Failure>, cause: TaskCause = .other, subject: String = "",
        quote: String = "", now: Instant,
        wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .starting else { return [] }
        switch result {
        case .success(let container):
            monitorHealth(of: record, now: now)
            let status = startedStatus(id, container, now: now, wallClock)
            return move(id, to: .running, status) + nextScan(of: id, now: now)
                + reconcile(id, now: now, wallClock: wallClock)
        case .failure(let failure):
            var status = TaskStatus(
                state: [.networkEnded, .machineShutdown, .stopped].contains(cause) ? .shutdown : .failed,
                timestamp: wallClock, message: "starting",
                container: record.status.container)
            status.setError(failure.description.dropping(lastBytes: quote.utf8.count), quoting: quote)
            status.cause = cause
            status.statedCause?.subject = subject
            return move(id, to: .ended, status) + reconcile(id, now: now, wallClock: wallClock)
        }
    }

    /// The status of a container that has just started. If it has a health check, it must still pass it.
    private mutating func startedStatus(
        _ id: TaskID, _ container: ContainerStatus, now: Instant, _ wallClock: Timestamp
    ) -> TaskStatus {
        let isUp = health[id] == nil
        var container = container
        container.health = isUp ? .none : .starting
        let status = TaskStatus(
            state: isUp ? .running : .starting, timestamp: wallClock,
            message: isUp ? "started" : Agent.uncheckedMessage, container: container, isServing: isUp)
        return judged(status, of: id, now: now)
    }

    /// Handles a health check's exit code, which is nil if the check could not run or timed out.
    ///
    /// - Parameter output: the check's output, whose last line explains an unhealthy task.
    public mutating func onHealthResult(
        _ id: TaskID, exitCode: Int32?, output: String = "", lacksProgram: Bool = false, now: Instant,
        wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .running else { return [] }
        let isPreparing = exitCode != 0 && mayPrepareData(record)
        health[id]?.onResult(exitCode: exitCode, mayPrepareData: isPreparing, now: now)
        // No scan sees a server in the host's network, or at a Unix socket.
        if exitCode == 0, health[id]?.hasExcuseLeft == false { records[id]?.hasListened = true }
        if health[id]?.isLate == true { return onFindings(id, .lateStart) }
        guard let state = health[id]?.state, var container = record.status.container, container.health != state else {
            return []
        }
        container.health = state
        var status = record.status
        status.container = container
        // Keep the timestamp if a task that was running before a daemon restart only confirms that it is healthy.
        if state != .healthy || status.state != .running { status.timestamp = wallClock }
        switch state {
        case .healthy:
            status.state = .running
            status.isServing = true
            status.message = "started"
            return rejudge(status, of: id, now: now, wallClock: wallClock)
                + reconcileSidecars(of: id, now: now, wallClock: wallClock)
        case .unhealthy:
            status.isServing = false
            let line = output.split(whereSeparator: \.isNewline).last { !$0.allSatisfy(\.isWhitespace) }
            status.statedCause = lacksProgram ? .missingCheck : Cause(TaskCause.unhealthy)
            let quote = line.map { ": \($0.prefix(AgentLimits.healthOutputCharacters))" }
            status.setError(Agent.unhealthy, quoting: quote ?? "")
            return move(id, to: .stopping, status) + [stopDirective(record)]
        case .none, .starting:
            return move(id, to: .running, status)
        }
    }

    public mutating func onExited(
        _ id: TaskID, _ exit: ContainerExit, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase != .ended else { return [] }
        if isMutant("EXIT_IGNORED"), record.phase == .running { return [] }
        health[id] = nil
        failures[id] = nil
        var status = TaskStatus(
            state: .shutdown, timestamp: exit.finishedAt, message: "finished", container: record.status.container)
        status.container?.exitCode = exit.code
        status.container?.pid = 0
        let wasUnhealthy = record.status.container?.health == .unhealthy
        if wasUnhealthy {
            status.state = .failed
            status.statedCause = record.status.statedCause == .missingCheck ? .missingCheck : Cause(TaskCause.unhealthy)
            let output: String = record.status.cause == .unhealthy ? record.status.quote : ""
            status.setError("task: \(Agent.unhealthy) (exit \(exit.code))", quoting: output)
        } else if record.isWantedRunning, record.phase == .stopping {
            status.setError(record.status.unquotedError, quoting: record.status.quote)
            status.statedCause = record.status.statedCause
            // An interrupted job is repeated only if its restart policy says so.
            if record.task.isOfJob, status.cause == .networkEnded, record.status.state > .ready {
                status.state = .failed
            }
        } else if record.isWantedRunning, wasFenced(record.task, exit, now: now) {
            status.error = "killed: \(Agent.unrenewed)"
            status.cause = .managersUnreachable
        } else if record.isWantedRunning, exit.wasShutDown {
            status.error = "stopped: its machine was shut down"
            status.cause = .machineShutdown
        } else if record.isWantedRunning {
            status.state = exit.code == 0 ? .complete : .failed
            status.error = exit.code == 0 ? "" : "task: non-zero exit (\(exit.code))"
            if exit.wasOutOfMemory { status.error += ": out of memory" }
            if exit.code != 0 { status.cause = exit.wasOutOfMemory ? .outOfMemory : .nonZeroExit }
            if exit.code == 0, exit.wasToldToStop { status.cause = .stopped }
            if let served = ports[id]?.lastReported { status.container?.listeningPorts = served }
        } else if record.status.lacksPort {
            status.cause = .portClosed
            status.setError(record.status.unquotedError, quoting: record.status.quote)
            if status.error.isEmpty { status.error = "stopped while \(record.status.message)" }
        }
        if killsSetUp(of: record, exit, wallClock: wallClock) { status.container?.findings.insert(.killedSetUp) }
        if exit.outlastedGrace { status.noteKill(afterGraceOf: record.task) }
        return move(id, to: .ended, status) + reconcile(id, now: now, wallClock: wallClock)
    }

    /// Stopping the container failed: retries with backoff.
    public mutating func onStopFailed(_ id: TaskID, now: Instant) {
        if records[id]?.phase == .stopping { failures[id, default: .ofContainer].onFailure(now: now) }
    }

    /// The container may still exist: keeps its record and retries with backoff.
    public mutating func onRemovalFailed(_ id: TaskID, now: Instant) {
        if records[id]?.phase == .removing { failures[id, default: .ofContainer].onFailure(now: now) }
    }

    public mutating func onRemoved(_ id: TaskID) {
        killed.remove(id)
        if let owner = records[id]?.task.ownerTask {
            sidecarIDs[owner]?.remove(id)
            if sidecarIDs[owner]?.isEmpty == true { sidecarIDs[owner] = nil }
        }
        records[id] = nil
        health[id] = nil
        failures[id] = nil
    }

    public mutating func onTick(now: Instant, wallClock: Timestamp) -> [Directive] {
        var directives = releaseDependencies(now: now, wallClock: wallClock)
        for record in tasks {
            let id = record.task.id
            if case .draining(let until) = record.phase, until <= now {
                directives += move(id, to: .stopping, record.status) + [stopDirective(record)]
            }
            if let end = endWithoutManagers(of: record), end <= now {
                let reason = "no manager was heard of for \(record.task.stopsAfter?.description ?? "long")"
                directives += stopCutOff(record, because: reason, wallClock: wallClock)
            }
            if let end = killTime(of: record), end <= now {
                killed.insert(id)
                directives.append(stopDirective(record))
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

/// Chooses a task's next step from its desired state and its phase.
extension Agent {
    /// Takes the next step towards the task's desired state.
    mutating func reconcile(_ id: TaskID, now: Instant, wallClock: Timestamp) -> [Directive] {
        let own = advance(id, now: now, wallClock: wallClock)
        return own + reconcileSidecars(of: id, now: now, wallClock: wallClock)
    }

    private mutating func advance(_ id: TaskID, now: Instant, wallClock: Timestamp) -> [Directive] {
        guard var record = records[id] else { return [] }
        if let step = followOwner(record) { return step }
        if isEnding {
            if record.phase == .ended { return releaseDependencies(now: now, wallClock: wallClock) }
            guard record.phase == .running, dependents[id] == nil || !record.isWantedRunning else { return [] }
            record.status.error = "stopped: its machine was shut down"
            record.status.cause = .machineShutdown
            return withdraw(record, now: now, wallClock: wallClock)
        }
        switch (record.phase, record.isWantedRunning) {
        case (.accepted, true):
            let container = record.task.spec.container
            let status = TaskStatus(state: .preparing, timestamp: wallClock, message: "preparing")
            return move(id, to: .preparing, status) + [
                .prepare(
                    asPrepared(record.task), container.secrets.compactMap { secrets[$0.id] },
                    container.configs.compactMap { configs[$0.id] })
            ]
        case (.prepared, true):
            guard record.task.desiredState == .running, !hasLeaseExpired(record.task, now: now) else { return [] }
            if record.isDeferred { return resumePreparation(of: record.task, now: now, wallClock: wallClock) }
            if let waiting = statusAwaitingWriter(record) {
                waitingWriters.insert(id)
                return waiting == record.status ? [] : move(id, to: .prepared, waiting)
            }
            if record.task.isSoleServer, record.serverSearch != .foundNone {
                records[id]?.serverSearch = .underWay
                return record.serverSearch == .due ? [.searchServers(id, after: .zero)] : []
            }
            let status = TaskStatus(
                state: .starting, timestamp: wallClock, message: Agent.startingMessage,
                container: record.status.container)
            return move(id, to: .starting, status) + [.start(id)]
        case (.prepared, false) where record.isDeferred, (.accepted, false):
            return move(id, to: .ended, TaskStatus(state: .shutdown, timestamp: wallClock, message: "shutdown"))
                + reconcile(id, now: now, wallClock: wallClock)
        case (.preparing, false): return [.cancelPreparation(id)]
        // The container never ran, so it needs no grace period and its replacement need not wait.
        case (.prepared, false):
            return move(id, to: .stopping, record.status) + [.stop(id, signal: "", grace: .zero)]
        case (.running, false): return withdraw(record, now: now, wallClock: wallClock)
        case (.ended, _):
            let starts = reconcileWaitingWriters(now: now, wallClock: wallClock)
            guard record.isForgotten else { return starts }
            records[id]?.phase = .removing
            return starts + [.remove(id)]
        case (.preparing, true), (.starting, _), (.running, true), (.draining, _), (.stopping, _), (.removing, _):
            return []
        }
    }

    /// Stops the task. A reachable one first leaves DNS and load balancing and drains, unless the managers still route
    /// to it.
    private mutating func withdraw(_ record: TaskRecord, now: Instant, wallClock: Timestamp) -> [Directive] {
        let id = record.task.id
        // The managers still route to it because clients have no other task, so it serves until it exits.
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
        if !status.lacksPort { status.message = "withdrawn, draining" }
        // A server that has closed its port may still have clients. Published ports may also be SCTP's.
        let isServer = !record.task.ports.isEmpty || ports[id]?.lastReported != nil
        return move(id, to: .draining(until: now + .seconds(AgentLimits.drainSeconds)), status)
            + (isServer ? [] : [.findListener(id)])
    }

    /// A task that every node has dropped gets no new clients, so it drains only for those that it has.
    private func watchOfClients(of id: TaskID) -> Directive? {
        guard let record = records[id], record.phase.isWithdrawn else { return nil }
        let container: ContainerStatus? = record.status.container
        return .awaitClients(id, ports: record.task.entryPorts(in: container).union(container?.listeningPorts ?? []))
    }

    public func isDraining(_ id: TaskID) -> Bool { records[id]?.phase.isWithdrawn == true }

    /// Ends the draining of a task that has no client, and cannot get one.
    public mutating func onNoClients(_ id: TaskID) -> [Directive] {
        guard let record = records[id], record.phase.isWithdrawn else { return [] }
        return move(id, to: .stopping, record.status) + [stopDirective(record)]
    }

    /// Stops a task that may not run on without the managers. It does not drain.
    mutating func stopCutOff(_ record: TaskRecord, because reason: String, wallClock: Timestamp) -> [Directive] {
        var status = record.status
        status.isServing = false
        status.timestamp = wallClock
        status.error = "stopped: \(reason)"
        status.cause = .managersUnreachable
        return move(record.task.id, to: .stopping, status) + [stopDirective(record)]
    }

    /// Whether DNS and published ports route to the task, according to the managers.
    func isLed(to task: ClusterTask) -> Bool {
        task.networks.contains { endpoints[.endpoint($0.network, task.id)]?.value.isServing == true }
    }

    func stopDirective(_ record: TaskRecord) -> Directive {
        if killed.contains(record.task.id) { return .stop(record.task.id, signal: "KILL", grace: .zero) }
        let container = record.task.spec.container
        return .stop(record.task.id, signal: container.stopSignal, grace: container.stopGracePeriod)
    }

    mutating func move(_ id: TaskID, to phase: TaskRecord.Phase, _ status: TaskStatus) -> [Directive] {
        guard var record = records[id] else { return [] }
        var status = status
        if phase != .running {
            readiness[id] = nil
            ports[id] = nil
            status.container?.isReady = nil
        }
        // Only the preparation sees the image.
        if phase != .prepared { status.container?.exposedPort = record.status.container?.exposedPort ?? 0 }
        status.container?.findings.formUnion(record.status.findings)
        status.container?.writtenBinds = record.status.writtenBinds
        if status.container?.admittedAddresses.isEmpty == true {
            status.container?.admittedAddresses = record.status.container?.admittedAddresses ?? []
        }
        let isNews = record.status != status
        record.phase = phase
        record.status = status
        records[id] = record
        let sidecars = phase == .stopping ? stopSidecars(of: id) : []
        return [.save(record)] + (isNews ? [.report(id, status)] : []) + sidecars
    }

    private mutating func monitorHealth(of record: TaskRecord, now: Instant) {
        // A task with a health check reaches `.running` only when healthy.
        let known: HealthState? = record.status.state == .running ? .healthy : nil
        health[record.task.id] = HealthMonitor(record.healthcheck, startedAt: now, known: known)
        monitorReadiness(of: record, now: now)
        let owner = record.task.ownerTask.flatMap { records[$0] }
        ports[record.task.id] = PortMonitor(record, owner: owner, traits: traits(of: record.task), now: now)
    }
}

extension Agent {
    /// Checks the invariants after every event. Does nothing unless ``Invariants`` are checked.
    public func assertSound() {
        invariant(contradiction == nil, "the agent contradicts itself: \(contradiction ?? "")")
    }

    /// Describes a violated invariant of the tasks and their monitors; nil if all hold.
    var contradiction: String? {
        for (id, record) in records {
            let (phase, status) = (record.phase, record.status)
            if record.task.id != id { return "task \(record.task.id) is found as \(id)" }
            if !phase.states.contains(status.state) { return "task \(id) is \(phase), and reported as \(status.state)" }
            if status.isServing, status.state != .running || phase.isWithdrawn {
                return "task \(id) is \(phase) and \(status.state), and clients are led to it"
            }
        }
        if let id = health.keys.first(where: { records[$0]?.isRunning != true }) {
            return "the health of task \(id) is watched, which does not run"
        }
        if let id = readiness.keys.first(where: { records[$0]?.phase != .running }) {
            return "task \(id) is asked whether it is ready, and does not run"
        }
        if let id = ports.keys.first(where: { records[$0]?.phase != .running }) {
            return "the ports of task \(id) are watched, which does not run"
        }
        return nil
    }
}

extension TaskRecord.Phase {
    /// The states that may be reported for a task in this phase.
    fileprivate var states: ClosedRange<TaskState> {
        switch self {
        case .accepted: .accepted ... .accepted
        case .preparing: .preparing ... .preparing
        case .prepared: .ready ... .ready
        case .starting: .starting ... .starting
        // A started task has to become healthy, or to listen, first.
        case .running: .starting ... .running
        case .draining: .running ... .running
        case .stopping: .ready ... .running
        case .ended, .removing: .complete ... .orphaned
        }
    }

    fileprivate var isWithdrawn: Bool { if case .draining = self { true } else { false } }
}
