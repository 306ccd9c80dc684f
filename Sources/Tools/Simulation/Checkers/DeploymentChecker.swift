import ClusterModel
import ClusterState
import Primitives

/// Judges deployments by what users asked for, which specs were written, and which containers ran.
///
/// It takes from a deployment's record only whether it is submitted, rolling back or ended, and its stated outcome.
struct DeploymentChecker {
    private struct Run {
        var wish: StackWish
        /// The Raft index of its record's creation.
        var order: UInt64?
        var isSubmitted = false
        var hasEnded = false
        var isCancelled = false
        var mustSucceed = false
        /// Whether a user or another deployment has written one of its services while it was under way.
        var isDisturbed = false
        /// The jobs of its hooks, by the names of their services.
        var hooks: [String: ServiceID] = [:]
        /// The jobs of the deployments that it retries, and the services that any of them has written after its hook.
        var formerHooks: [String: ServiceID] = [:]
        var passedHooks: Set<String> = []
        /// The deployments that it has taken over, with theirs.
        var inherited: [DeploymentID] = []
        /// The releases of stores that its rollback has replaced, and may restore once.
        var undoneStores: [String: UInt64] = [:]

        var names: [String] { wish.parts.map(\.name) + wish.removals }
    }

    /// A change of a service's release, or its removal.
    private struct Write {
        /// Nil for a user's change by hand.
        var author: DeploymentID?
        var former: UInt64?
        /// The replicas that a user has set since.
        var scaledTo: ServiceMode?
    }

    private struct Version: Hashable {
        var service: String
        var release: UInt64?
    }

    private var runs: [DeploymentID: Run] = [:]
    /// For each service, the writes that are not undone; oldest first.
    private var writes: [String: [Write]] = [:]
    private var started: Set<Version> = []
    private var completed: Set<Version> = []
    private var hookStarts: [ServiceID: Int] = [:]
    private var completedHooks: Set<ServiceID> = []

    // MARK: What users and containers do

    mutating func note(_ wish: StackWish, as id: DeploymentID) { runs[id] = Run(wish: wish) }
    mutating func noteCancellation(of id: DeploymentID) { runs[id]?.isCancelled = true }
    mutating func requireSuccess(of id: DeploymentID) { runs[id]?.mustSucceed = true }
    func wish(of id: DeploymentID) -> StackWish? { runs[id]?.wish }
    func hasEnded(_ id: DeploymentID) -> Bool { runs[id]?.hasEnded == true }

    mutating func checkStart(of task: ClusterTask) throws(Violation) {
        guard let release = task.spec.release else { return }
        started.insert(Version(service: task.serviceName, release: release))
        guard let count = hookStarts[task.serviceID] else { return }
        guard count == 0 else { throw .safety("the hook \(task.serviceName) of release \(release) is started twice") }
        hookStarts[task.serviceID] = 1
    }

    mutating func noteCompletion(of task: ClusterTask) {
        guard let release = task.spec.release else { return }
        completed.insert(Version(service: task.serviceName, release: release))
        completedHooks.insert(task.serviceID)
    }

    // MARK: Transactions

    mutating func check(_ changes: [StateChange], _ tables: ClusterTables, _ coverage: CoverageCounter)
        throws(Violation)
    {
        let records = changes.compactMap { change -> (old: StoredDeployment?, new: StoredDeployment)? in
            guard case .deployment(let new) = change.after else { return nil }
            if case .deployment(let old) = change.before { return (old, new) } else { return (nil, new) }
        }
        for (_, new) in records {
            guard var run = runs[new.id] else { continue }
            if run.order == nil, let former = new.retries.flatMap({ runs[$0] }) {
                run.formerHooks = former.formerHooks.merging(former.hooks) { $1 }
                run.passedHooks = former.passedHooks
            }
            (run.order, run.isSubmitted) = (run.order ?? tables.index, run.isSubmitted || new.hasPlan)
            runs[new.id] = run
        }
        let actor = records.last { $0.old?.isFinished == false }?.old
        for change in changes {
            let (old, new) = (change.before?.asService, change.after?.asService)
            guard old?.spec != new?.spec, let service = new ?? old, !service.isCommand else { continue }
            if service.spec.isHook {
                if old == nil { try checkHook(service, of: actor?.id, tables, coverage) }
            } else if let actor, actor.phase == .rollingBack {
                try checkUndoing(service.spec.name, from: old?.spec, to: new?.spec, by: actor.id, coverage)
            } else {
                try checkWrite(service.spec.name, from: old?.spec, to: new?.spec, by: actor?.id, tables, coverage)
            }
        }
        for (old, new) in records where new.isFinished && old?.isFinished != true {
            let heir = records.first { !$0.new.isFinished && $0.new.stack == new.stack }?.new.id
            try checkEnd(of: new, heir: heir, tables, coverage)
        }
    }

