import ClusterModel
import LinuxSystem
public import Primitives

/// A sysctl value under /proc/sys in the calling thread's network namespace.
struct KernelSetting: Hashable {
    var path: String
    var value: String
    /// Whether the setting may be missing, as in a kernel without IPv6 or br_netfilter.
    var isOptional = false
    /// Whether the value is a numeric minimum, so that a larger one is also correct.
    var isLeast = false

    init(_ path: String, _ value: String, isOptional: Bool = false, isLeast: Bool = false) {
        self.path = path
        self.value = value
        self.isOptional = isOptional
        self.isLeast = isLeast
    }

    /// The kernel's current value, or nil if it cannot be read.
    var present: String? {
        (try? File.readText(path))?.split(whereSeparator: \.isWhitespace).first.map(String.init)
    }

    func apply() throws {
        if isOptional, !File.exists(path) { return }
        do throws(Errno) {
            try File.writeValue(path, value)
        } catch {
            throw Failure(.internal, "setting \(path) to \(value)", cause: error)
        }
    }

    /// A message if the kernel's value differs, else nil.
    var difference: String? {
        let present = present
        if present == nil, isOptional, !File.exists(path) { return nil }
        if isLeast, let number = present.flatMap({ Int($0) }), let least = Int(value), number >= least { return nil }
        return present == value ? nil : "\(path) is \(present ?? "unreadable") and should be \(value)"
    }
}

extension NodeNetwork {
    /// The host's link to its containers. Only they can reach its addresses; other machines cannot.
    public static let hostLink = NetworkLimits.hostLink
    /// The address at which tasks in any network reach programs on the host.
    public static let hostAddress = NetworkLimits.hostAddress

    /// The destinations in the host's main table, where the routes of local networks go too, except for those and for
    /// catch-all routes.
    public static func hostSubnets() throws(Failure) -> [IPv4Network] {
        do throws(Errno) {
            var netlink = try NetlinkSocket()
            let own = try netlink.link(named: NetworkLimits.hostLink)?.index
            return try netlink.routes().filter { $0.link != own && !$0.destination.isCatchAllRoute }.map(\.destination)
        } catch { throw Failure(.unavailable, "reading this machine's routes", cause: error) }
    }
}

/// The veth pair between the node's namespace and the host, and the settings on both sides.
extension KernelNetwork {
    private static let hostSettings: [KernelSetting] = {
        let link = "/proc/sys/net/ipv4/conf/\(NetworkLimits.hostLink)"
        // Connections from the host's own 127.0.0.1 to published ports leave through this link.
        return [KernelSetting(link + "/route_localnet", "1"), KernelSetting(link + "/rp_filter", "0")]
            + quietIPv6(NetworkLimits.hostLink)
    }()

    private static let nodeSettings: [KernelSetting] = {
        var settings = [KernelSetting("/proc/sys/net/ipv4/ip_forward", "1")]
        for scope in ["all", "default"] {
            settings.append(KernelSetting("/proc/sys/net/ipv4/conf/\(scope)/rp_filter", "0"))
            // Send no ICMP redirects to containers: the shorter paths that they would announce do not exist.
            settings.append(KernelSetting("/proc/sys/net/ipv4/conf/\(scope)/send_redirects", "0"))
        }
        // Bridges and their ports have IPv6 where a network has it: see `followIPv6`.
        settings.append(KernelSetting("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1", isOptional: true))
        settings += quietIPv6(NetworkLimits.uplink)
        for call in ["iptables", "ip6tables", "arptables"] {
            settings.append(
                KernelSetting("/proc/sys/net/bridge/bridge-nf-call-\(call)", "0", isOptional: true))
        }
        return settings
    }()

    /// Creates or repairs the link and the settings. Anything already correct is left alone.
    func connect() throws {
        var netlink = try NetlinkSocket()
        let isFirst = try netlink.link(named: NetworkLimits.hostLink) == nil
        if isFirst {
            let peer = VethPeer(
                name: NetworkLimits.uplink, mtu: NetworkLimits.uplinkMTU, namespace: namespace.descriptor.number)
            try netlink.perform(
                .createVeth(name: NetworkLimits.hostLink, mtu: NetworkLimits.uplinkMTU, peer: peer))
        }
        for setting in KernelNetwork.hostSettings { try setting.apply() }
        NeighbourTable.raise()
        try configure(&netlink, NetworkLimits.hostLink, NetworkLimits.hostAddress)
        try forwardForContainers(isFirst: isFirst)
        try thread.inside(namespace) {
            try Loopback.bringUp()
            for setting in KernelNetwork.nodeSettings { try setting.apply() }
            var netlink = try NetlinkSocket()
            let index = try configure(&netlink, NetworkLimits.uplink, NetworkLimits.nodeAddress)
            if let everywhere = NetworkLimits.everywhere {
                try netlink.perform(
                    .setRoute(
                        IPv4Route(destination: everywhere, gateway: NetworkLimits.hostAddress, link: index)))
            }
        }
    }

