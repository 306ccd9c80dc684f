public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension Node {
    /// Until when the service leaves its tasks on this down node; nil if it does not wait.
    public func patience(of service: ServiceSpec?, now: Timestamp) -> Timestamp? {
        guard status.state == .down, spec.availability != .drain, let service,
            let patience = service.disconnect(.replaceAfter)
        else { return nil }
        return status.since.past(at: now) + patience
    }
}

extension ClusterTables {
    /// Whether a task keeps running and serving although its node is down, because no other node can replace it. Services
    /// that say what is to happen on a lost node follow their own rules. With a copy, it stays as long as its lease.
    public func staysOnLostNode(_ task: ClusterTask) -> Bool {
        if staysForItsData(task) { return true }
        guard hasSidecars, task.desiredState == .running, task.status.state == .running,
            task.nodeID.flatMap({ nodes[$0] })?.status.isUnheard == true
        else { return false }
        return companions(of: task).contains(where: staysForItsData)
    }

    private func staysForItsData(_ task: ClusterTask) -> Bool {
        guard task.desiredState == .running, task.status.state == .running,
            let node = task.nodeID.flatMap({ nodes[$0] }), node.status.isUnheard, node.spec.availability != .drain,
            let spec = services[task.serviceID]?.spec, !spec.statesDisconnect, node.satisfies(spec.task.placement)
        else { return false }
        let slot = VolumeTransfer.Slot(of: task)
        if spec.standbyInterval != nil || transfers.contains(where: { $0.slots.contains(slot) }) {
            return leases.contains { $0.node == node.id && $0.slot == slot && $0.phase == .granted }
        }
        return hasVolumes(task)
    }

    /// Warnings for an update of a service whose clients may come through a node that the managers do not hear.
    public func warningsOfUnheardNodes(updating service: Service) -> [String] {
        let hasPorts = service.ports.contains { $0.mode == .ingress }
        let networks = Set(service.spec.task.networks.map(\.network))
        return nodes.sorted.filter { node in
            guard node.status.isUnheard else { return false }
            return hasPorts || node.attachments.contains { networks.contains($0.network) }
                || tasks(on: node.id).contains { task in
                    !task.status.state.isTerminal && task.networks.contains { networks.contains($0.network) }
                }
        }.map {
            "node \($0.hostname) is down: if its machine still runs, its published ports and containers do not reach new "
                + "tasks of \(service.spec.name) until its swarmd is back"
        }
    }

    /// Whether the slot's next task needs this task's volumes. It must then run on the same node, and waits for it
    /// however long it is down.
    public func hasVolumes(_ task: ClusterTask) -> Bool {
        guard task.status.container != nil, let node = task.nodeID, nodes[node] != nil,
            let service = services[task.serviceID], volumeTie(of: service) == .firm
        else { return false }
        var next = task
        next.spec = service.spec.task
        return home(of: next) == node
    }

    /// Until when a predecessor in the slot may still be running on a down node. If the service is configured so, that
    /// node stops the task by itself before then; an update or scaling must not start a successor earlier.
    public func endOfFencing(in slot: [ClusterTask], of task: TaskID?, now: Timestamp) -> Timestamp? {
        let ends = slot.compactMap { other -> Timestamp? in
            guard other.id != task, !other.isActive, !other.isGone, let spec = services[other.serviceID]?.spec,
                let replacement = spec.disconnect(.replaceAfter),
                let stop = spec.disconnect(.stopAfter), stop < replacement
            else { return nil }
            if !spec.statesDisconnect, let node = other.nodeID, fence(of: node, slots: [.init(of: other)]) == .stopped {
                return nil
            }
            return other.nodeID.flatMap { nodes[$0] }?.patience(of: spec, now: now)
        }
        return ends.max().flatMap { $0 > now ? $0 : nil }
    }
}
