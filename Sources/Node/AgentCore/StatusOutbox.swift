public import ClusterModel
public import Primitives

/// The latest unsent status of each task. Every message costs the leader a write, and most tasks pass through their
/// first states within moments, so those states are sent only if they last.
public struct StatusOutbox: Sendable {
    private var urgent: [TaskID: TaskStatus] = [:]
    private var passing: [TaskID: (status: TaskStatus, due: Instant)] = [:]

    public init() {}

    /// When to call ``take(now:)`` again, even without a new status.
    public var nextWakeUp: Instant? { passing.values.lazy.map(\.due).min() }

    /// - Parameter isOfJob: whether the task belongs to a job. Its start is reported at once, so that the managers know
    ///   of it if the node is lost.
    public mutating func add(_ status: TaskStatus, of id: TaskID, isOfJob: Bool, now: Instant) {
        let due = passing.removeValue(forKey: id)?.due
        if status.isPassing, !(isOfJob && status.state == .starting) {
            urgent[id] = nil
            passing[id] = (status, due ?? now + AgentLimits.passingStatusDelay)
        } else {
            urgent[id] = status
        }
    }

    /// Removes and returns the statuses to send now, sorted by task.
    public mutating func take(now: Instant) -> [(task: TaskID, status: TaskStatus)] {
        if let next = nextWakeUp, next <= now {
            for (id, entry) in passing.filter({ $0.value.due <= now }) {
                passing[id] = nil
                urgent[id] = entry.status
            }
        }
        if urgent.isEmpty { return [] }
        let found = exchange(&urgent, with: [:])
        return found.keys.sorted().compactMap { id in found[id].map { (id, $0) } }
    }
}

extension TaskStatus {
    /// Whether the node moves on by itself, and no manager or other node acts on the status.
    fileprivate var isPassing: Bool {
        guard error.isEmpty else { return false }
        return state == .accepted || state == .preparing || state == .starting && message == Agent.startingMessage
    }
}
