public import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The tasks of one version of a service.
public struct ServiceVersion: Hashable, Comparable, Sendable {
    let service: ServiceID
    let version: UInt64

    public init(of task: ClusterTask) { (service, version) = (task.serviceID, task.serviceVersion) }

    public static func < (a: Self, b: Self) -> Bool { (a.service, a.version) < (b.service, b.version) }
}

/// The scheduler's accounting of a node and its tasks.
public struct NodeLoad: Sendable {
    private struct Failure: Hashable, Sendable {
        let version: ServiceVersion
        let at: Timestamp
        let weight: Int

        init(of task: ClusterTask) {
            (version, at) = (ServiceVersion(of: task), task.status.timestamp)
            // One rejection is enough to prefer other nodes: this node would reject the task again, and backoff makes
            // attempts rare. A node that only lacked the task's data may take the next standby copy.
            let isUnfit = task.status.state == .rejected && task.status.cause != .volumeMissing
            weight = isUnfit ? OrchestrationLimits.failuresPerNode : 1
        }
    }

    /// Boxed, since each round copies the loads.
    private var sharedNode: Shared<Node>
    var node: Node { sharedNode.value }
    let id: NodeID
    private(set) var hasConditions: Bool
    /// The raft index of the state that the tasks were counted in.
    let countedAt: UInt64
    /// The node's processors and memory; nil before it has described itself.
    private var total: (nanoCPUs: Int64, memoryBytes: Int64)?
    /// Reserved by tasks that have not ended.
    private(set) var reserved = Resources()
    /// The number of active tasks of all services.
    private(set) var taskCount = 0
    /// The number of active tasks by service.
    private(set) var tasks: [ServiceID: Int] = [:]
    /// Active tasks that are about to stop, by service. They are not included in `taskCount` and `tasks`.
    private var leaving: [ServiceID: Int] = [:]
    /// Failures of tasks that are still in the store.
    private var failures: [Failure] = []
    private var hostPorts: [OccupiedPort] = []
    private var generic: GenericPool
    /// The estimated usage of the active tasks, including those without reservations.
    private var estimate = Resources()

    init(_ node: Node, countedAt: UInt64 = 0) {
        (sharedNode, id, self.countedAt) = (Shared(node), node.id, countedAt)
        hasConditions = !node.conditions.isEmpty
        total = node.description.map { ($0.resources.nanoCPUs, $0.resources.memoryBytes) }
        generic = GenericPool(node.description?.resources.generic ?? [])
    }

    /// Counts the node's tasks from the state.
    init(_ node: Node, _ tables: ClusterTables) {
        self.init(node, countedAt: tables.index)
        for task in tables.tasks(on: node.id) where !task.isUnassigned { add(task) }
    }

    /// Takes the node's new state. Returns false if its resources have changed, so that the tasks must be counted again.
    mutating func update(_ node: Node) -> Bool {
        guard node.description?.resources == self.node.description?.resources else { return false }
        sharedNode = Shared(node)
        hasConditions = !node.conditions.isEmpty
        return true
    }

    /// Whether the loads are equal in all that is counted from the state.
    func counts(like other: NodeLoad) -> Bool {
        func counted<Item: Hashable>(_ items: [Item]) -> [Item: Int] { items.reduce(into: [:]) { $0.add(1, for: $1) } }
        return node == other.node && reserved == other.reserved && estimate == other.estimate
            && taskCount == other.taskCount && tasks == other.tasks && generic == other.generic
            && counted(failures) == counted(other.failures) && counted(hostPorts) == counted(other.hostPorts)
    }

    /// The service's active tasks, excluding those about to stop.
    func tasks(of service: ServiceID) -> Int { tasks[service] ?? 0 }

    /// The service's active tasks, including those about to stop.
    func replicas(of service: ServiceID) -> Int { tasks(of: service) + (leaving[service] ?? 0) }

    /// How often a service version has failed here recently.
    func failures(of version: ServiceVersion, now: Timestamp) -> Int {
        if failures.isEmpty { return 0 }
        let horizon = now - OrchestrationLimits.failureWindow
        return failures.reduce(0) { sum, failure in
            failure.version == version && failure.at.past(at: now) >= horizon ? sum + failure.weight : sum
        }
    }

    /// Excludes a task that is about to stop from spreading. Its resources stay reserved.
    mutating func release(_ task: ClusterTask) {
        taskCount -= 1
        tasks.add(-1, for: task.serviceID)
        leaving[task.serviceID, default: 0] += 1
        estimate.remove(task.spec)
    }

    /// The load without the given predecessors, as seen by the task that waits for them.
    func without(_ former: [ClusterTask]) -> NodeLoad {
        var load = self
        for task in former {
            if task.isActive { load.leaving[task.serviceID, default: 0] -= 1 }
            load.reserved.nanoCPUs -= task.spec.reservations.nanoCPUs
            load.reserved.memoryBytes -= task.spec.reservations.memoryBytes
            load.generic.giveBack(task.genericResources)
            for port in OccupiedPort.all(of: task.ports) {
                if let index = load.hostPorts.firstIndex(of: port) { load.hostPorts.remove(at: index) }
            }
        }
        return load
    }

    /// Counts shared resources only once for a task and its waiting successor on this node, which never run at the same
    /// time.
    mutating func share(_ former: ClusterTask, with task: ClusterTask) {
        if former.isActive { leaving[former.serviceID, default: 0] -= 1 }
        let (one, other) = (former.spec.reservations, task.spec.reservations)
        reserved.nanoCPUs -= min(one.nanoCPUs, other.nanoCPUs)
        reserved.memoryBytes -= min(one.memoryBytes, other.memoryBytes)
        generic.giveBackCounts(former.genericResources, and: task.genericResources)
    }

