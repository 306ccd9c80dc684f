import ClusterModel
import NodeExchange
import Primitives

/// An item with the size and digest of its encoding, which are computed once for all its recipients.
struct MeasuredItem: Sendable {
    var item: AssignmentItem
    let bytes: Int
    let digest: UInt64

    init(_ item: AssignmentItem) {
        var item = item
        if case .endpoint(let endpoint) = item { item = .endpoint(endpoint.preEncoded) }
        let encoded = item.serialized()
        self.item = item
        bytes = encoded.count + AssignmentLimits.bytesAroundItem
        digest = AssignmentItem.digest(ofEncoding: encoded)
    }
}

/// Measures items, and remembers the networks: the ingress network lists all nodes, and all nodes get it.
struct ItemMeter: Sendable {
    private var networks: [NetworkID: MeasuredItem] = [:]

    mutating func measured(_ item: AssignmentItem) -> MeasuredItem {
        guard case .network(let network) = item else { return MeasuredItem(item) }
        if let known = networks[network.id], known.item == item { return known }
        let measured = MeasuredItem(item)
        networks[network.id] = measured
        return measured
    }
}
