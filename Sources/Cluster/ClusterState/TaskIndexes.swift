public import ClusterModel
internal import HashTreeCollections
public import Primitives

/// A position in which a service runs one task at a time: a number in a replicated service, a node in a global one. A
/// task and its replacements share a slot.
public struct TaskSlot: Hashable, Comparable, Sendable {
    public var service: ServiceID
    /// 0 in a global service.
    public var number: UInt64
    /// Set only in a global service.
    public var node: NodeID?

    /// A slot of a replicated service.
    public init(service: ServiceID, number: UInt64) {
        self.service = service
        self.number = number
    }

    public init(of task: ClusterTask) {
        service = task.serviceID
        number = task.slot
        node = task.slot == 0 ? task.nodeID : nil
    }

    public static func < (a: TaskSlot, b: TaskSlot) -> Bool {
        if a.service != b.service { return a.service < b.service }
        if a.number != b.number { return a.number < b.number }
        switch (a.node, b.node) {
        case (let a?, let b?): return a < b
        case (nil, .some): return true
        case (_, nil): return false
        }
    }
}

/// Secondary indexes of tasks. Every task change must update them.
///
/// Modify values through `[key, default:]`, never through `[key]?`: with assertions enabled, swift-collections 1.6.0
/// then reads a node that the last reader of an earlier copy may have freed.
struct TaskIndexes: Sendable {
    private struct WantedKey: Hashable {
        let service: ServiceID
        let desired: TaskState

        init(service: ServiceID, desired: TaskState) { (self.service, self.desired) = (service, desired) }
        init(of task: ClusterTask) { self.init(service: task.serviceID, desired: task.desiredState) }
    }

    private(set) var tallies = TaskTallies()
    private var byWish: TreeDictionary<WantedKey, SortedTaskIDs> = [:]
    private var byNode: TreeDictionary<NodeID, SortedTaskIDs> = [:]
    private var bySlot = SlotIndex()

    mutating func add(_ task: ClusterTask) {
        add(task.id, desired: WantedKey(of: task))
        add(task.id, on: task.nodeID)
        tallies.add(task)
        add(task.id, in: TaskSlot(of: task))
    }

    mutating func remove(_ task: ClusterTask) {
        remove(task.id, desired: WantedKey(of: task))
        remove(task.id, on: task.nodeID)
        tallies.remove(task)
        remove(task.id, in: TaskSlot(of: task))
    }

    /// Updates only the indexes whose key changed. Most changes affect none, and assigning a node affects one.
    mutating func replace(_ before: ClusterTask, by after: ClusterTask) {
        tallies.replace(before, by: after)
        let (former, wish) = (WantedKey(of: before), WantedKey(of: after))
        if former != wish {
            remove(before.id, desired: former)
            add(after.id, desired: wish)
        }
        if before.nodeID != after.nodeID {
            remove(before.id, on: before.nodeID)
            add(after.id, on: after.nodeID)
        }
        let (place, slot) = (TaskSlot(of: before), TaskSlot(of: after))
        if place != slot {
            remove(before.id, in: place)
            add(after.id, in: slot)
        }
    }

    private mutating func add(_ id: TaskID, desired wish: WantedKey) {
        byWish[wish, default: SortedTaskIDs()].insert(id)
    }

    private mutating func remove(_ id: TaskID, desired wish: WantedKey) {
        byWish[wish, default: SortedTaskIDs()].remove(id)
        if byWish[wish]?.isEmpty == true { byWish[wish] = nil }
    }

    private mutating func add(_ id: TaskID, on node: NodeID?) {
        if let node { byNode[node, default: SortedTaskIDs()].insert(id) }
    }

    private mutating func remove(_ id: TaskID, on node: NodeID?) {
        guard let node else { return }
        byNode[node, default: SortedTaskIDs()].remove(id)
        if byNode[node]?.isEmpty == true { byNode[node] = nil }
    }

    private mutating func add(_ id: TaskID, in slot: TaskSlot) { bySlot.insert(id, in: slot) }

    private mutating func remove(_ id: TaskID, in slot: TaskSlot) { bySlot.remove(id, in: slot) }

    func contains(_ task: ClusterTask) -> Bool {
        byWish[WantedKey(of: task)]?.contains(task.id) == true
            && task.nodeID.map { byNode[$0]?.contains(task.id) == true } ?? true
            && ids(in: TaskSlot(of: task)).contains(task.id)
    }

