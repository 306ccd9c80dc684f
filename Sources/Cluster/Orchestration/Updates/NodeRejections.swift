import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Tells a bad node, such as one with a full disk, from a bad version. Either makes a node reject a new task.
extension ClusterTables {
    /// Whether an update goes on after a slot's failures, because they are rejections and another node may take the task.
    ///
    /// The scheduler returns to a node that has rejected the version only if no other one fits, so a second rejection
    /// by the same node is final.
    ///
    /// - Parameters:
    ///   - failed: the slot's failed tasks of this update, oldest first.
    ///   - slot: all tasks of the slot, oldest first.
    func areFaultsOfNodes(_ failed: [ClusterTask], in slot: [ClusterTask], of service: Service, now: Timestamp) -> Bool
    {
        guard service.isRollingOut, let last = failed.last, last.slot != 0,
            failed.allSatisfy({ $0.status.state == .rejected })
        else { return false }
        let rejecting = Set(failed.compactMap(\.nodeID))
        guard rejecting.count == failed.count else { return false }
        func isAccepted(_ task: ClusterTask) -> Bool {
            task.serviceVersion == service.taskVersion && task.isActive && task.status.state >= .ready
                && !task.hasFailed
        }
        if slot.contains(where: isAccepted) { return true }
        if last.isActive, RestartDecision(for: last, in: slot, policy: service.spec.task.restart, now: now) == .rest {
            return false
        }
        var hasOther = false
        nodes.forEachUnordered { node in
            if node.isAvailable, !rejecting.contains(node.id), node.canStart(service.spec.task) {
                hasOther = true
            }
        }
        return hasOther
            && (failed.count <= OrchestrationLimits.toleratedRejections
                || tasks(of: service.id).contains(where: isAccepted))
    }

    /// The task's error, after the name of the node if that has rejected it.
    func reasonOfFailure(_ task: ClusterTask) -> String {
        guard task.status.state == .rejected, let node = task.nodeID.flatMap({ nodes[$0] }), !node.hostname.isEmpty
        else { return task.status.error }
        return "node \(node.hostname): \(task.status.error)"
    }
}

extension UpdatePass {
    /// Whether a global service's other nodes are updated before the update pauses for those that reject the new task.
    ///
    /// Until a node has accepted the version, only a few may reject it, and their old tasks must still serve.
    var isPausePostponed: Bool {
        let failures = progress.failures
        guard service.spec.mode == .global, service.isRollingBack || service.updateConfig.failureAction == .pause,
            failures.allSatisfy(\.isRejected)
        else { return false }
        let others = progress.slots.filter { $0.failure == nil }
        guard others.contains(where: { !$0.outdated.isEmpty }) else { return false }
        return others.contains { $0.current.contains { $0.status.state >= .ready && !$0.hasFailed } }
            || failures.count <= OrchestrationLimits.toleratedRejections && failures.allSatisfy(\.isOutdatedServing)
    }
}

extension UpdateProgress.Slot {
    /// Whether the slot's latest failure is a node's rejection of the task.
    var isRejected: Bool { failure?.task.status.state == .rejected }
}
