import ClusterModel
public import Primitives

/// The IPv6 settings that a user requests for an overlay or bridge network. IPv4 is always enabled, and IPv6 addresses
/// are derived from the IPv4 ones.
public struct GivenIPv6: Hashable, Sendable {
    /// nil means that an unused subnet is chosen.
    public let subnet: IPv6Network?

    /// Returns nil if IPv6 is not requested.
    ///
    /// - Parameters:
    ///   - mtu: nil for the default.
    ///   - addresses: the network's IPv4 settings.
    /// - Throws: ``Failure`` naming the field.
    public init?(_ request: Docker.NetworkCreate, mtu: UInt16?, beside addresses: GivenAddresses) throws(Failure) {
        let configs = (request.IPAM?.Config ?? []).filter(\.isOfIPv6)
        guard request.EnableIPv6 == true else {
            guard let subnet = configs.first?.Subnet else { return nil }
            throw Failure(.invalidArgument, "IPAM.Config: \(subnet) is an IPv6 subnet: enable IPv6 too (--ipv6)")
        }
        if let mtu, mtu < NetworkSpec.leastIPv6MTU {
            throw Failure(.invalidArgument, "EnableIPv6: IPv6 needs an MTU of \(NetworkSpec.leastIPv6MTU), not \(mtu)")
        }
        guard configs.count <= 1 else {
            throw Failure(.invalidArgument, "IPAM.Config: at most one IPv6 subnet is possible, not \(configs.count)")
        }
        guard let config = configs.first, let text = config.Subnet else {
            self.subnet = nil
            return
        }
        guard let subnet = IPv6Network(text), subnet.prefixLength <= DualSubnet.greatestPrefixLength else {
            throw Failure(
                .invalidArgument,
                "IPAM.Config: \"\(text)\" is not an IPv6 network of /\(DualSubnet.greatestPrefixLength) or larger, such as "
                    + "fd00:1::/64")
        }
        if let gateway = config.Gateway?.nonEmpty {
            let own = IPv6Address(value: subnet.address.value + UInt128(addresses.gatewayPlace))
            guard IPv6Address(gateway) == own else {
                throw Failure(
                    .unimplemented,
                    "IPAM.Config: gateway \(gateway): the gateway of \(subnet) must be \(own), which corresponds to the one of IPv4"
                )
            }
        }
        if let other = config.IPRange?.nonEmpty ?? config.AuxiliaryAddresses?.keys.min() {
            throw Failure(
                .unimplemented,
                "IPAM.Config: \(other) with \(subnet): IPv6 addresses follow from those of IPv4: give a range and reserved "
                    + "addresses for the IPv4 subnet")
        }
        self.subnet = subnet
    }
}

extension Docker.IPAMConfig {
    public var isOfIPv6: Bool { Subnet?.contains(":") == true }
}

extension GivenAddresses {
    /// The gateway's offset in the subnet: the requested one, otherwise the first that is not reserved.
    fileprivate var gatewayPlace: UInt32 {
        guard let subnet else { return 1 }
        if let gateway { return gateway.value - subnet.address.value }
        let taken = Set(reserved.values.map { $0.value - subnet.address.value })
        return (1...).first { !taken.contains($0) } ?? 1
    }
}
