import ClusterModel
import LinuxSystem
import Primitives
import Synchronization

/// IPv6 for the networks that have it, with the same links and rules as IPv4. A host without such a network is left
/// unchanged.
extension KernelNetwork {
    struct IPv6State {
        /// Whether a network with IPv6 exists or has existed; nil if not checked yet.
        var isUsed: Bool?
        /// The host's forwarding setting when it was last read.
        var forwarding: String?
        /// Container links in IPv6 networks that are known to be configured.
        var links: Set<String> = []
    }

    private static let folder = "/proc/sys/net/ipv6"

    private static func setting(_ path: String, _ value: String) -> KernelSetting {
        KernelSetting("\(folder)/\(path)", value, isOptional: true)
    }

    /// Disables duplicate address detection and router advertisements, because addresses are unique and routes are
    /// static.
    static func quietIPv6(_ link: String) -> [KernelSetting] {
        [setting("conf/\(link)/accept_dad", "0"), setting("conf/\(link)/accept_ra", "0")]
    }

    static func ipv6Settings(of link: String, isOn: Bool) -> [KernelSetting] {
        (isOn ? quietIPv6(link) : []) + [setting("conf/\(link)/disable_ipv6", isOn ? "0" : "1")]
    }

    /// Whether the calling thread's namespace has no IPv6: the kernel lacks it, or it is disabled for all links, as by
    /// `--sysctl net.ipv6.conf.all.disable_ipv6=1` in a container.
    static var isWithoutIPv6: Bool {
        !knowsIPv6 || setting("conf/default/disable_ipv6", "1").difference == nil
    }

    private static func nodeIPv6Settings(_ networks: [DesiredNetwork]) -> [KernelSetting] {
        let links = [NetworkLimits.uplink] + networks.map(\.bridge)
        return [setting("conf/all/forwarding", "1")] + links.flatMap { ipv6Settings(of: $0, isOn: true) }
            + networks.filter { $0.local != nil }.flatMap { network in
                [
                    setting("conf/\(network.bridge)/proxy_ndp", "1"),
                    setting("neigh/\(network.bridge)/proxy_delay", "0"),
                ]
            }
    }

    /// Enables IPv6 on the host's end of the uplink, even if it is otherwise disabled on the host.
    private static let hostIPv6Settings = ipv6Settings(of: NetworkLimits.hostLink, isOn: true)

    /// Whether the kernel supports IPv6.
    static var knowsIPv6: Bool { File.exists(folder) }

    // MARK: Containers

    /// Enables or disables IPv6 on an interface before it is brought up. This and the next two functions are called in
    /// the container's namespace.
    static func allowIPv6(_ endpoint: DesiredEndpoint) throws {
        let hasIPv6 = endpoint.ipv6 != nil && !isWithoutIPv6
        for setting in ipv6Settings(of: endpoint.name, isOn: hasIPv6) { try setting.apply() }
    }

    static func addIPv6(
        _ endpoint: DesiredEndpoint, link: Int32, _ netlink: inout NetlinkSocket
    ) throws(Errno) {
        guard !isWithoutIPv6, let address = endpoint.ipv6, let subnet = endpoint.dualSubnet?.ipv6 else { return }
        try netlink.perform(
            .addAddress(IPv6LinkAddress(link: link, address: address, prefixLength: subnet.prefixLength)))
    }

    static func setIPv6DefaultRoute(
        out endpoint: DesiredEndpoint, link: Int32, _ netlink: inout NetlinkSocket
    ) throws(Errno) {
        guard let gateway = endpoint.ipv6Gateway, let everywhere = NetworkLimits.everywhereIPv6, !isWithoutIPv6 else {
            return
        }
        try netlink.perform(.setRoute(IPv6Route(destination: everywhere, gateway: gateway, link: link)))
    }

    /// Adds IPv6 to running containers attached by an older, IPv4-only version, because DNS names and virtual IPs now lead
    /// to their IPv6 addresses. A failure affects only that container, and is retried with the next repair.
    func completeIPv6(_ endpoints: [DesiredEndpoint], _ namespaces: [TaskID: SharedDescriptor]) {
        let endpoints = endpoints.filter(\.mayLackIPv6)
        let known = ipv6.withLock { state in
            state.links.formIntersection(endpoints.map(\.link))
            return state.links
        }
        for endpoint in endpoints where !known.contains(endpoint.link) {
            guard let container = namespaces[endpoint.task],
                (try? thread.inside(container, { try KernelNetwork.completeIPv6(endpoint) })) != nil
            else { continue }
            ipv6.withLock { _ = $0.links.insert(endpoint.link) }
        }
    }

    private static func completeIPv6(_ endpoint: DesiredEndpoint) throws {
        // `allowIPv6` clears `accept_dad` first, so a 0 marks an interface that was set up. Changes that the container
        // has made to such an interface are left alone.
        let isOlder = setting("conf/\(endpoint.name)/accept_dad", "0").difference != nil
        guard isOlder, !isWithoutIPv6 else { return }
        var netlink = try NetlinkSocket()
        guard let index = try netlink.link(named: endpoint.name)?.index else { throw Errno.noDevice }
        try allowIPv6(endpoint)
        try addIPv6(endpoint, link: index, &netlink)
        try setIPv6DefaultRoute(out: endpoint, link: index, &netlink)
    }