    private mutating func checkHook(
        _ job: Service, of id: DeploymentID?, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        let name = job.spec.labels[ServiceSpec.hookLabel] ?? ""
        guard let id, let run = runs[id], run.hooks[name] == nil, !run.passedHooks.contains(name) else {
            throw .safety("the hook \(job.spec.name) of release \(job.spec.task.release ?? 0) is started twice")
        }
        try checkTurn(of: id, at: job.spec.name, replacing: nil, tables, coverage)
        try checkDependencies(of: name, in: run.wish, coverage)
        runs[id]?.hooks[name] = job.id
        hookStarts[job.id] = 0
    }

    private mutating func checkWrite(
        _ name: String, from old: ServiceSpec?, to new: ServiceSpec?, by id: DeploymentID?, _ tables: ClusterTables,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        if id == nil, old?.task.release == new?.task.release {
            if let last = writes[name]?.indices.last, old?.mode != new?.mode {
                writes[name]?[last].scaledTo = new?.mode
            }
            return
        }
        if let id, let run = runs[id] {
            guard run.isSubmitted, !run.hasEnded,
                new.map({ $0.task.release == run.wish.release }) ?? run.wish.removals.contains(name)
            else { throw .safety("deployment \(id) writes \(name) unasked") }
            try checkTurn(of: id, at: name, replacing: old, tables, coverage)
            if let author = writes[name]?.last?.author, (runs[author]?.order ?? 0) > (run.order ?? 0) {
                throw .safety("deployment \(id) overwrites \(name) of the newer deployment \(author)")
            }
            try checkDependencies(of: name, in: run.wish, coverage)
            if let old, let image = new?.task.container.image, image != old.task.container.image {
                try checkMigrations(before: name, gets: image, in: run, coverage)
            }
            if run.wish.parts.contains(where: { $0.name == name && $0.hook != nil }) {
                guard let job = run.hooks[name] ?? run.formerHooks[name], completedHooks.contains(job) else {
                    throw .safety("deployment \(id) writes \(name) before its hook has succeeded")
                }
                runs[id]?.passedHooks.insert(name)
                coverage.note(.writtenAfterHook)
            }
            // A version that is still on trial may be undone together with the one that replaces it.
            for (other, former) in runs.sorted(by: { $0.key < $1.key })
            where other != id && run.wish.rollsBack && former.wish.rollsBack && !former.hasEnded {
                let authors = [other] + former.inherited
                guard writes[name]?.contains(where: { $0.author.map(authors.contains) == true }) == true else {
                    continue
                }
                runs[id]?.inherited += authors.filter { !run.inherited.contains($0) }
                // Only a deployment with all of the changed services has to undo the earlier changes.
                for (service, history) in writes where !run.names.contains(service) {
                    if let author = history.last?.author, authors.contains(author) { runs[author]?.isDisturbed = true }
                }
            }
        }
        for other in Array(runs.keys) { runs[other]?.undoneStores[name] = nil }
        writes[name, default: []].append(Write(author: id, former: old?.task.release))
        disturb(name, except: id)
    }

    /// A service that no hook depends on gets a new image only after the hooks of all services with that image.
    private func checkMigrations(before name: String, gets image: String, in run: Run, _ coverage: CoverageCounter)
        throws(Violation)
    {
        var needed: Set<String> = []
        for part in run.wish.parts.reversed() where part.hook != nil || needed.contains(part.name) {
            needed.formUnion(part.dependencies.map(\.service))
        }
        if needed.contains(name) { return }
        for part in run.wish.parts where part.hook != nil && part.image == image && part.name != name {
            guard let job = run.hooks[part.name] ?? run.formerHooks[part.name], completedHooks.contains(job) else {
                throw .safety("\(name) gets the image of release \(run.wish.release) before the hook of \(part.name)")
            }
            coverage.note(.imageAwaitedHook)
        }
    }

