import ClusterModel
import FirewallRules
import Glibc
import LinuxSystem
import Primitives
import SettingParsers
import Synchronization

/// Brings the kernel's network state to the desired state. All changes to the kernel run on the network thread.
final class KernelNetwork: Sendable {
    /// The tables that this module keeps in the host's namespace and in the node's.
    enum RuleTable: Hashable {
        case host, node, forwarding, isolation, egress, clients
        case hostIPv6, nodeIPv6, forwardingIPv6

        var name: String {
            switch self {
            case .host, .node: AddressFamily.ipv4.table
            case .forwarding: AddressFamily.ipv4.forwardingTable
            case .isolation: NetworkLimits.isolationTable
            case .egress, .clients: NetworkLimits.guardTable
            case .hostIPv6, .nodeIPv6: AddressFamily.ipv6.table
            case .forwardingIPv6: AddressFamily.ipv6.forwardingTable
            }
        }

        /// All tables that are set together.
        var names: [String] { self == .egress ? [name, NetworkLimits.markingTable] : [name] }

        /// Nil if no table exists. The guards' sets are left out, because packets change them.
        var listing: String? {
            let detail: Firewall.Detail = name == NetworkLimits.guardTable ? .rulesOnly : .withElements
            let found = names.compactMap { Firewall.listing(of: $0, detail) }
            return found.isEmpty ? nil : found.joined()
        }

        /// The message for a table that was changed externally.
        var difference: String {
            let place = [.node, .nodeIPv6, .isolation, .egress].contains(self) ? "the node's namespace" : "the host"
            return "the rules of \(place) in table \(name) differ"
        }
    }

    private struct Rules {
        var text: String
        /// The listing right after the rules were set. A later difference is an external change.
        var listing: String?
        /// The ruleset's generation when the listing was last found unchanged.
        var generation: UInt32?
    }

    private struct State {
        var rules: [RuleTable: Rules] = [:]
        var closedRelays: [String] = []
        var isolationFault: String?
        var forwarding = Forwarding()
    }

    let folder: String
    let thread: NamespaceThread
    let namespace: SharedDescriptor
    let process: NetworkProcess
    private let flows: FlowSweeper
    private let state = Mutex(State())
    /// Nil until the rules of an earlier run have been read.
    let hostPorts = Mutex<HostPortState?>(nil)
    let ipv6 = Mutex(IPv6State())
    let unguardedPorts = Mutex<[UnguardedPorts]>([])
    /// The host's last ruleset, if it holds for as long as its generation does.
    let hostRuleset = Mutex<(generation: UInt32, text: String)?>(nil)
    let guards = Mutex(GuardState())
    let repairs = Mutex(RepairState())

    init(folder: String, thread: NamespaceThread, process: NetworkProcess) throws {
        self.folder = folder
        self.thread = thread
        self.process = process
        namespace = try NodeNamespace.open(in: folder, thread: thread)
        flows = try FlowSweeper(namespace: namespace)
    }

    // MARK: Reconciling

