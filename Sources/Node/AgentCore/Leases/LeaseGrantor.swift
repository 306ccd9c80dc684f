public import ClusterModel
public import Primitives

/// Renews the ``WriterLease``s of other nodes whose standby copies this node has, until the leader revokes them.
public struct LeaseGrantor: Sendable {
    /// They must be durable before the node reports the end of any.
    public private(set) var orders: [LeaseOrder]
    private var renewals: [LeaseID: Instant] = [:]
    /// The latest time of any renewal that `renewals` lacks, such as those by an earlier run of the daemon.
    private var forgottenUntil: Instant

    public init(orders: [LeaseOrder] = [], now: Instant) {
        self.orders = orders
        forgottenUntil = now
    }

    /// - Parameter answer: the leader's answer to the latest request.
    public mutating func onAnswer(_ answer: [LeaseOrder], on node: NodeID) {
        orders = answer.filter { $0.lease.grantor == node }
        let ids = Set(orders.map(\.lease.id))
        for (id, time) in renewals where !ids.contains(id) {
            forgottenUntil = max(forgottenUntil, time)
            renewals[id] = nil
        }
    }

    /// - Returns: the caller's leases that are renewed.
    public mutating func renew(for caller: NodeID, now: Instant) -> [LeaseID] {
        let ids = orders.map(\.lease).filter { $0.node == caller && $0.phase == .granted }.map(\.id)
        for id in ids { renewals[id] = now }
        return ids
    }

    /// The revoked leases whose last renewal here has run out.
    public func ended(at now: Instant) -> [LeaseID] {
        orders.map(\.lease).filter { $0.phase == .revoked && now >= (renewals[$0.id] ?? forgottenUntil) + $0.expiry }
            .map(\.id)
    }
}