    private mutating func disturb(_ name: String, except author: DeploymentID?) {
        for (id, run) in runs where id != author && run.order != nil && !run.hasEnded {
            let inherited = run.inherited.flatMap { runs[$0]?.names ?? [] }
            if (run.names + inherited).contains(name) { runs[id]?.isDisturbed = true }
        }
    }

    /// No deployment writes while another one runs a hook, or has begun and could write on without a wait.
    ///
    /// - Parameter old: the spec before the write, which `tables` no longer has.
    private func checkTurn(
        of id: DeploymentID, at name: String, replacing old: ServiceSpec?, _ tables: ClusterTables,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        for (other, run) in runs.sorted(by: { $0.key < $1.key })
        where other != id && run.wish.stack == runs[id]?.wish.stack && run.isSubmitted && !run.hasEnded {
            coverage.note(.deployedBesideRival)
            guard tables.deployments[other]?.isExecuting == true else { continue }
            let written = run.names.filter { writes[$0]?.contains { $0.author == other } == true }
            let isInHook = run.hooks.contains { !written.contains($0.key) && tables.services[$0.value] != nil }
            let migrated = run.wish.parts.filter { $0.hook != nil && !written.contains($0.name) }.map(\.image)
            let isFree = run.wish.parts.contains {
                let isHeld =
                    migrated.contains($0.image)
                    && ($0.name == name || tables.service(named: $0.name)?.spec.task.container.image != $0.image)
                let spec = $0.name == name ? old : tables.service(named: $0.name)?.spec
                return $0.dependencies.isEmpty && !isHeld && !written.contains($0.name)
                    && spec?.task.release != run.wish.release
            }
            if isInHook || !written.isEmpty && isFree && !run.isDisturbed {
                throw .safety("deployment \(id) writes \(name) during the turn of deployment \(other)")
            }
        }
    }

    private func checkDependencies(of name: String, in wish: StackWish, _ coverage: CoverageCounter) throws(Violation) {
        for dependency in wish.parts.first(where: { $0.name == name })?.dependencies ?? [] {
            let version = Version(service: dependency.service, release: wish.release)
            let isMet =
                switch dependency.condition {
                case .healthy: started.contains(version)
                case .completed: completed.contains(version)
                // The manual lets the wait for a start give up.
                case .started:
                    writes[dependency.service]?.contains {
                        $0.author.flatMap { runs[$0] }?.wish.release == wish.release
                    } == true
                }
            guard isMet else {
                throw .safety(
                    "\(name) of release \(wish.release) goes ahead of its dependency \(dependency.service) (\(dependency.condition))"
                )
            }
            coverage.note(.dependencyAwaited)
        }
    }

    /// A rollback takes back the deployment's own last writes, and keeps the replicas that a user has set since.
    private mutating func checkUndoing(
        _ name: String, from old: ServiceSpec?, to new: ServiceSpec?, by id: DeploymentID, _ coverage: CoverageCounter
    ) throws(Violation) {
        if let release = runs[id]?.undoneStores.removeValue(forKey: name), release == new?.task.release {
            writes[name, default: []].append(Write(author: nil, former: old?.task.release))
            return disturb(name, except: id)
        }
        runs[id]?.undoneStores[name] = old?.task.storeRelease
        let own = [id] + (runs[id]?.inherited ?? [])
        var undone: [Write] = []
        while let last = writes[name]?.last, last.author.map(own.contains) == true {
            undone.append(last)
            writes[name]?.removeLast()
            if last.former == new?.task.release { break }
        }
        guard let first = undone.last else {
            throw .safety("the rollback of deployment \(id) changes \(name), which is not its own")
        }
        guard first.former == new?.task.release else {
            throw .safety(
                "the rollback of deployment \(id) takes \(name) to release \(new?.task.release ?? 0), and it had replaced "
                    + "release \(first.former ?? 0)")
        }
        if let mode = undone.first?.scaledTo, let new {
            guard new.mode == mode else {
                throw .safety("the rollback of deployment \(id) undoes the scaling of \(name)")
            }
            coverage.note(.rollbackKeptScaling)
        }
        disturb(name, except: id)
    }

