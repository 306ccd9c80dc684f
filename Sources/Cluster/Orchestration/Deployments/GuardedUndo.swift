import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Primitives

/// Decides which services the rollback of a deployment leaves alone or takes forward again, so that it harms no data.
///
/// The deployment stores each such service's ``RollbackFate``, so any leader continues.
struct GuardedUndo {
    /// How long a former version may keep failing before the new one returns.
    static let recoveryTime = Duration.seconds(15)

    /// The deployment with the present fates, to be stored together with their effects.
    private(set) var record: StoredDeployment
    private let stored: StoredDeployment
    private let tables: ClusterTables
    private let now: Timestamp
    /// The specs that a plain rollback would leave.
    private let targets: [ServiceSpec]
    /// The names of the services that return to their former version now.
    private var due: Set<String> = []
    /// A write that comes before all others. The record then has only this service's new fate.
    private(set) var forward: Service?

    init(_ deployment: StoredDeployment, in tables: ClusterTables, now: Timestamp) throws(Failure) {
        (record, stored, self.tables, self.now) = (deployment, deployment, tables, now)
        let before = try RevisionHistory(of: .stack(deployment.stack), in: tables)
            .target(deployment.returnTo ?? 0, of: "stack \(deployment.stack)")
        targets = DeploymentUndo(deployment, before: before.services, in: tables).services
        let adopted = DeploymentQueue(ofStack: deployment.stack, in: tables).newer(than: deployment).flatMap(\.steps)
            .filter { $0.kind == .service && [.done, .unchanged].contains($0.state) }.map(\.subject)
        for change in deployment.changes where forward == nil {
            let present = tables.service(named: change.name)
            let (fate, holds) = (deployment.fate(of: change.name), change.holds(for: present?.spec))
            let isAdopted = adopted.contains(change.name) || present?.wasLastUpdateUnchanged == true
            switch fate {
            case nil: if !deployment.isRolledBack { decide(change, holds ? present : nil) }
            case .waiting? where holds && !isAdopted: decide(change, present)
            // A large rollback takes several transactions.
            case .onTrial? where holds && !deployment.isRolledBack: due.insert(change.name)
            case .onTrial? where !isAdopted && present?.hasRolledBackByItself == true: try judge(change, present)
            case .waiting?, .onTrial?: set(.settled, change.name)
            case .settled?, .kept?, .forwarded?: break
            }
        }
        if forward == nil { holdBackRivals() }
    }

    /// The deployment with only the changes that are undone now.
    var undone: StoredDeployment {
        var part = stored
        part.changes.removeAll { !due.contains($0.name) }
        return part
    }

    /// Whether the rollback has more to wait for.
    var isOpen: Bool {
        !record.names(.waiting).isEmpty || !record.names(.onTrial).isEmpty
            || record.names(.forwarded).compactMap(tables.service(named:)).contains { service in
                service.isRollingOut
                    && now - (service.update?.startedAt.past(at: now) ?? .zero) < DeploymentLimits.rollbackTimeout
            }
    }

    /// A former version on trial has to give its first answer again, although it has served before.
    func demandingProof(_ change: Change) -> Change {
        guard case .update(.service(var service), true) = change, record.fate(of: service.spec.name) == .onTrial else {
            return change
        }
        service.provenPorts = tables.services[service.id]?.provenPorts
        return .update(.service(service), bySpec: true)
    }

    // For 0.9.0: whether its client's plain rollback could do harm. With `countsSettings`, a service that keeps its
    // image counts too.
    func isNeeded(countsSettings: Bool) -> Bool {
        stored.changes.contains { change in
            guard let service = tables.service(named: change.name), change.holds(for: service.spec),
                DataService(service, in: tables, now: now) != nil
            else { return false }
            return hasNewImage(service) || countsSettings && record.fate(of: change.name) != nil
        }
    }

    /// An image on probation has had the time to migrate a database that it does not mount.
    private func data(of service: Service) -> DataService? {
        let hasRemoteData = stored.endsProbation && !service.spec.mode.isJob && tables.mayConvertData(service)
        return DataService(service, in: tables, now: now, hasRemoteData: hasRemoteData)
    }

    private func target(_ name: String) -> ServiceSpec? { targets.first { $0.name == name } }

    /// The removed service whose data a new one has taken over.
    private func renamed(to spec: ServiceSpec) -> ServiceSpec? {
        guard target(spec.name) == nil, !spec.mode.isJob else { return nil }
        return targets.first { tables.service(named: $0.name) == nil && !$0.task.stores(sharedWith: spec.task).isEmpty }
    }

    /// Whether the data meets an image that has not run on it. No later service gets the anonymous volumes of a new one.
    private func hasNewImage(_ service: Service) -> Bool {
        let task = service.spec.task
        if let former = target(service.spec.name) { return former.task.container.image != task.container.image }
        return task.writesNamedData
            && !targets.contains {
                $0.task.container.image == task.container.image && !$0.task.stores(sharedWith: task).isEmpty
            }
    }

    private mutating func set(_ fate: RollbackFate, _ name: String) {
        guard record.fate(of: name) != fate else { return }
        record.mark(.rollback, name, fate.state, at: max(.zero, now - record.meta.createdAt))
    }

