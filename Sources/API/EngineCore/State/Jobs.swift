package import ClusterModel
package import ClusterState
package import DockerSchema
import LinuxSystem
import Orchestration
package import Primitives

/// Status reporting and validation for jobs.
package enum Jobs {
    /// A job's outcome, reported as an update status.
    package static func update(of service: Service, _ tables: ClusterTables) -> Docker.UpdateStatus? {
        tables.outcome(ofJob: service, error: { $0.status.error }, nextRun: { nextRun(of: service, $0) })
            .map { Docker.UpdateStatus($0.state, $0.message) }
    }

    private static func nextRun(of service: Service, _ schedule: JobSchedule) -> String {
        guard let job = service.job, job.obstacle.isEmpty else { return service.job?.obstacle ?? "" }
        guard let zone = SystemTimeZones.rules(of: schedule.timeZone),
            let due = schedule.times.next(after: job.decidedUntil, in: zone)
        else { return "the schedule is \(schedule.times.text)" }
        let local = (due + .seconds(zone.offset(at: due))).rfc3339
        return "next run at \(local.prefix(10)) \(local.dropFirst(11).prefix(5)) \(schedule.timeZone)"
    }

    /// - Throws: ``Failure`` `invalidArgument` for a new or changed time zone that this manager does not know.
    package static func checkTimeZone(_ spec: ServiceSpec, _ existing: ServiceSpec? = nil) throws(Failure) {
        guard let zone = spec.schedule?.timeZone, zone != existing?.schedule?.timeZone,
            SystemTimeZones.rules(of: zone) == nil
        else { return }
        throw Failure(
            .invalidArgument,
            "the label \(JobSchedule.Label.timeZone.rawValue): unknown time zone \"\(zone)\": use a name such as "
                + "Europe/Berlin, and install tzdata on all managers")
    }

    /// Warnings about requested settings that have no effect on a job.
    package static func warnings(_ asked: Docker.ServiceSpec, _ spec: ServiceSpec) -> [String] {
        guard spec.mode.isJob else { return [] }
        var warnings: [String] = []
        if asked.TaskTemplate?.RestartPolicy?.Condition == RestartCondition.any.dockerName {
            warnings.append(
                "TaskTemplate.RestartPolicy.Condition: any means on-failure for jobs, as completed tasks do not run "
                    + "again")
        }
        if asked.RollbackConfig != nil {
            warnings.append("RollbackConfig is ignored: a changed job starts again from the beginning")
        }
        return warnings
    }
}
