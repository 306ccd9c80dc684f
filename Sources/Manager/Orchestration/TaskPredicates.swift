public import ClusterModel
import ClusterState
import Primitives

extension ClusterTask {
    /// Stands for its slot: wanted, even when it ended and the restart policy lets it rest.
    var isActive: Bool { desiredState <= .running }

    /// No agent has heard of it yet.
    var isUnassigned: Bool { status.state < .assigned }

    /// New clients of its published ports may come to it, now or once it runs.
    var holdsPorts: Bool { isActive && !status.state.isTerminal && !ports.isEmpty }

    /// It has a node, has not ended, and waits for no other task: stopping it may take something away.
    var isInPlace: Bool { isActive && !isUnassigned && !status.state.isTerminal && !awaitsPredecessor }

    /// Nothing of it runs, and nothing of it will.
    var isGone: Bool { status.state.isTerminal || (!isActive && isUnassigned) }

    /// It takes, or is about to take, a node's resources.
    var takesResources: Bool { !status.state.isTerminal }

    var hasFailed: Bool { status.state == .failed || status.state == .rejected }

    /// The same with another desired state.
    func desiring(_ state: TaskState) -> ClusterTask {
        var copy = self
        copy.desiredState = state
        return copy
    }

    /// Before this it is not to be started.
    ///
    /// The pause and the task's creation are of one clock: where that was ahead of this one's, the pause cannot be told from the
    /// difference.
    func earliestStart(at now: Timestamp) -> Timestamp { meta.createdAt <= now ? notBefore ?? .zero : .zero }

    var slotKey: SlotKey {
        if slot == 0, let nodeID { return .node(nodeID) }
        return .number(slot)
    }
}

extension ClusterTables {
    /// Whether another task of the slot may still run, which two at a time must not.
    ///
    /// Tasks on a node that is down are fenced by their agent or gone with it; waiting for them would wait for ever. Where the service has
    /// its nodes stop them, they have the time for that: ``endOfFencing(in:of:now:)``. Who is to have their volumes waits for the node.
    func hasPredecessor(in slot: [ClusterTask], of task: TaskID? = nil, now: Timestamp) -> Bool {
        #if MUTANT_PREDECESSOR_IGNORED
            return false
        #endif
        return slot.contains { $0.id != task && (isStopping($0) || !$0.isActive && !$0.isGone && hasVolumes($0)) }
            || endOfFencing(in: slot, of: task, now: now) != nil
    }

    /// Whether tasks of a removed service still use a volume that this one is to have: `stack rm` and `stack deploy`, one right after the other.
    /// Two databases would destroy it.
    func isVolumeInUse(for task: ClusterTask) -> Bool {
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

    /// Whether every manager knows tasks that are prepared while the ones before them run. A leader of an earlier version would never start
    /// them.
    var canPrepareSuccessors: Bool {
        var isKnown = true
        nodes.forEachUnordered { node in
            if node.manager != nil, node.runsVersion(before: EngineVersion(0, 3, 0)) { isKnown = false }
        }
        return isKnown
    }

    /// Whether a task was told to stop and may still run.
    func isStopping(_ task: ClusterTask) -> Bool {
        guard !task.isActive, !task.isGone, let node = task.nodeID.flatMap({ nodes[$0] }) else { return false }
        return node.status.state != .down
    }

    /// Whether a task goes on until another one of its slot serves: its node is drained, or it is rebalanced.
    func isLeaving(_ task: ClusterTask) -> Bool {
        isDrained(task) || (task.awaitsSuccessor && task.isActive && !task.status.state.isTerminal)
    }

    /// Whether a task is on a drained node that runs it still.
    func isDrained(_ task: ClusterTask) -> Bool {
        guard task.isActive, !task.status.state.isTerminal, let node = task.nodeID.flatMap({ nodes[$0] }) else {
            return false
        }
        return node.status.state == .ready && node.spec.availability == .drain
    }

    /// Whether clients of a task's published ports may meet it.
    func holdsPorts(_ task: ClusterTask) -> Bool {
        #if MUTANT_PORT_FREED_EARLY
            return task.holdsPorts
        #else
            return task.holdsPorts || (!task.ports.isEmpty && isStopping(task))
        #endif
    }

    /// The service's tasks that stand for their slots, in no particular order.
    func activeTasks(of service: ServiceID) -> [ClusterTask] {
        TaskState.allCases.filter { $0 <= .running }.flatMap { tasks(of: service, desiring: $0) }
    }

    /// All tasks that stand for their slots, in no particular order.
    var activeTasks: [ClusterTask] { TaskState.allCases.filter { $0 <= .running }.flatMap { tasks(desiring: $0) } }
}

extension Timestamp {
    /// A stored time of something that has happened. What lies ahead was written by a leader whose clock was ahead of this
    /// one's: it is long ago, since whoever counted from it would wait until the clock here has caught up.
    func past(at now: Timestamp) -> Timestamp { self > now ? .zero : self }
}

/// What a service has one task of: a number in a replicated service, a node in a global one.
enum SlotKey: Hashable, Comparable, Sendable {
    case number(UInt64)
    case node(NodeID)
}

/// A service's tasks by slot; within a slot oldest first.
struct SlotTable {
    private(set) var tasks: [SlotKey: [ClusterTask]] = [:]

