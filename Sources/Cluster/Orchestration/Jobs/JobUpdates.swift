public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension ClusterTables {
    /// The start time of a run requested now. A global job skips nodes that joined after its start, and an existing
    /// node's join time may come from a clock ahead of this one.
    public func startOfRun(of spec: ServiceSpec, at now: Timestamp) -> Timestamp {
        guard spec.mode.kind == .globalJob else { return now }
        var start = now
        nodes.forEachUnordered { start = max(start, $0.meta.createdAt) }
        return start
    }
}

extension JobStatus {
    /// The time after which the next run is due.
    ///
    /// If ``decidedUntil`` lies in the future, either an earlier clock was fast, or this one is not set yet after a
    /// boot. The schedule then follows this clock, but stores its time only with a run. Otherwise setting the clock
    /// would look like a missed run.
    func startOfSchedule(at now: Timestamp) -> Timestamp {
        let isBehind = decidedUntil > now + OrchestrationLimits.scheduleClockTolerance
        return isBehind ? now - OrchestrationLimits.scheduleWakeTolerance : decidedUntil
    }
}

/// Spec changes of jobs. Jobs have no rolling updates: the whole job runs again.
extension ServiceUpdates {
    /// A new service. A job starts immediately unless it has a schedule.
    public static func created(_ id: ServiceID, _ spec: ServiceSpec, now: Timestamp) -> Service {
        var service = Service(id: id, spec: spec, taskVersion: 1)
        guard spec.mode.isJob else { return service }
        service.job = JobStatus(startedAt: spec.schedule == nil ? now : nil, decidedUntil: now)
        return service
    }

    /// The job with a new run, which begins as soon as this is written.
    public static func started(_ service: Service, now: Timestamp) -> Service {
        var result = service
        result.taskVersion = nextTaskVersion(service)
        result.job = JobStatus(
            startedAt: now, decidedUntil: service.job?.decidedUntil ?? now, setback: service.job?.setback)
        return result
    }

    /// As in Docker, any spec change runs a job again. A scheduled job waits for its schedule unless the update is
    /// forced, and its current runs continue.
    static func updatedJob(_ service: Service, to spec: ServiceSpec, now: Timestamp) -> Service {
        var result = service
        result.spec = spec
        if spec != service.spec { (result.previousSpec, result.wasLastUpdateUnchanged) = (service.spec, false) }
        let (former, schedule) = (service.spec.schedule, spec.schedule)
        if former?.times != schedule?.times || former?.timeZone != schedule?.timeZone {
            result.job = JobStatus(
                startedAt: service.job?.startedAt, decidedUntil: now,
                setback: schedule == nil ? nil : service.job?.setback)
        }
        let isForced = spec.task.forceUpdate != service.spec.task.forceUpdate
        guard isForced || schedule == nil && !runsSame(service.spec, spec) else { return result }
        return started(result, now: now)
    }

    /// Rolls back an unscheduled job with its stack without running it, since its work may be a migration that no user
    /// requested. Completed work stays completed, and running tasks of the abandoned spec are stopped. The next run
    /// must be requested explicitly.
    static func returnedWithStack(
        _ service: Service, to spec: ServiceSpec, in tables: ClusterTables, now: Timestamp
    ) -> Service {
        var result = updatedJob(service, to: spec, now: now)
        result.taskVersion = service.taskVersion
        result.job?.startedAt = service.job?.startedAt
        let (before, after) = (JobProgress(service, in: tables), JobProgress(result, in: tables))
        if before.areAllOver, after.areAllOver, after.failure == nil { return result }
        result.taskVersion = nextTaskVersion(service)
        result.job?.startedAt = nil
        return result
    }

    /// Whether two specs differ only in the schedule and in fields that do not affect the tasks.
    private static func runsSame(_ old: ServiceSpec, _ new: ServiceSpec) -> Bool {
        func comparable(_ spec: ServiceSpec) -> ServiceSpec {
            var spec = spec
            spec.task = old.task
            spec.labels = spec.labels.filter { !JobSchedule.isLabel($0.key) && $0.key != ServiceSpec.spellingLabel }
            return spec
        }
        return old.task.makesSameTask(as: new.task) && comparable(old) == comparable(new)
    }
}
