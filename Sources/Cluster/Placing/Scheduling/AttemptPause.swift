import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Delays a task's assignment until its restart time if its predecessor was rejected before it ran.
///
/// Other tasks are prepared during their restart delay. This one would only be rejected again, and so would the next.
struct AttemptPause {
    let end: Timestamp
    /// The message for users. The Docker client shows only its beginning.
    let text: String

    /// Nil if the task need not wait.
    init?(before task: ClusterTask, _ tables: ClusterTables, now: Timestamp) {
        end = task.earliestStart(at: now)
        guard end > now else { return nil }
        let ended = tables.tasks(in: TaskSlot(of: task)).filter { $0.id != task.id && $0.status.state.isTerminal }
        let last = ended.max { $0.creationOrder < $1.creationOrder }
        guard let last, last.status.state == .rejected else { return nil }
        let reason = last.status.error.isEmpty ? "" : "; the last one failed: \(last.status.error)"
        text = "next attempt at \(end.clockTime(seenAt: now))\(reason)"
    }
}

extension Timestamp {
    /// Formats as `14:03:20 UTC`, with the date if it is a day or more ahead.
    func clockTime(seenAt now: Timestamp) -> String {
        let (date, time) = (rfc3339.prefix(10), rfc3339.dropFirst(11).prefix(8))
        return (self < now + .seconds(24 * 3600) ? "" : "\(date) ") + "\(time) UTC"
    }
}