    func ids(of service: ServiceID) -> [TaskID] {
        TaskState.allCases.flatMap { ids(of: service, desiring: $0) }
    }

    func ids(of service: ServiceID, desiring state: TaskState) -> [TaskID] {
        byWish[WantedKey(service: service, desired: state)]?.sorted ?? []
    }

    func count(of service: ServiceID, desiring state: TaskState) -> Int {
        byWish[WantedKey(service: service, desired: state)]?.count ?? 0
    }

    /// Scans all services, but not all tasks.
    func ids(desiring state: TaskState) -> [TaskID] {
        byWish.lazy.filter { $0.key.desired == state }.flatMap(\.value.sorted)
    }

    func ids(on node: NodeID) -> [TaskID] { byNode[node]?.sorted ?? [] }
    func ids(in slot: TaskSlot) -> [TaskID] { bySlot[slot].ids }
    func count(in slot: TaskSlot) -> Int { bySlot[slot].count }

    var services: Set<ServiceID> { Set(byWish.keys.lazy.map(\.service)) }
    var nodes: Set<NodeID> { Set(byNode.keys) }
    var slots: Set<TaskSlot> { bySlot.slots }
}

extension TaskIndexes {
    /// Called after every transaction. Checks only if invariants are checked, and only occasionally if there are many
    /// tasks.
    ///
    /// - Parameter index: the transaction's raft index.
    func assertSound(for tasks: Table<TaskTag, ClusterTask>, at index: UInt64) {
        invariant(
            !index.isMultiple(of: UInt64(tasks.count / StateLimits.inspectedTasks + 1))
                || contradiction(to: tasks) == nil,
            "the indexes of tasks contradict the tasks: \(contradiction(to: tasks) ?? "")")
    }

    /// Describes a mismatch between the indexes and the tasks; nil if they agree.
    func contradiction(to tasks: Table<TaskTag, ClusterTask>) -> String? {
        var (missing, withNode): (TaskID?, Int) = (nil, 0)
        var counted = TaskTallies()
        tasks.forEachUnordered { task in
            counted.add(task)
            if !contains(task) { missing = task.id }
            if task.nodeID != nil { withNode += 1 }
        }
        if let missing { return "task \(missing) is not found by its state, node or slot" }
        if counted != tallies { return "a service's tally differs from its tasks" }
        // All tasks are indexed, so a different count means extra entries.
        let counts = [
            ("state", byWish.reduce(0) { $0 + $1.value.count }, tasks.count),
            ("node", byNode.reduce(0) { $0 + $1.value.count }, withNode),
            ("slot", bySlot.taskCount, tasks.count),
        ]
        for (name, found, actual) in counts where found != actual { return "\(found) of \(actual) tasks by \(name)" }
        let hasEmpty =
            byWish.contains { $0.value.isEmpty } || byNode.contains { $0.value.isEmpty }
            || bySlot.hasEmptyPage
        return hasEmpty ? "a service, node or slot without tasks is listed" : nil
    }
}

/// The index entries of restored tasks that are yet to be added. A snapshot is ordered by id, so each task belongs to
/// another service than the one before. Added service by service, the entries find their pages in the processor's cache.
public struct PendingIndexEntries: Sendable {
    fileprivate struct Group: Hashable {
        let service: ServiceID
        let desired: TaskState
    }

    fileprivate var groups: [Group: [(id: TaskID, slot: UInt64)]] = [:]

    public init() {}
}

extension TaskIndexes {
    /// Like ``add(_:)``, but the task is found by its desired state and its slot only after ``complete(with:)``.
    mutating func add(_ task: ClusterTask, deferring pending: inout PendingIndexEntries) {
        // The slot of a global service's task is more than a number.
        guard task.slot != 0 else { return add(task) }
        add(task.id, on: task.nodeID)
        tallies.add(task)
        pending.groups[.init(service: task.serviceID, desired: task.desiredState), default: []]
            .append((task.id, task.slot))
    }

    /// Leaves `pending` empty. The indexes are sets, so the order of the groups does not matter.
    mutating func complete(with pending: inout PendingIndexEntries) {
        for group in Array(pending.groups.keys) {
            let wish = WantedKey(service: group.service, desired: group.desired)
            for (id, slot) in pending.groups.removeValue(forKey: group) ?? [] {
                add(id, desired: wish)
                add(id, in: TaskSlot(service: group.service, number: slot))
            }
        }
    }
}
