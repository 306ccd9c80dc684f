public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives

/// Rolls back a whole stack, in one transaction if that can hold it.
public enum StackRollback {
    /// - Parameters:
    ///   - services: the specs to restore, ordered by name.
    ///   - forgets: whether the current specs have failed and must not be kept as a rollback target.
    ///   - id: generates ids for recreated services and for tasks.
    /// - Throws: ``Failure`` if an object that the specs refer to no longer exists.
    public static func changes(
        of stack: String, to services: [ServiceSpec], forgets: Bool, message: String, in tables: ClusterTables,
        now: Timestamp, id: () -> ServiceID
    ) throws(Failure) -> [Change] {
        let names = Set(services.map(\.name))
        var removals = tables.services(ofStack: stack).filter { !names.contains($0.spec.name) }
        // A hook that the leader has started runs to its end: it may be a migration.
        let hooks = tables.deployments(ofStack: stack).flatMap(\.events).filter { $0.kind == .hookStarted }.map(
            \.service)
        removals.removeAll { hooks.contains($0.id) && !JobProgress($0, in: tables).isOver }
        var updates: [Change] = []
        var creations: [Change] = []
        // Revisions from before 0.6.0 may have the job of a hook.
        for spec in services where !spec.isHook {
            let spec = try spec.withReferences(in: tables)
            let now = tables.startOfRun(of: spec, at: now)
            let present = tables.service(named: spec.name)
            if let present, present.spec.stack != stack {
                throw Failure(
                    .alreadyExists, "the stack \(stack) had a service \(spec.name), and another one has that name now")
            }
            guard let present, present.spec.mode.kind == spec.mode.kind else {
                if let present { removals.append(present) }
                let former = present == nil ? tables.formerID(ofService: spec.name) : nil
                var created = ServiceUpdates.created(former ?? id(), tables.withAccountOfStack(spec), now: now)
                // Do not start a recreated job: it already ran when it was first created.
                created.job?.startedAt = nil
                created.securesLogins = spec.securesLogins(replacing: nil, in: tables)
                creations.append(.create(.service(created)))
                continue
            }
            if present.spec.isSameRevision(as: spec) { continue }
            let former = spec.keepingWhatIsNoRevision(of: present.spec)
            var returned =
                spec.mode.isJob && spec.schedule == nil
                ? ServiceUpdates.returnedWithStack(present, to: former.withAccount(of: present), in: tables, now: now)
                : ServiceUpdates.returned(present, to: former, now: now, message: message)
                    .withRuns(of: present, in: tables, now: now)
            if forgets { returned.previousSpec = nil }
            if forgets, VersionOutcome(of: present, in: tables, now: now, isReplaced: true).verdict == .noFailure {
                returned.update?.statedCause = Cause(UpdateCause.deploymentUndone)
            }
            updates.append(.update(.service(returned), bySpec: true))
            updates += completedWork(of: returned, in: tables, id: id)
        }
        // Removals come first, to free names and ports.
        return removals.map { .delete(.service($0.id), version: $0.meta.version) } + updates + creations
    }

    /// Divides a rollback into transactions, to be proposed in order.
    ///
    /// If it needs several, the history comes first, so that an interrupted rollback can be repeated. Services whose
    /// ports or routes change begin a transaction together, because they may swap them.
    ///
    /// - Parameters:
    ///   - services: the result of ``changes(of:to:forgets:message:in:now:id:)``.
    ///   - history: the changes of the stack's revisions, oldest first.
    public static func steps(services: [Change], history: [Change], in tables: ClusterTables) -> [[Change]] {
        func packed(_ units: [[Change]]) -> [[Change]] {
            TransactionPacker.transactions(of: units, at: .zero).map(\.changes)
        }
        let whole = packed((services + history).map { [$0] })
        if whole.count <= 1 { return whole }
        var units: [[Change]] = []
        for change in services {
            switch change {
            // Tasks are written with the service before them.
            case .create(.task), .update(.task, _): units[units.count - 1].append(change)
            default: units.append([change])
            }
        }
        func isRemoval(_ change: Change) -> Bool { if case .delete = change { true } else { false } }
        func movesClaims(_ change: Change) -> Bool {
            guard case .update(.service(let service), _) = change, let present = tables.services[service.id]?.spec
            else { return false }
            return present.ports != service.spec.ports || present.httpRoutes != service.spec.httpRoutes
        }
        // A revision refers to the next newer one, which must be there first.
        let revisions = history.filter { !isRemoval($0) }.reversed() + history.filter(isRemoval)
        let others = units.filter { !isRemoval($0[0]) }
        return packed(revisions.map { [$0] } + units.filter { isRemoval($0[0]) })
            + packed(others.filter { movesClaims($0[0]) } + others.filter { !movesClaims($0[0]) })
    }

