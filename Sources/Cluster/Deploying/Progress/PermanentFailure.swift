import ClusterModel
import Primitives

/// Finds the failures of a service that no further attempt mends, so that a wait need not reach its timeout.
enum PermanentFailure {
    static func reason(of service: ServiceFacts) -> String? {
        if let error = faultOfSpec(of: service) { return error }
        let policy = service.restart
        let open = Set(service.tasks.filter { $0.isCurrent && $0.isWanted && !$0.state.isTerminal }.map(\.replica))
        for ended in endedTasks(of: service).replicas {
            if CrashRule.briefRuns(policy).keepsCrashing(ended.map { CrashRule.Run($0) }) {
                return
                    "its program exits with 0 and is started again and again. If it is to run once, set `restart: \"no\"` "
                    + "(--restart-condition none), or make it a job; otherwise keep the program in the foreground"
            }
            guard let last = ended.last, !open.contains(last.replica) else { continue }
            let stated = last.state == .complete ? nil : service.exhaustedTasks
            if stated?.contains(last.id) ?? seemsExhausted(ended, policy) {
                return "\(last.name): \(last.error(or: last.state.name)); "
                    + "its restarts are used up (at most \(policy.maxAttempts))"
            }
        }
        return nil
    }

    /// The error of a replica whose last task could not start because of its spec and image alone.
    static func faultOfSpec(of service: ServiceFacts) -> String? {
        // If a task runs or has completed, the others' nodes may have a different image under that name.
        let works = service.tasks.contains { $0.isCurrent && $0.isWanted && [.running, .complete].contains($0.state) }
        if works { return nil }
        return endedTasks(of: service).replicas.compactMap(\.last).first { $0.knownCause?.isPermanent == true }?.error
    }

    /// Leaves out the tasks that ended before an update, which may have given their replicas new attempts.
    private static func endedTasks(of service: ServiceFacts) -> [TaskFacts] {
        service.tasks.filter { task in
            guard task.isCurrent, task.state.isTerminal else { return false }
            guard service.exhaustedTasks?.isEmpty == true, task.state != .complete, let update = service.updatedAt,
                let end = task.since
            else { return true }
            return end >= update
        }
    }

    /// Whether a replica has used up its restarts. Managers say so only of failed tasks, and only since 0.5.0.
    private static func seemsExhausted(_ ended: [TaskFacts], _ policy: RestartPolicy) -> Bool {
        guard policy.maxAttempts > 0, policy.window == .zero, let last = ended.last, last.isWanted,
            [.failed, .rejected].contains(last.state) || last.state == .complete && policy.condition == .any
        else { return false }
        return ended.count { [.failed, .rejected, .complete].contains($0.state) } > policy.maxAttempts
    }
}
