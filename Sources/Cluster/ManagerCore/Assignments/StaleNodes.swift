import ClusterModel
import DequeModule

/// Nodes whose own assignments have to be computed anew, oldest first. One flush takes only some of them: a million
/// tasks take seconds, during which the leader would answer no heartbeat.
struct StaleNodes: Sendable {
    private var order: Deque<NodeID> = []
    private var members: Set<NodeID> = []

    var isEmpty: Bool { order.isEmpty }

    func contains(_ node: NodeID) -> Bool { members.contains(node) }

    mutating func add(_ nodes: some Sequence<NodeID>) {
        for node in nodes.sorted() where members.insert(node).inserted { order.append(node) }
    }

    /// Removes and returns the first nodes, until they have `limit` tasks.
    mutating func take(upTo limit: Int, taskCount: (NodeID) -> Int) -> Set<NodeID> {
        var (taken, tasks): (Set<NodeID>, Int) = ([], 0)
        while tasks < limit, let node = order.popFirst() {
            members.remove(node)
            taken.insert(node)
            tasks += taskCount(node)
        }
        return taken
    }
}
