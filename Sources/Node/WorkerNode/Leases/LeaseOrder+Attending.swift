import ClusterModel
import ClusterWire

extension NodeConnections {
    /// Takes calls through other nodes while this one is behind NAT, until cancelled. Its stored leases tell it so
    /// even if it reaches no leader.
    func attend(
        as node: NodeID, for listener: String, orders: @escaping @Sendable () -> [LeaseOrder],
        isBehindNAT: @Sendable () -> Bool
    ) async {
        let granted: @Sendable () -> [LeaseOrder] = { orders().filter { $0.hiddenGrantor == node } }
        await attendManagers(
            for: listener, and: { granted().compactMap(\.attendedHolder) },
            while: { isBehindNAT() || !granted().isEmpty })
    }
}

extension LeaseOrder {
    /// The grantor, if it is behind NAT and still renews the lease.
    var hiddenGrantor: NodeID? { lease.phase == .granted && grantor?.isBehindNAT == true ? lease.grantor : nil }

    fileprivate var attendedHolder: NodeContact? {
        holderAddress.isEmpty ? nil : NodeContact(node: lease.node, address: holderAddress)
    }
}
