public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Allocates VNIs and subnets to networks.
public struct NetworkAllocator: Sendable {
    private let pools: AddressPools
    private let prefixLength: UInt8
    private let hostRoutes: [IPv4Network]
    private let routes: [IPv4Network]
    /// The nodes' addresses. Containers could not reach a node from a subnet that contains its address.
    private let nodes: [(name: String, address: IPv4Address)]
    private var networks: [(name: String, subnet: IPv4Network, isRemoved: Bool)] = []
    private var identifiers: Set<UInt32> = []
    /// Subnets requested by unallocated networks. Automatically chosen subnets avoid them.
    private var asked: [IPv4Network] = []

    /// - Parameters:
    ///   - hostRoutes: the subnets of this manager's interfaces, which no overlay may overlap.
    ///   - routes: the routes of all nodes, which automatic subnets avoid.
    public init(_ tables: ClusterTables, hostRoutes: [IPv4Network], routes: [IPv4Network] = []) {
        pools = AddressPools(of: tables.cluster)
        self.routes = routes
        prefixLength = tables.cluster?.subnetPrefixLength ?? 24
        self.hostRoutes = hostRoutes.filter { $0.prefixLength > 0 }
        nodes = tables.nodes.sorted.flatMap { node in
            node.addresses.sorted { $0.value < $1.value }.map {
                (node.hostname.isEmpty ? node.id.description : node.hostname, $0)
            }
        }
        tables.networks.forEachUnordered { network in
            guard let allocation = network.allocation else {
                asked += [network.claimedSubnet].compactMap { $0 }
                return
            }
            networks.append((network.spec.name, allocation.subnet, network.isRemoved))
            if !isMutant("IDENTIFIER_GIVEN_TWICE") { identifiers.insert(allocation.vni) }
        }
        networks.sort { ($0.subnet.address, $0.name) < ($1.subnet.address, $1.name) }
    }

    /// Allocates one network, and records the result for later calls.
    ///
    /// - Throws: `failedPrecondition` if the requested subnet is taken, `resourceExhausted` if nothing is free,
    ///   `invalidArgument` if the subnet or gateway is invalid.
    public mutating func allocate(_ spec: NetworkSpec, mtu: UInt16) throws(Failure) -> NetworkAllocation {
        let subnet: IPv4Network
        if let asked = spec.subnet {
            // A macvlan network's subnet is the nodes' LAN, so they do have a route to it.
            try check(asked, name: spec.name, besides: spec.isOverlay ? hostRoutes : [])
            subnet = asked
        } else if spec.isIngress, let free = nextFree(min(prefixLength, OrchestrationLimits.ingressPrefixLength)) {
            subnet = free
        } else {
            subnet = try next(spec.name)
        }
        let gateway = NetworkAllocator.gateway(of: spec, in: subnet)
        guard subnet.contains(gateway), gateway != subnet.address, gateway != subnet.broadcast else {
            throw Failure(
                .invalidArgument, "network \"\(spec.name)\": gateway \(gateway) is not a host address of \(subnet)")
        }
        guard !spec.hasIPv6 || mtu >= NetworkSpec.leastIPv6MTU else {
            throw Failure(
                .failedPrecondition,
                "network \"\(spec.name)\": IPv6 needs packets of \(NetworkSpec.leastIPv6MTU) bytes, and between the nodes there "
                    + "is room for \(mtu): raise the MTU of their interfaces, or make the network without IPv6")
        }
        let range = OrchestrationLimits.firstVNI...OrchestrationLimits.lastVNI
        guard let vni = range.first(where: { !identifiers.contains($0) }) else {
            throw Failure(.resourceExhausted, "network \"\(spec.name)\": every VXLAN network identifier is in use")
        }
        identifiers.insert(vni)
        networks.append((spec.name, subnet, false))
        return NetworkAllocation(vni: vni, subnet: subnet, gateway: gateway, mtu: mtu)
    }

