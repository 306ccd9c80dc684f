import Access
import AccessSchema
public import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import Orchestration
import Placing
import Primitives
import Problems

/// Routes for a stack's revisions and rollback. Docker's API has no stacks, only labels on services.
package enum StackRoute: SubjectRoute {
    case revisions(String), remember(String), forget(String), rollback(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.get, 3, "revisions"): self = .revisions(path[1])
        case (.post, 3, "revisions"): self = .remember(path[1])
        case (.delete, 3, "revisions"): self = .forget(path[1])
        case (.post, 3, "rollback"): self = .rollback(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .revisions(let name): try await api.stackRevisions(name)
        case .remember(let name): try await api.stackRemember(name, exchange)
        case .forget(let name): try await api.stackForget(name)
        case .rollback(let name): try await api.stackRollback(name, exchange)
        }
    }
}

extension ClusterAPI {
    func serviceRevisions(_ name: String) async throws -> Response {
        let tables = try await managerTables()
        let service = try Lookup.service(name, in: tables)
        let outcome = VersionOutcome(of: service, in: tables, now: cluster.now())
        return try Reply.json(
            RevisionHistory(of: service, in: tables, outcome: outcome).json(for: caller.rights, in: tables))
    }

    /// Stores in the histories whether the service's version has failed, before a change erases the evidence.
    ///
    /// The marks have transactions of their own, because a stack's revision may fill one.
    func recordOutcome(of service: Service, in tables: ClusterTables, isReplaced: Bool) async {
        let now = cluster.now()
        func steps(_ tables: ClusterTables) -> [[Change]] {
            guard let service = tables.services[service.id] else { return [] }
            let outcome = VersionOutcome(of: service, in: tables, now: now, isReplaced: isReplaced)
            let marks = RevisionHistory.changes(recording: outcome, of: service, in: tables, id: freshRevisionID)
            return marks.isEmpty ? [] : StackRollback.steps(services: [], history: marks, in: tables)
        }
        if steps(tables).isEmpty { return }
        // A lost mark must not prevent the repair of a service. The change itself reports a cluster that cannot write.
        do { try await writeInSteps { tables, _ in steps(tables) } } catch {
            warn("the history of \(service.spec.name) may lack the outcome of its version: \(error)")
        }
    }

    fileprivate func stackRevisions(_ name: String) async throws -> Response {
        let tables = try await managerTables()
        let history = RevisionHistory(ofStack: name, in: tables, now: cluster.now())
        guard !history.entries.isEmpty else { throw Failure(.notFound, "stack \(name) not found") }
        let target = try? RevisionHistory(ofStack: name, in: tables, now: cluster.now(), isReplaced: true)
            .rollbackTarget(of: tables.lastingServices(ofStack: name), "stack \(name)")
        var revisions = history.json(for: caller.rights, in: tables)
        for index in revisions.indices { revisions[index].RollbackTarget = revisions[index].Number == target?.number }
        return try Reply.json(revisions)
    }

    fileprivate func stackRemember(_ name: String, _ exchange: Exchange) async throws -> Response {
        let body = try await exchange.wholeBody().readableBytesView
        let request = body.isEmpty ? nil : try DockerJSON.decode(RevisionRequest?.self, from: Array(body))
        let procedures = try (request?.Procedures ?? []).map { try $0.procedure() }
        return try Reply.json(
            Docker.RevisionNumber(Number: try await rememberRevision(ofStack: name, procedures: procedures)))
    }

    /// Records the stack's current state as a revision.
    ///
    /// - Returns: its number; 0 if the stack has never had a service.
    public func rememberRevision(ofStack name: String, procedures: [ServiceProcedure] = []) async throws -> UInt64 {
        let now = cluster.now()
        var number: UInt64 = 0
        try await writeInSteps { tables, _ in
            var history = RevisionHistory(ofStack: name, in: tables, now: now)
            try keep(procedures, in: &history, ofStack: name, in: tables)
            // For 0.9.0: its client stores the files at the end of a deployment, together with the procedures.
            let own = deploymentID.flatMap { DeploymentID($0) }.flatMap { tables.deployments[$0] }
            if let own, own.stack == name, own.author.name == caller.author.name, !procedures.isEmpty,
                own.events.contains(where: { $0.kind == .finished })
            {
                history.keepFiles(of: own, in: tables)
            }
            number = history.entries.last?.number ?? 0
            return StackRollback.steps(
                services: [], history: history.changes(in: tables, id: freshRevisionID), in: tables)
        }
        return number
    }

