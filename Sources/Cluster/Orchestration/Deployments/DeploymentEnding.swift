import ClusterModel
import ClusterState
import Primitives

/// The leader's next step for a deployment that has neither a client nor a plan left to execute. One that has written all
/// services is watched to its end. One that has failed, or was left half done, is rolled back if it asked for that.
///
/// Each step is one transaction, which also writes the deployment. It is admitted by ``AuthorRights``.
struct DeploymentEnding {
    private let deployment: StoredDeployment
    private let tables: ClusterTables
    private let now: Timestamp
    private let queue: DeploymentQueue
    private var rights: AuthorRights {
        AuthorRights(deployment: deployment, tables: tables, now: now, undoes: deployment.phase == .rollingBack)
    }

    init(_ deployment: StoredDeployment, in tables: ClusterTables, now: Timestamp) {
        (self.deployment, self.tables, self.now) = (deployment, tables, now)
        queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
    }

    /// Empty while the deployment waits.
    ///
    /// - Parameter verdict: on the services of a deployment that is watching.
    func step(verdict: () -> UnattendedWatch.Verdict, random: inout SeededRandom) -> [Change] {
        switch deployment.phase {
        case .preparing, .applying:
            guard let last = deployment.events.last, let cause = last.failureCause else {
                let text = "its client was not heard for \(DeploymentLimits.clientTimeout.components.seconds) s"
                return failure(.abandoned, text)
            }
            // The job of a failed hook was left for the client to read. One that has timed out is stopped.
            let job = last.kind == .hookFailed ? last.service.flatMap { tables.services[$0] } : nil
            return failure(cause, last.detail) + (job.map { [.delete(.service($0.id), version: nil)] } ?? [])
        case .watching:
            switch verdict() {
            case .waiting: return []
            case .succeeded: return success(random: &random)
            case .failed(let cause, let message): return failure(cause, message)
            }
        case .rollingBack:
            guard queue.ahead(of: deployment) == nil else { return [] }
            do { return try rollback(random: &random) } catch { return ended("The rollback failed: \(error.message)") }
        case .succeeded, .failed: return []
        }
    }

    // MARK: Success

    /// Removes the services that the deployment prunes last, one in each step.
    private func success(random: inout SeededRandom) -> [Change] {
        var next = deployment
        let overtaken = queue.overtaken(deployment)
        for (index, step) in deployment.steps.enumerated() where step.kind == .removal && step.state == .pending {
            guard let service = tables.service(named: step.subject), service.spec.stack == deployment.stack,
                !overtaken.contains(step.subject)
            else { continue }
            guard queue.ahead(of: deployment) == nil else { return [] }
            let elapsed = now - deployment.meta.createdAt
            (next.steps[index].state, next.steps[index].began, next.steps[index].ended) = (.done, elapsed, elapsed)
            next.client = .detached
            do {
                let removal = Change.delete(.service(service.id), version: service.meta.version)
                return try rights.transaction(try rights.admitted([removal]), [.update(next)], random: &random)
            } catch {
                next = deployment
                next.finish(.refused, "service \(step.subject) was not removed: \(error.message)", now: now)
                return [.update(next)]
            }
        }
        next.finish(nil, now: now)
        let steps = StackRollback.steps(services: [], history: outcome(random: &random), in: tables)
        guard let step = steps.first, step.count < StateLimits.changesPerTransaction else { return [.update(next)] }
        return steps.count > 1 ? step : step + [.update(next)]
    }

    /// The changes that store the deployed stack as a revision, with its hooks. A client that detaches has done that, and
    /// a newer deployment may be in the middle of its changes.
    private func outcome(random: inout SeededRandom) -> [Change] {
        let isDue = deployment.rollsBack || deployment.client == .silent || deployment.retries != nil
        guard isDue, queue.newer(than: deployment).isEmpty, queue.ahead(of: deployment) == nil else { return [] }
        var history = RevisionHistory(ofStack: deployment.stack, in: tables, now: now)
        history.keep(tables.plan(of: deployment)?.services.compactMap(\.procedure) ?? [])
        return history.changes(in: tables) { RevisionID(using: &random) }
    }

    // MARK: Failure

