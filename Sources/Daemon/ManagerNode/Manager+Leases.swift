import ClusterModel
import Consensus
import Primitives

extension Manager {
    /// Renews a node's leases. A majority confirms the leader first: its successor would not know of the renewal.
    func renewLeases(_ request: LeaseRequest, of node: NodeID) async throws -> [LeaseOrder] {
        let deposed = Failure(.unavailable, "this manager does not lead")
        guard let leader else { throw deposed }
        try await waitUntilFresh()
        guard isLeader, view.status.term == leader.term else { throw deposed }
        return await leader.leases(request, from: node)
    }
}
