import ClusterModel
import Primitives

/// Fails a deployment whose new services crash although they have nothing left to wait for.
///
/// Programs often exit until a database accepts connections. So each service that is not up must be new, and must have
/// crashed in a task that started after all others were up.
struct CrashWatch: Sendable {
    /// The names of the services that the deployment has created.
    private let created: Set<String>
    /// How long a task without a health check or readiness probe may need before it serves.
    private let startTime: Duration
    /// Exceptions to ``startTime``, by the names of services.
    var startTimes: [String: Duration] = [:]
    /// The names of the services that were not up at the last look.
    private var awaited: [String] = []
    /// IDs of the tasks that had started when `awaited` last changed.
    private var early: Set<String> = []
    /// IDs of failed tasks, by service and replica. The managers keep only the last few tasks.
    private var failures: [[String]: Set<String>] = [:]
    /// Tasks that fail within this time after `awaited` has changed count as early too.
    private let grace: Duration
    private var changedAt = Timestamp.zero

    /// - Parameters:
    ///   - timeout: the deployment's, which users raise for slow programs.
    ///   - isPatient: whether a task without a check may need all of that time, as a database that sets up its data does.
    init(created: Set<String>, timeout: Duration, isPatient: Bool = false) {
        self.created = created
        startTime = isPatient ? timeout : timeout / WaitLimits.startTimesPerTimeout
        grace = isPatient ? WaitLimits.crashGrace : .zero
    }

    /// - Returns: why services have failed, by their names; empty while one of them may still come up.
    mutating func verdicts(of services: [StackProgress.Member], date: Timestamp) -> [String: String] {
        let open = services.filter { !isUp($0, date: date) }
        if open.map(\.name) != awaited {
            (awaited, changedAt) = (open.map(\.name), date)
            early = Set(services.flatMap(\.facts.tasks).filter { $0.state >= .starting }.map(\.id))
        }
        let rule: CrashRule = .firstStart()
        var reasons: [String: String] = [:]
        for service in services where created.contains(service.name) {
            for task in service.facts.tasks where rule.isCrash(CrashRule.Run(task)) {
                if date - changedAt < grace { early.insert(task.id) }
                let replica = [service.name, task.replica]
                failures[replica, default: []].insert(task.id)
                let count = failures[replica, default: []].count
                guard rule.keepsCrashing(after: count), !early.contains(task.id), task.knownCause != .bindMissing
                else { continue }
                let others = services.count > 1 ? ", the last time with no other service left to wait for" : ""
                reasons[service.name] = "\(task.name) failed \(count) times\(others): " + task.error(or: "failed")
            }
        }
        let hasEnded = open.allSatisfy { !$0.isDone && !$0.progress.isJob && reasons[$0.name] != nil }
        return hasEnded ? reasons.filter { awaited.contains($0.key) } : [:]
    }

    private func isUp(_ service: StackProgress.Member, date: Timestamp) -> Bool {
        let time = startTimes[service.name] ?? startTime
        return service.isDone
            && service.progress.running.allSatisfy { task in
                task.health == .healthy || task.isReady == true || task.since.map { date - $0 >= time } == true
            }
    }
}
