public import ClusterModel
import DequeModule

/// Agents that wait for their registration, in order of arrival. After a change of leader, all arrive at once.
public struct RegistrationQueue<Waiter> {
    private var order: Deque<NodeID> = []
    private var waiters: [NodeID: [Waiter]] = [:]

    public init() {}

    public mutating func add(_ waiter: Waiter, of node: NodeID) {
        order.append(node)
        waiters[node, default: []].append(waiter)
    }

    /// Removes and returns the next waiter.
    ///
    /// - Parameter urgent: nodes that go first, in any order.
    public mutating func next(preferring urgent: Set<NodeID>) -> Waiter? {
        if let node = urgent.first(where: { waiters[$0] != nil }) { return take(node) }
        // Nodes that went first are still listed.
        while let node = order.popFirst() { if let waiter = take(node) { return waiter } }
        return nil
    }

    private mutating func take(_ node: NodeID) -> Waiter? {
        guard var all = waiters.removeValue(forKey: node) else { return nil }
        let first = all.removeFirst()
        if !all.isEmpty { waiters[node] = all }
        return first
    }
}