    // MARK: Reconciling

    /// Reconciles IPv6 rules, settings and routes. Called in the host's namespace, after links and bridges.
    func followIPv6(_ desired: DesiredState, isRepair: Bool) throws {
        let networks = desired.networks.filter { $0.dualSubnet != nil }
        guard try usesIPv6(for: networks) else { return }
        try thread.inside(namespace) {
            // Set the rules first, because they isolate the networks.
            try apply(Rulesets.node(PortTable(), networks: networks, .ipv6), to: .nodeIPv6, looks: isRepair)
            try KernelNetwork.correct(KernelNetwork.nodeIPv6Settings(networks))
            try settle(KernelNetwork.nodePlaces(networks))
        }
        try apply(Rulesets.host(PortTable(), locals: desired.locals, .ipv6), to: .hostIPv6, looks: isRepair)
        try KernelNetwork.correct(KernelNetwork.hostIPv6Settings)
        try settle(KernelNetwork.hostPlaces(desired.locals))
        try forwardIPv6(isNeeded: networks.contains { !$0.isInternal }, isRepair: isRepair)
    }

    /// Whether a network has IPv6, or an earlier one may have left something to clean up.
    private func usesIPv6(for networks: [DesiredNetwork]) throws -> Bool {
        if networks.isEmpty, let isUsed = ipv6.withLock({ $0.isUsed }) { return isUsed }
        guard KernelNetwork.knowsIPv6 else { return false }
        var isUsed = !networks.isEmpty
        if !isUsed {
            var netlink = try NetlinkSocket()
            isUsed = try netlink.ipv6Addresses().contains { $0.address == NetworkLimits.hostIPv6 }
        }
        ipv6.withLock { [isUsed] in $0.isUsed = isUsed }
        return isUsed
    }

    /// Writes only the settings that differ, because some have side effects on every write.
    static func correct(_ settings: [KernelSetting]) throws {
        for setting in settings where setting.difference != nil { try setting.apply() }
    }

    private typealias Places = (wanted: IPv6NamespaceState, present: IPv6NamespaceState)

    private static func nodePlaces(_ networks: [DesiredNetwork]) throws(Errno) -> Places {
        var netlink = try NetlinkSocket()
        var links: [String: Int32] = [:]
        for name in [NetworkLimits.uplink] + networks.map(\.bridge) {
            links[name] = try netlink.link(named: name)?.index
        }
        let wanted = IPv6NamespaceState(node: networks, links: links)
        return (wanted, try IPv6NamespaceState(&netlink, links: wanted.links))
    }

    private static func hostPlaces(_ locals: [LocalNetwork]) throws(Errno) -> Places {
        var netlink = try NetlinkSocket()
        guard let link = try netlink.link(named: NetworkLimits.hostLink)?.index else { throw .noDevice }
        let wanted = IPv6NamespaceState(host: locals, link: link)
        return (wanted, try IPv6NamespaceState(&netlink, links: wanted.links))
    }

    private func settle(_ places: Places) throws {
        let requests = places.wanted.requests(after: places.present)
        if requests.isEmpty { return }
        do throws(Errno) {
            var netlink = try NetlinkSocket()
            try netlink.perform(requests)
        } catch { throw Failure(.internal, "giving the node's networks their addresses of IPv6", cause: error) }
    }

    // MARK: Differences

    /// Messages about deviations from the desired IPv6 state. Called in the host's namespace.
    func ipv6Differences(_ desired: DesiredState) throws -> [String] {
        let networks = desired.networks.filter { $0.dualSubnet != nil }
        guard !networks.isEmpty, KernelNetwork.knowsIPv6 else { return [] }
        let found =
            try ipv6PlaceDifferences(desired) + thread.inside(namespace) { differences(in: .nodeIPv6) }
            + differences(in: .hostIPv6)
        return networks.allSatisfy(\.isInternal) ? found : found + (try ipv6ForwardingDifferences())
    }

    /// Messages about deviating settings, addresses and routes.
    func ipv6PlaceDifferences(_ desired: DesiredState) throws -> [String] {
        let networks = desired.networks.filter { $0.dualSubnet != nil }
        guard !networks.isEmpty, KernelNetwork.knowsIPv6 else { return [] }
        let found = try thread.inside(namespace) {
            let places = try KernelNetwork.nodePlaces(networks)
            return KernelNetwork.nodeIPv6Settings(networks).compactMap(\.difference)
                + places.wanted.missing(in: places.present)
        }
        let places: Places
        do throws(Errno) { places = try KernelNetwork.hostPlaces(desired.locals) } catch {
            // A missing link is reported elsewhere.
            if error == .noDevice { return found }
            throw error
        }
        return found + KernelNetwork.hostIPv6Settings.compactMap(\.difference)
            + places.wanted.missing(in: places.present)
    }
}
