import Primitives

/// Allocates subnets and addresses for local networks.
enum AddressPlan {
    /// Docker's default pools. The first one goes to `bridge` if it is free.
    static let pools: [IPv4Network] =
        (17...31).compactMap { IPv4Network(address: IPv4Address(172, $0, 0, 0), prefixLength: 16) }
        + (0..<16).compactMap { IPv4Network(address: IPv4Address(192, 168, $0 * 16, 0), prefixLength: 20) }

    /// Substitutes, if routes lead to all of the pools. Overlays count upward in 10.0.0.0/8, so these count downward.
    private static let sparePools: [IPv4Network] = (UInt8(224)...254).reversed().compactMap {
        IPv4Network(address: IPv4Address(10, $0, 0, 0), prefixLength: 16)
    }

    /// The pools that overlap no route, or else such substitutes.
    static func pools(avoiding routes: [IPv4Network]) -> [IPv4Network] {
        let free = pools.filter { !routes.contains(where: $0.overlaps) }
        return free.isEmpty ? sparePools.filter { !routes.contains(where: $0.overlaps) } : free
    }

    /// The pools in the order of preference: those that no node has a route to, then those that this machine has none
    /// to, then the rest.
    static func candidates(ownRoutes: [IPv4Network], clusterRoutes: [IPv4Network] = []) -> [IPv4Network] {
        pools(avoiding: ownRoutes + clusterRoutes) + pools(avoiding: ownRoutes) + pools
    }

    /// The first pool that overlaps none of `taken`.
    static func subnet(of pools: [IPv4Network], besides taken: [IPv4Network]) throws(Failure) -> IPv4Network {
        guard let free = pools.first(where: { pool in !taken.contains { $0.overlaps(pool) } }) else {
            throw Failure(
                .resourceExhausted,
                "all predefined address pools have been fully subnetted: remove unused networks, or specify a subnet with "
                    + "--subnet")
        }
        return free
    }

    /// The first free address for a container.
    ///
    /// - Parameter range: the part of the subnet to allocate from; nil means all of it.
    static func address(
        in subnet: IPv4Network, range: IPv4Network?, besides taken: Set<IPv4Address>
    ) -> IPv4Address? {
        let pool = range ?? subnet
        var value = pool.address.value
        while true {
            let address = IPv4Address(value: value)
            if address != subnet.address, address != subnet.broadcast, !taken.contains(address) { return address }
            if address == pool.broadcast { return nil }
            value += 1
        }
    }

    /// Whether a container may have the address. The network and broadcast addresses are excluded.
    static func isUsable(_ address: IPv4Address, in subnet: IPv4Network) -> Bool {
        subnet.contains(address) && address != subnet.address && address != subnet.broadcast
    }
}
