import ClusterModel
import ClusterState
import NodeExchange

/// A node's ``OwnAssignments`` as last sent. Tasks are kept as digests, since copies would double the leader's memory.
struct SentAssignments: Sendable {
    private var tasks: [TaskID: UInt64] = [:]
    /// All items except for tasks.
    private var others = OwnAssignments()

    var networks: Set<NetworkID> { others.networks }
    var taskCount: Int { tasks.count }

    /// - Parameter key: of an item other than a task.
    func has(_ key: AssignmentKey) -> Bool { others.items[key] != nil }

    /// Adds a task with its dependencies, and returns the items that are new or changed for the node.
    mutating func add(
        _ task: ClusterTask, isHeld: Bool, _ tables: ClusterTables, _ meter: inout ItemMeter
    ) -> [MeasuredItem] {
        var news = others.addDependencies(of: task, tables).map { meter.measured($0) }
        let item = meter.measured(.task(tables.assigned(task, isHeld: isHeld)))
        if tasks.updateValue(item.digest, forKey: task.id) != item.digest { news.append(item) }
        return news
    }

    /// Returns the network if the node is in it and has another version.
    mutating func renew(_ network: Network, _ meter: inout ItemMeter) -> [MeasuredItem] {
        guard networks.contains(network.id), network.allocation != nil else { return [] }
        return others.add(.network(network.asAssigned)).map { meter.measured($0) }
    }

    /// Returns the differences.
    mutating func replace(
        by own: OwnAssignments, _ meter: inout ItemMeter
    ) -> (updates: [MeasuredItem], removals: [AssignmentKey]) {
        let before = self
        self = SentAssignments()
        others.networks = own.networks
        var updates: [MeasuredItem] = []
        for (key, item) in own.items {
            if case .task(let id) = key {
                let measured = meter.measured(item)
                tasks[id] = measured.digest
                if before.tasks[id] != measured.digest { updates.append(measured) }
            } else {
                others.items[key] = item
                if before.others.items[key] != item { updates.append(meter.measured(item)) }
            }
        }
        let lostTasks = before.tasks.keys.filter { tasks[$0] == nil }.map(AssignmentKey.task)
        return (updates, lostTasks + before.others.items.keys.filter { others.items[$0] == nil })
    }
}
