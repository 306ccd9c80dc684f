import ClusterModel
import Primitives

/// The virtual IP tables of all networks.
struct VirtualIPs {
    private(set) var view: NetworkView
    private let silent: Set<NodeID>
    private let unreachable: Set<NodeID>
    private(set) var tables: [NetworkID: VirtualIPTable] = [:]
    /// The endpoints of unready tasks, by their stack.
    private var unready: [String: [NetworkEndpoint]] = [:]
    /// The stack of each unready task.
    private var unreadyStacks: [TaskID: String] = [:]

    /// - Parameters:
    ///   - silent: lost nodes that do not respond to this node.
    ///   - unreachable: see ``NetworkView/leading(past:)``.
    init(
        _ view: NetworkView, silent: Set<NodeID> = [], unreachable: Set<NodeID> = [], after former: VirtualIPs? = nil
    ) {
        self.view = view
        self.silent = silent
        self.unreachable = unreachable
        let endpoints = Dictionary(grouping: view.leading(past: unreachable).endpoints, by: \.network)
        let services = Dictionary(grouping: view.services, by: \.network)
        for network in view.networks {
            let earlier = former?.tables[network.id]
            let table = VirtualIPTable(
                endpoints[network.id] ?? [], services: services[network.id] ?? [],
                dualSubnet: KernelNetwork.knowsIPv6 ? network.dualSubnet : nil, silent: silent,
                after: earlier ?? VirtualIPTable())
            // Reuse an unchanged table, which makes the comparison with each container's table cheap.
            tables[network.id] = table == earlier ? earlier : table
        }
        for endpoint in view.endpoints where endpoint.reachesUnready && !endpoint.isGone(silent) {
            if endpoint.isUnready { unready[endpoint.stack, default: []].append(endpoint) }
            unreadyStacks[endpoint.task] = endpoint.stack
        }
    }

    /// The properties of a container that decide where its virtual IPs lead.
    struct Client: Hashable {
        var networks: Set<NetworkID>
        /// The container's stack while it is an unready task or a member; otherwise nil.
        var unreadyStack: String?
    }

    func client(_ task: TaskID, in networks: Set<NetworkID>) -> Client {
        Client(networks: networks, unreadyStack: unreadyStacks[task])
    }

    /// An unready task also reaches the services of its stack that have only unready tasks. Otherwise members whose
    /// health checks need each other, or their own service, would never become ready.
    func table(of client: Client) -> VirtualIPTable {
        var table = VirtualIPTable()
        for network in client.networks { tables[network].map { table.merge($0) } }
        if let peers = client.unreadyStack.flatMap({ unready[$0] }) { table.fallBack(to: peers) }
        return table
    }

    /// The tables without removed virtual IPs, for use once clients have had time to forget them.
    var withoutFormer: VirtualIPs { VirtualIPs(view, silent: silent, unreachable: unreachable) }
}

extension NodeNetwork {
    /// Updates the targets of virtual IPs. This must happen before names resolve to them, because a flow that starts
    /// without rules goes nowhere.
    func translate(_ view: NetworkView) async {
        virtualIPs = VirtualIPs(
            view, silent: part?.silentNodes ?? [], unreachable: part?.unreachableNodes ?? [], after: virtualIPs)
        guard isRestored, let threads, let wanted = translations() else { return }
        let (namespaces, services) = (namespaces, services)
        try? await threads.thread.run {
            services.forget(besides: wanted)
            services.follow(wanted, namespaces, threads.thread)
        }
    }

    func forgetFormerVirtualIPs() { virtualIPs = virtualIPs?.withoutFormer }

    /// The virtual IP table of each local container. Nil while there is no view, so that existing rules are kept.
    ///
    /// - Parameter only: nil for all containers.
    func translations(of only: TaskID? = nil) -> [TaskID: VirtualIPTable]? {
        guard let virtualIPs else { return nil }
        var tables: [VirtualIPs.Client: VirtualIPTable] = [:]
        let tasks = only.map { id in self.tasks[id].map { [id: $0] } ?? [:] } ?? self.tasks
        return tasks.mapValues { local in
            let client = virtualIPs.client(local.task.id, in: clusterNetworks(of: local))
            if let known = tables[client] { return known }
            let table = virtualIPs.table(of: client)
            tables[client] = table
            return table
        }
    }
}
