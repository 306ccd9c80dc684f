import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// A cache of each node's load, updated incrementally. Scanning all tasks for each pending one would dominate
/// scheduling time.
struct NodeLoads: Sendable {
    /// Nil until a placement needs it.
    private var table: LoadTable?
    /// Nodes that were added, changed or removed.
    private var changed: Set<NodeID> = []
    /// Nodes whose tasks must be counted again.
    private var stale: Set<NodeID> = []
    /// The greatest version among the changes. A load may be counted from a state that is ahead of the changes; it
    /// includes none of those that follow a later version.
    private var seen: UInt64 = 0

    /// Applies the changes since the last call; nil clears the cache.
    mutating func follow(_ changes: [StateChange]?) {
        guard let changes else {
            self = NodeLoads()
            return
        }
        if table == nil { return }
        for change in changes {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                seen = max(seen, after.meta.version)
                if before.countsLike(after) { continue }
                follow(before) { $0.remove(before) }
                add(after)
            case (nil, .task(let task)):
                seen = max(seen, task.meta.version)
                add(task)
            case (.task(let task), nil): follow(task) { $0.remove(task) }
            case (.node(let node), _), (_, .node(let node)): changed.insert(node.id)
            default: break
            }
        }
    }

    private mutating func add(_ task: ClusterTask) {
        follow(task) { load in
            load.add(task)
            return task.genericResources.isEmpty
        }
    }

    /// - Parameter change: returns false if the load must be counted again.
    private mutating func follow(_ task: ClusterTask, _ change: (inout NodeLoad) -> Bool) {
        guard let node = task.countingNode, let index = table?.position(of: node), !stale.contains(node) else { return }
        var isFollowed = false
        table?.change(at: index, for: task.serviceID) { [seen] in isFollowed = seen > $0.countedAt && change(&$0) }
        if !isFollowed { stale.insert(node) }
    }

    mutating func all(_ tables: ClusterTables) -> LoadTable {
        var loads = table.take() ?? LoadTable(tables)
        let hasOtherNodes =
            loads.count != tables.nodes.count
            || changed.contains { (tables.nodes[$0] == nil) != (loads.position(of: $0) == nil) }
        if hasOtherNodes {
            loads = LoadTable(
                tables.nodes.sorted.map { node in
                    loads.position(of: node.id).map { loads[$0] } ?? NodeLoad(node, tables)
                })
        }
        for id in changed.union(stale) {
            guard let node = tables.nodes[id], let index = loads.position(of: id) else { continue }
            if stale.contains(id) || !loads.update(node, at: index) {
                loads.replace(at: index, by: NodeLoad(node, tables))
            }
        }
        (changed, stale) = ([], [])
        loads.rank()
        table = loads
        return loads
    }

    /// Describes a difference from the loads of this state, whose changes were all followed; nil if there is none.
    func contradiction(to tables: ClusterTables) -> String? {
        if table == nil { return nil }
        var copy = self
        return copy.all(tables).difference(from: LoadTable(tables.nodes.sorted.map { NodeLoad($0, tables) }))
    }
}

extension ClusterTask {
    /// The node whose load includes this task; nil until the task is assigned, and once it has ended without failure.
    var countingNode: NodeID? { isUnassigned || !takesResources && !hasFailed ? nil : nodeID }

    /// Whether both versions of a task contribute the same to their node's load.
    fileprivate func countsLike(_ other: ClusterTask) -> Bool {
        guard countingNode == other.countingNode else { return false }
        if countingNode == nil { return true }
        guard takesResources, other.takesResources else {
            return status.state == other.status.state && status.timestamp == other.status.timestamp
        }
        return isActive == other.isActive && ports == other.ports && genericResources == other.genericResources
    }
}