    /// Brings links, addresses and rules to the desired state; `namespaces` are those of the tasks' containers.
    ///
    /// - Parameters:
    ///   - isRepair: whether to check the rules and all containers' links for external changes. Ordinary container
    ///     starts skip that check, so that they need not wait for it.
    ///   - attaching: a container with a new namespace.
    /// - Returns: the round to pass to ``relaysFollowed(_:)`` once the network process has released its host ports, or
    ///   nil if it has none to release.
    func reconcile(
        _ desired: DesiredState, ports wanted: PortTable, namespaces: [TaskID: SharedDescriptor], isRepair: Bool,
        attaching: TaskID? = nil
    ) throws -> Int? {
        let ports = claim(wanted)
        let barred = try filterEgress(desired, attaching: attaching, isRepair: isRepair)
        let namespaces = barred.isEmpty ? namespaces : namespaces.filter { !barred.contains($0.key) }
        let clients = ClientFilter(ports)
        try filterClients(clients, keepsFormer: true, isRepair: isRepair)
        flows.announce(ports)
        let settled = repairs.withLock { $0.settled }
        let delta = isRepair ? nil : settled.flatMap { StateDelta(from: $0, to: desired, attaching: attaching) }
        try thread.inside(namespace) {
            if let isolation = desired.isolation { try isolate(isolation, attaching: attaching, isRepair: isRepair) }
            var rounds = 0
            while true {
                // A bridge that is created anew has lost all its ports, so later rounds observe all links.
                let delta = rounds == 0 ? delta : nil
                let observed = try observe(links: delta?.links)
                let possible = possible(Reconciler.plan(delta?.desired ?? desired, observed), namespaces: namespaces)
                if possible.isEmpty { break }
                let repaired =
                    rounds == 0
                    ? changes(among: possible, since: delta?.settled ?? settled, observed, namespaces: namespaces) : []
                repairs.withLock { $0.settled = nil }
                rounds += 1
                guard rounds <= NetworkLimits.reconcileRounds else {
                    throw Failure(.internal, "the node's network does not settle: \(possible[0])")
                }
                try perform(possible, namespaces: namespaces)
                noteRepairs(of: repaired)
                // Attaching an interface enables no further steps, and with hundreds of interfaces another observation
                // would take most of the time.
                if possible.allSatisfy(\.isAttachment) { break }
            }
            if isRepair { try KernelNetwork.correct(desired.networks.flatMap(KernelNetwork.settings)) }
            try apply(
                Rulesets.node(ports, networks: desired.networks, endpoints: desired.endpoints), to: .node,
                looks: isRepair)
            FlowTracking.adapt()
        }
        try apply(Rulesets.host(ports, locals: desired.locals), to: .host, looks: isRepair)
        try filterClients(clients, keepsFormer: false)
        trackForContainers()
        try reach(desired.locals)
        try followIPv6(desired, isRepair: isRepair)
        completeIPv6(desired.endpoints, namespaces)
        flows.follow(ports)
        repairs.withLock { $0.settled = desired }
        return hostFollowed(relaysChanged: relay(ports), isRepair: isRepair)
    }

    /// The steps that can be performed now.
    func possible(_ steps: [ReconcileStep], namespaces: [TaskID: SharedDescriptor]) -> [ReconcileStep] {
        let isServed = process.isMember
        return steps.filter { step in
            switch step {
            // An exited container has no namespace to attach an interface to.
            case .attach(let endpoint, _): namespaces[endpoint.task] != nil
            case .openTAP: isServed
            default: true
            }
        }
    }

    /// - Parameter names: nil for all links.
    private static func links(named names: [String]?, _ netlink: inout NetlinkSocket) throws -> [NetworkLink] {
        guard let names else { return try netlink.links() }
        var found: [NetworkLink] = []
        for name in names { if let link = try netlink.link(named: name) { found.append(link) } }
        return found
    }

    private func observe(links names: [String]? = nil) throws -> ObservedState {
        var netlink = try NetlinkSocket()
        return ObservedState(
            links: try KernelNetwork.links(named: names, &netlink), addresses: try netlink.addresses(),
            routes: try netlink.routes(),
            openTAPs: process.taps)
    }

    private func perform(_ steps: [ReconcileStep], namespaces: [TaskID: SharedDescriptor]) throws {
        var netlink = try NetlinkSocket()
        for step in steps {
            do {
                try perform(step, &netlink, namespaces: namespaces)
            } catch let error as Errno {
                throw Failure(.internal, "repairing the node's network (\(step))", cause: error)
            }
        }
    }

    private func perform(
        _ step: ReconcileStep, _ netlink: inout NetlinkSocket, namespaces: [TaskID: SharedDescriptor]
    ) throws {
        switch step {
        case .deleteLink(let name): try KernelNetwork.delete(name, &netlink)
        case .closeTAP(let vni): process.drop(DutyName.tap(vni))
        case .createBridge(let network):
            try netlink.perform(.createBridge(name: network.bridge, mac: network.mac, mtu: network.mtu))
            for setting in KernelNetwork.settings(of: network) { try setting.apply() }
        case .changeLink(let name, let mac, let mtu, let master, let up):
            try netlink.perform(.changeLink(name, up: up, mac: mac, mtu: mtu, master: master))
        case .addAddress(let address, _): try netlink.perform(.addAddress(address))
        case .removeAddress(let address, _): try netlink.perform(.removeAddress(address))
        case .setRoute(let route): try netlink.perform(.setRoute(route))
        case .removeRoute(let route): try netlink.perform(.removeRoute(route))
        case .openTAP(let vni, let name, let mtu):
            process.drop(DutyName.tap(vni))
            process.take(.tap(vni: vni, mtu: mtu), [try KernelNetwork.openTAP(name, &netlink)])
        case .attach(let endpoint, let bridge):
            guard let container = namespaces[endpoint.task] else { return }
            try attach(endpoint, bridge: bridge, &netlink, container)
        }
    }