    /// Creates a completed task for each slot whose one-time work, such as a migration that other services wait for,
    /// was already done with the restored spec. The work is then not repeated.
    private static func completedWork(
        of service: Service, in tables: ClusterTables, id: () -> ServiceID
    ) -> [Change] {
        guard !service.spec.mode.isJob, service.spec.task.restart.condition != .any else { return [] }
        let slots = SlotTable(tables.tasks(of: service.id))
        let active = slots.keys.filter { slots[$0].contains(where: \.isActive) }
        guard active.count <= OrchestrationLimits.completedSlotsKept else { return [] }
        return active.flatMap { key -> [Change] in
            let done = slots[key].last { task in
                // A deployment forces an update to run a failed version again, which does not undo earlier work.
                var task = task
                if task.spec.restart.condition == .none { task.spec.forceUpdate = service.spec.task.forceUpdate }
                return task.status.state == .complete && task.status.cause != .stopped
                    && !task.spec.container.runsDatabaseServer
                    && !service.isOutdated(task, on: task.nodeID.flatMap { tables.nodes[$0] })
            }
            guard let done, done.serviceVersion != service.taskVersion else { return [] }
            let successor = TaskFactory.completed(done, of: service, id: TaskID(value: id().value))
            return slots[key].filter(\.isActive).map { .update($0.desiring(.shutdown)) } + [.create(.task(successor))]
        }
    }
}

extension ClusterTables {
    /// The spec of a removed service, with the password that its stack now has for the same user and registry.
    fileprivate func withAccountOfStack(_ spec: ServiceSpec) -> ServiceSpec {
        guard let user = spec.task.container.registryAuth?.username, let stack = spec.stack else { return spec }
        let others = services(ofStack: stack).filter {
            $0.spec.task.container.ownAccount(for: spec.task.container.image)?.username == user
        }
        let newest = others.max { ($0.meta.specVersion, $0.id) < ($1.meta.specVersion, $1.id) }
        return newest.map { spec.withAccount(of: $0) } ?? spec
    }

    /// The id of a removed service whose anonymous volumes still exist. A service recreated with this id gets them
    /// back.
    func formerID(ofService name: String) -> ServiceID? {
        var found: (usedAt: Timestamp, id: ServiceID)?
        nodes.forEachUnordered { node in
            for volume in node.description?.volumes ?? [] {
                guard let id = volume.service, services[id] == nil, volume.isOf(service: name) else { continue }
                if let found, found > (volume.usedAt, id) { continue }
                found = (volume.usedAt, id)
            }
        }
        return found?.id
    }
}

extension ServiceSpec {
    /// This spec with the present force counter, since a different one would replace the tasks.
    public func keepingWhatIsNoRevision(of present: ServiceSpec) -> ServiceSpec {
        var spec = self
        spec.task.forceUpdate = present.task.forceUpdate
        return spec
    }

    /// The spec with removed secrets and configs replaced by the current ones of the same name.
    ///
    /// - Throws: ``Failure`` with code `failedPrecondition`, naming the missing object.
    public func withReferences(in tables: ClusterTables) throws(Failure) -> ServiceSpec {
        var spec = self
        for (index, secret) in task.container.secrets.enumerated() where tables.secrets[secret.id] == nil {
            guard let other = tables.secret(named: secret.name), mayTake(other.name, other.labels) else {
                throw gone("secret \(secret.name)")
            }
            spec.task.container.secrets[index].id = other.id
        }
        for (index, config) in task.container.configs.enumerated() where tables.configs[config.id] == nil {
            guard let other = tables.config(named: config.name), mayTake(other.name, other.labels) else {
                throw gone("config \(config.name)")
            }
            spec.task.container.configs[index].id = other.id
        }
        for name in httpRoutes.flatMap(\.secrets) where tables.secret(named: name) == nil {
            throw gone("secret \(name)")
        }
        for network in task.networks.map(\.network) where PredefinedNetwork(network) == nil {
            guard let found = tables.networks[network], !found.isRemoved else { throw gone("network \(network)") }
        }
        return spec
    }

    /// A confined service does not get another stack's object in place of its own: `shop_a_b` fits `shop` and `shop_a`.
    private func mayTake(_ name: String, _ labels: [String: String]) -> Bool {
        guard task.isConfined, let stack, name.hasPrefix(stack + "_") else { return true }
        return labels[ClusterTask.stackLabel].map { $0 == stack } ?? true
    }

    private func gone(_ what: String) -> Failure {
        Failure(
            .failedPrecondition, "the service \(name) needs the \(what), which was removed since: nothing is changed")
    }
}
