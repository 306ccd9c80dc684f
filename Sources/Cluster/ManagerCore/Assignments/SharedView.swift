import ClusterModel
import ClusterState
import NodeExchange
import Orchestration
import Primitives

/// The assignments that all nodes of a network share: its endpoints, and the overlay address of every node.
/// A node without networks gets these addresses too, so that it answers handshakes and, as a manager, relays.
///
/// Holds the state last sent to all sessions. It is updated incrementally, so the cost of sending depends on the
/// changes, not on the cluster's size.
struct SharedView: Sendable {
    /// The changes between two calls of `advance(to:)`.
    struct Delta: Sendable {
        var endpoints = NetworkMembers<TaskID>.Delta()
        var services = NetworkMembers<ServiceID>.Delta()
        var peers: [NodeID: MeasuredItem] = [:]
        var lostPeers: [NodeID] = []
        /// Newly revoked nodes. Sent to all nodes, since any node may be asked for images and logs.
        var removedNodes: [NodeID] = []

        var isEmpty: Bool {
            endpoints.isEmpty && services.isEmpty && peers.isEmpty && lostPeers.isEmpty && removedNodes.isEmpty
        }

        /// Whether the delta affects a node in these networks.
        func concerns(_ networks: Set<NetworkID>) -> Bool {
            if !peers.isEmpty || !lostPeers.isEmpty { return true }
            return endpoints.concerns(networks) || services.concerns(networks)
        }
    }

    /// Endpoints of tasks and plain containers.
    private var endpoints = NetworkMembers<TaskID>()
    private var services = NetworkMembers<ServiceID>()
    private var peers: [NodeID: MeasuredItem] = [:]
    /// The wrapping sum of their digests.
    private var peerDigest: UInt64 = 0
    /// A copy of ``Cluster/revocations``. While unchanged it shares the buffer, so comparing is free.
    private var revocations: [Revocation] = []
    /// The node ids in `revocations`.
    private(set) var removedNodes: [NodeID] = []
    private var containersOfNode: [NodeID: Set<TaskID>] = [:]
    private var changedTasks: Set<TaskID> = []
    private var changedServices: Set<ServiceID> = []
    private var changedNodes: Set<NodeID> = []
    /// Services whose stopping tasks are to be checked, once for all changes of a batch: whether clients are routed to
    /// those depends on the other tasks.
    private var changedServers: Set<ServiceID> = []

    init(_ tables: ClusterTables) {
        noteAll(of: tables)
        _ = advance(to: tables)
    }

    var hasChanges: Bool { !changedTasks.isEmpty || !changedServices.isEmpty || !changedNodes.isEmpty }

    mutating func note(_ changes: [StateChange], _ tables: ClusterTables) {
        for change in changes { note(change, tables) }
        for service in exchange(&changedServers, with: []) {
            for task in tables.leavingTasks(of: service) { changedTasks.insert(task.id) }
        }
    }

    private mutating func note(_ change: StateChange, _ tables: ClusterTables) {
        if case .task(let task) = change.after ?? change.before, task.status.cause == .unhealthy {
            // Its successor's ``NetworkEndpoint/followsUnhealthy`` may change.
            changedTasks.formUnion(tables.tasks(in: TaskSlot(of: task)).map(\.id))
        }
        switch (change.before, change.after) {
        case (.task(let before), .task(let after)):
            if before.isServer != after.isServer { changedServers.insert(after.serviceID) }
            // Most tasks of a large deployment may be in no network.
            if before.networks.isEmpty, after.networks.isEmpty { break }
            if before.endpoints(on: nil) != after.endpoints(on: nil) { changedTasks.insert(after.id) }
        case (.task(let task), nil), (nil, .task(let task)):
            if task.isServer { changedServers.insert(task.serviceID) }
            if !task.endpoints(on: nil).isEmpty { changedTasks.insert(task.id) }
        case (.service(let before), .service(let after)):
            if before.spec.mode != after.spec.mode { changedServers.insert(after.id) }
            if before.virtualIPs != after.virtualIPs || before.spec.task.networks != after.spec.task.networks
                || before.spec.keepsClientAddress != after.spec.keepsClientAddress
                || before.spec.memberGroup != after.spec.memberGroup
                || tables.isWithdrawn(before) != tables.isWithdrawn(after)
                || before.spec.disconnect(.replaceAfter) != after.spec.disconnect(.replaceAfter)
                || Disconnect.allCases.contains(where: { before.spec.labels[$0.label] != after.spec.labels[$0.label] })
            {
                noteTasks(of: after.id, tables)
            }
            if before.endpoints != after.endpoints { changedServices.insert(after.id) }
        case (.service(let service), nil), (nil, .service(let service)):
            changedServers.insert(service.id)
            let hasAliases = service.spec.task.networks.contains { !$0.aliases.isEmpty }
            if !service.virtualIPs.isEmpty || service.spec.keepsClientAddress || hasAliases
                || service.spec.memberGroup != nil || service.spec.needsIngress
            {
                noteTasks(of: service.id, tables)
            }
            if !service.endpoints.isEmpty { changedServices.insert(service.id) }
        case (.node(let before), .node(let after)):
            if before.overlayPeer != after.overlayPeer || before.attachments != after.attachments {
                changedNodes.insert(after.id)
            }
            // A task's DNS names may contain its node's hostname, and tasks on a down node stop serving.
            if before.hostname != after.hostname || before.isLost != after.isLost {
                noteTasks(on: after.id, tables)
            }
        case (.node(let node), nil), (nil, .node(let node)):
            changedNodes.insert(node.id)
            // The endpoints of its tasks are removed with the node, before the tasks are orphaned.
            noteTasks(on: node.id, tables)
        case (.cluster(let before), .cluster(let after)) where before.leases != after.leases:
            // A task on a down node serves as long as its lease is granted.
            for lease in Set(before.leases).symmetricDifference(after.leases) {
                noteTasks(of: lease.slot.service, tables)
            }
        case (.deployment(let before), .deployment(let after)):
            for name in Set(before.withdrawnServices).symmetricDifference(after.withdrawnServices) {
                if let service = tables.service(named: name) { noteTasks(of: service.id, tables) }
            }
        case (nil, nil):
            // Changes were lost: recheck everything in the view and everything in the tables.
            changedTasks.formUnion(endpoints.owners.subtracting(containersOfNode.values.joined()))
            changedServices.formUnion(services.owners)
            changedNodes.formUnion(peers.keys)
            changedNodes.formUnion(containersOfNode.keys)
            noteAll(of: tables)
        default: break
        }
    }