    private static func openTAP(_ name: String, _ netlink: inout NetlinkSocket) throws -> SharedDescriptor {
        let hasQueues = OverlayThreads.count > 1
        // A multi-queue TAP is not persistent, because after a downgrade a version without queue support could not open
        // it.
        let tap = SharedDescriptor(
            OwnedDescriptor(adopting: try TAPDevice.open(name: name, persistent: !hasQueues, hasQueues: hasQueues)))
        // Remove the default qdisc: the kernel would create one for each of the 256 possible queues, 7 MB in total.
        if hasQueues { try? netlink.perform(.removeQueueing(from: Int32(if_nametoindex(name)))) }
        return tap
    }

    private static func delete(_ link: String, _ netlink: inout NetlinkSocket) throws(Errno) {
        do throws(Errno) { try netlink.perform(.deleteLink(link)) } catch {
            // The link was already removed with the namespace of its peer.
            if error != .noDevice { throw error }
        }
    }

    /// Removes links from the node's namespace, ignoring those that no longer exist.
    func remove(links: Set<String>) throws {
        repairs.withLock { $0.settled?.endpoints.removeAll { links.contains($0.link) } }
        try thread.inside(namespace) {
            var netlink = try NetlinkSocket()
            for link in links.sorted() { try KernelNetwork.delete(link, &netlink) }
        }
    }

    private func attach(
        _ endpoint: DesiredEndpoint, bridge: Int32, _ netlink: inout NetlinkSocket, _ container: SharedDescriptor
    ) throws {
        let peer = VethPeer(
            name: endpoint.name, mac: endpoint.mac, mtu: endpoint.mtu, namespace: container.descriptor.number)
        try netlink.perform([
            .createVeth(name: endpoint.link, mtu: endpoint.mtu, peer: peer),
            .changeLink(endpoint.link, up: true, master: bridge),
        ])
        // Overwrite the bridge's entry for this MAC. It may still point to another node that had the address before.
        guard let port = try netlink.link(named: endpoint.link)?.index else { throw Errno.noDevice }
        try netlink.perform(.setBridgeEntry(port: port, mac: endpoint.mac))
        try Namespaces.network.enter(container.descriptor)
        defer { try? Namespaces.network.enter(namespace.descriptor) }
        try setUp(endpoint)
        try netlink.perform(.changeLink(endpoint.link, alias: endpoint.task.description))
    }

    /// Configures an existing interface. Called in the container's namespace.
    func setUp(_ endpoint: DesiredEndpoint) throws {
        try Loopback.bringUp()
        // Disable reverse path filtering: a published port's replies take the default route, maybe on another
        // interface.
        for interface in ["all", endpoint.name] {
            try KernelSetting("/proc/sys/net/ipv4/conf/\(interface)/rp_filter", "0").apply()
        }
        try KernelNetwork.allowIPv6(endpoint)
        var inner = try NetlinkSocket()
        guard let index = try inner.link(named: endpoint.name)?.index else { throw Errno.noDevice }
        try inner.perform([
            .addAddress(LinkAddress(link: index, address: endpoint.address, prefixLength: endpoint.prefixLength)),
            .changeLink(endpoint.name, up: true),
        ])
        try KernelNetwork.addIPv6(endpoint, link: index, &inner)
        try KernelNetwork.lead(out: endpoint, link: index, &inner)
        // Errors are ignored here. ``set(_:in:)`` reports them, so that only this container fails.
        for parameter in endpoint.parameters { try? File.writeValue("/proc/sys/" + parameter.path, parameter.value) }
    }