    /// Puts hooks and conditions into the newest revision.
    ///
    /// - Throws: ``Failure`` if the caller may not set them, or they are too large.
    func keep(
        _ procedures: [ServiceProcedure], in history: inout RevisionHistory, ofStack name: String,
        in tables: ClusterTables
    ) throws(Failure) {
        try checkHooks(of: procedures, replacing: history.entries.last, ofStack: name, in: tables)
        history.keep(procedures)
        let stated = (history.entries.last?.procedures ?? []).map(\.withoutFileReading).filter { !$0.isEmpty }
        let bytes = stated.reduce(0) { $0 + $1.estimatedBytes }
        guard bytes <= DeploymentLimits.procedureBytes else {
            throw Failure(
                .invalidArgument,
                "the hooks and conditions of a stack take more than \(DeploymentLimits.procedureBytes) bytes")
        }
    }

    /// A stored hook runs with its service's rights when an administrator deploys the exported stack. So a deployer sets
    /// only one that it could run itself.
    private func checkHooks(
        of procedures: [ServiceProcedure], replacing last: RevisionHistory.Entry?, ofStack name: String,
        in tables: ClusterTables
    ) throws(Failure) {
        guard !caller.isAdministrator, let last else { return }
        let confinement = Confinement(of: name, in: tables)
        for new in procedures where new.hook != last.procedures.first(where: { $0.service == new.service })?.hook {
            guard var spec = tables.service(named: new.service)?.spec, spec.stack == name else { continue }
            if let image = new.hook?.image, !image.isEmpty { spec.task.container.image = image }
            guard let refusal = confinement.refusals(of: spec).first else { continue }
            throw refuse("the x-pre-deploy of service \(spec.name)", stack: name, reason: refusal.reason)
        }
    }

    fileprivate func stackForget(_ name: String) async throws -> Response {
        try await write { tables in
            let revisions = tables.revisions(of: .stack(name))
            guard !revisions.isEmpty else { throw Failure(.notFound, "stack \(name) has no revisions") }
            return revisions.map { .delete(.revision($0.id), version: $0.meta.version) }
        }
        return Reply.empty(.noContent)
    }

    /// Rolls back to revision `to`, by default `RevisionHistory.rollbackTarget`.
    fileprivate func stackRollback(_ name: String, _ exchange: Exchange) async throws -> Response {
        let asked = try exchange.revisionNumber("to")
        // For 0.9.0: its client rolls a failed deployment back itself. `forget` deletes the later revisions, so that none
        // becomes a rollback target, and `own` undoes only the changes of the request's deployment.
        let forgets = exchange.query.flag("forget")
        let now = cluster.now()
        let before = try await managerTables()
        let deployment = try exchange.query.flag("own") ? deploymentToUndo(ofStack: name, in: before) : nil
        for service in before.lastingServices(ofStack: name) {
            await recordOutcome(of: service, in: before, isReplaced: true)
        }
        var plan: (target: RevisionHistory.Entry, history: RevisionHistory)?
        try await writeInSteps { tables, hasBegun in
            // A stack that is half rolled back is no revision, and does not choose another target.
            let begun = hasBegun ? plan : nil
            var history = begun?.history ?? RevisionHistory(ofStack: name, in: tables, now: now, isReplaced: true)
            let target =
                try begun?.target ?? asked.map { try history.target($0, of: "stack \(name)") }
                ?? history.rollbackTarget(of: tables.lastingServices(ofStack: name), "stack \(name)")
            let undo = deployment.map { DeploymentUndo($0, before: target.services, in: tables) }
            let services = try StackRollback.changes(
                of: name, to: undo?.services ?? target.services, forgets: forgets,
                message: "rolled back to revision \(target.number) of stack \(name)", in: tables, now: now,
                id: { ServiceID(value: cluster.freshID()) })
            let future = try checked(StackRollback.steps(services: services, history: [], in: tables), tables, now)
            if forgets {
                if undo?.forgets ?? true { history.forget(after: target.number) }
            } else {
                history.note(
                    future.lastingServices(ofStack: name).map(\.spec), since: now,
                    author: tables.storedAuthor(caller, ofStack: name, now: now))
                history.restoreProcedures(of: target)
                history.restoreFiles(of: target)
            }
            plan = (target, history)
            return StackRollback.steps(
                services: services, history: history.changes(in: tables, id: freshRevisionID), in: tables)
        }
        if !forgets {
            try await cancelUnattendedDeployments(ofStack: name)
            try await pauseFollowing(name, afterRollbackTo: plan?.target.number ?? 0)
            let entry = HistoryEntry(
                HistoryID(value: cluster.freshID()), rollbackOf: name, to: plan?.target.number ?? 0,
                by: before.storedAuthor(caller, ofStack: name, now: now), at: now)
            // An error would make the caller repeat a rollback that has happened, and so undo it.
            do { _ = try await cluster.propose(Transaction([.create(.history(entry))], time: cluster.now())) } catch {
                warn("the history of \(name) may lack its rollback: \(error)")
            }
        }
        return try Reply.json(Docker.RevisionNumber(Number: plan?.target.number ?? 0))
    }

