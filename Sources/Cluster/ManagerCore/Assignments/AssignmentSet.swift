import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Orchestration
import Placing
import Primitives
import SettingParsers

/// Assignments specific to one node: its tasks with their secrets, configs and networks, the networks of its plain
/// containers, the orders for its volumes, and its part of the front door.
struct OwnAssignments: Hashable, Sendable {
    var items: [AssignmentKey: AssignmentItem] = [:]
    /// Networks whose endpoints the node needs.
    var networks: Set<NetworkID> = []

    /// - Returns: the item if it is new or changed, otherwise nothing.
    @discardableResult
    mutating func add(_ item: AssignmentItem) -> [AssignmentItem] {
        items.updateValue(item, forKey: item.key) == item ? [] : [item]
    }

    @discardableResult
    fileprivate mutating func enter(_ id: NetworkID, _ tables: ClusterTables) -> [AssignmentItem] {
        guard networks.insert(id).inserted, let network = tables.networks[id], network.allocation != nil else {
            return []
        }
        return add(.network(network.asAssigned))
    }

    fileprivate mutating func enter(ingress: Network) {
        networks.insert(ingress.id)
        add(.network(ingress.asAssigned))
    }

    /// Adds a task's secrets, configs, networks and backups.
    ///
    /// - Returns: the items that are new or changed for the node.
    @discardableResult
    mutating func addDependencies(of task: ClusterTask, _ tables: ClusterTables) -> [AssignmentItem] {
        var news: [AssignmentItem] = []
        for reference in task.spec.container.secrets {
            if let secret = tables.secrets[reference.id] { news += add(.secret(secret)) }
        }
        for reference in task.spec.container.configs {
            if let config = tables.configs[reference.id] { news += add(.config(config)) }
        }
        for attachment in task.networks { news += enter(attachment.network, tables) }
        for order in tables.backupOrders(for: task) { news += add(.volume(.backup(order))) }
        return news
    }

    fileprivate mutating func add(_ transfer: VolumeTransfer, with id: NodeID, _ tables: ClusterTables) {
        let peer = tables.nodes[id]
        var order = TransferOrder(
            transfer: transfer, peerName: peer?.hostname ?? id.description, peerAddress: peer?.agentAddress ?? "")
        order.peerPrivateAddress = peer?.contact?.privateAddress ?? ""
        if id == transfer.source { order.standIns = tables.standIns(for: transfer) }
        if id == transfer.target { order.marks = peer?.marks(for: transfer) ?? [] }
        if id == transfer.target, tables.withholdsDeletion(after: transfer) { order.transfer.phase = .switched }
        add(.volume(.transfer(order)))
    }
}

/// The nodes whose ``OwnAssignments`` a change may affect.
enum AffectedNodes: Equatable {
    case nobody
    case everybody
    case some(Set<NodeID>)
    /// One task of one node was added or changed, and nothing else.
    case one(NodeID, TaskID)
    /// The nodes in this network need its new version, and nothing else.
    case members(NetworkID)
    /// The nodes that were sent this secret or config.
    case holders(AssignmentKey)
}

extension ClusterTables {
    /// - Parameters:
    ///   - ingress: ``ingressNetworks``, which are the same for every node.
    ///   - isHeld: whether ``Withdrawals`` delays a task's stop.
    func ownAssignments(
        of node: NodeID, ingress: [Network], door: DoorOrders = DoorOrders(),
        isHeld: (ClusterTask) -> Bool = { _ in false }
    ) -> OwnAssignments {
        var own = OwnAssignments()
        for order in door.orders(of: node) { own.add(.http(order)) }
        for task in tasks(on: node) where task.isForAgent {
            own.items[.task(task.id)] = .task(assigned(task, isHeld: isHeld(task)))
            own.addDependencies(of: task, self)
        }
        for attachment in nodes[node]?.attachments ?? [] where attachment.address != nil {
            own.enter(attachment.network, self)
        }
        for network in ingress { own.enter(ingress: network) }
        for order in nodes[node].map(kitOrders) ?? [] { own.add(.volume(.backup(order))) }
        for transfer in transfers where transfer.source == node || transfer.target == node {
            own.add(transfer, with: transfer.source == node ? transfer.target : transfer.source, self)
        }
        return own
    }

