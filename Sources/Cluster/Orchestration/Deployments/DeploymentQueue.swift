public import ClusterModel
public import ClusterState
import Deploying
import LoopCore
public import Primitives

/// Decides which deployment of a stack may write its services. Pure; the API proposes the changes.
///
/// A deployment holds the turn while it writes or runs a hook, and releases it while it builds or waits for tasks. So
/// one that mends another never waits for the other's timeout.
public struct DeploymentQueue: Sendable {
    /// Oldest first.
    public let all: [StoredDeployment]
    let tables: ClusterTables

    public init(ofStack name: String, in tables: ClusterTables) {
        all = tables.deployments(ofStack: name)
        self.tables = tables
    }

    /// The deployment that holds the turn, or else the oldest one that is queued before this one.
    public func ahead(of deployment: StoredDeployment) -> StoredDeployment? {
        all.first { $0.turn == .held && $0.id != deployment.id } ?? older(than: deployment).first { $0.turn == .queued }
    }

    /// The sorted names of the services that newer deployments have changed.
    public func overtaken(_ deployment: StoredDeployment) -> [String] {
        Set(newer(than: deployment).flatMap(\.changes).map(\.name)).sorted()
    }

    func newer(than deployment: StoredDeployment) -> ArraySlice<StoredDeployment> {
        all.drop { $0.id != deployment.id }.dropFirst()
    }

    private func older(than deployment: StoredDeployment) -> ArraySlice<StoredDeployment> {
        all.prefix { $0.id != deployment.id }
    }

    // MARK: Reports

    /// The changes that store a client's report; empty for one that comes too late.
    ///
    /// - Parameters:
    ///   - report: the deployment as its client sees it. Any turn but `released` asks for the turn, and a cause stops
    ///     the execution of its plan.
    ///   - seenEvents: how many of the leader's events the client has read.
    ///   - followsRollback: whether the client waits for a rollback that the leader takes over.
    ///   - revision: the return point of an interrupted attempt, which the deployment continues.
    /// - Throws: ``Failure`` if the deployment is another author's, or the author has too many.
    public func accept(
        _ report: StoredDeployment, seenEvents: Int = 0, followsRollback: Bool = false,
        continuing revision: UInt64? = nil, now: Timestamp
    ) throws(Failure) -> [Change] {
        guard var deployment = tables.deployments[report.id] else {
            var new = report
            (new.meta.createdAt, new.since, new.turn) = (now, now, .released)
            let others = take(report, into: &new, now: now)
            if let revision { adoptChanges(since: revision, in: &new) }
            handOverRollback(of: &new, isFollowed: followsRollback, now: now)
            return try room(for: new, now: now) + others + [.create(.deployment(new))]
        }
        try deployment.checkOwner(stack: report.stack, author: report.author)
        guard report.renewals > deployment.renewals else { return [] }
        guard deployment.hearsClient else { return addingLateWarnings(of: report, to: deployment) }
        var report = report
        if deployment.isExecuting || seenEvents < deployment.events.count {
            guard deployment.reconcile(&report, now: now) else { return [.update(deployment)] }
        } else if report.isFinished || report.client == .detached && report.phase != .applying {
            deployment.events = []
        }
        let hadClaimed = deployment.hasClaimedRollback
        let others = take(report, into: &deployment, now: now)
        if let revision { adoptChanges(since: revision, in: &deployment) }
        if !hadClaimed { handOverRollback(of: &deployment, isFollowed: followsRollback, now: now) }
        let isPlanObsolete = deployment.isFinished && obstacle(toRetrying: deployment) != nil
        return others + [.update(deployment)] + (isPlanObsolete ? tables.planRemovals(of: deployment.id) : [])
    }

    /// A client checks routes and backups after the leader has ended its deployment.
    private func addingLateWarnings(of report: StoredDeployment, to stored: StoredDeployment) -> [Change] {
        guard stored.phase == .succeeded, report.phase == .succeeded else { return [] }
        var deployment = stored
        deployment.warn(report.warnings)
        deployment.clip()
        return deployment == stored ? [] : [.update(deployment)]
    }

