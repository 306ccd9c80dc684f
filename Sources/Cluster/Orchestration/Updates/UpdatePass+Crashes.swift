import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Primitives

/// The default end of a failed update: a service whose new task crashes or is rejected goes back by itself.
extension UpdatePass {
    enum FailureResponse {
        case pause
        case rollBack
        /// Other new tasks may be converting data, so their outcome decides.
        case awaitOthers
    }

    /// - Parameter task: the one that has failed the update.
    func response(toFailureOf task: ClusterTask) -> FailureResponse {
        if service.spec.update.failureAction == .rollback { return .rollBack }
        // A task that is only slow, or finds no node, has not ended.
        guard service.spec.undoesCrashes, service.hasCrashedInUpdate(task) || isMutant("SLOW_START_UNDONE"),
            !tables.isUndoneByDeployment(service), formerVersionCanReturn
        else { return .pause }
        let others = progress.slots.filter { slot in
            slot.failure == nil
                && slot.current.contains { $0.serviceVersion == service.taskVersion && $0.status.state >= .starting }
        }
        if others.isEmpty { return .rollBack }
        // The version runs elsewhere, so the fault is the node's.
        if task.status.state == .rejected { return .pause }
        guard mayHaveConvertedData else { return .rollBack }
        return others.contains { $0.settledAt != nil } ? .pause : .awaitOthers
    }

    /// Rolls a completed update back if its version keeps crashing, and has never worked.
    ///
    /// The version has served, so it stays wherever it may have converted data.
    ///
    /// - Returns: whether it does.
    mutating func undoLateCrashes() -> Bool {
        guard let completedAt = service.watchedCompletion(at: now), let task = crashLoop(since: completedAt),
            !tables.isUndoneByDeployment(service), !tables.isOnProbation(service), !mayHaveConvertedData,
            !(hasNewImage && tables.followsMigration(service)), formerVersionCanReturn
        else { return false }
        rollBack(UpdatePass.reason(task, tables.reasonOfFailure(task)), failed: task.id)
        return true
    }

    /// The last crash of a replica that keeps crashing, although the services that it needs are up.
    private func crashLoop(since completedAt: Timestamp) -> ClusterTask? {
        let tasks: [ClusterTask] = tables.tasks(of: service.id).filter { $0.serviceVersion == service.taskVersion }
        guard tasks.contains(where: \.hasFailed), !tasks.contains(where: { hasWorked($0, since: completedAt) }) else {
            return nil
        }
        let crashes = tables.crashes(of: service, excusingZeroReplicas: true)
        let excused: Set<TaskID> = Set(crashes.filter(\.isExcused).map(\.task.id))
        let ended = SlotTable(tasks.filter { $0.status.state.isTerminal && !excused.contains($0.id) })
        for key in ended.keys {
            let newestFirst: [ClusterTask] = ended[key].sorted { $0.creationOrder > $1.creationOrder }
            if let last = CrashRule.newVersion.series(in: newestFirst).first { return last }
        }
        return nil
    }

    /// Whether the task has run for long, or has done its work and exited with 0.
    private func hasWorked(_ task: ClusterTask, since completedAt: Timestamp) -> Bool {
        // The time before the monitoring period includes the download of the image.
        let start: Timestamp = max(task.dueAt, completedAt - service.spec.update.monitor)
        return switch task.status.state {
        case .complete: true
        case .running: now - task.status.stateSince >= CrashRule.provingTime
        case .failed, .shutdown: task.status.timestamp - start >= CrashRule.provingTime
        default: false
        }
    }

    private var formerVersionCanReturn: Bool {
        var paused: Service = service
        paused.update?.state = .paused
        return FormerVersion(of: paused, tables)?.hasPreviousSpecRun == true
    }

    private var hasNewImage: Bool { service.previousSpec?.task.container.image != service.spec.task.container.image }

    /// A new image may also migrate a database that it does not mount.
    private var mayHaveConvertedData: Bool {
        hasNewImage ? tables.mayConvertData(service) : DataService(service, in: tables, now: now) != nil
    }
}

extension ServiceSpec {
    var undoesCrashes: Bool { update.failureAction == .pause && labels[OwnLabel.undoesCrashes.name] == "true" }
}

extension Service {
    /// When the update to the present version completed; nil unless crashes can still undo it.
    func watchedCompletion(at now: Timestamp) -> Timestamp? {
        guard let update, update.state == .completed, let completedAt = update.completedAt,
            now - completedAt <= ProbationLimits.period, spec.undoesCrashes,
            previousSpec?.isSameVersion(as: spec) == false
        else { return nil }
        return completedAt
    }

    /// Whether a rollback is under way in which the replaced version starts no task: it could run its migration again.
    var barsOutdatedTasks: Bool {
        guard update?.state == .rollbackStarted else { return false }
        // The former spec may be older than the label.
        let isByDefault: Bool =
            hasRolledBackByItself && update?.cause == .taskFailed && spec.update.failureAction == .pause
        return spec.undoesCrashes || isByDefault
    }
}

extension ClusterTables {
    /// Whether the task is left to `UpdatesLoop`, which replaces it in a rollback.
    ///
    /// That loop replaces nothing while a dependency goes back first, which in turn may wait for this member.
    func isBarred(_ task: ClusterTask, in slot: [ClusterTask], of service: Service, now: Timestamp) -> Bool {
        func isOutdated(_ task: ClusterTask) -> Bool { service.isOutdated(task, on: task.nodeID.flatMap { nodes[$0] }) }
        guard service.barsOutdatedTasks, isOutdated(task) else { return false }
        if service.hasRolledBackByItself, service.spec.memberGroup == nil { return true }
        return slot.contains { $0.isActive && !isOutdated($0) } || awaitedRollback(of: service, now: now) == nil
    }

    /// Whether a hook or a service runs to its end before this one starts. Its database may be outside the cluster.
    fileprivate func followsMigration(_ service: Service) -> Bool {
        guard let stack = service.spec.stack else { return false }
        // A revision gets the procedures only at the end of its deployment.
        let planned: [PlannedService] = deployments(ofStack: stack).last.flatMap { plan(of: $0) }?.services ?? []
        let kept: [ServiceProcedure] = revisions(of: .stack(stack)).last?.procedures ?? []
        let all: [ServiceProcedure] = planned.compactMap(\.procedure) + kept
        guard let own = all.first(where: { $0.service == service.spec.name }) else { return false }
        return own.hook != nil || own.dependencies.contains { $0.condition == .completed }
    }

    /// Whether the service has got a new image of its tag by itself. The watch of that image decides about it.
    fileprivate func isOnProbation(_ service: Service) -> Bool {
        cluster?.imageUpdates.watched.contains { $0.services.contains(service.spec.name) } == true
    }

    /// Whether the failure rolls a whole deployment back, which then decides about this service too.
    fileprivate func isUndoneByDeployment(_ service: Service) -> Bool {
        deployments(ofStack: service.spec.stack ?? "").contains { deployment in
            deployment.rollsBack && !deployment.isFinished
                && deployment.changes.contains { $0.name == service.spec.name && $0.holds(for: service.spec) }
        }
    }
}