    // MARK: Outcomes

    /// - Parameter heir: the deployment that has got the turn in the same transaction.
    private mutating func checkEnd(
        of record: StoredDeployment, heir: DeploymentID?, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let run = runs[record.id] else { return }
        let (id, outcome) = (record.id, "\(record.cause?.name ?? "succeeded") \(record.message)")
        runs[id]?.hasEnded = true
        if record.phase == .succeeded, record.client == .attached { coverage.note(.clientEndedWhole) }
        if record.phase == .succeeded { return try checkSuccess(of: id, run, tables, coverage) }
        guard !run.mustSucceed else {
            throw .liveness("the sound deployment \(id) fails without any fault: \(outcome)")
        }
        if let heir {
            // A deployment without a rollback has accepted the changes of those that it took over.
            runs[heir]?.inherited += [id] + (run.wish.rollsBack ? run.inherited : [])
            return coverage.note(.deploymentTakenOver)
        }
        if run.isCancelled { return }
        let cause = record.cause?.kind(DeploymentCause.self)
        if run.isSubmitted, !run.wish.isBroken, !run.isDisturbed, cause != .tasksFailed, cause != .timedOut {
            throw .safety("the submitted deployment \(id) is given up: \(outcome)")
        }
        if run.isDisturbed { return }
        func remains(of author: DeploymentID) -> [String] {
            writes.filter { $0.value.last?.author == author && !isUpgradedDatabase($0.key, tables) }.keys.sorted()
        }
        // A deployment that was never submitted has no business ending another one half way.
        for former in run.inherited where !run.isSubmitted && runs[former]?.isDisturbed == false {
            let left = remains(of: former)
            guard !left.isEmpty, left.count < runs[former]?.wish.parts.count ?? 0 else { continue }
            throw .safety("deployment \(former) is left half way for \(id), which was never submitted: \(left)")
        }
        guard run.wish.rollsBack, run.isSubmitted else { return }
        let left = ([id] + run.inherited.filter { runs[$0]?.wish.rollsBack == true && runs[$0]?.isDisturbed == false })
            .flatMap(remains).filter { name in
                // A service that an inherited deployment has created, and this one has pruned, stays away.
                let own = (writes[name] ?? []).reversed().prefix {
                    $0.author.map(([id] + run.inherited).contains) == true
                }
                return tables.service(named: name) != nil || !own.contains { $0.former == nil }
            }
        guard left.isEmpty else {
            throw .safety("deployment \(id) has failed, and is not rolled back: \(left): \(outcome)")
        }
        if record.isRolledBack { coverage.note(.deploymentRolledBack) }
    }

    /// Such a service may outlast a rollback; see ``ConversionChecker``.
    private func isUpgradedDatabase(_ name: String, _ tables: ClusterTables) -> Bool {
        guard let task = tables.service(named: name)?.spec.task, task.isSimulatedDatabase else { return false }
        return writes[name]?.last?.former != nil && started.contains(Version(service: name, release: task.release))
    }

    private func checkSuccess(of id: DeploymentID, _ run: Run, _ tables: ClusterTables, _ coverage: CoverageCounter)
        throws(Violation)
    {
        for part in run.wish.parts {
            let version = Version(service: part.name, release: run.wish.release)
            guard (part.isJob ? completed : started).contains(version),
                run.isDisturbed || tables.service(named: part.name)?.spec.task.release == run.wish.release
            else { throw .safety("deployment \(id) has succeeded without \(part.name)") }
        }
        if !run.isDisturbed, let name = run.wish.removals.first(where: { tables.service(named: $0) != nil }) {
            throw .safety("deployment \(id) has succeeded without removing \(name)")
        }
        coverage.note(.deploymentEndedWhole)
    }
}

extension ClusterObject {
    fileprivate var asService: Service? { if case .service(let service) = self { service } else { nil } }
}
