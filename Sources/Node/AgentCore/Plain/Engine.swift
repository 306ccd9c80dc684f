public import ClusterModel
public import Primitives

/// The state machine of a node's plain containers: turns user requests and container events into directives.
///
/// An Instance: no I/O. Every event returns the directives that the shell performs, in order.
public struct Engine: Sendable {
    public enum Directive: Hashable, Sendable {
        /// Persist the record durably before performing the following directives.
        case save(PlainContainer.Record)
        /// Create and start the container → ``onStarted`` or ``onStartFailed``, and ``onEnded`` when it exits.
        case start(ContainerID)
        /// Signal, wait, kill → ``onEnded``, or ``onStopFailed(_:now:)``.
        case stop(ContainerID, StopOrder)
        /// Remove the container and its resources → ``onRemoved(_:)``, or ``onRemovalFailed(_:_:now:)``.
        case remove(ContainerID, withVolumes: Bool)
        /// Run the health check → ``onHealthResult``.
        case probe(ContainerID, timeout: Duration)
        /// Notify waiting clients and event subscribers.
        case tell(ContainerID, Notice)
    }

    public enum Notice: Hashable, Sendable {
        case started
        case startFailed(ContainerExit)
        case ended(ContainerExit)
        /// The container stopped as part of a requested restart.
        case stopped
        /// The container was waiting for a restart, which a user has cancelled.
        case staysEnded
        case health(HealthState)
        case removalFailed(String)
        case removed
    }

    var containers = ContainerTable()
    /// The machine is going down.
    public private(set) var isEnding = false

    public init() {}

    /// Sorted by id.
    public var all: [PlainContainer] { containers.all }
    public subscript(id: ContainerID) -> PlainContainer? { containers[id] }
    /// The container that has exactly this name.
    public func owner(of name: String) -> ContainerID? { containers.owner(of: name) }

    /// When to call ``onTick(now:)`` next.
    public var nextWakeUp: Instant? { containers.nextWakeUp }

    // MARK: Start of the daemon

    /// Restores a container from before a daemon restart or reboot. Call once per container, before any other event.
    public mutating func onRestored(
        _ record: PlainContainer.Record, _ found: RestoredContainer, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        let id = record.id
        containers[id] = PlainContainer(record)
        switch found {
        case .running(_, let since):
            // The record may still have the start time of the previous run.
            if let since { containers[id]?.record.startedAt = since }
            containers[id]?.record.isUp = true
            // The container may still be initializing an empty volume, so probe it no more often than Docker would.
            run(id, hasEmptyStorage: true, now: now)
            return reconcile(id, now: now)
        case .exited(let end) where record.isUp: return onEnded(id, end, now: now) + comeBack(id, now: now)
        case .unstarted where record.isUp, .none where record.isUp:
            let error = "the exit status is unknown: the machine went down, or the container's supervisor exited"
            // The start time is persisted only with a later write, so it may be missing.
            let end = ContainerExit(
                code: ContainerExit.unknownCode, error: error, startedAt: record.startedAt ?? record.created,
                finishedAt: wallClock)
            return onEnded(id, end, now: now) + comeBack(id, now: now)
        case .exited, .unstarted, .none:
            // The client of an auto-remove container has disconnected.
            if record.isRemovedAtEnd { containers[id]?.record.wish = .removedWithVolumes }
            return reconcile(id, now: now) + comeBack(id, now: now)
        }
    }

    /// Applies the restart policy to a container that is not running when the daemon starts.
    private mutating func comeBack(_ id: ContainerID, now: Instant) -> [Directive] {
        guard let container = containers[id] else { return [] }
        let record = container.record
        let isWanted =
            switch (container.phase, record.wish) {
            // A reboot is not a failure of the container.
            case (.waiting, .running): true
            case (.resting, .stopped), (.resting, .leaving): record.rule == .always
            case (.resting, .ended):
                record.rule.isRestarted(exitCode: record.end?.code ?? 0, restarts: record.restarts)
            default: false
            }
        return isWanted ? begin(id, isStartedByUser: false, now: now) : []
    }

