import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Primitives

/// The shell of the ``DeploymentMachine``: the next transaction of a deployment's plan.
///
/// An effect and its event are one transaction, which also checks the deployment's version. So no leader starts a hook
/// twice, and none writes after a cancellation.
struct PlanExecution {
    private var deployment: StoredDeployment
    private var machine: DeploymentMachine
    private let tables: ClusterTables
    private let now: Timestamp
    private let steadySince: Timestamp
    private let validate: DeploymentLoop.Validation
    private let queue: DeploymentQueue

    init(
        _ deployment: StoredDeployment, _ plan: DeploymentPlan, in tables: ClusterTables, now: Timestamp,
        steadySince: Timestamp, validate: @escaping DeploymentLoop.Validation
    ) {
        (self.deployment, self.tables, self.now) = (deployment, tables, now)
        (self.steadySince, self.validate) = (steadySince, validate)
        machine = DeploymentMachine(
            plan, stack: deployment.stack, timeout: deployment.timeout, events: deployment.events)
        if isMutant("HOOK_FORGOTTEN") {
            let known = deployment.events.filter {
                $0.kind != .hookStarted || deployment.meta.createdAt + $0.time > steadySince
            }
            machine = DeploymentMachine(plan, stack: deployment.stack, timeout: deployment.timeout, events: known)
        }
        queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
    }

    /// Counts from `steadySince` after the clock was set far back, or no wait would end until it has caught up.
    private var elapsed: Duration {
        let created = deployment.meta.createdAt
        return max(.zero, now - (created > now + DeploymentLimits.clientTimeout ? steadySince : created))
    }

    /// Runs the machine up to its next effect or wait.
    ///
    /// - Returns: no changes while it waits, and the number of tasks that it has read.
    mutating func step(random: inout SeededRandom) -> (changes: [Change], tasks: Int) {
        let (stored, plan, tables) = (deployment, machine.plan, tables)
        var known: [String: ServiceFacts] = [:]
        let overtaken = Set(queue.overtaken(stored))
        var seen = Observation(now: elapsed) { step, isPlain in
            step.standing(in: tables, of: stored.stack, isPlain: isPlain, isOvertaken: overtaken.contains(step.name))
        }
        (seen.date, seen.isStopped) = (now, tables.isStopped(stack: stored.stack))
        seen.steadySince = max(.zero, steadySince - stored.meta.createdAt)
        seen.facts = { name in
            guard let service = tables.service(named: name), service.spec.stack == stored.stack else { return nil }
            known[name] = known[name] ?? tables.facts(of: service, for: stored)
            return known[name]
        }
        var replaced: [String]?
        seen.replaced = {
            replaced = replaced ?? tables.replacedServices(of: stored)
            return replaced ?? []
        }
        seen.image = { tables.service(named: $0)?.spec.task.container.image }
        seen.formerWriter = { tables.formerWriter(for: plan, of: stored.stack) }
        var changes = advance(seen, random: &random) ?? []
        deployment.clip()
        if changes.isEmpty, deployment != stored { changes = [.update(deployment)] }
        return (changes, known.values.reduce(0) { $0 + $1.tasks.count })
    }

