import ClusterModel
import NodeExchange
import Primitives

/// Amends the managers' view with what this node knows itself, with or without a manager.
///
/// - Its own containers get no clients once they have ended, or while they are not ready.
/// - Neither do tasks on nodes that both the managers and this node have lost.
/// - An ended endpoint keeps its address for ``NetworkLimits/lastPacketsSeconds``, so that its last answer and its FIN
///   arrive even if a network process is late.
struct ViewAmendments {
    private struct Place: Hashable {
        var network: NetworkID
        var address: IPv4Address

        init(_ network: NetworkID, _ address: IPv4Address) { (self.network, self.address) = (network, address) }
        init(of endpoint: NetworkEndpoint) { self.init(endpoint.network, endpoint.address) }
    }

    /// Containers of this node that have ended, as long as the managers' view lists them.
    var ended: Set<TaskID> = []
    /// The endpoints of the last result, except for ended ones.
    private var present: [NetworkEndpoint] = []
    private var lingering: [(endpoint: NetworkEndpoint, end: Instant)] = []
    private var unreadyTimes = UnreadyTimes()

    /// When the next ended endpoint is to be removed, or an unready one to be marked.
    var nextChange: Instant? { [lingering.first?.end, unreadyTimes.nextChange].compactMap { $0 }.min() }

    /// - Parameters:
    ///   - unready: this node's tasks that are not ready.
    ///   - silent: lost nodes that do not respond to this node.
    mutating func amend(
        _ given: NetworkView, on node: NodeID, unready: Set<TaskID> = [], silent: Set<NodeID> = [], now: Instant
    ) -> NetworkView {
        var view = given
        ended.formIntersection(given.endpoints.lazy.filter { $0.node == node }.map(\.task))
        view.endpoints.removeAll { $0.isAddressOnly || ended.contains($0.task) }
        for (index, endpoint) in view.endpoints.enumerated() where !endpoint.idleNames.isEmpty {
            (view.endpoints[index].ownNames, view.endpoints[index].idleNames) = (endpoint.idleNames, [])
        }
        for (index, endpoint) in view.endpoints.enumerated() where endpoint.isServing {
            if endpoint.isGone(silent) {
                (view.endpoints[index].isServing, view.endpoints[index].ownNames) = (false, [])
            } else if unready.contains(endpoint.task) {
                view.endpoints[index].isServing = false
                view.endpoints[index].ownNames.append("tasks." + endpoint.serviceName)
            }
        }
        unreadyTimes.mark(&view.endpoints, now: now)
        var taken = ViewAmendments.places(in: view)
        let end = now + .seconds(NetworkLimits.lastPacketsSeconds)
        lingering += present.filter { !$0.isLost && !taken.contains(Place(of: $0)) }.map { ($0.addressOnly, end) }
        let (nodes, networks) = (Set(view.peers.map(\.node) + [node]), Set(view.networks.map(\.id)))
        lingering = lingering.filter { endpoint, end in
            now < end && nodes.contains(endpoint.node) && networks.contains(endpoint.network)
                && taken.insert(Place(of: endpoint)).inserted
        }
        present = view.endpoints
        view.endpoints += lingering.map(\.endpoint)
        return view
    }

    /// The view for the data path while the rules of virtual IPs change from `old` to `new`: it has the new addresses,
    /// which those rules lead to, but not yet the new names. Nil if `old` has all addresses that serve in `new`.
    static func transition(from old: NetworkView, to new: NetworkView) -> NetworkView? {
        let known = Set(old.endpoints.map(Place.init(of:)))
        let added = new.endpoints.filter { $0.isServing && !$0.virtualIPs.isEmpty && !known.contains(Place(of: $0)) }
        if added.isEmpty { return nil }
        var view = NetworkView(
            networks: new.networks, endpoints: old.endpoints + added.map(\.addressOnly), services: old.services,
            peers: new.peers)
        view.isolatesIngress = new.isolatesIngress
        return view
    }

    /// All addresses that are in use.
    private static func places(in view: NetworkView) -> Set<Place> {
        var places = Set(view.endpoints.map(Place.init(of:)))
        for service in view.services { places.formUnion(service.virtualIPs.map { Place(service.network, $0) }) }
        for network in view.networks {
            for address in (network.allocation?.nodeAddresses ?? [:]).values {
                places.insert(Place(network.id, address))
            }
        }
        return places
    }
}

extension NetworkEndpoint {
    /// A copy for the data path alone, without names, ports and new clients.
    fileprivate var addressOnly: NetworkEndpoint {
        NetworkEndpoint(
            network: network, task: task, node: node, address: address, serviceName: "", taskName: "", aliases: [],
            isServing: false, ports: [])
    }

    /// Whether this is such a copy. Plain containers have no service name either, but always serve.
    var isAddressOnly: Bool { !isServing && serviceName.isEmpty && taskName.isEmpty }

    /// Whether the task's container runs, as far as the managers know.
    var isRunning: Bool { isServing || !ownNames.isEmpty || !idleNames.isEmpty }

    /// Whether the task runs, and has yet to pass its health check or readiness probe, or to listen.
    var isUnready: Bool { isRunning && !isServing && !isStopping }
}