    /// Starts a stopped container and resets its restart count.
    mutating func begin(_ id: ContainerID, isStartedByUser: Bool, now: Instant) -> [Directive] {
        containers[id]?.record.wish = .running
        containers[id]?.record.restarts = 0
        containers[id]?.phase = .resting
        containers[id]?.isStartedByUser = isStartedByUser
        containers[id]?.restart.reset()
        return reconcile(id, now: now)
    }

    // MARK: Container events

    /// - Parameter hasEmptyStorage: see ``Healthcheck/withDockerProbeInterval``.
    public mutating func onStarted(
        _ id: ContainerID, hasEmptyStorage: Bool = false, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard containers[id]?.phase == .starting else { return [] }
        containers[id]?.record.startedAt = wallClock
        run(id, hasEmptyStorage: hasEmptyStorage, now: now)
        return [.tell(id, .started)] + reconcile(id, now: now)
    }

    private mutating func run(_ id: ContainerID, hasEmptyStorage: Bool, now: Instant) {
        containers[id]?.phase = .running
        containers[id]?.upSince = now
        let record = containers[id]?.record
        let check = hasEmptyStorage ? record?.healthcheck?.withDockerProbeInterval : record?.healthcheck
        containers[id]?.health = HealthMonitor(check, startedAt: now, known: record?.health)
    }

    /// The start failed and left no process running.
    public mutating func onStartFailed(_ id: ContainerID, _ end: ContainerExit, now: Instant) -> [Directive] {
        guard let container = containers[id], container.phase == .starting else { return [] }
        let notices = [Directive.tell(id, .startFailed(end))]
        if container.record.wish == .running, container.isStartedByUser {
            containers[id]?.record.wish = container.record.startedAt == nil ? .created : .ended
        }
        return settle(id, end, notices, now: now)
    }

    /// The container's program and all its descendants have exited.
    public mutating func onEnded(_ id: ContainerID, _ end: ContainerExit, now: Instant) -> [Directive] {
        guard let container = containers[id], container.record.isUp else { return [] }
        if let since = container.upSince, now - since >= .seconds(AgentLimits.steadySeconds) {
            containers[id]?.restart.reset()
        }
        let notices: [Notice] = container.record.wish == .restarted ? [.ended(end), .stopped] : [.ended(end)]
        return settle(id, end, notices.map { .tell(id, $0) }, now: now)
    }

    /// Records the exit, then applies the restart policy and auto-removal.
    private mutating func settle(
        _ id: ContainerID, _ end: ContainerExit, _ notices: [Directive], now: Instant
    ) -> [Directive] {
        guard var container = containers[id] else { return [] }
        container.record.isUp = false
        container.record.end = end
        if let startedAt = end.startedAt { container.record.startedAt = startedAt }
        container.phase = .resting
        container.isPaused = false
        container.upSince = nil
        container.health = nil
        container.record.health = nil
        container.retry.reset()
        switch container.record.wish {
        case .running:
            let record = container.record
            if record.rule.isRestarted(exitCode: end.code, restarts: record.restarts) {
                container.isStartedByUser = false
                // An exit caused by machine shutdown is not a failure of the container.
                if !isEnding { container.record.restarts += 1 }
                container.phase = .waiting(until: now + container.restart.onFailure(now: now))
            } else {
                container.record.wish = .ended
            }
        case .restarted: container.record.wish = .running
        case .leaving: container.record.wish = .stopped
        case .created, .ended, .stopped, .removed, .removedWithVolumes: break
        }
        let isOver = ![.running, .restarted].contains(container.record.wish)
        if container.record.isRemovedAtEnd, isOver { container.record.wish = .removedWithVolumes }
        containers[id] = container
        // An auto-remove container needs no save: its removal is just as durable.
        let save: [Directive] = container.record.isRemovedAtEnd ? [] : [.save(container.record)]
        return save + notices + reconcile(id, now: now)
    }