    /// Counts a task that is on this node or about to be assigned to it.
    mutating func add(_ task: ClusterTask) {
        guard task.takesResources else {
            if task.hasFailed { failures.append(Failure(of: task)) }
            return
        }
        // Saturating, since a service may reserve the maximum integer.
        reserved.nanoCPUs = reserved.nanoCPUs.saturatingAdd(task.spec.reservations.nanoCPUs)
        reserved.memoryBytes = reserved.memoryBytes.saturatingAdd(task.spec.reservations.memoryBytes)
        generic.take(task.genericResources)
        if task.isActive {
            taskCount += 1
            tasks.add(1, for: task.serviceID)
            estimate.add(task.spec)
        }
        hostPorts += OccupiedPort.all(of: task.ports)
    }

    /// Undoes ``add(_:)``. Returns false if that is not possible: a sum has saturated, or the task has generic resources.
    mutating func remove(_ task: ClusterTask) -> Bool {
        guard task.takesResources else {
            if task.hasFailed, let index = failures.firstIndex(of: Failure(of: task)) { failures.remove(at: index) }
            return true
        }
        guard task.genericResources.isEmpty, !reserved.isSaturated, !estimate.isSaturated else { return false }
        reserved.nanoCPUs = reserved.nanoCPUs.saturatingSubtract(task.spec.reservations.nanoCPUs)
        reserved.memoryBytes = reserved.memoryBytes.saturatingSubtract(task.spec.reservations.memoryBytes)
        if task.isActive {
            taskCount -= 1
            tasks.add(-1, for: task.serviceID)
            estimate.remove(task.spec)
        }
        for port in OccupiedPort.all(of: task.ports) {
            if let index = hostPorts.firstIndex(of: port) { hostPorts.remove(at: index) }
        }
        return true
    }

    /// The higher of CPU and memory usage, in whole percent, so that smaller differences compare as equal.
    var occupancy: Int64 {
        guard let total else { return 100 }
        return max(
            estimate.nanoCPUs / max(1, total.nanoCPUs / 100), estimate.memoryBytes / max(1, total.memoryBytes / 100))
    }

    /// The first resource that is insufficient; nil if everything fits.
    func shortage(of wanted: Resources) -> PlacementObstacle? {
        let total = total ?? (nanoCPUs: 0, memoryBytes: 0)
        let processors = total.nanoCPUs.saturatingSubtract(reserved.nanoCPUs)
        if wanted.nanoCPUs > 0, wanted.nanoCPUs > processors {
            return .processors(reserved: wanted.nanoCPUs, free: max(0, processors))
        }
        let memory = total.memoryBytes.saturatingSubtract(reserved.memoryBytes)
        if wanted.memoryBytes > 0, wanted.memoryBytes > memory {
            return .memory(reserved: wanted.memoryBytes, free: max(0, memory))
        }
        for resource in wanted.generic where resource.count > generic.count(of: resource.kind) {
            let free = max(0, generic.count(of: resource.kind))
            return .genericResource(kind: resource.kind, reserved: resource.count, free: free)
        }
        return nil
    }

    /// The generic resources to assign to a task with these reservations.
    func share(for wanted: [GenericResource]) -> [GenericResource] { generic.choice(for: wanted) }

    func isFree(_ port: OccupiedPort) -> Bool { hostPorts.allSatisfy { !$0.collides(with: port) } }
}

extension Resources {
    fileprivate var isSaturated: Bool { nanoCPUs == .max || memoryBytes == .max }

    fileprivate mutating func add(_ spec: TaskSpec) {
        let estimate = Resources(estimateOf: spec)
        nanoCPUs = nanoCPUs.saturatingAdd(estimate.nanoCPUs)
        memoryBytes = memoryBytes.saturatingAdd(estimate.memoryBytes)
    }

    fileprivate mutating func remove(_ spec: TaskSpec) {
        let estimate = Resources(estimateOf: spec)
        nanoCPUs = nanoCPUs.saturatingSubtract(estimate.nanoCPUs)
        memoryBytes = memoryBytes.saturatingSubtract(estimate.memoryBytes)
    }

    /// A task without reservations counts as a small task. If it counted as zero, one node would always look empty and
    /// get all such tasks.
    private init(estimateOf spec: TaskSpec) {
        func amount(_ reserved: Int64, limit: Int64, usual: Int64) -> Int64 {
            reserved > 0 ? reserved : limit > 0 ? min(limit, usual) : usual
        }
        self.init(
            nanoCPUs: amount(
                spec.reservations.nanoCPUs, limit: spec.limits.nanoCPUs, usual: OrchestrationLimits.usualTaskNanoCPUs),
            memoryBytes: amount(
                spec.reservations.memoryBytes, limit: spec.limits.memoryBytes,
                usual: OrchestrationLimits.usualTaskMemoryBytes))
    }
}

/// A port of a node's own addresses that a task binds.
public struct OccupiedPort: Hashable, Sendable {
    var port: UInt16
    var `protocol`: PortProtocol
    var binding: HostBinding

    static func all(of ports: [PortConfig]) -> [OccupiedPort] {
        ports.compactMap { port in
            guard port.mode == .host, port.publishedPort != 0 else { return nil }
            return OccupiedPort(port: port.publishedPort, protocol: port.protocol, binding: port.binding ?? .everywhere)
        }
    }

    func collides(with other: OccupiedPort) -> Bool {
        port == other.port && `protocol` == other.protocol && binding.overlaps(other.binding)
    }
}
