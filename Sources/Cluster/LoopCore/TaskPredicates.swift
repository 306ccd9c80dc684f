public import ClusterModel
public import ClusterState
public import Primitives

extension ClusterTask {
    /// Whether the task occupies its slot: it is meant to run, even if it has ended and the restart policy does not
    /// replace it.
    @inlinable public var isActive: Bool { desiredState <= .running }

    /// Whether the task has not been sent to an agent yet.
    @inlinable public var isUnassigned: Bool { status.state < .assigned }

    /// Whether new clients of its published ports may reach the task, now or once it runs.
    @inlinable public var holdsPorts: Bool { isActive && !status.state.isTerminal && !ports.isEmpty }

    /// Whether the task is active, assigned, not ended and not waiting for a predecessor, so that stopping it may
    /// reduce capacity.
    @inlinable public var isInPlace: Bool {
        isActive && !isUnassigned && !status.state.isTerminal && !awaitsPredecessor
    }

    /// Whether the task is not running and never will.
    @inlinable public var isGone: Bool { status.state.isTerminal || (!isActive && isUnassigned) }

    /// Whether the task uses, or is about to use, a node's resources.
    @inlinable public var takesResources: Bool { !status.state.isTerminal }

    @inlinable public var hasFailed: Bool { status.state == .failed || status.state == .rejected }

    /// Whether it is another task of the slot that can stand in for `task`. A canary cannot replace an old task.
    public func mayTakeOver(from task: ClusterTask) -> Bool { id != task.id && (task.isCanary || !isCanary) }

    /// A copy with another desired state.
    public func desiring(_ state: TaskState) -> ClusterTask {
        var copy = self
        copy.desiredState = state
        return copy
    }

    /// The earliest time at which the task may start.
    ///
    /// `notBefore` and the creation time come from the same clock. If that clock was ahead of this one, the delay
    /// cannot be distinguished from the skew and is ignored.
    public func earliestStart(at now: Timestamp) -> Timestamp { meta.createdAt <= now ? notBefore ?? .zero : .zero }

    @inlinable public var slotKey: SlotKey {
        if slot == 0, let nodeID { return .node(nodeID) }
        return .number(slot)
    }

    /// The task, told to stop. A task that still awaits its predecessor is removed instead, so that it is never used as
    /// a fallback.
    public var dropped: ClusterTask { desiring(awaitsPredecessor ? .remove : .shutdown) }

    /// Gives up waiting for the report of the task's end.
    public mutating func orphan(_ why: String, at now: Timestamp) {
        status.state = .orphaned
        status.timestamp = now
        status.message = "orphaned: \(why)"
        status.isServing = false
    }
}

extension ClusterTables {
    /// Whether tasks of a removed service still use one of this task's volumes, as after `stack rm` immediately
    /// followed by `stack deploy`. Two databases on one volume would corrupt it.
    public func isVolumeInUse(for task: ClusterTask) -> Bool {
        let names = Set(task.spec.container.mounts.compactMap(\.folderName))
        if names.isEmpty { return false }
        return servicesWithTasks.contains { service in
            services[service] == nil
                && tasks(of: service).contains { other in
                    !other.isUnassigned && !other.status.state.isTerminal
                        && other.nodeID.flatMap { nodes[$0] }?.status.state == .ready
                        && other.spec.container.mounts.contains { $0.folderName.map(names.contains) ?? false }
                }
        }
    }

    /// Whether a task was told to stop and may still run.
    public func isStopping(_ task: ClusterTask) -> Bool {
        guard !task.isActive, !task.isGone, let node = task.nodeID.flatMap({ nodes[$0] }) else { return false }
        return node.status.state != .down
    }

    /// Whether the task is still running on a drained node.
    public func isDrained(_ task: ClusterTask) -> Bool {
        guard task.isActive, !task.status.state.isTerminal, let node = task.nodeID.flatMap({ nodes[$0] }) else {
            return false
        }
        return node.status.state == .ready && node.spec.availability == .drain
    }

    /// Whether clients of the task's published ports may reach it.
    public func holdsPorts(_ task: ClusterTask) -> Bool {
        if isMutant("PORT_FREED_EARLY") { return task.holdsPorts }
        return task.holdsPorts || (!task.ports.isEmpty && isStopping(task))
    }