    // For 0.9.0: see `own`.
    private func deploymentToUndo(ofStack name: String, in tables: ClusterTables) throws(Failure) -> StoredDeployment {
        guard let deployment = try ownDeployment(in: tables), deployment.stack == name, deployment.turn == .held else {
            throw Failure(.failedPrecondition, "own: the request belongs to no deployment that has the turn of \(name)")
        }
        return deployment
    }

    /// Proposes transactions one after the other, and plans the rest anew after a conflict.
    ///
    /// - Parameter plan: receives the state, and whether a transaction has been applied.
    private func writeInSteps(_ plan: (ClusterTables, _ hasBegun: Bool) throws -> [[Change]]) async throws {
        var (written, conflicts) = (0, 0)
        while true {
            do {
                let tables = try await managerTables()
                let planned = try plan(tables, written > 0)
                // All steps are judged together, before the first is written.
                var rest = try admitted(Array(planned.joined()), in: tables)[...]
                let steps = planned.map { step in
                    defer { rest = rest.dropFirst(step.count) }
                    return Array(rest.prefix(step.count))
                }
                let rivals = VolumeRivals(tables)
                for step in steps.map({ rivals.marking($0, of: Array(steps.joined())) }) {
                    _ = try await propose(step, in: tables)
                    written += 1
                }
                return
            } catch let failure as Failure {
                conflicts += 1
                if failure.code == .conflict, conflicts < EngineLimits.writeAttempts + written { continue }
                guard written > 0 else { throw failure }
                throw failure.prefixed("the change is made in part, so repeat the command")
            }
        }
    }

    /// Runs the cluster-wide checks on the state after all steps, so that services can swap ports.
    ///
    /// - Returns: that state.
    private func checked(_ steps: [[Change]], _ tables: ClusterTables, _ now: Timestamp) throws -> ClusterTables {
        var future = tables
        for step in steps {
            let transaction = Transaction(step, time: now)
            // No step may be refused once an earlier one is written.
            let outcome = future.apply(
                steps.count > 1 ? transaction.checked : transaction, at: future.index + 1)
            if case .failure(let refusal) = outcome { throw Failure(refusal) }
        }
        for case .create(.service(let service)) in steps.joined() { _ = try check(service.spec, future) }
        for case .update(.service(let service), _) in steps.joined() { _ = try check(service.spec, future) }
        return future
    }

    func freshRevisionID() -> RevisionID { RevisionID(value: cluster.freshID()) }
}

extension Exchange {
    func revisionNumber(_ parameter: String) throws(Failure) -> UInt64? {
        guard let text = query[parameter] else { return nil }
        guard let number = UInt64(text) else {
            throw Failure(.invalidArgument, "\(parameter): \"\(text)\" is not the number of a revision")
        }
        return number
    }
}

extension RevisionHistory {
    /// Newest first.
    func json(for rights: Rights, in tables: ClusterTables) -> [AccessJSON.Revision] {
        entries.reversed().map { entry in
            // A service may have been in another stack before.
            let specs = entry.services.filter { rights.mayView($0.stack) }.map {
                rights.mayDeploy($0.stack) ? $0 : $0.outline(naming: tables.outline(ofPayload:kind:))
            }
            var revision = AccessJSON.Revision(
                Number: entry.number, Since: entry.since.rfc3339, Services: specs.map(Docker.ServiceSpec.init))
            revision.Failed = entry.failed.isEmpty ? nil : entry.failed.sorted()
            revision.Partial = entry.isPartial ? true : nil
            revision.Author = entry.author?.name
            revision.Commit = entry.author.flatMap { $0.commit.isEmpty ? nil : $0.commit }
            if case .stack(let name) = subject, rights.mayDeploy(name), !entry.procedures.isEmpty {
                revision.Procedures = entry.procedures.map(ProcedureView.init)
            }
            return revision
        }
    }
}

extension ClusterTables {
    /// The changes that delete a stack's revisions if `service` is its last service; otherwise empty.
    func revisions(goingWith service: Service) -> [Change] {
        guard let stack = service.spec.stack else { return [] }
        let revisions = self.revisions(of: .stack(stack))
        guard !revisions.isEmpty, services(ofStack: stack).allSatisfy({ $0.id == service.id }) else { return [] }
        return revisions.map { .delete(.revision($0.id), version: $0.meta.version) }
    }
}
