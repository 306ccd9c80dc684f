public import ClusterModel
public import Primitives

/// Decides where automatic subnets come from, and which overlaps with the nodes' routes are problems.
public struct AddressPools: Sendable {
    /// The pools of a cluster that was created without any.
    public static let standard = subnets(["10.0.0.0/8"])
    /// The limit for adding pools.
    public static let maximumCount = 64

    private static let standardStart = subnets(["10.0.0.0/16"])
    /// Searched first if a route covers ``standardStart``. The subnets right after it are those that people with such a
    /// route choose by hand.
    private static let secondStart = subnets(["10.184.0.0/13"])
    /// Substitutes for the standard pool. Local networks count upward from 172.17.0.0/16, so these count downward.
    private static let spare =
        subnets(["172.16.128.0/17", "172.16.0.0/16"]) + subnets((18...31).reversed().map { "172.\($0).0.0/16" })
        + subnets(["192.168.128.0/17", "192.168.0.0/16"])

    private static func subnets(_ texts: [String]) -> [IPv4Network] { texts.compactMap { IPv4Network($0) } }

    let pools: [IPv4Network]

    public init(of cluster: Cluster?) { pools = cluster?.addressPools ?? [] }

    /// A free subnet that overlaps no route. If there is none, it ignores the wide routes, and then all: a network
    /// that hides some hosts is more useful than none.
    ///
    /// - Parameter lengths: acceptable prefix lengths, the preferred one first.
    func subnet(lengths: [UInt8], besides taken: [IPv4Network], routes: [IPv4Network]) -> IPv4Network? {
        var ranges = pools
        if pools.contains(where: Self.standard.contains) {
            let isDisplaced = Self.first(24, in: Self.standardStart, besides: routes) == nil
            ranges = pools.flatMap { isDisplaced && Self.standard.contains($0) ? Self.secondStart + [$0] : [$0] }
            ranges += Self.spare
        }
        for avoided in [routes, routes.filter { !$0.isWideRoute }, []] {
            for length in lengths {
                if let free = Self.first(length, in: ranges, besides: taken + avoided) { return free }
            }
        }
        return nil
    }

    private static func first(_ length: UInt8, in ranges: [IPv4Network], besides taken: [IPv4Network]) -> IPv4Network? {
        guard length <= 30 else { return nil }
        let size = UInt64(1) << (32 - UInt64(length))
        let obstacles = taken.sorted { $0.address < $1.address }
        for range in ranges where range.prefixLength <= length {
            var start = UInt64(range.address.value)
            for obstacle in obstacles where UInt64(obstacle.address.value) < start + size {
                // Continue at the next aligned address after the obstacle.
                start = max(start, (UInt64(obstacle.broadcast.value) / size + 1) * size)
            }
            if start <= UInt64(range.broadcast.value) {
                return IPv4Network(address: IPv4Address(value: UInt32(start)), prefixLength: length)
            }
        }
        return nil
    }

    /// The routes whose hosts the network's containers cannot reach.
    public func routes(hiddenBy network: Network, among routes: [IPv4Network]) -> [IPv4Network] {
        // A macvlan network's subnet is the nodes' LAN.
        guard network.spec.isOverlay, !network.isRemoved, let subnet = network.allocation?.subnet else { return [] }
        return self.routes(hiddenBy: subnet, isExplicit: network.spec.subnet != nil, among: routes)
    }

    /// A subnet or pool that the user has chosen within a wide route counts as an unused part of that route.
    func routes(hiddenBy subnet: IPv4Network, isExplicit: Bool, among routes: [IPv4Network]) -> [IPv4Network] {
        let isChosen = isExplicit || pools.contains { $0.overlaps(subnet) && !Self.standard.contains($0) }
        return routes.filter { $0.overlaps(subnet) && !(isChosen && $0.isWideRoute) }
    }
}

extension Cluster {
    /// Appends a pool, unless the cluster has it already.
    public mutating func add(pool: IPv4Network) throws(Failure) {
        if addressPools.contains(pool) { return }
        let fault: String
        if let other = addressPools.first(where: pool.overlaps) {
            fault = "overlaps the pool \(other): choose one outside of it"
        } else if let other = NetworkSpec.unusableSubnets.first(where: { $0.subnet.overlaps(pool) }) {
            fault = "overlaps \(other.subnet), \(other.reason): choose another one"
        } else if pool.prefixLength > subnetPrefixLength {
            fault = "has no room for a subnet: use /\(subnetPrefixLength) or larger"
        } else if addressPools.count >= AddressPools.maximumCount {
            fault = "exceeds the limit of \(AddressPools.maximumCount) pools: create networks with --subnet"
        } else {
            return addressPools.append(pool)
        }
        throw Failure(.invalidArgument, "address pool \(pool) \(fault)")
    }
}
