import ClusterModel
import ClusterState
import Primitives

/// The nodes' recent states. A change may have been decided on a state that is several entries old.
struct NodeHistory {
    /// The assumed maximum number of entries between a transaction's creation and its application.
    static let inFlight: UInt64 = 50

    private var lastDown: [NodeID: UInt64] = [:]
    private var lastClosed: [NodeID: UInt64] = [:]

    mutating func note(before node: Node, at index: UInt64) {
        if node.status.state == .down { lastDown[node.id] = index }
        if !NodeHistory.isOpen(node) { lastClosed[node.id] = index }
    }

    private static func isOpen(_ node: Node) -> Bool {
        node.status.state == .ready && node.spec.availability == .active
    }

    static func isLongAgo(_ change: UInt64?, _ tables: ClusterTables) -> Bool {
        change.map { $0 + inFlight < tables.index } ?? true
    }

    /// Whether the node exists and has not been down recently, so that its tasks' states are known.
    func isSteady(_ id: NodeID?, _ tables: ClusterTables) -> Bool {
        guard let node = id.flatMap({ tables.nodes[$0] }), node.status.state != .down else { return false }
        return NodeHistory.isLongAgo(lastDown[node.id], tables)
    }

    /// Whether the node has been ready and active for the last `inFlight` entries.
    func isSteadilyOpen(_ id: NodeID?, _ tables: ClusterTables) -> Bool {
        guard let node = id.flatMap({ tables.nodes[$0] }), NodeHistory.isOpen(node) else { return false }
        return NodeHistory.isLongAgo(lastClosed[node.id], tables)
    }

    /// Whether any node has been ready and active for the last `inFlight` entries.
    func hasRoom(_ tables: ClusterTables) -> Bool {
        tables.nodes.sorted.contains { NodeHistory.isOpen($0) && NodeHistory.isLongAgo(lastClosed[$0.id], tables) }
    }
}
