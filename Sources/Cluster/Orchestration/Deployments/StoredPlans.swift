import Access
public import ClusterModel
import ClusterState
import LoopCore
public import Primitives

extension ClusterTables {
    func planRemovals(of id: DeploymentID) -> [Change] {
        revisions(of: .deployment(id)).map { .delete(.revision($0.id), version: nil) }
    }
}

/// Stores the plans of a stack's deployments, and makes one for a retry.
extension DeploymentQueue {
    /// The next transaction that stores a plan; empty once it is stored. The last one hands the deployment to the leader,
    /// so a plan begins only when it is whole.
    ///
    /// - Parameters:
    ///   - startsStack: whether the last transaction ends a stop, since the plan's hooks and waits need tasks.
    ///   - amend: changes the deployment in the last transaction.
    /// - Throws: ``Failure`` if the deployment has ended, or the stack's plans are too large.
    public func submission(
        of plan: DeploymentPlan, for stored: StoredDeployment, now: Timestamp, startsStack: Bool = false,
        id: () -> RevisionID, amend: (inout StoredDeployment) -> Void = { _ in }
    ) throws(Failure) -> [Change] {
        if stored.hasPlan { return [] }
        var deployment = try resumed(stored, now: now)
        guard [.preparing, .applying].contains(deployment.phase) else {
            throw Failure(.failedPrecondition, "deployment \(stored.id) has already written its services")
        }
        let (parts, known) = (plan.parts, tables.revisions(of: .deployment(stored.id)))
        // An interrupted submission has left parts of another plan.
        guard known.count < parts.count, parts.starts(with: known.compactMap(\.plan)) else {
            return tables.planRemovals(of: stored.id)
        }
        if known.isEmpty { try checkRoom(for: plan) }
        var part = Revision(
            id: id(), subject: .deployment(stored.id), number: UInt64(known.count + 1), since: now, services: [])
        part.plan = parts[known.count]
        guard known.count + 1 == parts.count else { return [.create(.revision(part))] }
        deployment.enter(.applying, now: now)
        deployment.hasPlan = true
        amend(&deployment)
        deployment.clip()
        let start = startsStack ? tables.start(ofStack: stored.stack, now: now) : []
        return grantTurn(to: &deployment, now: now) + [.create(.revision(part)), .update(deployment)] + start
    }

    private func checkRoom(for plan: DeploymentPlan) throws(Failure) {
        guard plan.services.count <= DeploymentLimits.plannedServices else {
            throw Failure(.invalidArgument, "a plan has at most \(DeploymentLimits.plannedServices) services")
        }
        let stored = all.flatMap { tables.revisions(of: .deployment($0.id)) }
        guard stored.reduce(plan.estimatedBytes, { $0 + $1.estimatedBytes }) <= DeploymentLimits.planBytesPerStack
        else {
            throw Failure(
                .resourceExhausted,
                "the plans of a stack's unfinished deployments take at most \(DeploymentLimits.planBytesPerStack) bytes: "
                    + "wait for one, or end it with \(Remedy.cancelDeployment)")
        }
    }

    // MARK: Retries

    /// Why the deployment cannot be retried; nil if it can. The plan of a finished deployment is kept only until then.
    public func obstacle(toRetrying deployment: StoredDeployment) -> String? {
        guard deployment.isFinished || deployment.onlyAwaitsStarts else { return "it has not ended" }
        guard deployment.phase != .succeeded else { return "it has succeeded" }
        guard newer(than: deployment).isEmpty else { return "the stack has a newer deployment" }
        guard !deployment.isOfCommit else {
            return "it is of a commit: run \(Remedy.deploySource(deployment.stack)), or push again"
        }
        guard deployment.hasPlan else { return "it ended before the managers had its plan: deploy again" }
        guard let plan = tables.plan(of: deployment),
            plan.specs.allSatisfy({ (try? $0.withReferences(in: tables)) != nil })
        else { return "a network, secret or config that it needs was removed: deploy again" }
        // The plan has no spec of a service that the files did not change.
        let lost = plan.services.first {
            $0.spec == nil && $0.action != .remove && tables.service(named: $0.name) == nil
        }
        return lost.map { "service \($0.name) was removed: deploy again" }
    }