    /// The task as its node gets it.
    ///
    /// - Parameter isHeld: whether ``Withdrawals`` delays the task's stop. It is then sent with desired state
    ///   `running`.
    func assigned(_ task: ClusterTask, isHeld: Bool) -> ClusterTask {
        let service = services[task.serviceID]
        let spec = service?.spec
        let logins =
            task.status.state.isTerminal
            ? nil : self.logins(for: task.spec.container, of: service)
        var assigned = task.asAssigned {
            let fencing = fencingSpecs(of: task, spec)
            $0.stopsAfter = fencing.compactMap { $0.disconnect(.stopAfter) }.min()
            $0.killsAfter = fencing.compactMap(\.killAfter).min()
            if !isMutant("STANDBY_UNFENCED"), task.desiredState == .running, awaitsLease(task) {
                $0.desiredState = .ready
            }
            // The state may show a node's removal before its session ends. That node's data would get no record.
            let isRemoved = task.status.state < .starting && task.nodeID.map { nodes[$0] == nil } == true
            if task.desiredState == .running, awaitsRecord(task) || isRemoved && !isMutant("STARTED_ON_REMOVED_NODE") {
                $0.desiredState = .ready
            }
            if !task.spec.writtenStores.isEmpty || !task.volumeBindings.isEmpty {
                // The id 0 tells the agent to keep the rivals that it knows: a removed service's task may still write.
                $0.rivals = spec == nil ? [ServiceID(value: 0)] : rivals(of: task.serviceID)
            }
            $0.isSoleServer = !task.spec.container.dataFolders().isEmpty && spec?.sharesVolumes == false
            $0.reportsUsage = spec?.isAutoscaled == true
            $0.handsOnVolumes = spec?.handsOnVolumes ?? !task.isOfJob
            $0.protectedTargets = spec?.unboundProtectedTargets(of: task) ?? []
            if let logins { $0.logins = logins }
            // The service is only scaled down: send `shutdown` instead of `remove`, so that the node keeps the volumes.
            if spec != nil, task.desiredState == .remove { $0.desiredState = .shutdown }
            if isHeld { $0.desiredState = .running }
        }
        // The update that raises a grace period must not kill the old task while it saves its data.
        if task.desiredState > .running, let period = spec?.task.container.stopGracePeriod,
            period > task.spec.container.stopGracePeriod,
            !task.spec.writtenStores.isEmpty || !task.volumeBindings.isEmpty
        {
            assigned.spec.container.stopGracePeriod = period
        }
        return assigned
    }

    /// The specs that limit how long the task runs on without managers. One that shares volumes with a standby copy
    /// must have stopped by the takeover too, whatever its own service asks for.
    fileprivate func fencingSpecs(of task: ClusterTask, _ spec: ServiceSpec?) -> [ServiceSpec] {
        let slot = VolumeTransfer.Slot(of: task)
        let shared = transfers.filter { $0.source == task.nodeID && $0.phase.isSending && $0.slots.contains(slot) }
            .flatMap(\.slots).compactMap { services[$0.service]?.spec }.filter { $0.standbyInterval != nil }
        return spec.map { shared + [$0] } ?? shared
    }

    /// The backups of the task's volumes, by its service's current spec. A task that has ended counts too, as long as
    /// it is kept: a job's volumes are saved between its runs.
    fileprivate func backupOrders(for task: ClusterTask) -> [BackupOrder] {
        guard let volumes = services[task.serviceID].map({ backupLabels(of: $0.spec) }), !volumes.isEmpty,
            let node = task.nodeID
        else {
            return []
        }
        return volumes.sorted { $0.key < $1.key }.compactMap { name, labels in
            let location = labels[BackupPolicy.Label.repository.rawValue] ?? ""
            return cluster?.repository(at: location).map { repository in
                BackupOrder(
                    volume: task.expanded(name, on: NodeNames(node, nodes[node]?.description)), service: task.serviceID,
                    labels: labels, repository: repository, incarnation: cluster?.incarnation ?? "")
            }
        }
    }