    @discardableResult
    private func configure(_ netlink: inout NetlinkSocket, _ link: String, _ address: IPv4Address) throws -> Int32 {
        guard let index = try netlink.link(named: link)?.index else {
            throw Failure(.internal, "the node's link \(link) is not there: remove \(NetworkLimits.hostLink), restart")
        }
        let wanted = LinkAddress(link: index, address: address, prefixLength: NetworkLimits.uplinkPrefix)
        try netlink.perform([.changeLink(link, up: true), .addAddress(wanted)])
        return index
    }

    // MARK: Local networks

    /// The gateway addresses and container routes that the host needs as the gateway of local networks.
    private struct HostReach {
        var addresses: Set<LinkAddress>
        var routes: Set<IPv4Route>

        init(_ locals: [LocalNetwork], link: Int32) {
            addresses = Set(locals.map { LinkAddress(link: link, address: $0.gateway, prefixLength: 32) })
            routes = Set(
                locals.map {
                    IPv4Route(
                        destination: $0.subnet, gateway: NetworkLimits.nodeAddress, link: link, source: $0.gateway)
                })
        }

        /// Reads the current state, without the link's own address and other programs' routes.
        init(_ netlink: inout NetlinkSocket, link: Int32) throws(Errno) {
            addresses = Set(
                try netlink.addresses().filter { $0.link == link && $0.address != NetworkLimits.hostAddress })
            routes = Set(
                try netlink.routes().filter { $0.link == link && $0.gateway == NetworkLimits.nodeAddress })
        }
    }

    /// Gives the host routes to these networks and their gateway addresses. Called in the host's namespace.
    func reach(_ locals: [LocalNetwork]) throws {
        var netlink = try NetlinkSocket()
        guard let link = try netlink.link(named: NetworkLimits.hostLink)?.index else { return }
        let (wanted, present) = (HostReach(locals, link: link), try HostReach(&netlink, link: link))
        for route in present.routes.subtracting(wanted.routes) { try netlink.perform(.removeRoute(route)) }
        for address in present.addresses.subtracting(wanted.addresses) {
            try netlink.perform(.removeAddress(address))
        }
        // Add addresses first, because a route's source address must exist.
        for address in wanted.addresses.subtracting(present.addresses) { try netlink.perform(.addAddress(address)) }
        for route in wanted.routes where !present.routes.contains(route) { try netlink.perform(.setRoute(route)) }
    }

    private func reachDifferences(_ locals: [LocalNetwork]) throws -> [String] {
        var netlink = try NetlinkSocket()
        guard let link = try netlink.link(named: NetworkLimits.hostLink)?.index else {
            return []
        }
        let (wanted, present) = (HostReach(locals, link: link), try HostReach(&netlink, link: link))
        return wanted.addresses.subtracting(present.addresses).map {
            "address \($0.address) of \(NetworkLimits.hostLink) is missing"
        }.sorted()
            + wanted.routes.subtracting(present.routes).map {
                "the host's route to \($0.destination) is missing"
            }.sorted()
    }

    /// The sysctls that make a local network's bridge answer ARP for its gateway without delay.
    static func settings(of network: DesiredNetwork) -> [KernelSetting] {
        guard network.local != nil else { return [] }
        return [
            KernelSetting("/proc/sys/net/ipv4/conf/\(network.bridge)/proxy_arp", "1"),
            KernelSetting("/proc/sys/net/ipv4/neigh/\(network.bridge)/proxy_delay", "0"),
        ]
    }

    // MARK: Differences

    /// Messages about deviations on the host's side. Called in the host's namespace.
    func hostDifferences(_ locals: [LocalNetwork]) throws -> [String] {
        try linkDifferences(locals) + forwardingDifferences()
    }

    /// Messages about deviations of the host's link to the containers.
    func linkDifferences(_ locals: [LocalNetwork]) throws -> [String] {
        try differences(of: NetworkLimits.hostLink, NetworkLimits.hostAddress) + reachDifferences(locals)
            + KernelNetwork.differences(ofLinks: KernelNetwork.hostSettings + FlowTracking.settings)
    }

    /// Messages about wrong link settings. Missing links are skipped, because they are reported separately.
    static func differences(ofLinks settings: [KernelSetting]) -> [String] {
        settings.filter { File.exists($0.path) }.compactMap(\.difference)
    }

    /// Messages about deviations on the node's side. Called in the node's namespace.
    func nodeDifferences() throws -> [String] {
        var netlink = try NetlinkSocket()
        var found = try differences(of: NetworkLimits.uplink, NetworkLimits.nodeAddress)
        if try !netlink.routes().contains(where: { $0.gateway == NetworkLimits.hostAddress }) {
            found.append("the default route by \(NetworkLimits.uplink) is missing")
        }
        return found + (KernelNetwork.nodeSettings + FlowTracking.settings).compactMap(\.difference)
    }

    private func differences(of name: String, _ address: IPv4Address) throws -> [String] {
        var netlink = try NetlinkSocket()
        guard let link = try netlink.link(named: name) else {
            return ["link \(name) is missing"]
        }
        var found = link.isUp ? [] : ["link \(name) is down"]
        if try !netlink.addresses().contains(where: { $0.link == link.index && $0.address == address }) {
            found.append("address \(address) of \(name) is missing")
        }
        return found
    }
}
