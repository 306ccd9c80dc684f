import ClusterModel
import DockerSchema
import Primitives

/// Finds the failures of a service that no further attempt mends, so that commands do not wait for their timeout. Pure.
enum PermanentFailure {
    /// - Parameter tasks: the tasks of the service's newest spec.
    static func reason(of service: Docker.Service, _ tasks: [Docker.Task]) -> String? {
        // While a task runs, the others' nodes may have a different image under that name.
        if !tasks.contains(where: { $0.isWanted && $0.isRunningAndReady }),
            let error = tasks.lazy.filter(isFaultOfSpec).compactMap(\.Status.Err).first
        {
            return TerminalText.line(error)
        }
        let policy = service.Spec.TaskTemplate?.RestartPolicy ?? Docker.RestartPolicy()
        let slots = Dictionary(grouping: tasks.filter(\.hasEnded), by: ServiceProgress.placeKey)
        let open = Set(tasks.filter { $0.isWanted && !$0.hasEnded }.map(ServiceProgress.placeKey))
        for (key, slot) in slots.sorted(by: { $0.key < $1.key }) {
            let ended = slot.sorted { ($0.CreatedAt, $0.ID) < ($1.CreatedAt, $1.ID) }
            if endsAtOnce(ended, policy) {
                return
                    "its program exits with 0 and is started again and again. If it is to run once, set `restart: \"no\"` "
                    + "(--restart-condition none), or make it a job; otherwise keep the program in the foreground"
            }
            if !open.contains(key), let reason = exhaustion(ended, policy) { return reason }
        }
        return nil
    }

    /// Whether the task could not start because of its spec and image alone. The API has only the error's text.
    private static func isFaultOfSpec(_ task: Docker.Task) -> Bool {
        guard ["rejected", "failed"].contains(task.Status.State), let error = task.Status.Err else { return false }
        if task.Status.Message == "starting" {
            return !error.hasPrefix(CauseText.postStart) && error.contains(CauseText.programNotFound)
        }
        return error.hasPrefix(CauseText.noCommand)
            || error.hasPrefix(CauseText.unclearPort.before) && error.contains(CauseText.unclearPort.after)
    }

    /// Whether a replica that is always restarted has exited with 0 right after each of its last starts.
    private static func endsAtOnce(_ ended: [Docker.Task], _ policy: Docker.RestartPolicy) -> Bool {
        guard policy.Condition ?? "any" == "any", ended.count >= CommandLimits.briefRuns else { return false }
        let delay = policy.Delay.map(Duration.nanoseconds) ?? RestartPolicy().delay
        return ended.suffix(CommandLimits.briefRuns).allSatisfy { task in
            guard task.Status.State == "complete", let start = Timestamp(rfc3339: task.CreatedAt),
                let end = task.Status.Timestamp.flatMap({ Timestamp(rfc3339: $0) })
            else { return false }
            return end - start < delay + .seconds(CommandLimits.briefRunSeconds)
        }
    }

    /// The last error of a replica that has used up its restarts.
    private static func exhaustion(_ ended: [Docker.Task], _ policy: Docker.RestartPolicy) -> String? {
        guard let limit = policy.MaxAttempts, limit > 0, policy.Window ?? 0 == 0, let last = ended.last, last.isWanted,
            ["failed", "rejected"].contains(last.Status.State),
            ended.count(where: { $0.Spec == last.Spec && ["failed", "rejected", "complete"].contains($0.Status.State) })
                > limit
        else { return nil }
        return
            "\(TaskListing.place(last)): \(TerminalText.line(last.Status.Err ?? last.Status.State)); "
            + "its restarts are used up (at most \(limit))"
    }
}