    /// The task's address and names in each of its networks; empty once its node was removed.
    func endpoints(of id: TaskID) -> [NetworkEndpoint] {
        guard let task = tasks[id], let node = task.nodeID.flatMap({ nodes[$0] }) else { return [] }
        let service = services[task.serviceID]
        var endpoints = task.endpoints(
            on: node.description, isLost: node.isLost, stays: node.isLost && staysOnLostNode(task),
            isLastServing: isLastServing(task),
            virtualIPs: service?.virtualIPs ?? [],
            keepsClientAddress: service?.spec.keepsClientAddress == true, isMember: service?.spec.memberGroup != nil)
        // The service's aliases may have changed since the task was created.
        for wanted in service?.spec.task.networks ?? [] {
            for (index, endpoint) in endpoints.enumerated()
            where endpoint.network == wanted.network && endpoint.aliases != wanted.aliases {
                endpoints[index].aliases = wanted.aliases
            }
        }
        if !endpoints.isEmpty, let service, isWithdrawn(service) {
            for index in endpoints.indices { endpoints[index].ports = [] }
        }
        if !endpoints.isEmpty, followsUnhealthy(task) {
            for index in endpoints.indices { endpoints[index].followsUnhealthy = true }
        }
        return endpoints
    }

    private func followsUnhealthy(_ task: ClusterTask) -> Bool {
        guard task.status.state == .starting, task.status.container?.health == .starting else { return false }
        let last = tasks(in: TaskSlot(of: task)).filter { $0.id != task.id && $0.meta.createdAt <= task.meta.createdAt }
            .max { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
        return last?.status.cause == .unhealthy && last?.serviceVersion == task.serviceVersion
    }

    /// Adds the stored state to a task that has already started. Used at the start of a session, so that an agent that
    /// lost its records does not start the task again.
    func withStart(_ item: AssignmentItem) -> AssignmentItem {
        guard case .task(var task) = item, !task.status.state.isTerminal,
            let state = tasks[task.id]?.status.state, state >= .starting
        else { return item }
        task.status.state = state
        return .task(task)
    }

    /// The allocated ingress networks, except removed ones. Every node is attached to them.
    var ingressNetworks: [Network] {
        var found: [Network] = []
        networks.forEachUnordered { if $0.spec.isIngress, !$0.isRemoved, $0.allocation != nil { found.append($0) } }
        return found.sorted { $0.id < $1.id }
    }

    func nodesAffected(by change: StateChange) -> AffectedNodes {
        if altersKitOrders(change) || change.stopsOrStartsStack { return .everybody }
        switch (change.before, change.after) {
        case (.task(let before), .task(let after)):
            let affected = ClusterTables.nodesAffected(from: before, to: after)
            guard affected == .nobody, after.mayAwaitRecord, let node = after.nodeID else { return affected }
            return .one(node, after.id)
        case (nil, .task(let task)):
            guard task.isForAgent, let node = task.nodeID else { return .nobody }
            return .one(node, task.id)
        case (.task(let task), nil):
            guard task.isForAgent, let node = task.nodeID else { return .nobody }
            return .some([node])
        case (.node(let before), .node(let after)):
            if before.manager != after.manager { return .everybody }
            if !transfers.isEmpty, before.contact != after.contact { return .everybody }
            let isSame =
                before.wantedRole == after.wantedRole && before.attachments == after.attachments
                && (cluster?.kit == nil || before.description == after.description)
                && (before.description?.volumes == after.description?.volumes
                    || !tasks(on: after.id).contains(where: \.mayAwaitRecord))
            let refreshed = transfers.filter { $0.target == after.id && before.marks(for: $0) != after.marks(for: $0) }
            let finished = transfers.filter { $0.phase == .finished }
            let affected = (refreshed + finished).map(\.source) + (isSame ? [] : [after.id])
            return affected.isEmpty ? .nobody : .some(Set(affected))
        case (.node(let node), nil), (nil, .node(let node)):
            return node.manager == nil && !transfers.contains { $0.phase == .finished } ? .nobody : .everybody
        case (.service(let before), .service(let after)):
            if before.spec.sharesVolumes != after.spec.sharesVolumes { return .everybody }
            // The nodes with its standby copies keep its images.
            let hasCopies = transfers.contains { $0.slots.contains { $0.service == after.id } }
            if before.rivals != after.rivals || hasCopies && before.spec.task != after.spec.task {
                return .everybody
            }
            // Tasks of other services may share its volumes, and with them this setting.
            let isSameFence = Disconnect.allCases.allSatisfy { before.spec.disconnect($0) == after.spec.disconnect($0) }
            if !isSameFence, !transfers.isEmpty { return .everybody }
            let isTold =
                isSameFence
                && before.spec.orderedBackupLabels == after.spec.orderedBackupLabels
                && before.spec.task.container.registryAuth == after.spec.task.container.registryAuth
                && before.spec.handsOnVolumes == after.spec.handsOnVolumes
                && before.spec.protectsAnonymousVolumes == after.spec.protectsAnonymousVolumes
                && (before.spec.localVolumeTie == after.spec.localVolumeTie
                    || !tasks(of: after.id).contains(where: \.mayAwaitRecord))
                && before.spec.awaitsFormerWriter == after.spec.awaitsFormerWriter
            if isTold, before.spec.isAutoscaled == after.spec.isAutoscaled { return .nobody }
            return .some(Set(tasks(of: after.id).compactMap(\.nodeID)))
        case (.service(let removed), nil):
            // Its label has exempted other services' tasks, and the nodes with its copies have kept its images.
            if removed.spec.sharesVolumes
                || transfers.contains(where: { $0.slots.contains { $0.service == removed.id } })
            {
                return .everybody
            }
            let own = tasks(of: removed.id)
            let isTold = removed.spec.backupLabels.isEmpty && own.allSatisfy(\.spec.writtenStores.isEmpty)
            return isTold ? .nobody : .some(Set(own.compactMap(\.nodeID)))
        case (.service, _), (_, .service): return .nobody
        case (.network(let before), .network(let after)):
            // A node that joins changes the ingress network. Recomputing all tasks for that would be quadratic.
            let isSameUse =
                before.spec.isIngress == after.spec.isIngress && before.isRemoved == after.isRemoved
                && (before.allocation == nil ? !after.spec.isIngress : after.allocation != nil)
            return isSameUse ? .members(after.id) : .everybody
        case (nil, .network(let network)): return network.spec.isIngress ? .everybody : .members(network.id)
        // No task refers to them yet.
        case (nil, .secret), (nil, .config): return .nobody
        case (.secret(let secret), _): return .holders(.secret(secret.id))
        case (.config(let config), _): return .holders(.config(config.id))
        case (.volume, _), (_, .volume): return .nobody
        // ``DoorOrders`` follows certificates.
        case (.certificate, _), (_, .certificate), (.deployment, _), (_, .deployment): return .nobody
        case (.revision(let revision), _), (_, .revision(let revision)):
            // Tasks get nothing from revisions but their service's earlier registry accounts.
            guard case .service(let id) = revision.subject,
                revision.services.contains(where: { $0.task.container.registryAuth != nil })
            else { return .nobody }
            return .some(Set(tasks(of: id).compactMap(\.nodeID)))
        case (.cluster(let before), .cluster(var after))
        where before.images != after.images || before.notifications != after.notifications:
            // Nodes ask for the cluster's images when they need one, and get nothing of notifications.
            (after.images, after.notifications, after.meta) = (before.images, before.notifications, before.meta)
            return before == after ? .nobody : .everybody
        case _ where change.isUnused: return .nobody
        default: return .everybody
        }
    }

    private static func nodesAffected(from before: ClusterTask, to after: ClusterTask) -> AffectedNodes {
        switch (before.isForAgent, after.isForAgent) {
        case (false, false): return .nobody
        case (true, true):
            // Every change except the agent's own status reports bumps the version.
            if before.meta.version == after.meta.version, !after.status.state.isTerminal { return .nobody }
            // A stop is withheld from the node until this change is noted, whatever has changed.
            let isStopping = after.desiredState > .running && !after.status.state.isTerminal
            if !isStopping, before.asAssigned() == after.asAssigned() { return .nobody }
            guard let node = after.nodeID, before.networks == after.networks else {
                return .some(Set([before.nodeID, after.nodeID].compactMap { $0 }))
            }
            return .one(node, after.id)
        case (false, true): return after.nodeID.map { .one($0, after.id) } ?? .nobody
        case (true, false): return .some(Set([before.nodeID].compactMap { $0 }))
        }
    }
}

extension ClusterTask {
    /// Whether the task is sent to its node. The node keeps an ended task and its logs until the task is deleted from
    /// the store.
    var isForAgent: Bool { status.state >= .assigned && status.state < .orphaned }

