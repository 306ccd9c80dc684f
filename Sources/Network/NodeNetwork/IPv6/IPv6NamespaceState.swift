import LinuxSystem
import Primitives

/// The IPv6 addresses, routes and neighbour proxies of a namespace that connect its containers.
struct IPv6NamespaceState: Hashable, Sendable {
    private static let hostPrefix: UInt8 = 128

    /// The indexes of the links that this value covers.
    var links: Set<Int32>
    var addresses: Set<IPv6LinkAddress> = []
    var routes: Set<IPv6Route> = []
    /// Addresses for which a link answers neighbour solicitations by proxy.
    var proxies: Set<IPv6LinkAddress> = []

    /// The desired state of the node's namespace.
    ///
    /// - Parameter links: link indexes by name.
    init(node networks: [DesiredNetwork], links: [String: Int32]) {
        self.links = Set(links.values)
        guard let uplink = links[NetworkLimits.uplink] else { return }
        add(NetworkLimits.nodeIPv6, NetworkLimits.uplinkIPv6Prefix, on: uplink)
        add(NetworkLimits.everywhereIPv6, by: NetworkLimits.hostIPv6, on: uplink)
        for network in networks {
            guard let bridge = links[network.bridge], let subnet = network.dualSubnet?.ipv6,
                let gateway = network.ipv6Gateway
            else { continue }
            if network.local == nil {
                add(gateway, subnet.prefixLength, on: bridge)
            } else {
                // The host has the gateway address, and the bridge answers for it.
                proxies.insert(
                    IPv6LinkAddress(link: bridge, address: gateway, prefixLength: IPv6NamespaceState.hostPrefix))
                add(subnet, by: nil, on: bridge)
                add(
                    IPv6Network(address: gateway, prefixLength: IPv6NamespaceState.hostPrefix),
                    by: NetworkLimits.hostIPv6,
                    on: uplink)
            }
        }
    }

    /// The desired state of the host's namespace, which is the gateway of local networks and routes to their
    /// containers.
    ///
    /// - Parameter link: the link to the node's namespace.
    init(host locals: [LocalNetwork], link: Int32) {
        links = [link]
        add(NetworkLimits.hostIPv6, NetworkLimits.uplinkIPv6Prefix, on: link)
        for local in locals {
            guard let gateway = local.ipv6Gateway else { continue }
            add(gateway, IPv6NamespaceState.hostPrefix, on: link)
            add(local.dualSubnet?.ipv6, by: NetworkLimits.nodeIPv6, on: link, from: gateway)
        }
    }

    /// Reads the current state, without the entries that the kernel creates itself.
    init(_ netlink: inout NetlinkSocket, links: Set<Int32>) throws(Errno) {
        self.links = links
        addresses = Set(try netlink.ipv6Addresses().filter { links.contains($0.link) && !$0.address.isLinkLocal })
        routes = Set(try netlink.ipv6Routes().filter { links.contains($0.link) && $0.isStatic })
        proxies = Set(
            try netlink.ipv6Proxies().filter { links.contains($0.link) }.map {
                IPv6LinkAddress(link: $0.link, address: $0.address, prefixLength: IPv6NamespaceState.hostPrefix)
            })
    }

    private mutating func add(_ address: IPv6Address, _ prefixLength: UInt8, on link: Int32) {
        addresses.insert(IPv6LinkAddress(link: link, address: address, prefixLength: prefixLength))
    }

    private mutating func add(
        _ destination: IPv6Network?, by gateway: IPv6Address?, on link: Int32, from source: IPv6Address? = nil
    ) {
        guard let destination else { return }
        routes.insert(IPv6Route(destination: destination, gateway: gateway, link: link, source: source))
    }

    /// The requests that turn `present` into this state. Routes refer to addresses, so they are removed first and added
    /// last.
    func requests(after present: IPv6NamespaceState) -> [NetlinkRequest] {
        var requests: [NetlinkRequest] = []
        for route in present.routes.subtracting(routes) { requests.append(.removeRoute(route)) }
        for address in present.addresses.subtracting(addresses) { requests.append(.removeAddress(address)) }
        for proxy in present.proxies.subtracting(proxies) {
            requests.append(.removeProxy(of: proxy.address, on: proxy.link))
        }
        for address in addresses.subtracting(present.addresses) { requests.append(.addAddress(address)) }
        for proxy in proxies.subtracting(present.proxies) {
            requests.append(.addProxy(of: proxy.address, on: proxy.link))
        }
        for route in routes.subtracting(present.routes) { requests.append(.setRoute(route)) }
        return requests
    }

    /// Messages about the entries that `present` lacks.
    func missing(in present: IPv6NamespaceState) -> [String] {
        let places = addresses.subtracting(present.addresses).union(proxies.subtracting(present.proxies))
        return places.map { "address \($0.address) of the node's networks is missing" }.sorted()
            + routes.subtracting(present.routes).map { "the route to \($0.destination) is missing" }.sorted()
    }
}

extension IPv6Address {
    /// fe80::/10.
    fileprivate var isLinkLocal: Bool { high >> 54 == 0x3fa }
}