    /// Rejects an overlay's requested subnet if it contains a node's address, or overlaps a host route or an unusable
    /// range.
    ///
    /// - Parameter host: the name of the node that the routes belong to.
    public func checkNodes(_ spec: NetworkSpec, host: String) throws(Failure) {
        // A macvlan network's subnet is the nodes' LAN, so they do have a route to it.
        guard spec.isOverlay, let subnet = spec.subnet else { return }
        let free = nextFree(subnet.prefixLength).map { ", such as \($0)" } ?? ""
        if let other = NetworkSpec.unusableSubnets.first(where: { $0.subnet.overlaps(subnet) }) {
            throw Failure(
                .invalidArgument,
                "network \"\(spec.name)\": subnet \(subnet) overlaps \(other.subnet), \(other.reason): choose another one\(free)"
            )
        }
        let obstacle: String
        if let node = nodes.first(where: { subnet.contains($0.address) }) {
            obstacle = "contains \(node.address), the address of node \(node.name)"
        } else if let route = hostRoutes.first(where: { $0.overlaps(subnet) }) {
            obstacle = "overlaps \(route), which node \(host) is in"
        } else {
            return
        }
        throw Failure(
            .invalidArgument,
            "network \"\(spec.name)\": subnet \(subnet) \(obstacle). Containers could not reach the machines there: choose a subnet "
                + "that no node is in\(free)")
    }

    /// The requested gateway, or else the first unreserved address.
    static func gateway(of spec: NetworkSpec, in subnet: IPv4Network) -> IPv4Address {
        if let asked = spec.gateway { return asked }
        let reserved = Set(spec.reserved.values.map(\.value))
        let hosts = subnet.address.value..<subnet.broadcast.value
        return IPv4Address(value: hosts.dropFirst().first { !reserved.contains($0) } ?? subnet.broadcast.value)
    }

    private func check(_ subnet: IPv4Network, name: String, besides routes: [IPv4Network]) throws(Failure) {
        guard subnet.prefixLength <= NetworkSpec.greatestPrefixLength else {
            throw Failure(
                .invalidArgument,
                "network \"\(name)\": subnet \(subnet) has no room for a gateway and a task: use "
                    + "/\(NetworkSpec.greatestPrefixLength) or larger")
        }
        if let other = networks.first(where: { $0.subnet.overlaps(subnet) }) {
            throw Failure(
                .failedPrecondition,
                "network \"\(name)\": subnet \(subnet) overlaps \(other.subnet) of "
                    + (other.isRemoved
                        ? "the removed network \"\(other.name)\", whose tasks still stop (one on a node that does not come back "
                            + "goes with \(Remedy.removeNode))"
                        : "network \"\(other.name)\""))
        }
        if let route = routes.first(where: { $0.overlaps(subnet) }) {
            throw Failure(
                .failedPrecondition,
                "network \"\(name)\": subnet \(subnet) overlaps the route to \(route) that nodes have: choose another")
        }
    }

    /// Whether the next automatic subnet would hide none of the nodes' routes.
    public var canAvoidRoutes: Bool {
        nextFree(prefixLength).map { pools.routes(hiddenBy: $0, isExplicit: false, among: routes).isEmpty } ?? false
    }

    /// An unused subnet of this size, or else of the cluster's usual size; nil if there is none.
    private func nextFree(_ length: UInt8) -> IPv4Network? {
        let taken =
            networks.map(\.subnet) + asked + hostRoutes + NetworkSpec.nodeSubnets
            + nodes.compactMap { IPv4Network(address: $0.address, prefixLength: 32) }
        return pools.subnet(lengths: [length, prefixLength], besides: taken, routes: routes)
    }

    private func next(_ name: String) throws(Failure) -> IPv4Network {
        if let subnet = nextFree(prefixLength) { return subnet }
        let names = pools.pools.map(\.description).joined(separator: ", ")
        throw Failure(
            .resourceExhausted,
            "network \"\(name)\": no /\(prefixLength) is left in the address pools (\(names)) that overlaps no network "
                + "and no route of the nodes: remove networks or give a subnet, or add a pool with "
                + "\(Remedy.addAddressPool)")
    }
}
