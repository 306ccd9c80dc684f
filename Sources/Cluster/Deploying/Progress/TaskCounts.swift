import ClusterModel

/// A service's task counts, as all progress lines word them.
struct TaskCounts: Hashable {
    /// Running and ready tasks, of any spec.
    var running: Int
    /// Tasks of the newest spec that are running or complete.
    var updated: Int
    /// The desired number of tasks.
    var goal: Int
    /// Whether tasks of an earlier spec are still wanted.
    var hasOutdated: Bool
    /// The state of the service's last update.
    var update: UpdateState?

    /// `3/5 running`; `5 running, 2 of 5 updated` while tasks are replaced.
    var text: String {
        let isUnderWay = update == .updating || update == .rollbackStarted
        guard goal > 0, isUnderWay || hasOutdated else { return "\(running)/\(goal) running" }
        let isRollback = update == .rollbackStarted || update == .rollbackPaused
        let text = "\(running) running, \(updated) of \(goal) \(isRollback ? "rolled back" : "updated")"
        return isUnderWay && updated >= goal ? text + ", monitoring for failures" : text
    }
}