    public mutating func onStopFailed(_ id: ContainerID, now: Instant) {
        if containers[id]?.phase == .stopping { containers[id]?.retry.onFailure(now: now) }
    }

    public mutating func onRemoved(_ id: ContainerID) -> [Directive] {
        guard containers[id] != nil else { return [] }
        containers[id] = nil
        return [.tell(id, .removed)]
    }

    /// Retries the removal later, with backoff.
    public mutating func onRemovalFailed(_ id: ContainerID, _ reason: String, now: Instant) -> [Directive] {
        guard containers[id]?.phase == .removing else { return [] }
        containers[id]?.retry.onFailure(now: now)
        return [.tell(id, .removalFailed(reason))]
    }

    /// Handles a health check's exit code, which is nil if the check could not run or timed out. An unhealthy container
    /// keeps running.
    ///
    /// Results for a stopping container are ignored: the check may have been killed with it.
    public mutating func onHealthResult(_ id: ContainerID, exitCode: Int32?, now: Instant) -> [Directive] {
        guard containers[id]?.phase == .running, let before = containers[id]?.health?.state else { return [] }
        containers[id]?.health?.onResult(exitCode: exitCode, now: now)
        guard let state = containers[id]?.health?.state, state != before else { return [] }
        // Persisted, so that a restarted daemon resumes from this state.
        containers[id]?.record.health = state
        return save(id) + [.tell(id, .health(state))]
    }

    public mutating func onTick(now: Instant) -> [Directive] {
        var directives: [Directive] = []
        for container in containers.due(at: now) {
            let id = container.record.id
            if case .waiting(let until) = container.phase, until <= now {
                containers[id]?.phase = .resting
                directives += reconcile(id, now: now)
            }
            if containers[id]?.retry.beginIfDue(now: now) == true { directives += again(container) }
            guard container.phase == .running, !container.isPaused else { continue }
            for case .probe(let timeout) in containers[id]?.health?.onTick(now: now) ?? [] {
                directives.append(.probe(id, timeout: timeout))
            }
        }
        return directives
    }

    func again(_ container: PlainContainer) -> [Directive] {
        let id = container.record.id
        switch container.phase {
        case .stopping: return [.stop(id, container.order)]
        case .removing: return [.remove(id, withVolumes: container.record.wish == .removedWithVolumes)]
        case .resting, .starting, .running, .waiting: return []
        }
    }

    // MARK: Machine shutdown

    /// The machine is shutting down: stops running containers and starts no more. Each container's desired state
    /// applies again after the reboot.
    public mutating func onMachineEnd(now: Instant) -> [Directive] {
        isEnding = true
        return all.flatMap { reconcile($0.record.id, now: now) }
    }

    private static let isGoingDown = Failure(
        .unavailable, "this machine is shutting down: containers start again once swarmd was restarted")

    // MARK: Reconciliation

    /// Takes the next step towards the container's desired state.
    mutating func reconcile(_ id: ContainerID, now: Instant) -> [Directive] {
        guard let container = containers[id] else { return [] }
        if isEnding, !container.record.wish.isRemoval {
            guard container.phase == .running else { return [] }
            containers[id]?.phase = .stopping
            return [.stop(id, container.order)]
        }
        switch (container.phase, container.record.wish) {
        case (.resting, .running), (.resting, .restarted), (.waiting, .restarted):
            containers[id]?.record.wish = .running
            containers[id]?.record.isUp = true
            containers[id]?.phase = .starting
            return save(id) + [.start(id)]
        case (.running, .restarted), (.running, .stopped), (.running, .removed), (.running, .removedWithVolumes):
            containers[id]?.phase = .stopping
            return [.stop(id, container.order)]
        case (.waiting, .stopped), (.waiting, .leaving):
            containers[id]?.phase = .resting
            return [.tell(id, .staysEnded)]
        case (.resting, let wish) where wish.isRemoval, (.waiting, let wish) where wish.isRemoval:
            containers[id]?.phase = .removing
            return [.remove(id, withVolumes: wish == .removedWithVolumes)]
        case (.resting, _), (.running, _), (.waiting, _), (.starting, _), (.stopping, _), (.removing, _): return []
        }
    }

