import Primitives

/// The pause after a flush of assignments.
///
/// A message costs more than the items in it, so the pause grows with the number of messages. It is longer while the
/// leader is writing, since more tasks for the same nodes are then about to follow.
struct FlushPause: Sendable {
    let messages: Int
    let began: Instant

    func isOver(at now: Instant, isWriting: Bool) -> Bool {
        let length = length(isWriting: isWriting)
        // The delay that every flush has covers a short pause.
        return length <= LeaderLimits.assignmentBatch || now >= began + length
    }

    private func length(isWriting: Bool) -> Duration {
        let each = isWriting ? LeaderLimits.pausePerMessageWhileWriting : LeaderLimits.pausePerMessage
        return min(each * messages, LeaderLimits.longestAssignmentBatch)
    }
}