    /// - Returns: a transaction with an effect; nil if at most the deployment changes.
    private mutating func advance(_ seen: Observation, random: inout SeededRandom) -> [Change]? {
        let known = deployment.events.count
        if deployment.events.reduce(0, { $0 + $1.estimatedBytes }) > OrchestrationLimits.planEventBytes {
            let message = "its output and warnings take more than \(OrchestrationLimits.planEventBytes) bytes"
            record(DeploymentEvent(.failed, "", at: elapsed, .refused, message))
        }
        var bytes = 0
        while true {
            switch machine.next(seen) {
            case .record(var event):
                guard deployment.events.count - known < OrchestrationLimits.planEventsPerTransaction,
                    bytes < OrchestrationLimits.planEventBytesPerTransaction
                else { return nil }
                if event.kind == .finished, !deployment.rollsBack {
                    do { if let changes = try settle(before: &event, random: &random) { return changes } } catch {
                        event.warnings.append(
                            "the stack's revision was not stored, and nothing was pruned: \(error.message)")
                    }
                }
                record(event)
                bytes += deployment.events.last?.estimatedBytes ?? 0
            case .perform(let effect, let step, let event):
                if deployment.turn != .held {
                    // The next step sees what the deployments that this one supersedes have left.
                    let others = queue.grantTurn(to: &deployment, now: now)
                    return others.isEmpty ? nil : others + [.update(deployment)]
                }
                do { return try perform(effect, step, event, random: &random) } catch {
                    record(machine.event(refusing: step.name, because: error.message, at: elapsed))
                }
            case .wait(let wait):
                if case .dependencies(_, releasesTurn: true) = wait { deployment.turn = .released }
                if case .hook = wait, isMutant("HOOK_WITHOUT_TURN") { deployment.turn = .released }
                return nil
            case .over:
                // An attached client has a few more labels to write, or a rollback to ask for.
                if deployment.client != .attached || deployment.turn == .queued { deployment.turn = .released }
                guard deployment.events.last?.kind == .finished else { return nil }
                deployment.enter(.watching, now: now)
                deployment.mark(.watch, "", .running, at: elapsed)
                return nil
            case .observeTasks, .observeWriters:
                invariant(false, "the leader's observation is whole")
                return nil
            }
        }
    }

    private mutating func record(_ event: DeploymentEvent) {
        var event = event
        if event.kind == .kept { event.note(tables.service(named: event.subject)) }
        event.warnings = event.warnings.prefix(OrchestrationLimits.warningsPerPlanEvent)
            .map { $0.clipped(to: DeploymentLimits.lineBytes) }
        machine.record(event)
        deployment.append(event)
    }

    // MARK: Effects

    private mutating func perform(
        _ effect: DeploymentMachine.Effect, _ step: PlannedService, _ event: DeploymentEvent, random: inout SeededRandom
    ) throws(Failure) -> [Change]? {
        var event = event
        let present = tables.service(named: step.name)
        var rights = rights
        rights.undoes = effect == .removeHook
        let changes: [Change]
        switch effect {
        case .remove:
            if let history = try remember(step, nil, random: &random) { return history }
            changes = present.map { [.delete(.service($0.id), version: $0.meta.version)] } ?? []
        case .wake:
            changes = try present.map { (service) throws(Failure) in try rewrite(service, random: &random) } ?? []
        case .startHook:
            guard let job = step.hook?.job else { return nil }
            if let other = tables.service(named: job.name), other.spec.isHook, other.spec.stack == deployment.stack {
                guard isOfRetriedDeployment(other), JobProgress(other, in: tables).failure == nil else {
                    return try outwait(other, random: &random)
                }
                (event.service, event.lines) = (other.id, ["Continuing with x-pre-deploy of service \(step.name)"])
                return try transaction([], event, by: rights, random: &random)
            }
            _ = try rights.admitted(try write(step, present, random: &random))
            try validate(job, tables)
            let id = ServiceID(using: &random)
            event.service = id
            changes = try ServiceWrite(job).creation(id, in: tables, now: now) { RevisionID(using: &random) }
        case .removeHook: changes = event.service.map { [.delete(.service($0), version: nil)] } ?? []
        case .write:
            if let history = try remember(step, present, random: &random) { return history }
            changes = try write(step, present, random: &random)
        }
        let admitted = try rights.admitted(changes)
        if effect == .write {
            let written = admitted.compactMap(\.serviceWithNewSpec).last { $0.spec.name == step.name }
            event.note(written ?? present)
            if written != nil, let present, step.overwritesOthers(in: present, besides: deployment) {
                event.warnings.append(
                    "service \(step.name) loses the changes that were made since this deployment was planned")
            }
            if written != nil { event.earliestVersion = tables.index + 1 }
            event.virtualIPWarnings = written.map(tables.delaysOfVirtualIPs)?.map(\.text) ?? []
        }
        return try transaction(admitted, event, by: rights, random: &random)
    }

    private var rights: AuthorRights {
        AuthorRights(
            deployment: deployment, tables: tables, now: now, origin: machine.plan.origin, manager: machine.plan.manager
        )
    }

