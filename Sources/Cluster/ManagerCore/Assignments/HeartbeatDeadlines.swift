import ClusterModel
import Primitives

/// The time at which each node counts as silent. The leader asks after every change, so most answers need no scan.
struct HeartbeatDeadlines: Sendable {
    private var deadlines: [NodeID: Instant] = [:]
    /// No deadline is earlier.
    private(set) var earliest = Instant.distantFuture

    var nodes: some Sequence<NodeID> { deadlines.keys }

    subscript(node: NodeID) -> Instant? {
        get { deadlines[node] }
        set {
            deadlines[node] = newValue
            if let newValue { earliest = min(earliest, newValue) }
        }
    }

    mutating func postponeAll(to end: Instant) { deadlines = deadlines.mapValues { max($0, end) } }

    /// The deadlines that have passed, earliest first.
    mutating func overdue(at now: Instant) -> [(key: NodeID, value: Instant)] {
        if now < earliest { return [] }
        earliest = deadlines.values.min() ?? .distantFuture
        return deadlines.filter { $0.value <= now }.sorted { ($0.value, $0.key) < ($1.value, $1.key) }
    }
}