    func save(_ id: ContainerID) -> [Directive] { containers[id].map { [.save($0.record)] } ?? [] }
}

/// User requests. Each throws a ``Failure`` and changes nothing if it is rejected.
extension Engine {
    /// - Parameter seed: seeds the generated name if the record has none.
    public mutating func create(_ record: PlainContainer.Record, seed: UInt64) throws(Failure) -> [Directive] {
        if isEnding { throw Engine.isGoingDown }
        var record = record
        if record.isRemovedAtEnd, record.rule != .no {
            throw Failure(
                .invalidArgument, "can't create 'AutoRemove' container with restart policy: leave out --rm or --restart"
            )
        }
        if record.name.isEmpty {
            record.name = ContainerNames.madeUp(seed: seed) { containers.owner(of: $0) != nil }
        } else {
            try checkFree(record.name)
        }
        containers[record.id] = PlainContainer(record)
        return save(record.id)
    }

    /// - Returns: no directives if the container is running or starting.
    public mutating func start(_ id: ContainerID, now: Instant) throws(Failure) -> [Directive] {
        let container = try find(id)
        if isEnding { throw Engine.isGoingDown }
        if container.isPaused {
            throw Failure(.conflict, "cannot start a paused container, try unpause instead")
        }
        if container.record.wish.isRemoval { throw Engine.isLeaving }
        switch container.phase {
        case .running, .starting: return []
        case .stopping:
            // The stop request came first: let it finish, then start again.
            containers[id]?.record.wish = .restarted
            return save(id)
        case .resting, .waiting, .removing: break
        }
        return begin(id, isStartedByUser: true, now: now)
    }

    private static let isLeaving = Failure(.conflict, "container is marked for removal and cannot be started")

    /// - Returns: no directives if the container is not running.
    public mutating func stop(_ id: ContainerID, _ order: StopOrder, now: Instant) throws(Failure) -> [Directive] {
        let container = try find(id)
        if container.phase == .resting || container.phase == .removing { return [] }
        // It is already stopping for a removal, which takes precedence.
        if container.record.wish.isRemoval { return save(id) }
        return ask(id, .stopped, order, now: now)
    }

    /// Stops and starts as one request: the container runs again even if the daemon exits in between.
    public mutating func restart(_ id: ContainerID, _ order: StopOrder, now: Instant) throws(Failure) -> [Directive] {
        let container = try find(id)
        if isEnding { throw Engine.isGoingDown }
        if container.phase == .resting { return try start(id, now: now) }
        if container.record.wish.isRemoval { throw Engine.isLeaving }
        containers[id]?.record.restarts = 0
        containers[id]?.isStartedByUser = true
        containers[id]?.restart.reset()
        return ask(id, .restarted, order, now: now)
    }

    /// A user is sending the container its stop signal, so the restart policy must not restart it.
    ///
    /// - Returns: directives that persist this; the caller sends the signal.
    public mutating func expectEnd(_ id: ContainerID) throws(Failure) -> [Directive] {
        guard try find(id).record.wish == .running else { return [] }
        containers[id]?.record.wish = .leaving
        return save(id)
    }

    /// - Parameter isForced: kill the container first if it is running.
    public mutating func remove(
        _ id: ContainerID, isForced: Bool, withVolumes: Bool, now: Instant
    ) throws(Failure) -> [Directive] {
        let container = try find(id)
        let name = container.record.name
        if container.phase == .removing {
            guard container.retry.retryAt != nil else {
                throw Failure(.conflict, "removal of container \(name) is already in progress")
            }
            containers[id]?.retry.begin()
            return again(container)
        }
        if container.phase != .resting, !isForced {
            let state =
                if container.isPaused { "paused" } else if case .waiting = container.phase { "restarting" } else {
                    "running"
                }
            throw Failure(
                .conflict,
                "cannot remove container \"/\(name)\": container is \(state): stop the container before removing or "
                    + "force remove")
        }
        // An auto-remove container always loses its anonymous volumes, even if removed explicitly or never started.
        let takesVolumes = withVolumes || container.record.isRemovedAtEnd
        return ask(id, .removal(withVolumes: takesVolumes), .kill, now: now)
    }

