import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives

/// The virtual IPs of a container's networks, each with its serving tasks.
///
/// It holds IPv4 addresses. In a network with IPv6, it also applies to the corresponding IPv6 addresses.
struct VirtualIPTable: Hashable, Sendable {
    /// The serving tasks of each virtual IP. Connections to one without tasks are refused.
    private(set) var tasks: [IPv4Address: Set<IPv4Address>] = [:]
    /// Addresses of all tasks that have not exited or been lost, serving or not. Connections to them continue.
    private(set) var containers: Set<IPv4Address> = []
    /// The subnets of the networks that have IPv6.
    private(set) var dualSubnets: Set<DualSubnet> = []

    init() {}

    /// The table of one network.
    ///
    /// - Parameters:
    ///   - services: all services in the network, with or without tasks.
    ///   - silent: lost nodes that do not respond to this node.
    ///   - former: the previous table. A client may have resolved a name just before its virtual IP was withdrawn, so
    ///     that address still forwards to those of its tasks that serve.
    init(
        _ endpoints: [NetworkEndpoint], services: [ServiceEndpoint] = [], dualSubnet: DualSubnet? = nil,
        silent: Set<NodeID> = [], after former: VirtualIPTable = VirtualIPTable()
    ) {
        if let dualSubnet { dualSubnets = [dualSubnet] }
        var serving: [IPv4Address: Bool] = [:]
        for virtualIP in services.flatMap(\.virtualIPs) { tasks[virtualIP] = [] }
        for endpoint in endpoints {
            serving[endpoint.address] = endpoint.isServing
            let mayBeTask = !endpoint.serviceName.isEmpty || endpoint.isAddressOnly
            if mayBeTask, !endpoint.isGone(silent) { containers.insert(endpoint.address) }
            for virtualIP in endpoint.virtualIPs {
                tasks[virtualIP, default: []].formUnion(endpoint.isServing ? [endpoint.address] : [])
            }
        }
        for (virtualIP, addresses) in former.tasks where tasks[virtualIP] == nil && serving[virtualIP] == nil {
            tasks[virtualIP] = addresses.filter { serving[$0] == true }
        }
    }

    /// Leads the virtual IPs that have no serving task to these unready ones.
    mutating func fallBack(to unready: [NetworkEndpoint]) {
        let idle = Set(unready.flatMap(\.virtualIPs).filter { tasks[$0]?.isEmpty == true })
        for endpoint in unready {
            for virtualIP in endpoint.virtualIPs where idle.contains(virtualIP) {
                tasks[virtualIP]?.insert(endpoint.address)
            }
        }
    }

    /// Adds another network's table. Subnets of different networks never overlap.
    mutating func merge(_ other: VirtualIPTable) {
        if self == VirtualIPTable() {
            self = other
            return
        }
        dualSubnets.formUnion(other.dualSubnets)
        tasks.merge(other.tasks) { $0.union($1) }
        containers.formUnion(other.containers)
    }

    var isEmpty: Bool { tasks.isEmpty }

    /// The address families that need rules.
    var families: [AddressFamily] { isEmpty ? [] : dualSubnets.isEmpty ? [.ipv4] : [.ipv4, .ipv6] }

    /// The address in nft(8) notation, or nil if its network lacks that family.
    func text(of address: IPv4Address, _ family: AddressFamily) -> String? {
        if family == .ipv4 { return address.description }
        return dualSubnets.first { $0.ipv4.contains(address) }?.address(of: address).description
    }

    /// Whether existing flows may point to a task that new flows no longer go to.
    func strands(flowsOf former: VirtualIPTable) -> Bool {
        // A new virtual IP counts, because a flow that began before it had rules goes nowhere.
        tasks.keys.contains { former.tasks[$0] == nil }
            || former.tasks.contains { virtualIP, addresses in !addresses.isSubset(of: tasks[virtualIP] ?? []) }
            || !former.isEmpty && hasEnded(containersOf: former)
    }

    func hasEnded(containersOf former: VirtualIPTable) -> Bool { !former.containers.isSubset(of: containers) }

    /// Whether a flow has to be deleted. A connectionless or unanswered flow is stale if a new one would go elsewhere.
    /// An established connection is stale if its task has exited, possibly without closing it.
    func isStale(_ flow: TrackedFlow, former: VirtualIPTable) -> Bool {
        let (asked, receiver) = (flow.destination.address, flow.receiver.address)
        if flow.transport == TrackedFlow.tcp, flow.isAnswered {
            let isOfService = tasks[asked] != nil || former.tasks[asked] != nil
            return flow.isRedirected && isOfService && !containers.contains(receiver)
        }
        if let addresses = tasks[asked] { return !addresses.contains(receiver) }
        return flow.isRedirected && former.tasks[asked]?.contains(receiver) == true
    }
}
