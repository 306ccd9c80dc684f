public import ClusterModel
public import ClusterState
import Primitives

/// The refusal of a request's changes.
public struct Inadmissible: Error, Hashable, Sendable {
    /// The stack of the first refused object; nil if it has none.
    public var stack: String?
    /// Not empty.
    public var refusals: [PolicyRefusal]

    /// All reasons, and the command that lifts them.
    public var message: String {
        let reasons = refusals.map { "\($0.subject): \($0.reason)" }.joined(separator: "; ")
        let lifts = refusals.compactMap(\.lift)
        guard let stack, !lifts.isEmpty else { return reasons }
        let part = lifts.count == refusals.count ? "this" : "a part of this"
        return "\(reasons). An administrator can allow \(part): \(Allowance.command(lifts, stack: stack))"
    }
}

/// Decides whether a caller may make changes. Everything that the API proposes for a client passes through here.
///
/// Administrators may change everything. Deployers may change the services, networks, secrets, configs and revisions of
/// their stacks, within each stack's policy.
///
/// - Returns: the changes in the same order, with the services stamped by `Confinement.stamped`.
public func admit(_ changes: [Change], _ tables: ClusterTables, _ caller: Caller) throws(Inadmissible) -> [Change] {
    if !caller.isAdministrator {
        let review = ChangeReview(tables: tables, rights: caller.rights)
        for change in changes { try review.check(change) }
        try review.checkLimits(after: changes)
        let created = changes.compactMap { if case .create(let object) = $0 { object } else { nil } }
        if let refusal = Holdings.refusal(ofCreating: created, by: caller.rights, in: tables) { throw refusal }
    }
    return changes.map { change in
        switch change {
        case .create(.service(let service)): .create(.service(Confinement.stamped(service, by: caller, in: tables)))
        case .update(.service(let service), let bySpec)
        where bySpec || tables.services[service.id]?.spec != service.spec:
            .update(.service(Confinement.stamped(service, by: caller, in: tables)), bySpec: bySpec)
        default: change
        }
    }
}

/// Checks the changes of a caller who is no administrator.
private struct ChangeReview {
    let tables: ClusterTables
    let rights: Rights

    func check(_ change: Change) throws(Inadmissible) {
        switch change {
        case .create(let object): try check(object, former: nil, bySpec: true)
        case .update(let object, let bySpec):
            guard let former = tables[object.key] else { throw refusal(object, "it does not exist") }
            if isBookkeeping(object, former) { return }
            guard stack(of: object) == (try ownStack(of: former)) else {
                throw refusal(former, "only administrators change the label \(ClusterTask.stackLabel)")
            }
            try check(object, former: former, bySpec: bySpec)
        case .delete(let key, _):
            // The transaction fails if the object is missing.
            guard let former = tables[key] else { return }
            _ = try ownStack(of: former)
            switch former {
            case .service, .secret, .config, .revision: break
            default: throw refusal(former, "only administrators remove it")
            }
        case .observeTask, .observeNode:
            throw Inadmissible(refusals: [PolicyRefusal(subject: "status", reason: "only nodes report it")])
        }
    }

    private func check(_ object: ClusterObject, former: ClusterObject?, bySpec: Bool) throws(Inadmissible) {
        let confinement = Confinement(of: try ownStack(of: object), in: tables)
        var found: [PolicyRefusal] = []
        switch (object, former) {
        // A command is like an exec: its job copies the service, whoever has written that.
        case (.service(let job), nil) where job.isCommand:
            guard confinement.mayEnter(job.spec) else {
                throw refusal(
                    object,
                    "its service has rights that the stack's deployers could not give it: \(Remedy.restartService(job.spec.labels[CommandLease.label] ?? ""))"
                        + " confines it, or names the exceptions that it lacks"
                )
            }
        case (.service(let service), _):
            let stored = tables.services[service.id]
            if stored?.spec.name != service.spec.name {
                found = confinement.refusals(ofName: service.spec.name, "service")
            }
            if bySpec || stored?.spec != service.spec {
                let isUndone =
                    stored.map { isOnTrial($0) && Demands([confinement.policy]).mayUndo($0, to: service.spec.task) }
                    ?? false
                found += (isUndone ? confinement.withoutDemands : confinement).refusals(of: service.spec)
            }
            found += confinement.refusals(ofBindings: service, before: stored?.volumeBindings ?? [])
        case (.network(let network), nil): found = confinement.refusals(of: network.spec)
        case (.network(let network), .network(var stored)?) where !stored.spec.isIngress:
            // A deployer may create an attachable network, and so may make its own one attachable.
            if network.spec.isAttachable { stored.spec.isAttachable = true }
            guard network.spec == stored.spec else { throw refusal(object, "only administrators make this change") }
        case (.secret(let secret), nil): found = confinement.refusals(ofName: secret.name, "secret")
        case (.config(let config), nil): found = confinement.refusals(ofName: config.name, "config")
        case (.secret(let secret), .secret(let stored)?) where secret.name == stored.name: break
        case (.config(let config), .config(let stored)?) where config.name == stored.name: break
        // A revision runs nothing: a rollback to it is checked like any update.
        case (.revision, _): break
        // The leader admits what it does for a deployment with its author's rights.
        case (.deployment, _): break
        // A rollback stops tasks, and records one-time work as done.
        case (.task(let task), nil) where task.status.state.isTerminal: break
        case (.task(let task), .task(let stored)?) where task.spec == stored.spec && task.desiredState == .shutdown:
            break
        case (.stack(let record), _)
        where record.policy == tables.stacks[record.id]?.policy && record.source == tables.stacks[record.id]?.source:
            found = confinement.refusals(ofMaintenance: record.maintenance)
        default: throw refusal(object, "only administrators make this change")
        }
        if !found.isEmpty { throw Inadmissible(stack: confinement.stack, refusals: found) }
    }