    /// Counts all differences from the revision as the deployment's changes, once it has the turn. The record of an
    /// interrupted attempt may have ended without undoing them.
    private func adoptChanges(since number: UInt64, in deployment: inout StoredDeployment) {
        let stack: String = deployment.stack
        guard deployment.turn == .held, deployment.rollsBack, !deployment.hasPlan, deployment.returnTo != number,
            let before = try? RevisionHistory(of: .stack(stack), in: tables).target(number, of: stack).services
        else { return }
        let present: [ServiceSpec] = tables.lastingServices(ofStack: stack).map(\.spec)
        let names: [String] = Set((before + present).map(\.name)).sorted()
        let changes: [StoredDeployment.ServiceChange] = names.compactMap { name in
            let former = StoredDeployment.ServiceChange(name, to: before.first { $0.name == name })
            var change = StoredDeployment.ServiceChange(name, to: present.first { $0.name == name })
            if change == former { return nil }
            change.replaced = former.fingerprint
            return change
        }
        deployment.changes = Array(changes.prefix(DeploymentLimits.changedServices))
        deployment.returnTo = number
    }

    // For 0.9.0: its client writes a rollback itself. The leader takes one that could harm data, together with the turn.
    private func handOverRollback(of deployment: inout StoredDeployment, isFollowed: Bool, now: Timestamp) {
        guard deployment.hasClaimedRollback, !deployment.isRolledBack,
            Set(deployment.changes.map(\.name)).isDisjoint(with: overtaken(deployment)),
            (try? GuardedUndo(deployment, in: tables, now: now))?.isNeeded(countsSettings: isFollowed) == true
        else { return }
        deployment.client = .detached
    }

    /// - Returns: the changes of other deployments.
    private func take(_ report: StoredDeployment, into deployment: inout StoredDeployment, now: Timestamp) -> [Change] {
        (deployment.renewals, deployment.client, deployment.timeout) = (report.renewals, report.client, report.timeout)
        (deployment.steps, deployment.warnings, deployment.log) = (report.steps, report.warnings, report.log)
        (deployment.cause, deployment.message, deployment.isRolledBack) = (nil, "", report.isRolledBack)
        if report.isFinished {
            let cause = report.phase == .failed ? report.cause?.kind(DeploymentCause.self) ?? .other : nil
            deployment.finish(cause, report.message, now: now)
            return []
        }
        deployment.enter(report.phase, now: now)
        let isHandedOver: Bool = report.client == .detached
        // The client's verdict, for the leader's ending.
        if report.phase == .rollingBack || report.phase == .watching && isHandedOver {
            deployment.cause = report.cause
            deployment.message = report.message
        }
        // No other deployment gets between a claimed rollback and the leader's writes.
        if isHandedOver, report.turn != .released, deployment.hasClaimedRollback { return [] }
        guard report.turn != .released, report.client == .attached else {
            deployment.turn = .released
            return []
        }
        return grantTurn(to: &deployment, now: now)
    }

    /// Gives the deployment the turn, or queues it.
    func grantTurn(to deployment: inout StoredDeployment, now: Timestamp) -> [Change] {
        if deployment.turn == .held { return [] }
        deployment.turn = ahead(of: deployment) == nil ? .held : .queued
        guard deployment.turn == .held, deployment.returnTo == nil else { return [] }
        var changes: [Change] = []
        for var former in older(than: deployment)
        where deployment.supersedes(former) || undoes(former, repeatedBy: deployment, now: now) {
            // A plan between the two would take the inherited changes for newer ones, and stop half way.
            let isInterleaved = newer(than: former).prefix { $0.id != deployment.id }.contains {
                $0.isExecuting && !deployment.supersedes($0) && !$0.services.isDisjoint(with: former.services)
            }
            if isInterleaved { continue }
            if deployment.rollsBack, former.rollsBack {
                deployment.returnTo = deployment.returnTo ?? former.returnTo
                inheritChanges(of: former, in: &deployment)
            }
            let text = "deployment \(deployment.id) of \(deployment.author.name) took over"
            if former.isRolledBack, former.client == .detached {
                let cause = former.cause?.kind(DeploymentCause.self) ?? .other
                former.finish(cause, "\(former.message)\nDuring its rollback, \(text).", now: now)
            } else {
                former.finish(.superseded, text, now: now)
            }
            changes.append(.update(former))
        }
        return changes
    }

    /// A deployment that repeats one whose client is gone finds nothing to change. If the services fail, its rollback is
    /// that of the former one.
    private func undoes(_ former: StoredDeployment, repeatedBy heir: StoredDeployment, now: Timestamp) -> Bool {
        guard heir.phase == .rollingBack, former.phase == .watching, former.rollsBack, former.client != .attached,
            tables.plan(of: heir)?.services.contains(where: \.action.isChange) == false,
            Set(former.changes.map(\.name)).isDisjoint(with: overtaken(former))
        else { return false }
        return former.changes.contains { change in
            guard heir.services.contains(change.name), let service = tables.service(named: change.name) else {
                return false
            }
            return tables.facts(of: service, for: former).isFailing(at: now)
        }
    }