    /// Records the desired state and the stop options. A container that is already stopping is stopped again with the
    /// new options.
    private mutating func ask(
        _ id: ContainerID, _ wish: PlainContainer.Wish, _ order: StopOrder, now: Instant
    ) -> [Directive] {
        containers[id]?.record.wish = wish
        containers[id]?.order = order
        containers[id]?.retry.begin()
        let isEnding = containers[id]?.phase == .stopping
        return save(id) + (isEnding ? [.stop(id, order)] : reconcile(id, now: now))
    }

    public mutating func rename(_ id: ContainerID, to name: String) throws(Failure) -> [Directive] {
        let container = try find(id)
        if name == container.record.name {
            throw Failure(.invalidArgument, "Renaming a container with the same name as its current name")
        }
        try checkFree(name)
        containers[id]?.record.name = name
        return save(id)
    }

    /// - Throws: ``Failure`` if the container cannot have this restart policy.
    public func check(_ rule: RestartRule, for id: ContainerID) throws(Failure) {
        guard try find(id).record.isRemovedAtEnd, rule != .no else { return }
        throw Failure(
            .invalidArgument, "Restart policy cannot be updated because AutoRemove is enabled for the container")
    }

    public mutating func update(_ id: ContainerID, rule: RestartRule) throws(Failure) -> [Directive] {
        try check(rule, for: id)
        containers[id]?.record.rule = rule
        guard case .waiting = try find(id).phase, rule == .no else { return save(id) }
        containers[id]?.record.wish = .ended
        containers[id]?.phase = .resting
        return save(id) + [.tell(id, .staysEnded)]
    }

    /// Records that the container was paused or resumed. A paused container gets no health checks.
    public mutating func onPaused(_ id: ContainerID, _ isPaused: Bool) {
        // The container may have exited since: marked as paused, it could never be started again.
        if containers[id]?.hasProcess == true { containers[id]?.isPaused = isPaused }
    }

    private func find(_ id: ContainerID) throws(Failure) -> PlainContainer {
        guard let container = containers[id] else { throw ContainerNames.unknown("\(id)") }
        return container
    }

    private func checkFree(_ name: String) throws(Failure) {
        try ContainerNames.check(name)
        guard let owner = containers.owner(of: name) else { return }
        throw Failure(
            .conflict,
            "Conflict. The container name \"/\(name)\" is already in use by container \"\(owner)\". You have "
                + "to remove (or rename) that container to be able to reuse that name.")
    }
}

extension Engine {
    /// Checks the invariants after every event. Does nothing unless ``Invariants`` are checked.
    public func assertSound() {
        invariant(contradiction == nil, "the engine contradicts itself: \(contradiction ?? "")")
    }

    /// The first broken invariant, or nil.
    var contradiction: String? {
        containers.contradiction
            ?? all.lazy.compactMap { container in
                container.contradiction.map { "container \(container.record.name) is \(container.phase), but \($0)" }
            }.first
    }
}

extension PlainContainer {
    fileprivate var contradiction: String? {
        if record.isUp != isUp { return "its record says that it is \(record.isUp ? "up" : "down")" }
        if hasProcess != (upSince != nil) { return "its start time is \(hasProcess ? "missing" : "set")" }
        if !hasProcess, isPaused { return "paused" }
        if !hasProcess, health != nil { return "its health is monitored" }
        if phase == .removing, !record.wish.isRemoval { return "its removal was not requested" }
        if retry.retryAt != nil, phase != .stopping, phase != .removing { return "a stop or removal is to be retried" }
        if record.isRemovedAtEnd, record.rule != .no { return "has both --rm and a restart policy" }
        return nil
    }
}
