import ClusterModel
import ClusterState
import DockerSchema
import LinuxSystem
import Primitives

extension Advice {
    /// Scheduled jobs of which one of the last two runs was still under way when the next was due.
    static func skippedRuns(in tables: ClusterTables, now: Timestamp) -> [Advice] {
        tables.services.sorted.compactMap { service -> Advice? in
            guard let schedule = service.spec.schedule, let job = service.job, job.setback?.hasTimedOut != true,
                let zone = SystemTimeZones.rules(of: schedule.timeZone)
            else { return nil }
            let runs = Dictionary(grouping: tables.tasks(of: service.id), by: \.serviceVersion).sorted {
                $0.key > $1.key
            }
            // With `allow`, a run that has a successor has displaced none.
            for (version, tasks) in runs.prefix(schedule.concurrency == .allow ? 1 : 2) {
                let isUnderWay = tasks.contains { $0.desiredState <= .running && !$0.status.state.isTerminal }
                let stated = version == service.taskVersion ? job.startedAt : nil
                guard let start = stated ?? tasks.map(\.meta.createdAt).min(),
                    let end = isUnderWay ? now : tasks.map(\.status.timestamp).max(),
                    let due = schedule.times.next(after: start, in: zone), due <= min(end, job.decidedUntil)
                else { continue }
                let (name, replaces) = (service.spec.name, schedule.concurrency == .replace)
                let result =
                    replaces
                    ? "is stopped by its next run before it finishes"
                    : "has skipped a run, because an earlier one had not finished"
                var advice = Advice(kind: .skippedRuns, subject: name, summary: "Job \(name) \(result)")
                let time = (end - start).inWords.lowercased()
                advice.details = [isUnderWay ? "That run began \(time) ago." : "That run took \(time)."]
                (advice.stack, advice.remedies) = (service.spec.stack, [service.logRemedy])
                if schedule.timeout == nil {
                    advice.remedies.append(service.timeoutRemedy("To stop and report runs that hang"))
                }
                return advice
            }
            return nil
        }
    }
}
