import DockerSchema
import Primitives
import SwarmClient

/// Watches a service's first version for early failures, as the managers do in updates. Pure; the caller supplies the
/// time.
///
/// One failure only prolongs the watch: programs often exit until a database that starts with them accepts connections.
struct FirstStartWatch {
    /// How long each task must run.
    let period: Duration
    /// Whether this command has created the service. Otherwise only replicas that have just failed are watched.
    let isNew: Bool
    /// Whether other services start with this one. It may fail until they are up, so only the timeout ends the wait.
    var hasPeers = false
    /// Whether a program that exits at once counts as an early failure too. Otherwise it has until the timeout.
    var countsAllFailures = false
    /// The first and last poll at which each task was running.
    private var seen: [String: ClosedRange<ContinuousClock.Instant>] = [:]
    /// IDs of the tasks that came up and then failed, by replica.
    private var failures: [String: Set<String>] = [:]

    /// - Parameter timeout: the command's, which limits the period.
    init(monitor: Duration, timeout: Duration?, isNew: Bool) {
        period = min(monitor, timeout ?? monitor)
        self.isNew = isNew
    }

    /// - Parameters:
    ///   - tasks: the tasks of the service's newest spec.
    ///   - date: the wall clock's time at `now`.
    mutating func judge(
        _ progress: inout ServiceProgress, tasks: [Docker.Task], at now: ContinuousClock.Instant, date: Timestamp
    ) {
        if case .failed = progress.verdict { return }
        if progress.isJob { return }
        for task in progress.running { seen[task.ID] = (seen[task.ID]?.lowerBound ?? now)...now }
        let failed = tasks.filter { $0.Status.State == "failed" }.sorted { $0.CreatedAt < $1.CreatedAt }
        let settling = Duration.milliseconds(CommandLimits.settleMilliseconds)
        for task in failed where isNew && countsAllFailures || uptime(of: task) >= settling {
            guard !hasPeers, uptime(of: task) < period else { continue }
            let place = ServiceProgress.placeKey(task)
            failures[place, default: []].insert(task.ID)
            guard failures[place, default: []].count >= CommandLimits.earlyFailures else { continue }
            progress.verdict = .failed(
                "\(TaskListing.place(task)) failed \(CommandLimits.earlyFailures) times within "
                    + "\(Humanize.seconds(period)) of its start: \(TerminalText.line(task.Status.Err ?? "failed"))")
            return
        }
        let recent = failed.filter { task in
            guard let end = task.Status.Timestamp.flatMap({ Timestamp(rfc3339: $0) }) else { return false }
            return date - end < period + .seconds(CommandLimits.recentFailureSeconds)
        }
        let failing = Set(recent.map(ServiceProgress.placeKey))
        // A program that does its work, exits with 0 and is restarted has not failed.
        let proven = Set(tasks.filter { $0.Status.State == "complete" }.map(ServiceProgress.placeKey))
        let isWatching = progress.running.contains { task in
            let place = ServiceProgress.placeKey(task)
            return (isNew || failing.contains(place)) && !proven.contains(place) && uptime(of: task) < period
        }
        guard isWatching, progress.verdict == .converged else { return }
        progress.verdict = .working
        progress.summary += ", watched for failures"
        progress.watchTime = period + .milliseconds(CommandLimits.settleMilliseconds)
    }

    private func uptime(of task: Docker.Task) -> Duration {
        seen[task.ID].map { $0.upperBound - $0.lowerBound } ?? .zero
    }
}
