import ClusterModel
import Primitives

extension Agent {
    /// Checks the invariants after every event. Does nothing when assertions are disabled.
    public func assertSound() { assert(contradiction == nil, "the agent contradicts itself: \(contradiction ?? "")") }

    /// Describes a violated invariant of the tasks and their monitors; nil if all hold.
    var contradiction: String? {
        for (id, record) in records {
            let (phase, status) = (record.phase, record.status)
            if record.task.id != id { return "task \(record.task.id) is found as \(id)" }
            if !phase.states.contains(status.state) { return "task \(id) is \(phase), and reported as \(status.state)" }
            if status.isServing, status.state != .running || phase.isWithdrawn {
                return "task \(id) is \(phase) and \(status.state), and clients are led to it"
            }
        }
        if let id = health.keys.first(where: { records[$0]?.isRunning != true }) {
            return "the health of task \(id) is watched, which does not run"
        }
        if let id = readiness.keys.first(where: { records[$0]?.phase != .running }) {
            return "task \(id) is asked whether it is ready, and does not run"
        }
        return nil
    }
}

extension TaskRecord.Phase {
    /// The states that may be reported for a task in this phase.
    fileprivate var states: ClosedRange<TaskState> {
        switch self {
        case .accepted: .accepted ... .accepted
        case .preparing: .preparing ... .preparing
        case .prepared: .ready ... .ready
        case .starting: .starting ... .starting
        // A started task has to become healthy, or to listen, first.
        case .running: .starting ... .running
        case .draining: .running ... .running
        case .stopping: .ready ... .running
        case .ended, .removing: .complete ... .orphaned
        }
    }

    fileprivate var isWithdrawn: Bool { if case .draining = self { true } else { false } }
}
