import ClusterModel
import LinuxSystem
import NodeExchange
public import Primitives

extension NodeNetwork {
    /// The destinations of the host's IPv6 routes, except for the default route and routes to its containers.
    public static func hostIPv6Subnets() throws(Failure) -> [IPv6Network] {
        do throws(Errno) {
            var netlink = try NetlinkSocket()
            let own = try netlink.link(named: NetworkLimits.hostLink)?.index
            return try netlink.ipv6Routes().filter { $0.link != own && $0.destination.prefixLength > 0 }
                .map(\.destination)
        } catch { throw Failure(.unavailable, "reading this machine's routes of IPv6", cause: error) }
    }

    /// The IPv6 subnets of the cluster networks that this node knows.
    public func clusterIPv6Subnets() -> [(subnet: IPv6Network, name: String)] {
        (part?.view?.networks ?? []).compactMap { network in
            network.dualSubnet.map { ($0.ipv6, network.spec.name) }
        }
    }
}