    /// Whether the service's last change has yet to succeed, or the deployment that made it.
    private func isOnTrial(_ service: Service) -> Bool {
        if service.update?.state == .updating || service.update?.state == .paused { return true }
        return tables.deployments(ofStack: service.spec.stack ?? "").filter { !$0.isFinished }.flatMap(\.changes)
            .contains { $0.name == service.spec.name && $0.replaced != $0.fingerprint }
    }

    /// Whether only the rivals of a service shrink, because the caller's service now shares a volume with it.
    private func isBookkeeping(_ object: ClusterObject, _ former: ClusterObject) -> Bool {
        guard case (.service(let service), .service(var stored)) = (object, former),
            Set(service.rivals).isStrictSubset(of: stored.rivals),
            Set(stored.rivals).subtracting(service.rivals).allSatisfy({
                rights.mayDeploy(tables.services[$0]?.spec.stack)
            })
        else { return false }
        stored.rivals = service.rivals
        return service == stored
    }

    func checkLimits(after changes: [Change]) throws(Inadmissible) {
        var written: [ServiceSpec] = []
        var replaced: Set<ServiceID> = []
        // Commands count against each other, but never hold up a deployment.
        var countsCommands = false
        for change in changes {
            switch change {
            case .create(.service(let service)), .update(.service(let service), _):
                written.append(service.spec)
                replaced.insert(service.id)
                countsCommands = countsCommands || service.isCommand
            case .delete(.service(let id), _): replaced.insert(id)
            default: break
            }
        }
        for stack in Set(written.compactMap(\.stack)).sorted() {
            var (before, after) = ([ServiceSpec](), written.filter { $0.stack == stack })
            tables.services.forEachUnordered { service in
                guard service.spec.stack == stack, countsCommands || !service.isCommand else { return }
                before.append(service.spec)
                if !replaced.contains(service.id) { after.append(service.spec) }
            }
            let found = Confinement(of: stack, in: tables).refusals(ofUsage: after, before: before)
            if !found.isEmpty { throw Inadmissible(stack: stack, refusals: found) }
        }
    }

    /// The object's stack, if the caller may deploy it.
    private func ownStack(of object: ClusterObject) throws(Inadmissible) -> String {
        guard let stack = stack(of: object) else {
            switch object {
            case .service, .network, .secret, .config:
                throw refusal(
                    object,
                    "only administrators change objects outside of stacks: deploy it with a stack, or create it with "
                        + "--label \(ClusterTask.stackLabel)=STACK")
            default: throw refusal(object, "only administrators make this change")
            }
        }
        guard rights.mayDeploy(stack) else { throw refusal(object, "you may not deploy the stack \(stack)") }
        return stack
    }

    private func stack(of object: ClusterObject) -> String? {
        switch object {
        case .service(let service): service.spec.stack
        case .network(let network): network.spec.labels[ClusterTask.stackLabel]
        case .secret(let secret): secret.labels[ClusterTask.stackLabel]
        case .config(let config): config.labels[ClusterTask.stackLabel]
        case .task(let task): tables.services[task.serviceID]?.spec.stack
        case .stack(let record): record.name
        case .deployment(let deployment): deployment.stack
        case .revision(let revision):
            switch revision.subject {
            case .stack(let name), .files(let name): name
            case .service(let id): tables.services[id]?.spec.stack
            case .deployment(let id): tables.deployments[id]?.stack
            }
        case .cluster, .node, .certificate, .user, .audit, .volume, .history: nil
        }
    }

    private func refusal(_ object: ClusterObject, _ reason: String) -> Inadmissible {
        let subject =
            switch object {
            case .service(let service): "service \(service.spec.name)"
            case .network(let network): "network \(network.spec.name)"
            case .secret(let secret): "secret \(secret.name)"
            case .config(let config): "config \(config.name)"
            case .task(let task): "task \(task.name)"
            case .stack(let record): "stack \(record.name)"
            case .node(let node): "node \(node.hostname)"
            case .certificate(let certificate): "certificate of \(certificate.host)"
            case .revision: "revision"
            case .cluster: "cluster"
            case .user: "user"
            case .audit: "audit log"
            case .history: "history of problems"
            case .volume(let volume): "volume \(volume.name)"
            case .deployment(let deployment): "deployment of stack \(deployment.stack)"
            }
        return Inadmissible(stack: stack(of: object), refusals: [PolicyRefusal(subject: subject, reason: reason)])
    }
}
