public import Primitives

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

    /// It stands still, or goes on; its health is not asked for meanwhile.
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