    /// Whether only ``ClusterTables/awaitsRecord(_:)`` may keep the prepared task from starting.
    fileprivate var mayAwaitRecord: Bool {
        status.state == .ready && desiredState == .running
            && (!spec.container.mounts.isEmpty || spec.container.hasUnnamedDatabase)
    }

    /// The task without the status that its agent reported, which would only be echoed back. A terminal status is kept,
    /// so that an agent that lost its records does not run the task again.
    ///
    /// - Parameter change: further changes to the copy that is sent.
    func asAssigned(_ change: (inout Fields) -> Void = { _ in }) -> ClusterTask {
        var task = self
        task.change {
            $0.meta = Meta()
            $0.preferredNode = nil
            $0.awaitsSuccessor = false
            $0.isCanary = false
            if !$0.status.state.isTerminal { $0.status = TaskStatus(state: .assigned) }
            change(&$0)
        }
        return task
    }

    /// - Parameters:
    ///   - description: the description of the task's node.
    ///   - isLost: whether that node is down.
    ///   - stays: whether the task serves all the same, because no other node can replace it.
    ///   - isLastServing: ``ClusterTables/isLastServing(_:)``.
    ///   - virtualIPs: the virtual IPs of the task's service.
    ///   - keepsClientAddress: the service's setting of that name.
    ///   - isMember: whether the service is in a ``MemberGroup``.
    func endpoints(
        on description: NodeDescription?, isLost: Bool = false, stays: Bool = false, isLastServing: Bool = false,
        virtualIPs: [VirtualIP] = [],
        keepsClientAddress: Bool = false, isMember: Bool = false
    ) -> [NetworkEndpoint] {
        guard let nodeID, status.state >= .assigned, status.state <= .running else { return [] }
        // Keep clients away from a stopping task unless it is the last one serving, and from a task on a down node,
        // which cannot report that itself.
        let isAnswer = (desiredState <= .running || isLastServing) && (!isLost || stays)
        let isServing = status.isServing && isAnswer
        let isRunning = (status.state == .running || awaitsOnlyPorts) && isAnswer
        var ownNames = isRunning ? ownNames(on: NodeNames(nodeID, description)) : []
        // Clustered programs discover their peers through this name, and become ready only afterwards.
        if isRunning, status.isUnready || isNamedBeforeListening { ownNames.append("tasks." + serviceName) }
        let isStarting = isAnswer && status.state == .starting && status.container?.health == .starting
        let isStopping = !isAnswer && !isLost && status.state >= .starting
        let idleNames = isStarting || isStopping ? self.ownNames(on: NodeNames(nodeID, description)) : []
        let isListening =
            desiredState <= .running && status.isFullyServing
            && status.container.map { !$0.listeningPorts.isEmpty || $0.health == .healthy || $0.isReady == true }
                == true
        return usedNetworks.map { attachment in
            var endpoint = NetworkEndpoint(
                network: attachment.network, task: id, node: nodeID, address: attachment.address,
                serviceName: serviceName, taskName: name, aliases: attachment.aliases, isServing: isServing,
                ports: ports.filter { $0.mode == .ingress },
                virtualIPs: virtualIPs.filter { $0.network == attachment.network }.map(\.address), ownNames: ownNames,
                stack: stack, keepsClientAddress: keepsClientAddress, isLost: isLost,
                // The front door holds requests instead of sending them to a last task that stops.
                httpPorts: desiredState <= .running ? httpPorts(in: status.container) : [:], isCanary: isCanary,
                lacksPort: isServing && status.lacksPort)
            (endpoint.idleNames, endpoint.isStopping) = (idleNames, isStopping && !idleNames.isEmpty)
            (endpoint.isMember, endpoint.isListening) = (isMember, isListening)
            if !endpoint.ports.isEmpty, spec.container.hasGuards {
                for port in endpoint.ports {
                    // The standard form has a bounded length.
                    endpoint.allowedClients[AllowedClients.label(of: port)] =
                        AllowedClients.of(port, in: spec.container.labels)?.map(\.description).joined(separator: ",")
                }
            }
            return endpoint
        }
    }

