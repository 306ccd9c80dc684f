import ClusterModel

/// The endpoints of each network, keyed by their owner. All nodes in a network receive the same ones.
struct NetworkMembers<Owner: Hashable & Comparable & Sendable, Item: Hashable & Sendable>: Sendable {
    struct Delta: Sendable {
        var updates: [NetworkID: [Item]] = [:]
        var removals: [NetworkID: [Owner]] = [:]

        func concerns(_ networks: Set<NetworkID>) -> Bool {
            networks.contains { updates[$0] != nil || removals[$0] != nil }
        }
    }

    private var items: [NetworkID: [Owner: Item]] = [:]
    private var networks: [Owner: Set<NetworkID>] = [:]

    var owners: Set<Owner> { Set(networks.keys) }

    mutating func replace(_ owner: Owner, by current: [(network: NetworkID, item: Item)], _ delta: inout Delta) {
        for (network, item) in current where items[network]?[owner] != item {
            items[network, default: [:]][owner] = item
            delta.updates[network, default: []].append(item)
        }
        let wanted = Set(current.map(\.network))
        for network in (networks[owner] ?? []).subtracting(wanted) {
            items[network]?[owner] = nil
            if items[network]?.isEmpty == true { items[network] = nil }
            delta.removals[network, default: []].append(owner)
        }
        networks[owner] = wanted.isEmpty ? nil : wanted
    }

    /// The updates and removals for a node whose networks change from `before` to `after`.
    func step(
        _ delta: Delta, from before: Set<NetworkID>, to after: Set<NetworkID>
    ) -> (updates: [Item], removals: [(network: NetworkID, owner: Owner)]) {
        var updates: [Item] = []
        var removals: [(network: NetworkID, owner: Owner)] = []
        for network in after.subtracting(before) { updates += (items[network] ?? [:]).values }
        for network in after.intersection(before) {
            updates += delta.updates[network] ?? []
            removals += (delta.removals[network] ?? []).map { (network, $0) }
        }
        for network in before.subtracting(after) {
            let gone = Set((items[network] ?? [:]).keys).union(delta.removals[network] ?? [])
            removals += gone.map { (network, $0) }
        }
        return (updates, removals)
    }
}