    private mutating func decide(_ change: StoredDeployment.ServiceChange, _ present: Service?) {
        if let service = present, let data = data(of: service) {
            // No former version waits for the place of a first one, and some programs listen during their set-up.
            let isStarting =
                hasNewImage(service)
                ? data.isStarting(after: stored.since, takesWholePeriod: stored.returnTo == 0)
                : target(change.name)?.isSameVersion(as: service.spec) == false && data.mayConvert(after: stored.since)
            if isStarting, !isMutant("START_CUT_SHORT") { return set(.waiting, change.name) }
            // A removed service cannot go on trial, so an upgrade that has run under a new name stays.
            if hasNewImage(service), let former = renamed(to: service.spec),
                data.hasUpgradedDatabase(of: former)
                    || data.hasRun && former.task.container.imageBaseName == service.spec.task.container.imageBaseName
            {
                return keep(service, former)
            }
            if let former = target(change.name), former.mode.kind == service.spec.mode.kind, !former.mode.isJob {
                if data.hasUpgradedDatabase(of: former), !isMutant("DATABASE_DOWNGRADED") {
                    return keep(service, former)
                }
                if data.hasRun, !former.isSameVersion(as: service.spec) { set(.onTrial, change.name) }
            }
        }
        due.insert(change.name)
    }

    /// The whole spec stays, because a new image may need its new settings. Its clients return to their former networks,
    /// and to its former name.
    private mutating func keep(_ service: Service, _ former: ServiceSpec) {
        var spec = service.spec
        let own = spec.task.networks.map(\.network)
        let lost = former.task.networks.filter {
            !own.contains($0.network) && tables.networks[$0.network]?.isRemoved == false
        }
        for (index, network) in spec.task.networks.enumerated() where former.name != spec.name {
            let aliases = former.task.networks.filter { $0.network == network.network }.flatMap(\.aliases)
            spec.task.networks[index].aliases += aliases.filter { !network.aliases.contains($0) }
        }
        if spec.task.hasInterfaces { spec.task.networks += lost }
        if spec != service.spec {
            (record, forward) = (stored, ServiceUpdates.updated(service, to: spec, now: now))
        }
        set(.kept, spec.name)
    }

    /// The end of a running step is the time of the former version's first failure.
    private mutating func judge(_ change: StoredDeployment.ServiceChange, _ present: Service?) throws(Failure) {
        guard let service = present, let data = data(of: service),
            let index = record.steps.firstIndex(where: { $0.kind == .rollback && $0.subject == change.name })
        else { return set(.settled, change.name) }
        let created = record.meta.createdAt
        if data.hasFailedSinceRollback, record.steps[index].ended == nil {
            record.steps[index].ended = max(.zero, now - created)
        }
        let trial = data.trial(firstFailure: record.steps[index].ended.map { created + $0 })
        if trial == .open { return }
        // A stack's rollback adds nothing to the service's own history.
        let versions = tables.revisions(of: .service(service.id)).flatMap(\.services)
        guard trial == .failed, !isMutant("FAILED_ROLLBACK_KEPT"),
            let new = versions.last(where: { !$0.isSameVersion(as: service.spec) })
        else { return set(.settled, change.name) }
        var spec = try new.withReferences(in: tables).keepingWhatIsNoRevision(of: service.spec)
        spec.mode = service.spec.mode
        var next = ServiceUpdates.returned(service, to: spec, now: now)
        next.previousSpec = nil
        next.update = UpdateStatus(state: .updating, startedAt: now, message: "update in progress")
        (record, forward) = (stored, next)
        record.log += tables.facts(of: service, for: stored).problems(besides: []).prefix(1).map {
            "The former version fails: \($0)"
        }
        record.clip()
        set(.forwarded, change.name)
    }

    /// A service cannot return while one that stays has its port, its host or its volume, or runs in its network.
    private mutating func holdBackRivals() {
        for fate in [RollbackFate.waiting, .kept] {
            var staying = record.names(fate).filter { !due.contains($0) }
            while let name = staying.popLast() {
                guard let spec = tables.service(named: name)?.spec else { continue }
                for other in due.sorted() where isRival(other, of: spec) {
                    due.remove(other)
                    staying.append(other)
                    record.steps.removeAll { $0.kind == .rollback && $0.subject == other }
                    record.steps += stored.steps.filter { $0.kind == .rollback && $0.subject == other }
                    set(fate, other)
                }
            }
        }
        // The order of steps must not make a change of its own.
        if Set(record.steps) == Set(stored.steps) { record.steps = stored.steps }
    }

    private func isRival(_ name: String, of staying: ServiceSpec) -> Bool {
        guard stored.changes.contains(where: { $0.name == name && $0.holds(for: tables.service(named: name)?.spec) })
        else { return false }
        if staying.task.networkOwner == name { return true }
        guard let spec = target(name) else { return false }
        let isRenamed = tables.service(named: name) == nil && target(staying.name) == nil
        return spec.httpConflict(with: staying, doorPorts: tables.doorPorts) != nil
            || spec.ports.contains { port in staying.ports.contains { $0.conflicts(with: port) } }
            || isRenamed && !spec.task.stores(sharedWith: staying.task).isEmpty
    }
}
