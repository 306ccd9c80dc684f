import ClusterModel
import DockerSchema
import Primitives
import SwarmClient

/// Finds the failures of a service that no further attempt mends, so that commands do not wait for their timeout. Pure.
enum PermanentFailure {
    /// - Parameter tasks: the tasks of the service's newest spec.
    static func reason(of service: Docker.Service, _ tasks: [Docker.Task]) -> String? {
        if let error = faultOfSpec(of: service, tasks) { return error }
        let policy = service.Spec.TaskTemplate?.RestartPolicy ?? Docker.RestartPolicy()
        let slots = Dictionary(
            grouping: tasks.filter { $0.hasEnded && !isSuperseded($0, in: service) }, by: ServiceProgress.placeKey)
        let open = Set(tasks.filter { $0.isWanted && !$0.hasEnded }.map(ServiceProgress.placeKey))
        for (key, slot) in slots.sorted(by: { $0.key < $1.key }) {
            let ended = slot.sorted { ($0.CreatedAt, $0.ID) < ($1.CreatedAt, $1.ID) }
            if endsAtOnce(ended, policy) {
                return
                    "its program exits with 0 and is started again and again. If it is to run once, set `restart: \"no\"` "
                    + "(--restart-condition none), or make it a job; otherwise keep the program in the foreground"
            }
            if !open.contains(key), let last = ended.last,
                (last.Status.State == "complete" ? nil : service.ExhaustedTasks)?.contains(last.ID)
                    ?? seemsExhausted(ended, policy)
            {
                return "\(TaskListing.place(last)): \(TerminalText.line(last.Status.Err ?? last.Status.State)); "
                    + "its restarts are used up (at most \(policy.MaxAttempts ?? 0))"
            }
        }
        return nil
    }

    /// The error of a replica whose last task could not start because of its spec and image alone.
    static func faultOfSpec(of service: Docker.Service, _ tasks: [Docker.Task]) -> String? {
        // If a task runs or has completed, the others' nodes may have a different image under that name.
        guard !tasks.contains(where: { $0.isWanted && ["running", "complete"].contains($0.Status.State) }) else {
            return nil
        }
        let ended = tasks.filter { $0.hasEnded && !isSuperseded($0, in: service) }
        return Dictionary(grouping: ended, by: ServiceProgress.placeKey).sorted { $0.key < $1.key }
            .compactMap { $0.value.max { ($0.CreatedAt, $0.ID) < ($1.CreatedAt, $1.ID) } }
            .first { $0.Status.cause?.isPermanent == true }.map { TerminalText.line($0.Status.Err ?? "") }
    }

    /// Whether the task ended before an update that may have given its replica new attempts.
    private static func isSuperseded(_ task: Docker.Task, in service: Docker.Service) -> Bool {
        guard service.ExhaustedTasks?.isEmpty == true, task.Status.State != "complete",
            let update = Timestamp(rfc3339: service.UpdatedAt),
            let end = task.Status.Timestamp.flatMap({ Timestamp(rfc3339: $0) })
        else { return false }
        return end < update
    }

    /// Whether a replica that is always restarted has exited with 0 right after each of its last starts.
    private static func endsAtOnce(_ ended: [Docker.Task], _ policy: Docker.RestartPolicy) -> Bool {
        guard policy.Condition ?? "any" == "any", ended.count >= CommandLimits.briefRuns else { return false }
        let delay = policy.Delay.map(Duration.nanoseconds) ?? RestartPolicy().delay
        return ended.suffix(CommandLimits.briefRuns).allSatisfy { task in
            guard task.Status.State == "complete", let start = Timestamp(rfc3339: task.CreatedAt),
                let end = task.Status.Timestamp.flatMap({ Timestamp(rfc3339: $0) })
            else { return false }
            return end - start <= delay + .seconds(CommandLimits.briefRunSeconds)
        }
    }

    /// Whether a replica has used up its restarts. Daemons say so only of failed tasks, and only since 0.5.0.
    private static func seemsExhausted(_ ended: [Docker.Task], _ policy: Docker.RestartPolicy) -> Bool {
        guard let limit = policy.MaxAttempts, limit > 0, policy.Window ?? 0 == 0, let last = ended.last, last.isWanted,
            ["failed", "rejected"].contains(last.Status.State)
                || last.Status.State == "complete" && policy.Condition ?? "any" == "any"
        else { return false }
        return ended.count { $0.Spec == last.Spec && ["failed", "rejected", "complete"].contains($0.Status.State) }
            > limit
    }
}