    init(_ tasks: some Sequence<ClusterTask>) {
        for task in tasks { self.tasks[task.slotKey, default: []].append(task) }
        for key in self.tasks.keys {
            self.tasks[key]?.sort { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
        }
    }

    var keys: [SlotKey] { tasks.keys.sorted() }

    subscript(key: SlotKey) -> [ClusterTask] { tasks[key] ?? [] }
}

extension Node {
    /// Whether all is the same that decides on tasks. Its messages, keys and part in Raft do not, nor do its plain containers.
    func takesTasks(like other: Node) -> Bool {
        func relevant(_ description: NodeDescription?) -> NodeDescription? {
            guard var description else { return nil }
            (description.overlayKey, description.overlayEndpoint, description.certificate) = ([], "", nil)
            (description.agentPort, description.volumes) = (nil, nil)
            return description
        }
        // Constraints may ask for the address.
        return spec == other.spec && status.state == other.status.state && status.since == other.status.since
            && status.address == other.status.address && relevant(description) == relevant(other.description)
    }

    /// New tasks may be put here.
    var isAvailable: Bool { status.state == .ready && spec.availability == .active }

    /// Tasks may be here, and stay.
    func satisfies(_ placement: Placement) -> Bool {
        placement.constraints.allSatisfy { $0.isSatisfied(by: self) } && runsImage(of: placement)
    }

    func runsImage(of placement: Placement) -> Bool {
        guard let description, !placement.platforms.isEmpty else { return true }
        return placement.platforms.contains { $0.runs(on: description) }
    }
}

extension ServiceSpec {
    /// What its tasks are to publish: nothing in the network host, where ports in host mode are discarded, as by Docker.
    var taskPorts: [PortConfig] { task.hasInterfaces ? ports : [] }
}

extension Service {
    /// The chosen ones, as its tasks publish them.
    var taskPorts: [PortConfig] { spec.task.hasInterfaces ? ports : [] }

    /// Whether the task was made for another spec than today's.
    ///
    /// The version tells most; when it differs the content decides, so that a rollback keeps the tasks that were
    /// never replaced, and new constraints keep those tasks whose node satisfies them.
    public func isOutdated(_ task: ClusterTask, on node: Node?) -> Bool {
        if task.serviceVersion == taskVersion { return false }
        if task.endpointMode != spec.endpointMode { return true }
        // A new task gets its ports with its addresses.
        if task.status.state > .new, !PortConfig.isChoice(task.ports, for: spec.taskPorts) { return true }
        var wanted = spec.task
        var relaxed = task.spec
        relaxed.placement = wanted.placement
        if !relaxed.makesSameTask(as: wanted) {
            // Only now: it reads all texts, which costs more than the rest where thousands of tasks stay. And versions before left labels
            // to the program, whose tasks are not replaced for that alone.
            let labelled = spec.taskWithLabels
            let hasLabels = labelled.place != spec.sharedTask.place
            guard hasLabels, relaxed.makesSameTask(as: labelled.value) else { return true }
            wanted = labelled.value
        }
        guard !task.isUnassigned, let node else { return !task.spec.makesSameTask(as: wanted) }
        // One that has done its work is not done again elsewhere.
        if task.status.state.isTerminal, task.spec.makesSameTask(as: wanted) { return false }
        return !node.satisfies(wanted.placement)
    }
}
