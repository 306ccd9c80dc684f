public import ClusterModel
public import ClusterState
public import ImageStore
import Orchestration

extension ImageNeed {
    /// The cluster's need for each key of a node's image store, in the same order.
    public static func of(_ keys: [String], on node: NodeID, in tables: ClusterTables) -> [ImageNeed] {
        let needs = ClusterNeeds(tables)
        let names = needs.images.union(tables.nodes[node]?.manager == nil ? [] : needs.managersCopies)
        // Tasks find their images with the same parser, so a name that it refuses means no stored image.
        let needed = Set(names.compactMap { try? ImageReference(parsing: $0).needKey })
        let listed = Set((tables.cluster?.images ?? []).map(\.digest))
        return keys.map { needed.contains($0) ? .needed : listed.contains($0) ? .listed : .unneeded }
    }
}
