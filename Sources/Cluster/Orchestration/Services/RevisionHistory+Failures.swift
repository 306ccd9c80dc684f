public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The result of a service's present version, as far as its update status and tasks tell.
///
/// The next change of the service erases this evidence, so the proposer of a change first stores it in the histories.
public struct VersionOutcome: Sendable {
    enum Verdict: Sendable {
        case noFailure
        /// The update to this version, or its run as a job, has failed.
        case failed
        /// No task stays up, and no update has judged the version. The cause may be in another service.
        case failing
    }

    let spec: ServiceSpec
    let verdict: Verdict
    /// The version that an automatic rollback has replaced with the present one.
    let takenBack: ServiceSpec?

    /// - Parameter isReplaced: whether another version is about to replace this one, which ends its update.
    public init(of service: Service, in tables: ClusterTables, now: Timestamp, isReplaced: Bool = false) {
        spec = service.spec
        verdict = Self.verdict(on: service, tables, now, isReplaced)
        // An automatic rollback leaves no previous spec, and stores no revision.
        let hasRolledBack =
            service.previousSpec == nil && (service.isRollingBack || service.update?.state == .rollbackCompleted)
        let last = hasRolledBack ? tables.revisions(of: .service(service.id)).last?.services.first : nil
        takenBack = last?.isSameVersion(as: service.spec) == false ? last : nil
    }

    private static func verdict(
        on service: Service, _ tables: ClusterTables, _ now: Timestamp, _ isReplaced: Bool
    ) -> Verdict {
        // A forced restart that fails says nothing against a version that ran before it.
        let isRestart = service.previousSpec?.isSameVersion(as: service.spec) == true
        if service.spec.mode.isJob {
            guard service.spec.schedule == nil, JobProgress(service, in: tables).failure != nil else {
                return .noFailure
            }
            return isRestart ? .failing : .failed
        }
        if service.isUpdatePaused { return isRestart ? .noFailure : .failed }
        let hasPassed = service.update != nil && !service.isRollingOut && service.spec.update.failureAction != .continue
        if hasPassed { return .noFailure }
        let tasks = tables.tasks(of: service.id).filter { $0.serviceVersion == service.taskVersion }
        let monitor = service.updateConfig.monitor
        let hasCrashed = tasks.contains(where: \.hasFailed)
        let works = tasks.contains { task in
            task.status.state == .complete
                || task.status.isFullyServing && (!hasCrashed || task.status.timestamp + monitor <= now)
        }
        if works { return .noFailure }
        guard service.isRollingOut, let start = service.update?.startedAt else {
            // Tasks that were shut down have run until a drain, a scale-down or sleep.
            return hasCrashed && !tasks.contains { $0.status.state == .shutdown } ? .failing : .noFailure
        }
        return isReplaced && !isRestart && !tasks.isEmpty && start + monitor <= now ? .failed : .noFailure
    }
}

extension RevisionHistory {
    /// A service's history including its current spec, with up-to-date marks of failure.
    public init(of service: Service, in tables: ClusterTables, outcome: VersionOutcome) {
        self.init(of: .service(service.id), in: tables)
        note(
            outcomes: [outcome], since: entries.isEmpty ? service.meta.createdAt : service.changedAt,
            author: service.author)
    }

    /// Appends the services' present specs as ``note(_:since:author:)`` does, and marks the revisions that their outcomes
    /// concern.
    mutating func note(outcomes: [VersionOutcome], since: Timestamp, author: Author?) {
        for outcome in outcomes { mark(outcome, isPresent: false) }
        note(outcomes.map(\.spec), since: since, author: author)
        for outcome in outcomes { mark(outcome, isPresent: true) }
    }

    /// Updates a service's mark in the newest revision. Earlier revisions keep theirs: a version that fails today may
    /// have worked then.
    ///
    /// - Parameter isPresent: whether all services are as in that revision.
    private mutating func mark(_ outcome: VersionOutcome, isPresent: Bool) {
        guard let last = entries.indices.last else { return }
        let name = outcome.spec.name
        if let takenBack = outcome.takenBack, entries[last].has(takenBack) { entries[last].failed.insert(name) }
        guard entries[last].has(outcome.spec) else { return }
        switch outcome.verdict {
        case .noFailure: if isPresent { entries[last].failed.remove(name) }
        case .failed: entries[last].failed.insert(name)
        case .failing:
            let hasWorked = entries.dropLast().contains { $0.has(outcome.spec) && !$0.failed.contains(name) }
            if isPresent, !hasWorked { entries[last].failed.insert(name) }
        }
    }