    private func transaction(
        _ admitted: [Change], _ event: DeploymentEvent?, by rights: AuthorRights, random: inout SeededRandom
    )
        throws(Failure) -> [Change]
    {
        var next = deployment
        try queue.record(admitted, in: &next)
        if let event { next.append(event) }
        next.clip()
        let changes = try rights.transaction(admitted, [.update(next)], random: &random)
        // Raft would refuse it again and again.
        guard Transaction(changes, time: now).estimatedBytes <= StateLimits.transactionBytes else {
            throw Failure(.invalidArgument, "its change takes more than \(StateLimits.transactionBytes) bytes")
        }
        return changes
    }

    private func write(_ step: PlannedService, _ present: Service?, random: inout SeededRandom) throws(Failure)
        -> [Change]
    {
        guard let spec = step.spec else {
            return try present.map { (service) throws(Failure) in try rewrite(service, random: &random) } ?? []
        }
        let write = ServiceWrite(spec, for: step, in: tables)
        try validate(write.spec, try write.ports.applied(for: write.spec, to: tables, now: now))
        guard let present else {
            let id = ServiceID(using: &random)
            return try write.creation(id, in: tables, now: now) { RevisionID(using: &random) }
        }
        return try write.update(of: present, in: tables, now: now) { RevisionID(using: &random) }.changes
    }

    /// Any update wakes a service, and gives its replicas new restarts.
    private func rewrite(_ service: Service, random: inout SeededRandom) throws(Failure) -> [Change] {
        try ServiceWrite(service.spec).update(of: service, in: tables, now: now) { RevisionID(using: &random) }.changes
    }

    /// Stores the stack's revision before the first change, and a service's failure before an update erases the evidence.
    ///
    /// - Returns: nil if the histories are up to date.
    private func remember(_ step: PlannedService, _ present: Service?, random: inout SeededRandom) throws(Failure)
        -> [Change]?
    {
        func isDue(_ subject: String) -> Bool {
            !deployment.events.contains { $0.kind == .remembered && $0.subject == subject }
        }
        var (subject, changes) = ("", [Change]())
        // A removal deletes the service's own history, and an inherited return point may lack its present version.
        if step.action == .remove, deployment.returnTo != nil, deployment.rollsBack,
            let fingerprint = tables.service(named: step.name)?.spec.fingerprint,
            !tables.revisions(of: .stack(deployment.stack)).flatMap(\.services).contains(where: {
                $0.name == step.name && $0.fingerprint == fingerprint
            })
        {
            subject = step.name
        }
        if deployment.returnTo == nil || !subject.isEmpty, isDue(subject) {
            changes = RevisionHistory(ofStack: deployment.stack, in: tables, now: now)
                .changes(in: tables) { RevisionID(using: &random) }
        }
        if changes.isEmpty, let present, isDue(step.name) {
            let isReplaced = step.spec?.isSameVersion(as: present.spec) == false
            let outcome = VersionOutcome(of: present, in: tables, now: now, isReplaced: isReplaced)
            changes = RevisionHistory.changes(recording: outcome, of: present, in: tables) {
                RevisionID(using: &random)
            }
            subject = step.name
        }
        guard !changes.isEmpty else { return nil }
        let steps = StackRollback.steps(services: [], history: changes, in: tables)
        let event = steps.count == 1 ? DeploymentEvent(.remembered, subject, at: elapsed) : nil
        return try transaction(try rights.admitted(steps[0]), event, by: rights, random: &random)
    }

    /// Stores the stack's revision and prunes its objects, when all services are written and no failure would undo them.
    ///
    /// - Parameter finish: the last event, which gets the warnings.
    /// - Returns: nil once nothing is left to do.
    private func settle(before finish: inout DeploymentEvent, random: inout SeededRandom) throws(Failure) -> [Change]? {
        // The new revision may push out the last one that needs an object.
        if queue.ahead(of: deployment) == nil,
            case let history = tables.revisionChanges(after: deployment, now: now, random: &random), !history.isEmpty
        {
            let steps = StackRollback.steps(services: [], history: history, in: tables)
            return try transaction(try rights.admitted(steps[0]), nil, by: rights, random: &random)
        }
        let batch = PlanCleanup(deployment: deployment, tables: tables, now: now)
            .batch(of: machine.plan.surplusObjects, in: tables, besides: 1, undoes: false)
        guard !batch.changes.isEmpty else {
            finish.warnings += batch.warnings
            return nil
        }
        var event = DeploymentEvent(.remembered, at: elapsed)
        event.lines = batch.lines
        return try transaction(batch.changes, event, by: rights, random: &random)
    }

