import ClusterModel
import Primitives

/// Limits how quickly overdue nodes are marked down. When many fall silent together, the cause is more often the leader
/// or its network than the nodes, and replacing their tasks adds load.
struct ExpiryPace: Sendable {
    /// The latest registrations of different nodes, oldest first.
    private var registrations: [(node: NodeID, time: Instant)] = []
    /// The times of the latest expiries, oldest first.
    private var expiries: [Instant] = []

    mutating func onRegister(_ node: NodeID, now: Instant) {
        registrations.removeAll { $0.node == node }
        registrations.append((node, now))
        if registrations.count > AssignmentLimits.manyNodes { registrations.removeFirst() }
    }

    /// How many of the overdue nodes are marked down now, beginning with the first.
    ///
    /// - Parameter deadlines: those that have passed, sorted.
    mutating func admit(_ deadlines: [Instant], now: Instant) -> Int {
        let (many, window) = (AssignmentLimits.manyNodes, AssignmentLimits.expiryWindow)
        expiries.removeAll { $0 + window <= now }
        let isCatchingUp = registrations.count == many && registrations[0].time + window > now
        let delay: Duration =
            isCatchingUp
            ? AssignmentLimits.catchUpDelay : deadlines.count >= many ? AssignmentLimits.outageDelay : .zero
        let count = deadlines.prefix(many - expiries.count).count { $0 + delay <= now }
        expiries += repeatElement(now, count: count)
        return count
    }
}