    /// Marks the newest revision if it is exactly what the last deployment has left half way. A user who changes or
    /// deploys that state has adopted it.
    mutating func markPartial(by deployments: [StoredDeployment]) {
        let last = deployments.last {
            $0.hasPlan && !$0.isRolledBack && ($0.phase == .succeeded || !$0.changes.isEmpty)
        }
        guard let last, let index = entries.indices.last else { return }
        entries[index].isPartial = false
        guard last.rollsBack, last.phase != .succeeded,
            last.steps.contains(where: { $0.kind == .service && $0.state != .done && $0.state != .unchanged }),
            let before = ([.beginning] + entries.dropLast()).first(where: { $0.number == last.returnTo })
        else { return }
        func fingerprints(_ entry: Entry) -> [String: UInt64] {
            Dictionary(entry.services.map { ($0.name, $0.fingerprint) }) { first, _ in first }
        }
        var left = fingerprints(before)
        for change in last.changes { left[change.name] = change.fingerprint }
        entries[index].isPartial = left == fingerprints(entries[index]) && left != fingerprints(before)
    }

    /// The changes that store a service's outcome in its history and in that of its stack; empty if they have it.
    public static func changes(
        recording outcome: VersionOutcome, of service: Service, in tables: ClusterTables, id: () -> RevisionID
    ) -> [Change] {
        let subjects: [Revision.Subject] = [.service(service.id)] + (service.spec.stack.map { [.stack($0)] } ?? [])
        let isMarked = subjects.contains { tables.revisions(of: $0).last?.failed.contains(service.spec.name) == true }
        guard isMarked || outcome.verdict != .noFailure || outcome.takenBack != nil else { return [] }
        let own = RevisionHistory(of: service, in: tables, outcome: outcome).changes(in: tables, id: id)
        guard let name = service.spec.stack else { return own }
        // The stack gets no revision here, because it may be in the middle of a deployment.
        var stack = RevisionHistory(of: .stack(name), in: tables)
        let isPresent = stack.entries.last?.isSame(as: tables.lastingServices(ofStack: name).map(\.spec)) == true
        stack.mark(outcome, isPresent: isPresent)
        return own + stack.changes(in: tables, id: id)
    }

    /// The target of a rollback without a number: ``previous(of:_:)``, or if that has failed, the last revision before
    /// it that has not. If all have failed, none is skipped.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if there is none, or the services already are as in that revision.
    public func rollbackTarget(of services: [Service], _ subject: String) throws(Failure) -> Entry {
        let nearest = try previous(of: services, subject)
        if !isSkipped(nearest) || entries.allSatisfy(isSkipped) { return nearest }
        let working = entries.last { $0.number < nearest.number && !isSkipped($0) }
        if let working, !working.isSame(as: entries.last?.services ?? []) { return working }
        let fault = nearest.isPartial ? "was deployed only in part" : "has failed"
        let rest = working.map { "it already is as in revision \($0.number)" } ?? "no earlier one has worked"
        throw Failure(
            .failedPrecondition,
            "nothing was rolled back: revision \(nearest.number) of \(subject) \(fault), and \(rest); "
                + "to try it again, repeat its update, or use swarmctl's --to")
    }

    /// Whether the revision is partial or has a failed version, except for one that the users live with: skipping its
    /// revisions would undo all deployments of other services since.
    private func isSkipped(_ entry: Entry) -> Bool {
        if entry.isPartial { return true }
        return entry.services.contains { spec in
            guard entry.failed.contains(spec.name) else { return false }
            let outlasted = zip(entries, entries.dropFirst()).count { old, new in
                old.has(spec) && new.has(spec) && old.failed.contains(spec.name) && !new.services.allSatisfy(old.has)
            }
            return outlasted <= OrchestrationLimits.deploymentsPastFailure
        }
    }

    /// The revision that a service's rollback without a number restores in place of a previous spec that has failed;
    /// nil if the previous spec is restored.
    public static func substitute(
        forPreviousSpecOf service: Service, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> UInt64? {
        guard let previous = service.previousSpec, !previous.isSameVersion(as: service.spec) else { return nil }
        let history = RevisionHistory(
            of: service, in: tables, outcome: VersionOutcome(of: service, in: tables, now: now))
        guard history.entries.last(where: { $0.has(previous) })?.failed.isEmpty == false else { return nil }
        return try history.rollbackTarget(of: [service], "service \(service.spec.name)").number
    }
}

extension Service {
    /// Keeps the former rollback target if this change replaces a version that never served, as after a paused update.
    public func keepingRollbackTarget(of former: Service, in tables: ClusterTables, now: Timestamp) -> Service {
        guard former.update?.state == .updating, taskVersion != former.taskVersion, var target = former.previousSpec,
            VersionOutcome(of: former, in: tables, now: now, isReplaced: true).verdict == .failed
        else { return self }
        target.mode = spec.mode
        var result = self
        result.previousSpec = target
        return result
    }
}

extension RevisionHistory.Entry {
    fileprivate func has(_ version: ServiceSpec) -> Bool {
        services.contains { $0.name == version.name && $0.isSameVersion(as: version) }
    }
}

extension ServiceSpec {
    /// Whether both specs make the same tasks, except for forced updates.
    public func isSameVersion(as other: ServiceSpec) -> Bool {
        var own = self
        own.task.forceUpdate = other.task.forceUpdate
        return !ServiceUpdates.taskVersionChanges(own, other)
    }
}
