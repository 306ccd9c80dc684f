import Primitives

/// The IP version of a ruleset. Both versions get the same rules with different addresses.
enum AddressFamily: String, Sendable, CustomStringConvertible {
    case ipv4 = "ip"
    case ipv6 = "ip6"

    /// The family's name in nft(8).
    var description: String { rawValue }

    var table: String { self == .ipv4 ? NetworkLimits.table : NetworkLimits.ipv6Table }
    var forwardingTable: String {
        self == .ipv4 ? NetworkLimits.forwardingTable : NetworkLimits.ipv6ForwardingTable
    }
    /// The table in containers' namespaces.
    var servicesTable: String {
        self == .ipv4 ? NetworkLimits.servicesTable : NetworkLimits.ipv6ServicesTable
    }

    /// The address of the uplink's end in the node's namespace.
    var node: String {
        self == .ipv4 ? NetworkLimits.nodeAddress.description : NetworkLimits.nodeIPv6.description
    }

    var uplinkNetwork: String {
        self == .ipv4 ? NetworkLimits.uplinkNetwork : NetworkLimits.uplinkIPv6Network
    }

    /// The loopback network, if its packets can cross a link. The kernel never allows that for ::1.
    var loopback: String? { self == .ipv4 ? "127.0.0.0/8" : nil }

    /// Nil if the network has no subnet of this family.
    func subnet(of local: LocalNetwork) -> String? {
        self == .ipv4 ? local.subnet.description : local.dualSubnet?.ipv6.description
    }

    func gateway(of local: LocalNetwork) -> String? {
        self == .ipv4 ? local.gateway.description : local.dualSubnet?.address(of: local.gateway).description
    }
}