    /// Sets kernel parameters of a container's interfaces.
    func set(_ parameters: [InterfaceParameter], in container: SharedDescriptor) throws {
        try thread.inside(container) {
            for parameter in parameters {
                do throws(Errno) {
                    try File.writeValue("/proc/sys/" + parameter.path, parameter.value)
                } catch {
                    throw Failure(
                        .invalidArgument, "setting the kernel parameter \(parameter.path) to \"\(parameter.value)\"",
                        cause: error)
                }
            }
        }
    }

    /// Sets a container's default routes if they use this interface. Called in its namespace.
    private static func lead(
        out endpoint: DesiredEndpoint, link: Int32, _ netlink: inout NetlinkSocket
    ) throws(Errno) {
        if let gateway = endpoint.gateway, let everywhere = NetworkLimits.everywhere {
            try netlink.perform(.setRoute(IPv4Route(destination: everywhere, gateway: gateway, link: link)))
        }
        try setIPv6DefaultRoute(out: endpoint, link: link, &netlink)
    }

    /// Moves a running container's default routes to this interface, after its networks have changed.
    func lead(_ container: SharedDescriptor, through endpoint: DesiredEndpoint) throws {
        guard endpoint.gateway != nil || endpoint.ipv6Gateway != nil else { return }
        try thread.inside(container) {
            var netlink = try NetlinkSocket()
            guard let index = try netlink.link(named: endpoint.name)?.index else { return }
            try KernelNetwork.lead(out: endpoint, link: index, &netlink)
        }
    }

    // MARK: Rules

    /// Sets a table's rules in the calling thread's namespace, unless they are already correct.
    ///
    /// - Parameter looks: whether to check previously set rules for external changes.
    func apply(_ rules: String, to table: RuleTable, looks: Bool = true) throws {
        let former = state.withLock { $0.rules[table] }
        let isSet = former?.text == rules && former?.listing != nil
        if isSet, !looks { return }
        // Read before the listing, so that a change between the two is found the next time.
        let generation = isSet ? try? Firewall.generation() : nil
        if let generation, generation == former?.generation { return }
        let listing = table.listing
        if isSet, former?.listing == listing { return state.withLock { $0.rules[table]?.generation = generation } }
        try Firewall.apply(rules)
        if let known = former?.listing, known != listing { noteRepairs(of: [table.difference]) }
        let now = table.listing
        state.withLock { $0.rules[table] = Rules(text: rules, listing: now) }
    }

    func hasRules(in table: RuleTable) -> Bool { state.withLock { $0.rules[table] != nil } }

    /// Removes a table if it exists.
    func remove(_ table: RuleTable) throws {
        state.withLock { _ = $0.rules.removeValue(forKey: table) }
        if table.listing != nil { try Firewall.apply(table.names.map(Rulesets.removal).joined()) }
    }

    /// A message if the table was changed externally. Called in the table's namespace.
    func differences(in table: RuleTable) -> [String] {
        let listing = table.listing
        return state.withLock { $0.rules[table]?.listing != listing } ? [table.difference] : []
    }

    /// Messages about all deviations from the desired state.
    func differences(
        _ desired: DesiredState, ports: PortTable, namespaces: [TaskID: SharedDescriptor]
    ) throws -> [String] {
        var found = try thread.inside(namespace) {
            var found = try nodeDifferences()
            found += possible(Reconciler.plan(desired, try observe()), namespaces: namespaces).map(\.description)
            found += KernelNetwork.differences(ofLinks: desired.networks.flatMap(KernelNetwork.settings))
            if let isolationFault {
                found.append(isolationFault)
            } else if hasRules(in: .isolation) {
                found += differences(in: .isolation)
            }
            return found + differences(in: .node)
        }
        found += try hostDifferences(desired.locals) + ipv6Differences(desired) + differences(in: .host)
        found += try hostFirewallDifferences() + guardDifferences()
        return found + portConflicts(ports) + closedRelays + [flows.failure].compactMap { $0 }
    }

    /// The last ``HostForwarding`` decision, and how many packets its rules had dropped by then.
    struct Forwarding {
        var decision: HostForwarding?
        var refused: UInt64 = 0
        var refusedBefore: UInt64 = 0
    }