    private var awaitsOnlyPorts: Bool {
        !status.isServing && status.container?.health != .starting
            && (status.lacksPort || status.state == .starting && status.cause == .awaitingListener)
    }

    /// Whether `tasks.SERVICE` lists a task that has yet to listen: its program may need its peers first. One with an
    /// entry port is left out until its wait is overdue, because proxies send clients to that name.
    private var isNamedBeforeListening: Bool {
        awaitsOnlyPorts && (!status.error.isEmpty || entryPorts(in: status.container).isEmpty)
    }
}

extension Network {
    /// The network without the allocator's record, so that a write of that record sends nothing to the nodes.
    var asAssigned: Network {
        if knownAddresses.isEmpty { return self }
        var network = self
        network.knownAddresses = []
        network.meta = Meta()
        network.meta.createdAt = meta.createdAt
        return network
    }
}

extension Service {
    /// The service's names in each of its networks. They stay reserved while it exists, so they never resolve to
    /// anything else, even if it has no tasks.
    var endpoints: [ServiceEndpoint] {
        let own = spec.task.networks.map(\.network)
        // The ingress network comes last; the service has only a virtual IP there.
        let others = Set(virtualIPs.map(\.network)).subtracting(own).sorted()
        return (own + others).map { network in
            var endpoint = ServiceEndpoint(
                network: network, service: id,
                virtualIPs: virtualIPs.filter { $0.network == network }.map(\.address), name: spec.name,
                aliases: spec.task.networks.first { $0.network == network }?.aliases ?? [],
                stack: spec.task.stack)
            endpoint.slotNames = slotNames(in: network)
            if own.contains(network) { endpoint.traits = ServiceTraits(of: spec) }
            return endpoint
        }
    }
}

extension Node {
    var isLost: Bool { status.state == .down }

    /// A demoted node stays a manager until it has been removed from Raft.
    var wantedRole: WantedRole {
        spec.role == .manager || manager != nil ? .manager(raftID: manager?.raftID ?? 0) : .worker
    }

    /// The endpoints of the node's plain containers.
    var endpoints: [NetworkEndpoint] {
        attachments.compactMap { attachment in
            guard let address = attachment.address else { return nil }
            return NetworkEndpoint(
                network: attachment.network, task: attachment.container, node: id, address: address, serviceName: "",
                taskName: attachment.names.first ?? "", aliases: Array(attachment.names.dropFirst()), isServing: true,
                ports: [])
        }
    }

    var overlayPeer: OverlayPeer? {
        guard let description, !description.overlayKey.isEmpty, !description.overlayEndpoint.isEmpty else { return nil }
        var peer = OverlayPeer(node: id, key: description.overlayKey, endpoint: description.overlayEndpoint)
        peer.hostname = description.hostname
        peer.isUnheard = description.restoredAt != nil
        peer.fallbackEndpoints = Array(overlayEndpoints.dropFirst())
        peer.isRelay = manager != nil
        return peer
    }
}