    /// The service's active tasks, in no particular order.
    public func activeTasks(of service: ServiceID) -> [ClusterTask] {
        TaskState.allCases.filter { $0 <= .running }.flatMap { tasks(of: service, desiring: $0) }
    }

    public func taskCount(of service: ServiceID) -> Int {
        TaskState.allCases.reduce(0) { $0 + taskCount(of: service, desiring: $1) }
    }

    public func activeTaskCount(of service: ServiceID) -> Int {
        TaskState.allCases.reduce(0) { $1 <= .running ? $0 + taskCount(of: service, desiring: $1) : $0 }
    }

    /// All active tasks, in no particular order.
    public var activeTasks: [ClusterTask] {
        TaskState.allCases.filter { $0 <= .running }.flatMap { tasks(desiring: $0) }
    }
}

extension Timestamp {
    /// Interprets a stored time of a past event. A time in the future was written by a leader whose clock was ahead; it
    /// is treated as long ago, or timers based on it would wait for this clock to catch up.
    public func past(at now: Timestamp) -> Timestamp { self > now ? .zero : self }
}

/// Identifies a slot within a service: a number in a replicated service, a node in a global one.
public enum SlotKey: Hashable, Comparable, Sendable {
    case number(UInt64)
    case node(NodeID)
}

/// A service's tasks by slot; within a slot oldest first.
public struct SlotTable: Equatable, Sendable {
    /// Sorted.
    public private(set) var keys: [SlotKey] = []
    public private(set) var tasks: [SlotKey: [ClusterTask]] = [:]

    public init(_ tasks: [ClusterTask]) {
        for task in tasks { self.tasks[task.slotKey, default: []].append(task) }
        for index in self.tasks.indices where self.tasks.values[index].count > 1 {
            self.tasks.values[index].sortOldestFirst()
        }
        keys = self.tasks.keys.sorted()
    }

    /// Reads these slots of the service again.
    public mutating func refresh(_ slots: Set<TaskSlot>, _ tables: ClusterTables) {
        var hasOtherKeys = false
        for slot in slots {
            var found = tables.tasks(in: slot)
            found.sortOldestFirst()
            if (tasks[slot.key] == nil) != found.isEmpty { hasOtherKeys = true }
            tasks[slot.key] = found.isEmpty ? nil : found
        }
        if hasOtherKeys { keys = tasks.keys.sorted() }
    }

    public subscript(key: SlotKey) -> [ClusterTask] { tasks[key] ?? [] }
}

extension TaskSlot {
    public var key: SlotKey { node.map(SlotKey.node) ?? .number(number) }
}

extension ClusterTask {
    /// Sorts older tasks first. The Raft index of the creation decides, because the leaders' clocks differ and jump.
    @inlinable public var creationOrder: (UInt64, Timestamp, TaskID) { (meta.specVersion, meta.createdAt, id) }
}

extension [ClusterTask] {
    public mutating func sortOldestFirst() { sort { $0.creationOrder < $1.creationOrder } }
}

extension Node {
    /// Whether the nodes are equal in everything that affects tasks. Ignores messages, keys, Raft membership and plain
    /// containers.
    public func takesTasks(like other: Node) -> Bool {
        func relevant(_ description: NodeDescription?) -> NodeDescription? {
            guard var description else { return nil }
            (description.overlayKey, description.overlayEndpoint, description.certificate) = ([], "", nil)
            (description.agentPort, description.volumes) = (nil, nil)
            description.oldCopies = []
            description.deviceFaults = []
            (description.frontDoor.failingRoutes, description.frontDoor.refusingRoutes) = ([], [])
            return description
        }
        // Constraints may refer to the address.
        return spec == other.spec && status.state == other.status.state && status.since == other.status.since
            && status.address == other.status.address && relevant(description) == relevant(other.description)
            && isHandingOver == other.isHandingOver
    }

    /// Whether the node accepts new tasks.
    public var isAvailable: Bool { status.state == .ready && spec.availability == .active }

    /// Whether the node meets the constraints and platforms, so that such tasks may run and stay here.
    public func satisfies(_ placement: Placement) -> Bool {
        placement.unmetConstraint(on: self) == nil && runsImage(of: placement)
    }