    private func failure(_ cause: DeploymentCause, _ message: String) -> [Change] {
        var next = deployment
        next.finish(cause, message.clipped(to: DeploymentLimits.messageBytes), now: now)
        guard deployment.rollsBack, !deployment.changes.isEmpty, cause != .superseded else { return [.update(next)] }
        if isTakenOver || isMutant("HALF_STACK_KEPT") && deployment.phase == .applying {
            next.message += "\nNothing was rolled back, as that would undo the other deployment too."
            return [.update(next)]
        }
        var step = StoredDeployment.Step(.rollback)
        (step.state, step.began) = (.running, now - deployment.meta.createdAt)
        (next.client, next.steps) = (.detached, next.steps + [step])
        next.enter(.rollingBack, now: now)
        return [.update(next)]
    }

    /// Whether a newer deployment has changed one of its services, or a client without records has gone on with those
    /// that it left.
    private var isTakenOver: Bool {
        let changed = Set(deployment.changes.map(\.name))
        if !changed.isDisjoint(with: queue.overtaken(deployment)) { return true }
        guard deployment.phase != .watching, !deployment.hasPlan, let before = try? revision().services else {
            return false
        }
        return deployment.services.subtracting(changed).contains { name in
            before.first { $0.name == name }?.fingerprint != tables.service(named: name)?.spec.fingerprint
        }
    }

    private func ended(_ outcome: String, isRolledBack: Bool = false) -> [Change] {
        var next = deployment
        (next.client, next.isRolledBack) = (.detached, isRolledBack)
        next.finish(deployment.cause?.kind(DeploymentCause.self) ?? .other, "\(next.message)\n\(outcome)", now: now)
        return [.update(next)]
    }

    private func revision() throws(Failure) -> RevisionHistory.Entry {
        try RevisionHistory(of: .stack(deployment.stack), in: tables)
            .target(deployment.returnTo ?? 0, of: "stack \(deployment.stack)")
    }

    private func rollback(random: inout SeededRandom) throws(Failure) -> [Change] {
        guard !deployment.changes.isEmpty else { return ended("It had changed no service.") }
        let (stack, target) = (deployment.stack, try revision())
        let undo = DeploymentUndo(deployment, before: target.services, in: tables)
        // A hook that runs is left to its end.
        let wanted = undo.services.filter { spec in
            !spec.isHook || tables.service(named: spec.name).map { !JobProgress($0, in: tables).isOver } ?? false
        }
        var changes = try StackRollback.changes(
            of: stack, to: wanted, forgets: true, message: "rolled back to revision \(target.number) of stack \(stack)",
            in: tables, now: now, id: { ServiceID(using: &random) })
        changes = VolumeRivals(tables).marking(changes)
        // A renamed service must have stopped before its former self gets the volume back.
        let restored = wanted.filter { tables.service(named: $0.name)?.spec.task != $0.task }
        func sharesVolume(_ task: TaskSpec) -> Bool { restored.contains { !$0.task.stores(sharedWith: task).isEmpty } }
        let writers = changes.filter { change in
            guard case .delete(.service(let id), _) = change, let service = tables.services[id] else { return false }
            return sharesVolume(service.spec.task)
        }
        // The whole rollback is judged before its first step, which may remove a service.
        _ = try rights.admitted(changes)
        if writers.isEmpty, stoppingTasks.contains(where: { sharesVolume($0.spec) }) { return [] }
        var history = RevisionHistory(of: .stack(stack), in: tables)
        if undo.forgets { history.forget(after: target.number) }
        let revisions = changes.isEmpty ? history.changes(in: tables) { RevisionID(using: &random) } : []
        let steps = StackRollback.steps(services: writers.isEmpty ? changes : writers, history: revisions, in: tables)
        guard let step = steps.first else {
            return ended("The stack was rolled back to revision \(target.number).", isRolledBack: true)
        }
        var next = deployment
        next.client = .detached
        return try rights.transaction(try rights.admitted(step), [.update(next)], random: &random)
    }

    /// The tasks of removed services that may still run.
    private var stoppingTasks: [ClusterTask] {
        tables.servicesWithTasks.filter { tables.services[$0] == nil }.sorted().flatMap(tables.tasks(of:))
            .filter { !$0.isGone && $0.nodeID.flatMap { tables.nodes[$0] }?.status.state == .ready }
    }
}
