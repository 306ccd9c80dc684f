import ClusterModel
public import Primitives

/// Watches a service's first version for early failures, as the managers do in updates.
///
/// One failure only prolongs the watch: programs often exit until a database that starts with them accepts connections.
public struct FirstStartWatch: Sendable {
    /// How long each task must run.
    private let period: Duration
    /// Whether the service was just created. Otherwise only replicas that have just failed are watched.
    private let isNew: Bool
    /// Whether other services start with this one. It may fail until they are up, so only the timeout ends the wait.
    public var hasPeers = false
    /// Whether a program that exits at once counts as an early failure too. Otherwise it has until the timeout.
    public var countsAllFailures = false
    /// Whether a passed health check ends the watch of a replica that has not failed.
    var trustsHealth = false
    /// Whether the wait is for an update of the service, whose new tasks may crash after the managers' watch.
    var isUpdated: Bool = false
    /// Whether replicas that have just started are watched too.
    private var watchesStarts = false
    private var hasConverged = false
    /// The first and last look at which each task was running.
    private var seen: [String: ClosedRange<Duration>] = [:]
    /// IDs of the tasks that came up and then failed, by replica.
    private var failures: [String: Set<String>] = [:]
    /// The longest run of each replica that has crashed since its update. A long restart delay does not erase it.
    private var lateCrashes: [String: Duration] = [:]

    /// - Parameter timeout: that of the wait, which limits the period.
    public init(monitor: Duration, timeout: Duration?, isNew: Bool) {
        period = min(monitor, timeout ?? monitor)
        self.isNew = isNew
    }

    /// Watches a rollback that a command has asked for; nil until it is complete. The managers complete it at once if a
    /// paused update has already given the replicas back to the former version, even if that one crashes too.
    public init?(afterRollbackOf service: ServiceFacts, timeout: Duration?) {
        guard service.isAsRequested, service.update?.state == .rollbackCompleted else { return nil }
        // The long monitoring period of an update must not delay its rollback.
        self.init(monitor: min(service.monitor, UpdateConfig().monitor), timeout: timeout, isNew: false)
        watchesStarts = true
    }

    /// - Parameters:
    ///   - now: the time since the wait began.
    ///   - date: the wall clock's time.
    public mutating func judge(
        _ progress: inout Convergence, of service: ServiceFacts, at now: Duration, date: Timestamp
    ) {
        if case .failed = progress.verdict { return }
        if progress.isJob { return }
        for task in progress.running { seen[task.id] = min(now, seen[task.id]?.lowerBound ?? now)...now }
        // An update may have stopped the import of the former version.
        for task in service.tasks where task.findings.contains(.killedSetUp) {
            // A kill before this wait has failed an earlier deployment, and the user has chosen to go on.
            guard isNew || task.since.map({ date - $0 <= now }) == true else { continue }
            let texts: [String] = [task.error(or: task.state.name)] + TaskFindings.killedSetUp.texts()
            progress.verdict = .failed("\(task.name): " + texts.joined(separator: "; "))
            return
        }
        let tasks = service.tasks.filter(\.isCurrent)
        let rule: CrashRule = .firstStart(within: period)
        for task in tasks where rule.isCrash(CrashRule.Run(task, length: uptime(of: task))) {
            guard isNew && countsAllFailures || uptime(of: task) >= WaitLimits.settleTime, !hasPeers else { continue }
            failures[task.replica, default: []].insert(task.id)
            guard rule.keepsCrashing(after: failures[task.replica, default: []].count) else { continue }
            progress.verdict = .failed(
                "\(task.name) failed \(rule.limit) times within \(period.inSeconds) of its start: "
                    + task.error(or: "failed"))
            return
        }
        if isUpdated, service.update?.state == .completed { noteLateCrashes(among: tasks, date: date) }
        let failing = Set(tasks.filter { $0.hasFailed(within: period, of: date) }.map(\.replica) + lateCrashes.keys)
        // A program that does its work, exits with 0 and is restarted has not failed.
        let proven = Set(tasks.filter { $0.state == .complete }.map(\.replica))
        // A task has to outlast its failed predecessors clearly, since the time of a crash varies.
        let runs: [Duration] = tasks.filter { isNew && $0.state == .failed }.map { uptime(of: $0) }
        let longest: Duration = (runs + lateCrashes.values).max() ?? .zero
        let needed: Duration = max(period, min(longest * 3 / 2, WaitLimits.prolongedWatch))
        let isWatching = progress.running.contains { task in
            let isYoung = watchesStarts && date - (task.since ?? date) < period
            let isTrusted = !isNew && !isYoung || trustsHealth && task.health == .healthy
            return (!isTrusted || failing.contains(task.replica)) && !proven.contains(task.replica)
                && uptime(of: task) < needed
        }
        if progress.verdict == .converged {
            hasConverged = true
        } else if hasConverged, isBetweenRuns(tasks), progress.problems.isEmpty {
            progress.verdict = .converged
        }
        guard isWatching, progress.verdict == .converged else { return }
        progress.verdict = .working
        progress.summary += ", monitoring for \(needed.inSeconds)"
        progress.watchTime = needed + WaitLimits.settleTime
    }

    /// The watch of an update begins only at its end, so the tasks' own times tell how long they have run.
    private mutating func noteLateCrashes(among tasks: [TaskFacts], date: Timestamp) {
        for task in tasks where task.hasFailed(within: period, of: date) {
            let run = CrashRule.Run(task)
            guard CrashRule.newVersion.isCrash(run) else { continue }
            lateCrashes[task.replica] = max(run.length, lateCrashes[task.replica] ?? .zero)
        }
    }

    /// Whether the replicas that do not run have worked and exited with 0. Their restart delay may be hours.
    private func isBetweenRuns(_ tasks: [TaskFacts]) -> Bool {
        let idle = tasks.replicas.filter { !$0.contains(where: \.isRunningAndReady) }
        return !idle.isEmpty
            && idle.allSatisfy { $0.contains { $0.state == .complete && uptime(of: $0) >= WaitLimits.settleTime } }
    }

    private func uptime(of task: TaskFacts) -> Duration { seen[task.id].map { $0.upperBound - $0.lowerBound } ?? .zero }
}