    private mutating func noteAll(of tables: ClusterTables) {
        tables.tasks.forEachUnordered { task in
            if !task.networks.isEmpty, !task.status.state.isTerminal { changedTasks.insert(task.id) }
        }
        tables.services.forEachUnordered { if !$0.endpoints.isEmpty { changedServices.insert($0.id) } }
        tables.nodes.forEachUnordered { changedNodes.insert($0.id) }
    }

    private mutating func noteTasks(of service: ServiceID, _ tables: ClusterTables) {
        for task in tables.tasks(of: service) { changedTasks.insert(task.id) }
    }

    private mutating func noteTasks(on node: NodeID, _ tables: ClusterTables) {
        let tasks = tables.tasks(on: node)
        for task in tasks { changedTasks.insert(task.id) }
        changedServers.formUnion(tasks.filter(\.isServer).map(\.serviceID))
    }

    /// Updates the noted objects from the tables and returns the differences.
    mutating func advance(to tables: ClusterTables) -> Delta {
        var delta = Delta()
        for id in changedTasks.sorted() { replace(id, by: tables.endpoints(of: id), &delta) }
        for id in changedServices.sorted() {
            let current = tables.services[id]?.endpoints ?? []
            services.replace(id, by: current.map { ($0.network, .service($0)) }, &delta.services)
        }
        for id in changedNodes.sorted() {
            let containers = Dictionary(grouping: tables.nodes[id]?.endpoints ?? [], by: \.task)
            for container in (containersOfNode[id] ?? []).union(containers.keys).sorted() {
                replace(container, by: containers[container] ?? [], &delta)
            }
            containersOfNode[id] = containers.isEmpty ? nil : Set(containers.keys)
            let peer = tables.nodes[id]?.overlayPeer.map { MeasuredItem(.peer($0)) }
            if peer?.item == peers[id]?.item { continue }
            peerDigest &+= (peer?.digest ?? 0) &- (peers[id]?.digest ?? 0)
            peers[id] = peer
            if let peer { delta.peers[id] = peer } else { delta.lostPeers.append(id) }
        }
        let revocations = tables.cluster?.revocations ?? []
        if revocations != self.revocations {
            let known = Set(removedNodes)
            self.revocations = revocations
            removedNodes = revocations.compactMap { if case .node(let id) = $0 { id } else { nil } }
            delta.removedNodes = removedNodes.filter { !known.contains($0) }
        }
        changedTasks = []
        changedServices = []
        changedNodes = []
        return delta
    }

    private mutating func replace(_ id: TaskID, by current: [NetworkEndpoint], _ delta: inout Delta) {
        endpoints.replace(id, by: current.map { ($0.network, .endpoint(Shared($0))) }, &delta.endpoints)
    }

    /// The items of a new session, and the parts that are left out because its agent has them.
    ///
    /// - Parameter own: the node's own items, which include its networks.
    func complete(
        _ own: [MeasuredItem], in networks: Set<NetworkID>, node: NodeID, held: [ViewDigest]
    ) -> (items: [MeasuredItem], kept: [ViewDigest]) {
        let held = Set(held)
        var (items, kept, missing): ([MeasuredItem], [ViewDigest], Set<NetworkID>) = ([], [], networks)
        for item in own {
            if case .network(let id) = item.item.key {
                let members = (endpoints.digests[id] ?? 0) &+ (services.digests[id] ?? 0)
                let digest = ViewDigest(.network(id), value: item.digest &+ members)
                if held.contains(digest) {
                    kept.append(digest)
                    missing.remove(id)
                    continue
                }
            }
            items.append(item)
        }
        items += endpoints.step(.init(), from: [], to: missing).updates
        items += services.step(.init(), from: [], to: missing).updates
        let digest = ViewDigest(.peers, value: peerDigest &- (peers[node]?.digest ?? 0))
        if held.contains(digest) { kept.append(digest) } else { items += peers(of: node) }
        return (items, kept.sorted { $0.part < $1.part })
    }

    private func peers(of node: NodeID) -> [MeasuredItem] { peers.compactMap { $0.key == node ? nil : $0.value } }

    /// The updates and removals for a node whose networks change from `before` to `after`.
    func step(
        _ delta: Delta, from before: Set<NetworkID>, to after: Set<NetworkID>, node: NodeID
    ) -> (updates: [MeasuredItem], removals: [AssignmentKey]) {
        let tasks = endpoints.step(delta.endpoints, from: before, to: after)
        let names = services.step(delta.services, from: before, to: after)
        var updates = tasks.updates + names.updates
        var removals = tasks.removals.map { AssignmentKey.endpoint($0.network, $0.owner) }
        removals += names.removals.map { .service($0.network, $0.owner) }
        updates += delta.peers.lazy.filter { $0.key != node }.map(\.value)
        removals += delta.lostPeers.filter { $0 != node }.map { .peer($0) }
        return (updates, removals)
    }
}
