public import ClusterModel
public import Primitives

/// The ``WriterLease``s under which a node runs tasks, and their deadlines on its monotonic clock.
///
/// A renewal counts from when its request was sent, so no delay can extend it beyond what the granting side counts.
public struct LeaseHolder: Hashable, Sendable {
    /// A slot's lease, as the agent needs it.
    public struct Standing: Hashable, Sendable {
        public var deadline: Instant
        /// A grantor renews it too, so `stop-after` does not apply.
        public var outlivesManagers: Bool
    }

    /// One for each slot, sorted by slot. They must be durable before the node acknowledges them.
    public private(set) var orders: [LeaseOrder]
    public private(set) var deadlines: [LeaseID: Instant] = [:]

    /// Starts with leases that count as expired until they are renewed.
    public init(orders: [LeaseOrder] = []) { self.orders = orders }

    public var standings: [VolumeTransfer.Slot: Standing] {
        var found: [VolumeTransfer.Slot: Standing] = [:]
        for lease in orders.map(\.lease) {
            found[lease.slot] = Standing(
                deadline: deadlines[lease.id] ?? Instant(nanoseconds: 0), outlivesManagers: lease.grantor != nil)
        }
        return found
    }

    /// The slots whose tasks must be killed.
    public func expired(at now: Instant) -> [VolumeTransfer.Slot] {
        orders.map(\.lease).filter { deadlines[$0.id] ?? now <= now }.map(\.slot)
    }

    /// Adopts each slot's newest granted lease. A slot that has only revoked ones keeps its deadline.
    ///
    /// - Parameter answer: the leader's answer to the latest request.
    public mutating func onAnswer(_ answer: [LeaseOrder], on node: NodeID, sentAt: Instant) {
        let slots = Dictionary(grouping: answer.filter { $0.lease.node == node }, by: \.lease.slot)
        let former = orders
        orders = slots.sorted { $0.key < $1.key }.compactMap { slot, offered in
            offered.last { $0.lease.phase == .granted } ?? former.first { $0.lease.slot == slot }
        }
        merge(exchange(&deadlines, with: [:]))
        onRenewal(by: answer, sentAt: sentAt)
    }

    /// Takes only the renewals from the leader's answer.
    public mutating func onRenewal(by answer: [LeaseOrder], sentAt: Instant) {
        onRenewal(of: answer.filter { $0.lease.phase == .granted }.map(\.lease.id), sentAt: sentAt)
    }

    /// Takes a grantor's answer, which counts only for the leases that name it.
    public mutating func onRenewal(of ids: [LeaseID], by grantor: NodeID, sentAt: Instant) {
        onRenewal(
            of: orders.filter { $0.lease.grantor == grantor }.map(\.lease.id).filter(ids.contains), sentAt: sentAt)
    }

    /// Takes the deadlines that another process has obtained since the machine booted.
    public mutating func merge(_ others: [LeaseID: Instant]) {
        for id in orders.map(\.lease.id) {
            if let deadline = others[id] { extend(id, to: deadline) }
        }
    }

    private mutating func onRenewal(of ids: [LeaseID], sentAt: Instant) {
        for lease in orders.map(\.lease) where ids.contains(lease.id) { extend(lease.id, to: sentAt + lease.duration) }
    }

    private mutating func extend(_ id: LeaseID, to deadline: Instant) {
        deadlines[id] = max(deadline, deadlines[id] ?? deadline)
    }
}
