public import ClusterModel
public import Primitives

public enum TaskFactory {
    /// - Parameter spec: the service's ``ServiceSpec/taskWithLabels``, if the caller has it for many tasks.
    public static func task(
        of service: Service, slot: SlotKey, spec: Shared<TaskSpec>? = nil, desired: TaskState = .running,
        notBefore: Timestamp? = nil,
        now: Timestamp, random: inout SeededRandom
    ) -> ClusterTask {
        let id = TaskID(using: &random)
        let (number, node) = place(of: slot)
        // Usually shares the service's spec rather than copying it, which makes comparisons fast.
        let spec = spec ?? service.spec.taskWithLabels
        return ClusterTask(
            id: id, serviceID: service.id, slot: number, nodeID: node,
            name: name(of: service.spec.name, slot: slot, ofJob: service.spec.mode.isJob, id: id),
            serviceName: service.spec.name,
            serviceVersion: service.taskVersion, spec: spec.value, sharedSpec: spec,
            endpointMode: service.spec.endpointMode,
            desiredState: desired, status: status(of: service.spec.task, ports: service.spec.ports, now: now),
            notBefore: notBefore, isOfJob: service.spec.mode.isJob, isCanary: service.isTestingCanary,
            predecessorPorts: service.portsForSuccessor)
    }

    /// A task that needs no addresses or ports starts as pending and skips `AllocationLoop`.
    private static func status(of spec: TaskSpec, ports: [PortConfig], now: Timestamp) -> TaskStatus {
        let isAllocated =
            ports.isEmpty && spec.httpPorts.isEmpty && spec.networks.allSatisfy { PredefinedNetwork($0.network) != nil }
        return isAllocated
            ? TaskStatus(state: .pending, timestamp: now, message: "pending task scheduling")
            : TaskStatus(state: .new, timestamp: now, message: "created")
    }

    /// A replacement for a task. It gets the current spec, unless the task is outdated: then it keeps the old spec
    /// until the update reaches it.
    public static func successor(
        of task: ClusterTask, _ service: Service, on node: Node?, desired: TaskState = .running,
        notBefore: Timestamp? = nil, now: Timestamp, random: inout SeededRandom
    ) -> ClusterTask {
        service.isOutdated(task, on: node)
            ? again(
                task, of: service, slot: task.slotKey, desired: desired, notBefore: notBefore, now: now, random: &random
            )
            : self.task(
                of: service, slot: task.slotKey, desired: desired, notBefore: notBefore, now: now, random: &random)
    }

    /// A new task with the same spec, possibly in another slot.
    public static func again(
        _ task: ClusterTask, of service: Service, slot: SlotKey, desired: TaskState = .running,
        notBefore: Timestamp? = nil, now: Timestamp, random: inout SeededRandom
    ) -> ClusterTask {
        let id = TaskID(using: &random)
        let (number, node) = place(of: slot)
        return ClusterTask(
            id: id, serviceID: task.serviceID, slot: number, nodeID: node,
            name: name(of: task.serviceName, slot: slot, ofJob: task.isOfJob, id: id),
            serviceName: task.serviceName,
            serviceVersion: task.serviceVersion, spec: task.spec, sharedSpec: task.sharedSpec,
            endpointMode: task.endpointMode, ports: task.ports,
            desiredState: desired, status: status(of: task.spec, ports: task.ports, now: now),
            notBefore: notBefore, isOfJob: task.isOfJob, predecessorPorts: service.portsForSuccessor)
    }

    /// A task that is created as complete, since another task has already done the slot's work.
    public static func completed(_ task: ClusterTask, of service: Service, id: TaskID) -> ClusterTask {
        let spec = service.spec.taskWithLabels
        return ClusterTask(
            id: id, serviceID: service.id, slot: task.slot, nodeID: task.nodeID,
            name: name(of: service.spec.name, slot: task.slotKey, ofJob: false, id: id),
            serviceName: service.spec.name, serviceVersion: service.taskVersion, spec: spec.value, sharedSpec: spec,
            endpointMode: service.spec.endpointMode, ports: task.ports,
            status: TaskStatus(state: .complete, timestamp: task.status.timestamp, message: task.status.message))
    }

    private static func place(of slot: SlotKey) -> (number: UInt64, node: NodeID?) {
        switch slot {
        case .number(let number): (number, nil)
        case .node(let node): (0, node)
        }
    }

    private static func name(of service: String, slot: SlotKey, ofJob isOfJob: Bool, id: TaskID) -> String {
        switch slot {
        case .number(let number): "\(service).\(ClusterTask.shown(slot: number, ofJob: isOfJob)).\(id)"
        case .node(let node): "\(service).\(node).\(id)"
        }
    }
}
