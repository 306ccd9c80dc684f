import ClusterModel
import NameService
import NodeExchange

/// The virtual IP tables of all networks.
struct VirtualIPs {
    private(set) var view: NetworkView
    private let silent: Set<NodeID>
    private let unreachable: Set<NodeID>
    private(set) var tables: [NetworkID: VirtualIPTable] = [:]
    /// The endpoints of unready tasks, by their service.
    private var unready: [String: [NetworkEndpoint]] = [:]
    private let peers: UnreadyPeers

    /// - Parameters:
    ///   - silent: lost nodes that do not respond to this node.
    ///   - unreachable: see ``NetworkView/leading(past:)``.
    init(
        _ view: NetworkView, silent: Set<NodeID> = [], unreachable: Set<NodeID> = [], after former: VirtualIPs? = nil
    ) {
        self.view = view
        self.silent = silent
        self.unreachable = unreachable
        peers = UnreadyPeers(view)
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
        for endpoint in view.endpoints where endpoint.isUnready && !endpoint.isGone(silent) {
            unready[endpoint.serviceName, default: []].append(endpoint)
        }
    }

    /// The properties of a container that decide where its virtual IPs lead.
    struct Client: Hashable {
        var networks: Set<NetworkID>
        /// The services whose unready tasks it reaches while they have no serving one.
        var unreadyServices: Set<String>
    }

    func client(_ task: TaskID, in networks: Set<NetworkID>) -> Client {
        Client(networks: networks, unreadyServices: peers.access(of: task)?.services ?? [])
    }

    func table(of client: Client) -> VirtualIPTable {
        var table = VirtualIPTable()
        for network in client.networks { tables[network].map { table.merge($0) } }
        table.fallBack(to: client.unreadyServices.flatMap { unready[$0] ?? [] })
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

    /// - Parameter only: nil for all tasks.
    func hostNameFallbacks(of only: TaskID?) -> [TaskID: HostNameFallback] {
        let networks = part?.view?.networks ?? []
        return tasks.compactMapValues { local -> HostNameFallback? in
            guard !local.isPlain, only == nil || only == local.task.id else { return nil }
            return HostNameFallback(local.task, networks: networks)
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
