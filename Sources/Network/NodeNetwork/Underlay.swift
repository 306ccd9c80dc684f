import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives

/// Local information about the network that carries the overlay's datagrams.
public enum Underlay {
    /// The MTU towards other nodes in bytes: the minimum over the interface with the address and the routes to the
    /// nodes. Nil if none of them is known.
    ///
    /// - Parameters:
    ///   - address: the node's data path address; `0.0.0.0` means any.
    ///   - others: numeric addresses of other nodes. This node's own address is ignored.
    public static func mtu(of address: String, toward others: [String]) -> UInt16? {
        let routes = others.prefix(NetworkLimits.probedRoutes).filter { $0 != address }.compactMap(mtu(toward:))
        return ([mtu(of: address)] + routes).compactMap { $0 }.min()
    }

    private static func mtu(of address: String) -> UInt16? {
        guard let address = IPAddress(address), var netlink = try? NetlinkSocket(),
            let link = link(of: address, &netlink)
        else { return nil }
        return (try? netlink.links())?.first { $0.index == link }.flatMap { usual($0.mtu) }
    }

    /// Whether the address is local to the calling thread's namespace.
    public static func isOwn(_ text: String) -> Bool {
        guard let address = IPAddress(text) else { return false }
        // All of 127.0.0.0/8 is local, although only one address of it is listed.
        if case .v4(let address) = address, address.value >> 24 == 127 { return true }
        guard var netlink = try? NetlinkSocket() else { return false }
        return link(of: address, &netlink) != nil
    }

    private static func link(of address: IPAddress, _ netlink: inout NetlinkSocket) -> Int32? {
        switch address {
        case .v4(let address): return (try? netlink.addresses())?.first { $0.address == address }?.link
        case .v6(let address):
            let table = (try? File.readText("/proc/thread-self/net/if_inet6", maximumBytes: 1 << 20)) ?? ""
            return table.split(separator: "\n").lazy.map { $0.split(separator: " ") }
                .first { $0.count > 1 && UInt128($0[0], radix: 16) == address.value }
                .flatMap { Int32($0[1], radix: 16) }
        }
    }

    /// The path MTU: that of the route, or less if a router has reported so. Sends no packets.
    private static func mtu(toward other: String) -> UInt16? {
        // Any port will do, because connecting a datagram socket sends nothing.
        guard let socket = try? InternetSocket.connectUDP(other, port: 9) else { return nil }
        var (value, length) = (Int32(0), socklen_t(MemoryLayout<Int32>.size))
        let (level, option) = IPv4Address(other) == nil ? (IPPROTO_IPV6, IPV6_MTU) : (IPPROTO_IP, IP_MTU)
        guard getsockopt(socket.number, Int32(level), option, &value, &length) == 0 else { return nil }
        return usual(UInt32(clamping: value))
    }

    /// The destinations of the host's routes, except for routes to its containers and those of /12 or wider.
    static func routes() -> [IPv4Network] {
        ((try? RoutingTables.destinations()) ?? []).filter { !$0.isWideRoute }
    }

    /// Nil for 0 and for values above 65,535, such as the loopback's MTU. No route to another node has those.
    private static func usual(_ bytes: UInt32) -> UInt16? {
        let value = UInt16(exactly: bytes)
        return value == 0 ? nil : value
    }
}

extension NetworkView {
    /// Messages about networks whose full-size packets this node has to fragment.
    ///
    /// - Parameters:
    ///   - underlay: the MTU towards other nodes.
    ///   - isIPv6: whether the nodes use IPv6 addresses.
    func fragmentedNetworks(underlay: UInt16, isIPv6: Bool = false) -> [String] {
        let outer = isIPv6 ? NetworkAllocation.outerBytesIPv6 : NetworkAllocation.outerBytesIPv4
        return networks.compactMap { network in
            guard network.spec.isOverlay, let mtu = network.allocation?.mtu, Int(mtu) + Int(outer) > Int(underlay)
            else {
                return nil
            }
            return
                "network \(network.spec.name) has an MTU of \(mtu), but packets of more than \(underlay) bytes to "
                + "other nodes are fragmented: full-size packets are slower, or lost where fragments are dropped. "
                + "Recreate the network, or raise the MTU of the interface between the nodes to "
                + "\(Int(mtu) + Int(outer))"
        }
    }
}

extension NetworkView {
    /// Messages about networks whose subnet hides one of this node's routes from their containers.
    func hidden(_ routes: [IPv4Network]) -> [String] {
        networks.flatMap { network -> [String] in
            guard network.spec.isOverlay, let subnet = network.allocation?.subnet else { return [] }
            return routes.filter(subnet.overlaps).map {
                "network \(network.spec.name) has the subnet \(subnet), which overlaps this node's route to \($0): "
                    + "the network's containers cannot reach hosts in the overlap. Recreate the network with another "
                    + "subnet (`--subnet`)"
            }
        }
    }
}

extension NodeNetwork {
    /// Warnings about hidden routes, unreachable nodes, MTUs and overlapping subnets.
    func underlayDifferences() -> [String] {
        guard let part, let view = part.view else { return [] }
        return view.hidden(Underlay.routes()) + view.differences(from: part.unreachableNodes) + widthDifferences()
            + subnetClashes(tasks.values).map(\.description)
    }

    private func widthDifferences() -> [String] {
        guard let part, let view = part.view, !view.peers.isEmpty else { return [] }
        let own = part.membership.underlayAddress
        let others = view.peers.compactMap { peer -> String? in
            guard let colon = peer.endpoint.lastIndex(of: ":") else { return nil }
            return peer.endpoint[..<colon].filter { $0 != "[" && $0 != "]" }
        }
        guard let underlay = Underlay.mtu(of: own, toward: others) else { return [] }
        return view.fragmentedNetworks(underlay: underlay, isIPv6: own.contains(":"))
    }
}