    /// Ends the watch of a detached deployment if the author is at the limit.
    private func room(for new: StoredDeployment, now: Timestamp) throws(Failure) -> [Change] {
        var own: [StoredDeployment] = []
        tables.deployments.forEachUnordered { if !$0.isFinished, $0.author.name == new.author.name { own.append($0) } }
        guard own.count >= DeploymentLimits.unfinishedPerAuthor else { return [] }
        let text = "\(new.author.name) has \(DeploymentLimits.unfinishedPerAuthor) unfinished deployments, the limit"
        let detached = own.filter { $0.client == .detached && !$0.rollsBack }
        guard var oldest = detached.min(by: { ($0.meta.specVersion, $0.id) < ($1.meta.specVersion, $1.id) }) else {
            throw Failure(.resourceExhausted, "\(text): wait for one, or end it with \(Remedy.cancelDeployment)")
        }
        oldest.finish(.other, "its services are no longer watched: \(text)", now: now)
        return [.update(oldest)]
    }

    // MARK: Writes

    /// The changes to propose together with a deployment's changes of services. They record what it wrote, and make the
    /// transaction fail if it has lost the turn meanwhile.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if it has ended, or another deployment has the turn.
    public func fence(_ changes: [Change], of stored: StoredDeployment, now: Timestamp) throws(Failure) -> [Change] {
        var deployment = try resumed(stored, now: now)
        let others = grantTurn(to: &deployment, now: now)
        guard deployment.turn == .held else {
            throw Failure(
                .failedPrecondition,
                "this deployment was silent for too long, and another deployment of stack \(stored.stack) has the turn "
                    + "now: deploy again")
        }
        try record(changes, in: &deployment)
        return others + [.update(deployment)]
    }

    /// The deployment after a request of its client.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if it has ended.
    func resumed(_ stored: StoredDeployment, now: Timestamp) throws(Failure) -> StoredDeployment {
        guard stored.hearsClient else {
            let why = stored.message.isEmpty ? "" : ": \(stored.message)"
            throw Failure(.failedPrecondition, "deployment \(stored.id) of stack \(stored.stack) has ended\(why)")
        }
        var deployment = stored
        deployment.client = .attached
        if stored.isFinished {
            deployment.enter(.applying, now: now)
            (deployment.cause, deployment.message) = (nil, "")
        }
        return deployment
    }

    /// Notes the changes of services in the deployment, for its watch and its rollback.
    func record(_ changes: [Change], in deployment: inout StoredDeployment) throws(Failure) {
        let stack = deployment.stack
        for change in changes {
            guard var written = record(of: change, in: stack) else { continue }
            // For 0.9.0: the leader may repeat a client's rollback, and would no longer see which services a user has scaled.
            if deployment.phase == .rollingBack, deployment.changes.contains(where: { $0.name == written.name }) {
                continue
            }
            inheritRollbacks(over: written.name, in: &deployment)
            let present = tables.service(named: written.name)?.spec
            let own = deployment.changes.first { $0.name == written.name && $0.holds(for: present) }
            written.replaced = if let own { own.replaced } else { present?.fingerprint }
            deployment.returnTo = deployment.returnTo ?? tables.revisions(of: .stack(stack)).last?.number ?? 0
            deployment.note(written)
        }
        guard deployment.changes.count <= DeploymentLimits.changedServices else {
            throw Failure(
                .resourceExhausted,
                "a deployment changes at most \(DeploymentLimits.changedServices) services: deploy again for the others"
            )
        }
    }

    /// An unfinished deployment loses its rollback when a newer one changes one of its services. If the newer one has all
    /// of them, it judges and undoes the changes of both. It would otherwise return to a version that has never worked.
    private func inheritRollbacks(over name: String, in deployment: inout StoredDeployment) {
        guard deployment.rollsBack, !deployment.changes.contains(where: { $0.name == name }) else { return }
        for former in older(than: deployment) where former.rollsBack && !former.isFinished && !former.isRolledBack {
            let names = Set(former.changes.map(\.name))
            guard let number = former.returnTo, names.contains(name), names.isDisjoint(with: overtaken(former)),
                deployment.services.isSuperset(of: former.changes.filter { $0.fingerprint != nil }.map(\.name))
            else { continue }
            deployment.returnTo = min(deployment.returnTo ?? number, number)
            inheritChanges(of: former, in: &deployment)
        }
    }

