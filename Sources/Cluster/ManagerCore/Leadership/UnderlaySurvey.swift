import ClusterModel
import ClusterState
import Primitives

/// Determines the MTU of new networks from the smallest underlay MTU of all nodes.
///
/// The values are not replicated: each node reports its own when its session begins. A network keeps its MTU, so a new
/// leader assigns none until all ready nodes have reported.
struct UnderlaySurvey {
    /// Each node's underlay MTU in bytes; nil if the node does not know it.
    private var told: [NodeID: UInt16?] = [:]
    private let own: UInt16
    private var least: UInt16
    private var endsAt: Instant?
    private var isOver = false
    /// The ready nodes without a report at the last scan, less those that have reported since.
    private var missing: Set<NodeID>?

    /// - Parameter own: the network MTU that this manager's underlay allows.
    init(own: UInt16) {
        self.own = own
        least = own
    }

    /// - Parameter underlay: in bytes; 0 if the node does not know it.
    mutating func onTold(_ underlay: UInt32, by node: NodeID, _ tables: ClusterTables) {
        let value = underlay == 0 ? nil : UInt16(exactly: underlay)
        let former = told.updateValue(value, forKey: node)
        missing?.remove(node)
        // All nodes may connect at once, so a report looks at the others only if a value has gone.
        guard told.count > tables.nodes.count || former != nil && former != .some(value) else {
            least = min(least, value.map(NetworkAllocation.mtu(underlay:)) ?? least)
            return
        }
        if told.count > tables.nodes.count { told = told.filter { tables.nodes[$0.key] != nil } }
        least = told.values.compactMap { $0 }.map(NetworkAllocation.mtu(underlay:)).reduce(own, min)
    }

    /// Nil while reports are still awaited. The first call, at the start of the term, starts the timeout.
    mutating func mtu(_ tables: ClusterTables, now: Instant) -> UInt16? {
        if isOver { return least }
        let end = endsAt ?? now + LeaderLimits.underlaySurvey
        endsAt = end
        if missing?.contains(where: { tables.nodes[$0]?.status.state == .ready }) != true {
            var found: Set<NodeID> = []
            tables.nodes.forEachUnordered { node in
                if node.status.state == .ready, !told.keys.contains(node.id) { found.insert(node.id) }
            }
            missing = found
        }
        isOver = missing?.isEmpty == true || now >= end
        return isOver ? least : nil
    }
}