    /// Whether a new task of the spec could start here. A running one keeps its devices if their file disappears.
    package func canStart(_ spec: TaskSpec) -> Bool {
        satisfies(spec.placement) && missingDevice(of: spec.container.neededDevices) == nil
    }

    public func runsImage(of placement: Placement) -> Bool {
        guard let description, !placement.platforms.isEmpty else { return true }
        return placement.platforms.contains { $0.runs(on: description) }
    }

    /// Whether the node keeps the tasks whose placement it satisfies.
    public var isInService: Bool { status.state != .down && spec.availability != .drain }

    /// Whether the node has announced its shutdown, and serves until its tasks are replaced. It takes no new ones.
    public var isHandingOver: Bool { status.state == .ready && status.statedCause?.name == NodeCause.shutDown.rawValue }
}

extension ServiceSpec {
    /// The ports that the tasks publish: none in the network host, where host-mode ports are discarded, as in Docker.
    public var taskPorts: [PortConfig] { task.hasInterfaces ? ports : [] }
}

extension Service {
    /// The allocated ports that the tasks publish.
    public var taskPorts: [PortConfig] { spec.task.hasInterfaces ? ports : [] }

    /// Whether the task was created for a spec other than the current one.
    ///
    /// An equal version settles it. Otherwise the content decides, so that a rollback keeps the tasks that were never
    /// replaced, and new constraints keep the tasks whose node satisfies them.
    public func isOutdated(_ task: ClusterTask, on node: Node?) -> Bool {
        isOutdated(task, on: node, wanted: wantedSpec(for: task))
    }

    /// The spec that the task must have, if it differs from it at most in its placement; else nil.
    fileprivate func wantedSpec(for task: ClusterTask) -> Shared<TaskSpec>? {
        var relaxed = task.spec.withAliases(of: spec.task)
        relaxed.placement = spec.task.placement
        if relaxed.makesSameTask(as: spec.task) { return spec.sharedTask }
        // Expand labels only now: it scans all strings, which dominates the cost when thousands of tasks are kept.
        // Also, older versions did not expand labels, and their tasks must not be replaced for that alone.
        let labelled = spec.taskWithLabels
        return labelled.place != spec.sharedTask.place && relaxed.makesSameTask(as: labelled.value) ? labelled : nil
    }

    fileprivate func isOutdated(
        _ task: ClusterTask, on node: @autoclosure () -> Node?, wanted: @autoclosure () -> Shared<TaskSpec>?
    ) -> Bool {
        if task.serviceVersion == taskVersion { return false }
        if task.endpointMode != spec.endpointMode { return true }
        // A task in the state `new` has no ports to compare yet: it gets them with its addresses.
        if task.status.state > .new, !PortConfig.isChoice(task.ports, for: spec.taskPorts) { return true }
        guard let wanted = wanted()?.value else { return true }
        guard !task.isUnassigned, let node = node() else { return !task.spec.makesSameTask(as: wanted) }
        // A task that has finished is not run again elsewhere.
        if task.status.state.isTerminal, task.spec.makesSameTask(as: wanted) { return false }
        return !node.satisfies(wanted.placement)
    }
}

/// ``Service/isOutdated(_:on:)`` for many tasks of one service. They share a few specs, and each is compared once.
public struct OutdatedTest {
    /// The specs are kept, since their addresses are the keys.
    private var known: [ObjectIdentifier: (spec: Shared<TaskSpec>, wanted: Shared<TaskSpec>?)] = [:]

    public init() {}

    /// - Parameter service: the same in all calls.
    public mutating func isOutdated(_ task: ClusterTask, of service: Service, _ tables: ClusterTables) -> Bool {
        func wanted() -> Shared<TaskSpec>? {
            if let entry = known[task.sharedSpec.place] { return entry.wanted }
            let found = service.wantedSpec(for: task)
            known[task.sharedSpec.place] = (task.sharedSpec, found)
            return found
        }
        return service.isOutdated(task, on: task.nodeID.flatMap { tables.nodes[$0] }, wanted: wanted())
    }
}

extension Placement {
    /// The first constraint that the node does not meet, including the one that keeps confined tasks off managers.
    public func unmetConstraint(on node: Node) -> Constraint? {
        if avoidsManagers, node.spec.role == .manager { return Constraint(key: .role, .notEqual("manager")) }
        return constraints.first { !$0.isSatisfied(by: node) }
    }
}
