import DockerSchema
import Primitives
import SwarmClient

/// Fails a deployment whose new services crash although they have nothing left to wait for. Pure; the caller supplies
/// the time.
///
/// Programs often exit until a database accepts connections. So each service that is not up must be new, and must have
/// crashed in a task that started after all others were up.
struct CrashWatch {
    /// IDs of the services that the deployment has created.
    private let created: Set<String>
    /// How long a task without a health check or readiness probe may need before it serves.
    private let startTime: Duration
    /// IDs of the services that were not up at the last poll.
    private var awaited: [String] = []
    /// IDs of the tasks that had started when `awaited` last changed.
    private var early: Set<String> = []
    /// IDs of failed tasks, by service and replica. The managers keep only the last few tasks.
    private var failures: [[String]: Set<String>] = [:]

    /// - Parameter timeout: the deployment's, which users raise for slow programs.
    init(created: Set<String>, timeout: Duration) {
        self.created = created
        startTime = timeout / CommandLimits.startTimesPerTimeout
    }

    /// - Parameter tasks: the tasks of the stack.
    /// - Returns: why services have failed, by their ID; empty while one of them may still come up.
    mutating func verdicts(of services: [StackProgress.Service], tasks: [Docker.Task], date: Timestamp)
        -> [String: String]
    {
        let open = services.filter { !$0.isDone || !$0.progress.running.allSatisfy { isUp($0, date: date) } }
        if open.map(\.id) != awaited {
            awaited = open.map(\.id)
            early = Set(tasks.filter { $0.hasEnded || ["starting", "running"].contains($0.Status.State) }.map(\.ID))
        }
        var reasons: [String: String] = [:]
        for task in tasks.filter({ $0.Status.State == "failed" }).sorted(by: { $0.CreatedAt < $1.CreatedAt }) {
            guard let id = task.ServiceID, created.contains(id) else { continue }
            let replica = [id, ServiceProgress.placeKey(task)]
            failures[replica, default: []].insert(task.ID)
            let count = failures[replica, default: []].count
            guard count >= CommandLimits.earlyFailures, !early.contains(task.ID) else { continue }
            reasons[id] =
                "\(TaskListing.place(task)) failed \(count) times, the last time with no other service left to wait "
                + "for: \(TerminalText.line(task.Status.Err ?? "failed"))"
        }
        let hasEnded = open.allSatisfy { !$0.isDone && !$0.progress.isJob && reasons[$0.id] != nil }
        return hasEnded ? reasons.filter { awaited.contains($0.key) } : [:]
    }

    private func isUp(_ task: Docker.Task, date: Timestamp) -> Bool {
        let status = task.Status.ContainerStatus
        if status?.Health == "healthy" || status?.Ready == true { return true }
        return task.Status.Timestamp.flatMap { Timestamp(rfc3339: $0) }.map { date - $0 >= startTime } ?? false
    }
}
