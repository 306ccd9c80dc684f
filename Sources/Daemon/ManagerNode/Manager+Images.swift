import ClusterMessages
public import ClusterModel
import ClusterState
import ClusterWire
import Orchestration
import Primitives

/// Image distribution between nodes.
extension Manager {
    /// The nodes from which a node can fetch a missing image, shuffled to spread the load.
    ///
    /// - Throws: ``Failure`` `notFound` if the image is neither stored in the cluster nor used by one of the node's
    ///   tasks.
    func findImage(_ name: String, for node: NodeID) async throws -> ImageLocation {
        // Without a leader, fall back to the local state.
        let tables = leaderAddress == nil ? self.tables : (try? await freshTables()) ?? self.tables
        guard let found = ImageSearch(name, for: node, in: tables) else {
            throw Failure(.notFound, "the cluster knows nothing of the image \(name)")
        }
        let users = found.users.shuffled().prefix(ManagerLimits.imageUsers)
        return ImageLocation(
            digest: found.digest, isOfCluster: found.isOfCluster,
            holders: (users + found.keepers.shuffled()).compactMap { id in
                tables.nodes[id]?.agentAddress.map { ImageLocation.Holder(node: id, address: $0) }
            })
    }
}

extension Node {
    /// `HOST:PORT` of the node's listener.
    public var agentAddress: String? {
        if let manager { return manager.address }
        if status.address.isEmpty { return nil }
        return HostPort.join(status.address, description?.agentPort.map { Int($0) } ?? HostPort.usualPort)
    }
}
