public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension ClusterTables {
    /// Whether another task of the slot may still be running, so that a successor must wait.
    ///
    /// Tasks on a down node are fenced by their agent or died with it, and waiting for them would never end. If the
    /// service has its nodes stop them, they get time for that: ``endOfFencing(in:of:now:)``. A successor that needs
    /// their volumes waits for the node.
    public func hasPredecessor(in slot: [ClusterTask], of task: TaskID? = nil, now: Timestamp) -> Bool {
        if isMutant("PREDECESSOR_IGNORED") { return false }
        return slot.contains { $0.id != task && (isStopping($0) || !$0.isActive && !$0.isGone && hasVolumes($0)) }
            || endOfFencing(in: slot, of: task, now: now) != nil
    }

    /// Whether the task keeps running only until a successor serves, because its node is drained or shuts down,
    /// it is being rebalanced, or its volumes are changing nodes.
    public func isLeaving(_ task: ClusterTask) -> Bool {
        guard task.isActive, !task.status.state.isTerminal else { return false }
        return isDrained(task) || task.awaitsSuccessor || transfer(moving: task)?.phase == .switching
            || task.nodeID.flatMap { nodes[$0] }?.isHandingOver == true
    }

    /// Whether `other` takes over from `task`. If `other` is leaving its node too, only if it is the newer one.
    public func isSuccessor(_ other: ClusterTask, of task: ClusterTask) -> Bool {
        !isLeaving(other) || other.creationOrder > task.creationOrder
    }
}
