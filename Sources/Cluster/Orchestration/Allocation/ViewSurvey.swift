public import ClusterModel
import ClusterState
public import Primitives

/// The allocator's requests that all nodes acknowledge their current view of the networks, and the acknowledgements.
/// Requests are numbered within a term, and only one is open at a time.
public struct ViewSurvey: Sendable {
    /// The number of the latest request; 0 before the first.
    public private(set) var request: UInt64 = 0
    private(set) var isOpen: Bool = false
    private var acknowledgers: Set<NodeID> = []

    public mutating func onAcknowledgement(of number: UInt64, by node: NodeID) {
        if isOpen, number == request { acknowledgers.insert(node) }
    }

    mutating func open() {
        request += 1
        isOpen = true
    }

    /// Closes the request once every ready node has acknowledged it.
    ///
    /// - Returns: the nodes that have not, each with ``NodeStatus/since``; nil unless this call has closed the request.
    mutating func close(_ tables: ClusterTables) -> [NodeID: Timestamp]? {
        guard isOpen else { return nil }
        var absent: [NodeID: Timestamp] = [:]
        var isComplete = true
        tables.nodes.forEachUnordered { node in
            if acknowledgers.contains(node.id) { return }
            absent[node.id] = node.status.since
            if node.status.state == .ready { isComplete = false }
        }
        guard isComplete || isMutant("ADDRESS_REUSED_UNACKNOWLEDGED") else { return nil }
        isOpen = false
        acknowledgers = []
        return isComplete ? absent : [:]
    }
}