    /// A new deployment with the plan of a failed one, based on the stack as it is now. Pass the report to
    /// ``accept(_:seenEvents:followsRollback:continuing:now:)``, and the plan to ``submission(of:for:now:startsStack:id:amend:)`` with a client that is detached.
    ///
    /// - Parameter caller: a report with only the new ID and the author.
    /// - Throws: ``Failure`` `failedPrecondition` if there is an obstacle.
    public func retry(of former: StoredDeployment, by caller: StoredDeployment) throws(Failure)
        -> (report: StoredDeployment, plan: DeploymentPlan)
    {
        let obstacle = obstacle(toRetrying: former)
        guard obstacle == nil, var plan = tables.plan(of: former) else {
            throw Failure(.failedPrecondition, "deployment \(former.id) cannot be retried, because \(obstacle ?? "")")
        }
        var report = caller
        // An administrator's retry does not lift the policy from a deployer's services.
        if caller.isOfAdministrator, !former.isOfAdministrator {
            (report.user, report.isOfAdministrator) = (nil, false)
        }
        (report.retries, report.rollsBack, report.timeout) = (former.id, former.rollsBack, former.timeout)
        report.files = former.files
        report.steps = former.steps.filter { [.service, .removal].contains($0.kind) }
            .map { StoredDeployment.Step($0.kind, $0.subject) }
        for index in plan.services.indices {
            let step = plan.services[index]
            try plan.services[index].rebase(on: tables)
            if former.steps.contains(where: { $0.kind == .hook && $0.subject == step.name && $0.state == .done }) {
                plan.services[index].hook = nil
                plan.services[index].notes = ["Not repeating x-pre-deploy of service \(step.name), which has completed"]
            }
            guard plan.services[index].action.isChange, let present = tables.service(named: step.name),
                step.overwritesOthers(in: present, besides: former)
            else { continue }
            // The write compares the service with it, and warns.
            plan.services[index].former = step.former
        }
        // The retry has not created them, and a further retry needs them.
        plan.createdObjects = []
        return (report, plan)
    }
}

extension PlannedService {
    /// Whether writing the spec would change nothing, and neither resume an update nor give replicas new restarts.
    func isMet(by present: Service, _ spec: ServiceSpec, in tables: ClusterTables) -> Bool {
        var spec = spec
        spec.keepConfinement(of: present.spec)
        let hasStalled =
            present.isUpdatePaused || tables.exhaustedTasks(of: present)?.isEmpty == false
            || tables.outcome(ofJob: present, error: { _ in "" }, nextRun: { _ in "" })?.state == .paused
        return !hasStalled && present.spec.isSameRevision(as: spec)
            && present.spec.task.forceUpdate >= spec.task.forceUpdate
    }

    /// Whether another command has changed the service since it was planned, by more than scaling.
    func overwritesOthers(in present: Service, besides deployment: StoredDeployment) -> Bool {
        spec != nil && former?.holds(for: present.spec) == false && !present.hasRolledBackByItself
            && !deployment.changes.contains { $0.name == name && $0.holds(for: present.spec) }
    }

    fileprivate mutating func rebase(on tables: ClusterTables) throws(Failure) {
        let present = tables.service(named: name)
        former = present.map { StoredDeployment.ServiceChange(name, to: $0.spec) }
        (details, notes) = ("", [])
        if let job = try hook?.job.withReferences(in: tables) { hook?.job = job }
        guard let wanted = try spec?.withReferences(in: tables) else { return }
        spec = wanted
        guard let present else {
            action = .create
            return
        }
        if action == .resend || action == .revive { return }
        action = isMet(by: present, wanted, in: tables) ? .keep : action == .restart ? .restart : .update
    }
}

extension DeploymentPlan {
    /// Each fits into a transaction. The first has the settings, also if there is no service.
    fileprivate var parts: [DeploymentPlan] {
        var parts = [self]
        parts[0].services = []
        var bytes = parts[0].estimatedBytes
        for service in services {
            let size = service.estimatedBytes
            if bytes > 0, bytes + size > StateLimits.estimatedTransactionBytes {
                parts.append(DeploymentPlan())
                bytes = 0
            }
            parts[parts.count - 1].services.append(service)
            bytes += size
        }
        return parts
    }
}
