import ClusterModel
import ClusterState
import Primitives

extension Node {
    /// Until when the service leaves its tasks on this down node; nil if it does not wait.
    func patience(of service: ServiceSpec?, now: Timestamp) -> Timestamp? {
        guard status.state == .down, spec.availability != .drain, let service,
            let patience = service.disconnect(.replaceAfter)
        else { return nil }
        return status.since.past(at: now) + patience
    }
}

extension ClusterTables {
    /// Whether the slot's next task needs this task's volumes. It must then run on the same node, and waits for it
    /// however long it is down.
    func hasVolumes(_ task: ClusterTask) -> Bool {
        guard task.status.container != nil, let node = task.nodeID, nodes[node] != nil,
            let service = services[task.serviceID], volumeTie(of: service) == .firm
        else { return false }
        var next = task
        next.spec = service.spec.task
        return home(of: next) == node
    }

    /// Until when a predecessor in the slot may still be running on a down node. If the service is configured so, that
    /// node stops the task by itself before then; an update or scaling must not start a successor earlier.
    func endOfFencing(in slot: [ClusterTask], of task: TaskID?, now: Timestamp) -> Timestamp? {
        let ends = slot.compactMap { other -> Timestamp? in
            guard other.id != task, !other.isActive, !other.isGone, let spec = services[other.serviceID]?.spec,
                let replacement = spec.disconnect(.replaceAfter),
                let stop = spec.disconnect(.stopAfter), stop < replacement
            else { return nil }
            return other.nodeID.flatMap { nodes[$0] }?.patience(of: spec, now: now)
        }
        return ends.max().flatMap { $0 > now ? $0 : nil }
    }
}
