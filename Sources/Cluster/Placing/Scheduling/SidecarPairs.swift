public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Finds the services, slots and tasks that share a network namespace. See ``Sidecar``.
extension ClusterTables {
    /// The service that a sidecar's task names, if it is of the same stack and has a namespace of its own.
    func networkOwner(of task: ClusterTask) -> Service? {
        guard let name = task.spec.networkOwner, let owner = service(named: name),
            let own = services[task.serviceID], owner.spec.refusal(ofSidecar: own.spec) == nil
        else { return nil }
        return owner
    }

    /// Whether the service is a sidecar or has one that is no job. A namespace has one task of each at a time.
    public func sharesNetwork(_ service: Service) -> Bool {
        service.spec.task.networkOwner != nil || sidecars(of: service.spec).contains { !$0.spec.mode.isJob }
    }

    /// The owner's slot for each slot of a sidecar: the one that it runs in, else the one of its own number or node, else
    /// a free one. Only the tasks of a job may share one.
    func pairs(ofSidecar sidecar: ServiceID, with owner: ServiceID) -> [TaskSlot: TaskSlot] {
        let own = activeTasks(of: sidecar).sorted { $0.id < $1.id }
        let all = Dictionary(activeTasks(of: owner).map { ($0.slotKey, TaskSlot(of: $0)) }) { first, _ in first }
        var pairs: [TaskSlot: TaskSlot] = [:]
        for task in own where !task.status.state.isTerminal {
            guard let joined = task.ownerTask.flatMap({ tasks[$0] }), joined.serviceID == owner else { continue }
            pairs[TaskSlot(of: task)] = all[joined.slotKey]
        }
        var free = Set(all.values).subtracting(pairs.values)
        let open = Set(own.map(TaskSlot.init)).subtracting(pairs.keys).sorted()
        for slot in open { pairs[slot] = all[slot.key].flatMap { free.remove($0) } }
        var rest = free.sorted()[...]
        let common = own.first?.isOfJob == true ? all.values.min() : nil
        for slot in open where pairs[slot] == nil && slot.number > 0 { pairs[slot] = rest.popFirst() ?? common }
        return pairs
    }

    /// The task of an owner's slot that new sidecars join: the present one, or its successor if it leaves its node.
    func joinableTask(in slot: TaskSlot) -> ClusterTask? {
        var live = tasks(in: slot).filter {
            $0.isActive && !$0.isUnassigned && !$0.status.state.isTerminal && !isLeaving($0)
                && $0.spec.networkOwner == nil
        }
        live.sortOldestFirst()
        return live.first { !$0.awaitsPredecessor } ?? live.first
    }

    /// The slot whose namespace the task uses or waits for; its own unless it is a sidecar's.
    func networkSlot(of task: ClusterTask) -> TaskSlot {
        let own = TaskSlot(of: task)
        if let joined = task.ownerTask.flatMap({ tasks[$0] }) { return TaskSlot(of: joined) }
        return networkOwner(of: task).flatMap { pairs(ofSidecar: task.serviceID, with: $0.id)[own] } ?? own
    }

    /// The other tasks in the namespace of an assigned task.
    func companions(of task: ClusterTask) -> [ClusterTask] {
        guard let node = task.nodeID, services[task.serviceID].map(sharesNetwork) == true else { return [] }
        let owner = task.ownerTask ?? task.id
        return tasks(on: node).filter { $0.id != task.id && ($0.ownerTask ?? $0.id) == owner }
    }
}

extension ServiceSpec {
    /// Why the sidecar cannot use this service's network; nil if it can.
    public func refusal(ofSidecar sidecar: ServiceSpec) -> String? {
        let reason: String
        if stack != sidecar.stack {
            reason = "they are not of the same stack"
        } else if let other = task.networkOwner {
            reason = "that one uses the network of \(other): name the service that has the network"
        } else if mode.isJob {
            reason = "a job has a network only until it completes"
        } else if [.global, .globalJob].contains(sidecar.mode.kind), mode != .global {
            reason = "that one does not run on every node: give both the same mode"
        } else {
            return nil
        }
        return "\(sidecar.name) cannot use the network of \(name), because \(reason)"
    }
}
