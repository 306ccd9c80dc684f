public import Primitives

/// What users ask for. Each throws a ``Failure`` where it cannot be done, and nothing has changed then.
extension Engine {
    /// - Parameter seed: random bits for a name where the record has none.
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

    /// - Returns: nothing to do where it runs, or is about to.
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
            // Whoever stops it was first: it ends, and runs again.
            containers[id]?.record.wish = .restarted
            return save(id)
        case .resting, .waiting, .removing: break
        }
        return begin(id, isStartedByUser: true, now: now)
    }

    private static let isLeaving = Failure(.conflict, "container is marked for removal and cannot be started")

    /// - Returns: nothing to do where it does not run.
    public mutating func stop(_ id: ContainerID, _ order: StopOrder, now: Instant) throws(Failure) -> [Directive] {
        let container = try find(id)
        if container.phase == .resting || container.phase == .removing { return [] }
        // It ends already, and whoever wants it gone is waiting for that.
        if container.record.wish.isRemoval { return save(id) }
        return ask(id, .stopped, order, now: now)
    }

    /// As stop and start, in one: it runs again even if the daemon ends in between.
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

    /// A user sends it the signal that it ends by: the rule does not start it again.
    ///
    /// - Returns: what is to be kept; the signal is the caller's work.
    public mutating func expectEnd(_ id: ContainerID) throws(Failure) -> [Directive] {
        guard try find(id).record.wish == .running else { return [] }
        containers[id]?.record.wish = .leaving
        return save(id)
    }

    /// - Parameter isForced: kills it first where it runs.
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
        // Those of one that would go by itself go with it, whoever was first, and also where it never ran.
        let takesVolumes = withVolumes || container.record.isRemovedAtEnd
        return ask(id, .removal(withVolumes: takesVolumes), .kill, now: now)
    }

    /// Notes a wish and the way to it. What ends already is told again, and it may be told otherwise.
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

    /// - Throws: ``Failure`` where the container cannot have the rule.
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