    /// A change that another command has replaced would count as the heir's, and end it.
    private func inheritChanges(of former: StoredDeployment, in heir: inout StoredDeployment) {
        for change in former.changes where change.holds(for: tables.service(named: change.name)?.spec) {
            if !former.keptServices.contains(change.name) { heir.note(change) }
        }
    }

    /// Nil for a hook's job, and for a change that neither makes a revision nor replaces tasks.
    private func record(of change: Change, in stack: String) -> StoredDeployment.ServiceChange? {
        switch change {
        case .create(.service(let service)), .update(.service(let service), _):
            guard service.spec.stack == stack, !service.spec.isHook else { return nil }
            if let former = tables.services[service.id], former.taskVersion == service.taskVersion,
                former.spec.isSameRevision(as: service.spec)
            {
                return nil
            }
            return StoredDeployment.ServiceChange(service.spec.name, to: service.spec)
        case .delete(.service(let id), _):
            guard let spec = tables.services[id]?.spec, spec.stack == stack, !spec.isHook else { return nil }
            return StoredDeployment.ServiceChange(spec.name, to: nil)
        default: return nil
        }
    }
}

extension StoredDeployment {
    /// - Throws: ``Failure`` `permissionDenied` unless the deployment is this author's, and of this stack.
    public func checkOwner(stack: String, author: Author) throws(Failure) {
        guard self.stack == stack, self.author.name == author.name else {
            throw Failure(.permissionDenied, "deployment \(id) belongs to another user or stack")
        }
    }

    /// Whether the client's reports count. One that returns after the leader has given it up goes on, as after a
    /// laptop's sleep, unless its changes were undone or taken over.
    public var hearsClient: Bool {
        switch client {
        case .attached: !isFinished
        case .silent: cause?.kind(DeploymentCause.self) != .superseded
        case .detached: false
        }
    }

    /// Merges the report of a client that is behind the leader's execution of its plan.
    ///
    /// - Returns: whether the report counts as more than a renewal, because the client stops the deployment.
    fileprivate mutating func reconcile(_ report: inout StoredDeployment, now: Timestamp) -> Bool {
        warn(report.warnings)
        let stops = report.cause != nil || report.isFinished
        if stops, isExecuting {
            let cause = report.cause?.kind(DeploymentCause.self) ?? .other
            append(DeploymentEvent(.failed, "", at: max(.zero, now - meta.createdAt), cause, report.message))
        }
        clip()
        renewals = report.renewals
        if !isFinished { client = .attached }
        (report.steps, report.warnings, report.log) = (steps, warnings, log)
        return stops
    }

    fileprivate var hasClaimedRollback: Bool { phase == .rollingBack && turn == .held }

    /// Ends the deployment at a user's request. Nothing is undone.
    public mutating func cancel(by user: String, now: Timestamp) {
        finish(.cancelled, "\(user) cancelled the deployment", now: now)
        client = .detached
    }

    /// The names of the services that it has changed, or means to.
    var services: Set<String> {
        Set(changes.map(\.name) + steps.filter { [.service, .removal].contains($0.kind) }.map(\.subject))
    }

    /// A commit replaces older ones. Otherwise only a deployment that its client left half done is taken over, and only
    /// by one of the same services: pipelines may deploy different parts of a stack. The leader goes on with a plan
    /// unless the new deployment has all its services and inherits its rollback, so that either ends whole.
    fileprivate func supersedes(_ former: StoredDeployment) -> Bool {
        // Only the former deployment can take a service on trial forward again.
        if former.isFinished || !former.names(.onTrial).isEmpty { return false }
        // It also removes the withdrawn services that the new one lacks.
        if !services.isSuperset(of: former.withdrawnServices) { return false }
        if isOfCommit, former.isOfCommit { return true }
        guard former.client != .attached, former.phase != .watching else { return false }
        guard former.isExecuting else { return !services.isDisjoint(with: former.services) }
        return rollsBack && former.rollsBack && services.isSuperset(of: former.services)
    }

    fileprivate mutating func note(_ change: ServiceChange) {
        changes.removeAll { $0.name == change.name }
        changes.insert(change, at: changes.firstIndex { $0.name > change.name } ?? changes.count)
    }
}

extension Change {
    public static func update(_ deployment: StoredDeployment) -> Change {
        .update(.deployment(deployment), bySpec: false)
    }
}
