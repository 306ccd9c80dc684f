import ClusterModel
import ClusterState

/// A cache of each node's load, updated incrementally. Scanning all tasks for each pending one would dominate
/// scheduling time.
struct NodeLoads: Sendable {
    private struct Entry: Sendable {
        var load: NodeLoad
        /// The raft index of the state that the load was computed from.
        let index: UInt64
    }

    /// Missing nodes are computed on demand.
    private var entries: [NodeID: Entry] = [:]

    /// Applies the changes since the last call; nil clears the cache.
    mutating func follow(_ changes: [StateChange]?) {
        guard let changes else {
            entries = [:]
            return
        }
        for change in changes {
            switch (change.before, change.after) {
            case (.node(let node), _), (_, .node(let node)): entries[node.id] = nil
            case (.task(let before), .task(let after)): follow(before, after)
            case (.task(let task), nil), (nil, .task(let task)):
                if let node = task.countingNode { entries[node] = nil }
            default: break
            }
        }
    }

    private mutating func follow(_ before: ClusterTask, _ after: ClusterTask) {
        guard let node = after.countingNode else { return }
        if before.countingNode == nil, after.takesResources {
            // Newly assigned. An entry computed from a later state already includes the task.
            if let entry = entries[node], after.meta.version > entry.index { entries[node]?.load.add(after) }
        } else if !before.countsLike(after) {
            entries[node] = nil
        }
    }

    /// Every node, ordered by id.
    mutating func all(_ tables: ClusterTables) -> [NodeLoad] {
        tables.nodes.sorted.map { node in
            if let known = entries[node.id] { return known.load }
            let load = NodeLoad(node, tables)
            entries[node.id] = Entry(load: load, index: tables.index)
            return load
        }
    }
}

extension ClusterTask {
    /// The node whose load includes this task; nil until the task is assigned.
    fileprivate var countingNode: NodeID? { isUnassigned ? nil : nodeID }

    /// Whether both tasks contribute the same to their node's load.
    fileprivate func countsLike(_ other: ClusterTask) -> Bool {
        nodeID == other.nodeID && isUnassigned == other.isUnassigned && takesResources == other.takesResources
            && isActive == other.isActive && ports == other.ports && genericResources == other.genericResources
    }
}
