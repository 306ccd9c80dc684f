import ClusterModel
import NodeExchange

/// The endpoints of each network, keyed by their owner. All nodes in a network receive the same ones.
struct NetworkMembers<Owner: Hashable & Comparable & Sendable>: Sendable {
    struct Delta: Sendable {
        var updates: [NetworkID: [MeasuredItem]] = [:]
        var removals: [NetworkID: [Owner]] = [:]

        var isEmpty: Bool { updates.isEmpty && removals.isEmpty }

        func concerns(_ networks: Set<NetworkID>) -> Bool {
            !isEmpty && networks.contains { updates[$0] != nil || removals[$0] != nil }
        }
    }

    private var items: [NetworkID: [Owner: MeasuredItem]] = [:]
    private var networks: [Owner: [NetworkID]] = [:]
    /// The wrapping sum of the digests of each network's items.
    private(set) var digests: [NetworkID: UInt64] = [:]

    var owners: Set<Owner> { Set(networks.keys) }

    mutating func replace(
        _ owner: Owner, by current: [(network: NetworkID, item: AssignmentItem)], _ delta: inout Delta
    ) {
        for (network, item) in current where items[network]?[owner]?.item != item {
            let measured = MeasuredItem(item)
            let former = items[network, default: [:]].updateValue(measured, forKey: owner)
            digests[network, default: 0] &+= measured.digest &- (former?.digest ?? 0)
            delta.updates[network, default: []].append(measured)
        }
        let wanted = current.map(\.network)
        for network in networks[owner] ?? [] where !wanted.contains(network) {
            guard let former = items[network]?.removeValue(forKey: owner) else { continue }
            digests[network, default: 0] &-= former.digest
            if items[network]?.isEmpty == true { (items[network], digests[network]) = (nil, nil) }
            delta.removals[network, default: []].append(owner)
        }
        networks[owner] = wanted.isEmpty ? nil : wanted
    }

    /// The updates and removals for a node whose networks change from `before` to `after`.
    func step(
        _ delta: Delta, from before: Set<NetworkID>, to after: Set<NetworkID>
    ) -> (updates: [MeasuredItem], removals: [(network: NetworkID, owner: Owner)]) {
        var updates: [MeasuredItem] = []
        var removals: [(network: NetworkID, owner: Owner)] = []
        if delta.isEmpty, before == after { return (updates, removals) }
        for network in after {
            guard before.contains(network) else {
                updates += (items[network] ?? [:]).values
                continue
            }
            updates += delta.updates[network] ?? []
            removals += (delta.removals[network] ?? []).map { (network, $0) }
        }
        for network in before where !after.contains(network) {
            let gone = Set((items[network] ?? [:]).keys).union(delta.removals[network] ?? [])
            removals += gone.map { (network, $0) }
        }
        return (updates, removals)
    }
}
