public import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Placing
public import Primitives

/// The shell of the ``DeploymentMachine/Ending``, for a deployment whose client has detached or is gone, and whose plan
/// is executed. One that has written all services is watched first, unless its client has left a verdict.
///
/// Each step is one transaction, which also writes the deployment. It is admitted by ``AuthorRights``.
struct DeploymentEnding {
    private typealias Ending = DeploymentMachine.Ending

    private enum Move {
        case done
        case blocked(Ending.Obstacle)
        /// The step is asked for again after this transaction, which is empty while it waits.
        case write([Change])
    }

    /// The parts of the transaction that ends the deployment.
    private struct Closing {
        var record: StoredDeployment
        var changes: [Change] = []
        var objects: [ObjectKey] = []
    }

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
                return end(.abandoned, text, random: &random)
            }
            // The job of a failed hook was left for the client to read. One that has timed out is stopped.
            let job = last.kind == .hookFailed ? last.service.flatMap { tables.services[$0] } : nil
            return end(cause, last.detail, random: &random)
                + (job.map { [.delete(.service($0.id), version: nil)] } ?? [])
        case .watching where deployment.standsByVerdict: return end(nil, deployment.message, random: &random)
        case .watching:
            switch verdict() {
            case .waiting: return []
            case .succeeded: return end(nil, "", random: &random)
            case .failed(let cause, let message): return end(cause, message, random: &random)
            }
        case .rollingBack:
            return end(deployment.cause?.kind(DeploymentCause.self) ?? .other, deployment.message, random: &random)
        case .succeeded, .failed: return []
        }
    }

    /// - Parameter cause: nil for a success.
    private func end(_ cause: DeploymentCause?, _ message: String, random: inout SeededRandom) -> [Change] {
        let (isClaimed, hasChanges) = (deployment.phase == .rollingBack, !deployment.changes.isEmpty)
        var ending = Ending(
            cause.map { .failed($0, hasChanges: hasChanges, isUnpruned: deployment.phase == .watching) } ?? .stands,
            rollsBack: deployment.rollsBack || isClaimed)
        var (closing, reason) = (Closing(record: deployment), "")
        var text = message.clipped(to: DeploymentLimits.messageBytes)
        closing.record.finish(cause, text, now: now)
        while let step = ending.next {
            do {
                switch try move(step, &closing, random: &random) {
                case .done: ending.record()
                case .blocked(let obstacle): ending.record(obstacle)
                case .write(let changes): return changes
                }
            } catch {
                reason = error.message
                ending.record(.refusal)
            }
        }
        var ended = deployment
        switch ending.outcome {
        case .kept: if isClaimed { text += "\nIt had changed no service." }
        case .pruningFailed: return end(.refused, reason, random: &random)
        case .yielded:
            if cause != .superseded {
                text += "\nNothing was rolled back, as that would undo the other deployment too."
            }
        case .rollbackFailed: text += "\nThe rollback failed: \(reason)"
        case .rolledBack:
            ended.isRolledBack = true
            let whole =
                deployment.endsProbation
                ? "The former image is back." : "The stack was rolled back to revision \(deployment.returnTo ?? 0)."
            text += "\n" + (ended.partialRollback(in: tables) ?? whole)
        }
        if isClaimed { (ended.client, ended.isRolledBack) = (.detached, ending.outcome == .rolledBack) }
        ended.finish(cause ?? deployment.cause?.kind(DeploymentCause.self), text, now: now)
        return PlanCleanup(deployment: deployment, tables: tables, now: now)
            .transaction(ending: ended, with: closing.changes, removing: closing.objects, random: &random)
    }

    private func move(_ step: Ending.Step, _ closing: inout Closing, random: inout SeededRandom) throws(Failure) -> Move
    {
        switch step {
        case .pruneServices: return try pruneService(random: &random)
        case .storeRevision:
            let steps = StackRollback.steps(services: [], history: outcome(random: &random), in: tables)
            guard let first = steps.first, first.count < StateLimits.changesPerTransaction else { break }
            if steps.count > 1 { return .write(first) }
            closing.changes = first
        case .pruneObjects: closing.objects = tables.plan(of: deployment)?.surplusObjects ?? []
        case .claimRollback: return claimRollback(of: closing.record)
        case .stopWriters: return try stopWriters(random: &random)
        case .restoreServices: return try restoreServices(random: &random)
        // `stack wait` waits for those without data: see `DeploymentQueue.restoring`.
        case .awaitServices: return try awaitServicesWithData(&closing, random: &random)
        case .removeCreatedObjects: closing.objects = tables.plan(of: deployment)?.createdObjects ?? []
        }
        return .done
    }

    // MARK: Success

    /// Removes the services that the deployment prunes last, one in each step.
    private func pruneService(random: inout SeededRandom) throws(Failure) -> Move {
        var next = deployment
        let overtaken = queue.overtaken(deployment)
        for (index, step) in deployment.steps.enumerated() where step.kind == .removal && step.state == .pending {
            guard let service = tables.service(named: step.subject), service.spec.stack == deployment.stack,
                !overtaken.contains(step.subject)
            else { continue }
            guard queue.ahead(of: deployment) == nil else { return .write([]) }
            let elapsed = now - deployment.meta.createdAt
            (next.steps[index].state, next.steps[index].began, next.steps[index].ended) = (.done, elapsed, elapsed)
            next.client = .detached
            next.log.append("Removing service \(step.subject)")
            next.clip()
            do {
                let removal = try rights.admitted([.delete(.service(service.id), version: service.meta.version)])
                // A client has stored the return point, so a refusal of the next removal can undo this one.
                if deployment.standsByVerdict { try queue.record(removal, in: &next) }
                return .write(try rights.transaction(removal, [.update(next)], random: &random))
            } catch { throw Failure(error.code, "service \(step.subject) was not removed: \(error.message)") }
        }
        return .done
    }

    /// The changes that store the deployed stack as a revision. A plan without a rollback has done that, and a newer
    /// deployment may be in the middle of its changes by the end of the leader's own watch.
    private func outcome(random: inout SeededRandom) -> [Change] {
        // For 0.9.0: its leader executes a plan without storing the revision.
        let isDue = deployment.rollsBack || deployment.client == .silent || deployment.retries != nil
        let isAlone = queue.newer(than: deployment).isEmpty && queue.ahead(of: deployment) == nil
        guard isDue, isAlone || deployment.standsByVerdict else { return [] }
        return tables.revisionChanges(after: deployment, now: now, random: &random)
    }

    // MARK: Failure

    private func claimRollback(of failed: StoredDeployment) -> Move {
        if deployment.phase == .rollingBack {
            return deployment.turn == .held || queue.ahead(of: deployment) == nil ? .done : .write([])
        }
        if isTakenOver || isMutant("HALF_STACK_KEPT") && deployment.phase == .applying { return .blocked(.rival) }
        var next = failed
        next.requestRollback(now: now)
        return .write([.update(next)])
    }

    /// Whether a newer deployment has changed one of its services, or Docker's client has gone on with those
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

    private func revision() throws(Failure) -> RevisionHistory.Entry {
        try RevisionHistory(of: .stack(deployment.stack), in: tables)
            .target(deployment.returnTo ?? 0, of: "stack \(deployment.stack)")
    }

    /// A renamed service must have stopped before its former self gets the volume back.
    private func stopWriters(random: inout SeededRandom) throws(Failure) -> Move {
        let undo = try GuardedUndo(deployment, in: tables, now: now)
        if undo.forward != nil { return .done }
        let changes = try DeploymentUndo.changes(undoing: undo.undone, in: tables, now: now, random: &random).services
        // The whole rollback is judged before its first transaction.
        _ = try rights.admitted(changes)
        let restored = changes.compactMap(\.serviceWithNewSpec?.spec).filter {
            tables.service(named: $0.name)?.spec.task != $0.task
        }
        func sharesVolume(_ task: TaskSpec) -> Bool { restored.contains { !$0.task.stores(sharedWith: task).isEmpty } }
        let writers = changes.filter { change in
            guard case .delete(.service(let id), _) = change, let service = tables.services[id] else { return false }
            return sharesVolume(service.spec.task)
        }
        if writers.isEmpty, stoppingTasks.contains(where: { sharesVolume($0.spec) }) { return .write([]) }
        return try write(writers, history: [], deployment, random: &random)
    }

    private func restoreServices(random: inout SeededRandom) throws(Failure) -> Move {
        let undo = try GuardedUndo(deployment, in: tables, now: now)
        if let service = undo.forward {
            let changes = VolumeRivals(tables).marking([.update(.service(service), bySpec: true)])
            return try write(changes, history: [], undo.record, random: &random)
        }
        let (services, history) = try DeploymentUndo.changes(
            undoing: undo.undone, in: tables, now: now, random: &random)
        if let marks = failureMarks(before: services, random: &random) { return .write(marks) }
        let forgets = services.isEmpty && !(undo.isOpen && deployment.isRolledBack)
        return try write(
            services.map(undo.demandingProof), history: forgets ? history : [], undo.record, random: &random)
    }

    /// The next transaction that stores whether a version has failed, before the rollback erases the evidence.
    private func failureMarks(before changes: [Change], random: inout SeededRandom) -> [Change]? {
        for id in changes.compactMap(\.serviceWithNewSpec?.id) {
            guard let service = tables.services[id] else { continue }
            let outcome = VersionOutcome(of: service, in: tables, now: now, isReplaced: true)
            let marks = RevisionHistory.changes(recording: outcome, of: service, in: tables) {
                RevisionID(using: &random)
            }
            if !marks.isEmpty { return StackRollback.steps(services: [], history: marks, in: tables).first }
        }
        return nil
    }

    /// Other deployments may write during this wait.
    private func awaitServicesWithData(_ closing: inout Closing, random: inout SeededRandom) throws(Failure) -> Move {
        let undo = try GuardedUndo(deployment, in: tables, now: now)
        var next = undo.record
        if undo.isOpen { (next.isRolledBack, next.turn, next.client) = (true, .released, .detached) }
        if next != deployment {
            // The mended files may define them differently. A version on trial may still need its successor's.
            let objects = next.onlyAwaitsStarts ? tables.plan(of: deployment)?.createdObjects ?? [] : []
            let cleanup = PlanCleanup(deployment: deployment, tables: tables, now: now)
            return .write(cleanup.transaction(ending: next, with: [], removing: objects, random: &random))
        }
        if undo.isOpen { return .write([]) }
        guard deployment.changes.contains(where: { deployment.fate(of: $0.name) != nil }),
            queue.newer(than: deployment).isEmpty
        else { return .done }
        // These may have failed only because a service with data was away.
        var changes = deployment.changes.compactMap { tables.service(named: $0.name) }
            .filter { $0.hasRolledBackByItself && $0.isUpdatePaused }
            .map { Change.update(.service(ServiceUpdates.updated($0, to: $0.spec, now: now)), bySpec: false) }
        if !deployment.keptServices.isEmpty {
            changes += RevisionHistory(ofStack: deployment.stack, in: tables, now: now)
                .changes(in: tables) { RevisionID(using: &random) }
        }
        let fits = StackRollback.steps(services: changes + [.update(deployment)], history: [], in: tables).count == 1
        if fits { closing.changes = changes }
        return .done
    }

    private func write(_ services: [Change], history: [Change], _ record: StoredDeployment, random: inout SeededRandom)
        throws(Failure) -> Move
    {
        guard let step = StackRollback.steps(services: services, history: history, in: tables).first else {
            return .done
        }
        var next = record
        next.client = .detached
        return .write(try rights.transaction(try rights.admitted(step), [.update(next)], random: &random))
    }

    /// The tasks of removed services that may still run.
    private var stoppingTasks: [ClusterTask] {
        tables.servicesWithTasks.filter { tables.services[$0] == nil }.sorted().flatMap(tables.tasks(of:))
            .filter { !$0.isGone && $0.nodeID.flatMap { tables.nodes[$0] }?.status.state == .ready }
    }
}

extension StoredDeployment {
    /// Asks the leader to undo its changes. Its cause and message say why.
    public mutating func requestRollback(now: Timestamp) {
        var step = Step(.rollback)
        step.state = .running
        step.began = now - meta.createdAt
        steps.append(step)
        client = .detached
        enter(.rollingBack, now: now)
    }

    /// Whether its client has watched the services, and found that they stay. It then has a cause only if services that
    /// it has not changed still fail.
    fileprivate var standsByVerdict: Bool {
        phase == .watching && (cause != nil || steps.contains { $0.kind == .watch && $0.state == .done })
    }
}

extension ClusterTables {
    /// The changes that store the stack as a revision, with the hooks and files of the deployment.
    func revisionChanges(after deployment: StoredDeployment, now: Timestamp, random: inout SeededRandom) -> [Change] {
        var history = RevisionHistory(ofStack: deployment.stack, in: self, now: now)
        history.keep(plan(of: deployment)?.services.compactMap(\.procedure) ?? [])
        history.keepFiles(of: deployment, in: self)
        return history.changes(in: self) { RevisionID(using: &random) }
    }
}
