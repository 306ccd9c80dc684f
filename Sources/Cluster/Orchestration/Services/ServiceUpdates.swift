public import ClusterModel
import ClusterState
import LoopCore
public import Primitives

/// Pure functions that compute the service object for a spec change, for use by its proposer.
public enum ServiceUpdates {
    /// Whether tasks created for `old` are outdated under `new`. The service's labels, replica count and update
    /// configuration are not part of a task, and running tasks get further aliases too.
    ///
    /// A removed alias makes a new version, and the leader then keeps the tasks.
    public static func taskVersionChanges(_ old: ServiceSpec, _ new: ServiceSpec) -> Bool {
        !old.task.withAliases(of: new.task, onlyAdding: true).makesSameTask(as: new.task)
            || old.endpointMode != new.endpointMode
            || old.ports != new.ports
    }

    /// The service with a new spec, to be proposed as `.update(_, bySpec: true)`.
    ///
    /// A new task spec supersedes an update in progress and starts over. The same spec again, or a new update
    /// configuration, resumes a paused update. Scaling during an update preserves the update and its rollback target.
    /// Every update wakes a sleeping service.
    public static func updated(_ service: Service, to spec: ServiceSpec, now: Timestamp) -> Service {
        if spec.mode.isJob { return updatedJob(service, to: spec, now: now) }
        var result = service
        (result.spec, result.asleepSince) = (spec, nil)
        if spec.mode != service.spec.mode || !spec.isAutoscaled { result.autoscale = nil }
        if spec != service.spec { result.wasLastUpdateUnchanged = false }
        if taskVersionChanges(service.spec, spec) {
            result.taskVersion = nextTaskVersion(service)
            if service.isProven, service.spec.isSameVersion(as: spec) { result.markAsReturn() }
            result.update = nil
            let hasTrial = spec.canary != nil && service.spec.hasRoutes && service.spec.mode != .replicated(0)
            // A rollback must not roll out a version that has failed, or has not passed its trial as a canary.
            if service.isTestingCanary || service.isUpdatePaused && service.previousSpec != nil {
                result.previousSpec?.mode = spec.mode
            } else {
                result.previousSpec = service.spec
            }
            // A sleeping service has no outdated task that would begin the update.
            if hasTrial || service.isAsleep {
                result.update = UpdateStatus(
                    state: .updating, startedAt: now, message: hasTrial ? "canary: starting" : "update in progress",
                    isCanary: hasTrial)
            }
            return result
        }
        let isUnfinished =
            switch service.update?.state {
            case .updating, .paused, .rollbackStarted, .rollbackPaused: true
            case .completed, .rollbackCompleted, nil: false
            }
        if isUnfinished {
            result.previousSpec?.mode = spec.mode
        } else if spec.withoutLookupLabels != service.spec.withoutLookupLabels {
            result.previousSpec = service.spec
        }
        // Docker clients would mistake an earlier completed update for the end of this change, and not wait for its
        // tasks.
        if spec.mode != service.spec.mode, !isUnfinished { result.update = nil }
        // Resume after the earlier failures, even if this manager's clock is behind that of the leader that recorded
        // them.
        let resumedAt = max(now, service.meta.updatedAt + .nanoseconds(1))
        if spec.mode == service.spec.mode {
            switch service.update?.state {
            case .paused:
                result.update = UpdateStatus(state: .updating, startedAt: resumedAt, message: "update in progress")
            case .rollbackPaused:
                result.update?.state = .rollbackStarted
                result.update?.startedAt = resumedAt
            default: break
            }
        }
        return result
    }

    /// The service after an automatic rollback. The failed spec is not kept as a rollback target.
    ///
    /// - Throws: ``Failure`` if there is no previous spec, or it refers to objects that were removed since.
    static func rolledBack(
        _ service: Service, in tables: ClusterTables, now: Timestamp, message: String
    ) throws(Failure) -> Service {
        guard let previous = service.previousSpec else {
            throw Failure(.failedPrecondition, "there is no previous spec to roll back to")
        }
        var result = returned(service, to: try previous.withReferences(in: tables), now: now, message: message)
        result.previousSpec = nil
        result.author = service.author.map { _ in Author.automaticRollback }
        return result
    }

    /// The service after a requested rollback. A second rollback undoes the first, as in Docker.
    public static func returned(
        _ service: Service, to spec: ServiceSpec, now: Timestamp, message: String = "manually requested rollback"
    ) -> Service {
        if spec.mode.isJob {
            var spec = spec.withAccount(of: service)
            // Do not repeat a run that a user forced outside the schedule.
            if spec.schedule != nil { spec.task.forceUpdate = service.spec.task.forceUpdate }
            return updatedJob(service, to: spec, now: now)
        }
        let spec = spec.keepingReplicas(of: service.spec).withAccount(of: service)
        var result = service
        (result.spec, result.asleepSince) = (spec, nil)
        if spec.mode != service.spec.mode || !spec.isAutoscaled { result.autoscale = nil }
        (result.previousSpec, result.wasLastUpdateUnchanged) = (service.spec, false)
        if taskVersionChanges(service.spec, spec) { result.taskVersion = nextTaskVersion(service) }
        if !service.isProven, service.previousSpec?.isSameVersion(as: spec) == true { result.markAsReturn() }
        result.update = UpdateStatus(state: .rollbackStarted, startedAt: now, message: message)
        return result
    }

    /// The service whose update goes on beyond its canary, to be proposed as `.update(_, bySpec: false)`.
    ///
    /// - Throws: ``Failure`` if it has none.
    public static func promoted(_ service: Service) throws(Failure) -> Service {
        guard service.isTestingCanary else {
            let state = service.update.map { ": \($0.message)" } ?? ""
            throw Failure(.failedPrecondition, "service \(service.spec.name) has no canary to promote\(state)")
        }
        var result = service
        result.update?.isCanary = false
        result.update?.message = "update in progress: the canary was promoted on request"
        return result
    }

    /// Increases with every change. It cannot be the raft index of the change, which the proposer does not know.
    package static func nextTaskVersion(_ service: Service) -> UInt64 {
        max(service.taskVersion, service.meta.version) + 1
    }
}
