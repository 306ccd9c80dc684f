import ClusterModel
import ClusterState
import Primitives

/// The pause after a flush of assignments.
///
/// A message costs more than the items in it, so the pause grows with the number of messages. It is longer while the
/// leader is writing, since more tasks for the same nodes are then about to follow, unless clients suffer from the wait.
struct FlushPause: Sendable {
    private let messages: Int
    private let began: Instant
    private var isUrgent = false

    init(messages: Int, began: Instant) { (self.messages, self.began) = (messages, began) }

    mutating func note(_ changes: [StateChange]) { isUrgent = isUrgent || changes.contains { $0.mayStrandClients } }

    func isOver(at now: Instant, isWriting: Bool) -> Bool {
        let each = isWriting && !isUrgent ? LeaderLimits.pausePerMessageWhileWriting : LeaderLimits.pausePerMessage
        let length = min(each * messages, LeaderLimits.longestAssignmentBatch)
        // The delay that every flush has covers a short pause.
        return length <= LeaderLimits.assignmentBatch || now >= began + length
    }
}

extension StateChange {
    /// Whether nodes may now route clients to a task that cannot answer. A planned stop does not count: ``Withdrawals``
    /// keeps the task running until the nodes know.
    fileprivate var mayStrandClients: Bool {
        switch (before, after) {
        case (.task(let before), .task(let after)):
            !before.networks.isEmpty && before.status.isServing && !after.status.isServing
                && after.desiredState <= .running
        case (.node(let before), .node(let after)): !before.isLost && after.isLost
        case (.node, nil), (nil, nil): true
        default: false
        }
    }
}