    var forwarding: Forwarding {
        get { state.withLock { $0.forwarding } }
        set { state.withLock { $0.forwarding = newValue } }
    }

    /// Messages about published ports that are not reachable over IPv6.
    var closedRelays: [String] {
        get { state.withLock { $0.closedRelays } }
        set { state.withLock { $0.closedRelays = newValue } }
    }

    /// Why the rules of ``IngressIsolation`` could not be set.
    var isolationFault: String? {
        get { state.withLock { $0.isolationFault } }
        set { state.withLock { $0.isolationFault = newValue } }
    }

    // MARK: Containers

    /// Returns the resolver's sockets in a container's namespace, reusing `kept` if possible, and redirects port 53 to
    /// them.
    static func openResolver(
        in container: SharedDescriptor, kept: [SharedDescriptor], thread: NamespaceThread
    ) throws -> [SharedDescriptor] {
        try thread.inside(container) {
            try Loopback.bringUp()
            if kept.count == 2 {
                try redirectDNS(to: kept)
                return kept
            }
            let (udp, udpPort) = try openFirst { port throws(Errno) in
                try InternetSocket.bindUDP(NetworkLimits.resolverAddress, port: port)
            }
            let (tcp, tcpPort) = try openFirst { port throws(Errno) in
                try InternetSocket.listenTCP(NetworkLimits.resolverAddress, port: port)
            }
            try Firewall.apply(Rulesets.container(udp: udpPort, tcp: tcpPort))
            return [udp, tcp]
        }
    }

    /// Redirects port 53 to the sockets, in the calling thread's namespace.
    static func redirectDNS(to sockets: [SharedDescriptor]) throws {
        let ports = try sockets.map { try InternetSocket.port(of: $0.descriptor) }
        guard ports.count == 2 else { return }
        try Firewall.apply(Rulesets.container(udp: ports[0], tcp: ports[1]))
    }

    private static func openFirst(
        _ open: (UInt16) throws(Errno) -> OwnedDescriptor
    ) throws(Errno) -> (SharedDescriptor, UInt16) {
        var port = NetworkLimits.firstResolverPort
        while true {
            do throws(Errno) {
                return (SharedDescriptor(try open(port)), port)
            } catch {
                port += 1
                if error != .addressInUse || port == NetworkLimits.firstResolverPort + NetworkLimits.resolverPorts {
                    throw error
                }
            }
        }
    }

    /// The addresses in use on the node-local bridge, by task, as read from the link names.
    ///
    /// - Parameter names: the links to look at; nil for all.
    func localAddresses(ofLinks names: [String]? = nil) throws -> [String: IPv4Address] {
        try thread.inside(namespace) {
            var netlink = try NetlinkSocket()
            var found: [String: IPv4Address] = [:]
            for link in try KernelNetwork.links(named: names, &netlink) where LinkSegment.isLone(link.name) {
                guard let value = UInt32(link.name.dropFirst(7), radix: 16), let alias = link.alias else { continue }
                found[alias] = IPv4Address(value: value)
            }
            return found
        }
    }

    // MARK: Teardown

    /// Removes all links, rules and the namespace, and restores the host's settings.
    func removeAll() throws {
        for vni in process.taps.sorted() { process.drop(DutyName.tap(vni)) }
        _ = relay(PortTable())
        var netlink = try NetlinkSocket()
        try KernelNetwork.delete(NetworkLimits.hostLink, &netlink)
        try remove(.host)
        try remove(.clients)
        // One at a time, so that a rule that is already gone or cannot be removed does not block the others.
        for command in HostFirewall(try Firewall.ruleset()).removals { try? Firewall.apply(command + "\n") }
        // Delete the links explicitly, because a container's descriptor may keep the namespace alive for a while.
        try thread.inside(namespace) {
            var inner = try NetlinkSocket()
            for link in try inner.links() where ["bridge", "veth", "tun"].contains(link.kind) {
                try KernelNetwork.delete(link.name, &inner)
            }
        }
        NodeNamespace.remove(in: folder)
        try restoreForwarding()
        try restoreIPv6()
        try restoreTracking()
    }
}