    /// Whether an earlier execution of the same plan has started the job.
    private func isOfRetriedDeployment(_ job: Service) -> Bool {
        sequence(first: deployment) { [tables] in $0.retries.flatMap { tables.deployments[$0] } }
            .prefix(queue.all.count)
            .contains { $0.events.contains { $0.kind == .hookStarted && $0.service == job.id } }
    }

    /// Lets the hook of a cancelled deployment run to its end, and then removes its job.
    private mutating func outwait(_ job: Service, random: inout SeededRandom) throws(Failure) -> [Change]? {
        if JobProgress(job, in: tables).isOver {
            return try transaction(
                try rights.admitted([.delete(.service(job.id), version: nil)]), nil, by: rights, random: &random)
        }
        let start = max(
            deployment.meta.createdAt + (deployment.events.last?.time ?? .zero), deployment.since, steadySince)
        guard let timeout = deployment.timeout, start + timeout <= now else { return nil }
        let message = ConcurrentHook.failure(
            of: job.spec.labels[ServiceSpec.hookLabel] ?? "", inStack: deployment.stack, after: timeout)
        record(DeploymentEvent(.failed, "", at: elapsed, .timedOut, message))
        return nil
    }
}

extension DeploymentEvent {
    fileprivate mutating func note(_ present: Service?) {
        guard let present else { return }
        (service, result) = (present.id, StoredDeployment.ServiceChange(present.spec.name, to: present.spec))
        earliestVersion = present.meta.specVersion
    }
}

extension Change {
    var serviceWithNewSpec: Service? {
        switch self {
        case .create(.service(let service)), .update(.service(let service), true): service
        default: nil
        }
    }
}

extension PlannedService {
    fileprivate func standing(in tables: ClusterTables, of stack: String, isPlain: Bool, isOvertaken: Bool)
        -> Observation.Standing
    {
        guard let present = tables.service(named: name) else {
            return action == .create ? .due(isAsleep: false) : .removed
        }
        if action == .remove { return isOvertaken || present.spec.stack != stack ? .overtaken : .due(isAsleep: false) }
        if action == .keep, present.spec.stack != stack { return .removed }
        let isAsSeen = former == StoredDeployment.ServiceChange(name, to: present.spec)
        let mayBeMet = action.isChange && (!isAsSeen || isPlain || isOvertaken)
        if mayBeMet, let spec, isMet(by: present, spec, in: tables) { return .asPlanned }
        // The files say what a service is to be, so only a newer deployment's changes stay, or another creation.
        let yields = action == .create || isOvertaken && (action.isChange || !isAsSeen)
        return yields ? .overtaken : .due(isAsleep: present.isAsleep)
    }
}

extension ClusterTables {
    fileprivate func formerWriter(for plan: DeploymentPlan, of stack: String) -> OutgoingWriter? {
        let wanted = Set(plan.services.filter { $0.action != .remove }.map(\.name))
        let leaving = servicesWithTasks.filter { id in
            guard !plan.sharers.contains(id) else { return false }
            guard let spec = services[id]?.spec else { return true }
            return spec.stack == stack && !wanted.contains(spec.name) && !spec.isHook
        }
        let writers = leaving.sorted().flatMap { tasks(of: $0) }.compactMap { task -> OutgoingWriter? in
            guard !task.status.state.isTerminal, task.spec.stack == stack else { return nil }
            let volumes = Set(task.spec.writtenStores.map(\.source)).intersection(plan.gainedVolumes)
            guard !volumes.isEmpty else { return nil }
            return OutgoingWriter(
                task: String(task.name.dropLast(task.id.description.count + 1)), volumes: volumes.sorted(),
                isNodeDown: task.nodeID.flatMap { nodes[$0] }?.status.state == .down)
        }
        return writers.first { !$0.isNodeDown } ?? writers.first
    }
}
