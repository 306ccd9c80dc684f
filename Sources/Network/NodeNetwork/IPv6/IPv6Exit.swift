import ClusterModel
import Primitives

extension Network {
    /// The containers' IPv6 gateway, or nil if the network is internal or has no IPv6.
    var ipv6Exit: IPv6Address? {
        guard !spec.isInternal, let allocation else { return nil }
        return dualSubnet?.address(of: allocation.gateway)
    }
}

extension LocalNetwork {
    var ipv6Gateway: IPv6Address? { dualSubnet?.address(of: gateway) }
}

extension DesiredNetwork {
    /// The IPv6 address that corresponds to the IPv4 gateway.
    var ipv6Gateway: IPv6Address? {
        guard let gateway = local?.gateway ?? addresses.first?.address else { return nil }
        return dualSubnet?.address(of: gateway)
    }
}

extension DesiredEndpoint {
    /// Nil if the network is IPv4 only.
    var ipv6: IPv6Address? { dualSubnet.map { givenIPv6 ?? $0.address(of: address) } }

    /// Whether a version without IPv6 may have attached the endpoint. False if it has interface sysctls, which those
    /// versions did not support.
    var mayLackIPv6: Bool { ipv6 != nil && parameters.isEmpty }
}

extension [DesiredEndpoint] {
    /// One container's endpoints with at most one IPv6 gateway: that of the IPv4 default route's network if it has one,
    /// else the first.
    var withOneIPv6Exit: [DesiredEndpoint] {
        let exits = indices.filter { self[$0].ipv6Gateway != nil }
        guard exits.count > 1 else { return self }
        let exit = exits.first { self[$0].gateway != nil } ?? exits[0]
        return indices.map { index in
            var endpoint = self[index]
            if index != exit { endpoint.ipv6Gateway = nil }
            return endpoint
        }
    }
}
