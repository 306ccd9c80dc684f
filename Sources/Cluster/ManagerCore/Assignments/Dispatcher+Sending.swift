import ClusterModel
public import ClusterState
import Primitives

/// Builds and sends the assignment messages for agents.
extension Dispatcher {
    /// Sends what changed since the last flush. The shell calls it after a short delay, so that changes are batched.
    public mutating func flush(tables: ClusterTables) -> [Directive] {
        let ingress = tables.ingressNetworks
        let managers = tables.managerList
        let delta = shared?.advance(to: tables) ?? SharedView.Delta()
        withdrawals.beginRound()
        var directives: [Directive] = []
        for (node, id) in sessionOfNode.sorted(by: { $0.key < $1.key }) {
            if allDirty || dirty.contains(node) {
                let own = replaceOwn(of: id, node, tables, ingress)
                directives += sendChanges(id, own, delta, managers, tables)
            } else if let tasks = changedTasks[node] {
                directives += sendChanges(id, addOwn(tasks, to: id, node, tables), delta, managers, tables)
            } else if let networks = sessions[id]?.own.networks,
                delta.concerns(networks) || withdrawals.concern(networks) || !delta.removedNodes.isEmpty
            {
                directives += sendChanges(id, OwnStep(from: networks), delta, managers, tables)
            }
        }
        dirty = []
        allDirty = false
        changedTasks = [:]
        for node in withdrawals.release().sorted() {
            guard let id = sessionOfNode[node] else { continue }
            let own = replaceOwn(of: id, node, tables, ingress)
            directives += sendChanges(id, own, SharedView.Delta(), managers, tables)
        }
        assert(!hasUnsentChanges, "what was sent is to be sent again, and again")
        return directives
    }

    /// Changes to a node's ``OwnAssignments``, and the networks it was in before them.
    private struct OwnStep {
        var updates: [AssignmentItem] = []
        var removals: [AssignmentKey] = []
        let networks: Set<NetworkID>

        init(from networks: Set<NetworkID>) { self.networks = networks }
    }

    private mutating func replaceOwn(
        of id: SessionID, _ node: NodeID, _ tables: ClusterTables, _ ingress: [Network]
    ) -> OwnStep {
        let before = sessions[id]?.own ?? OwnAssignments()
        let after = tables.ownAssignments(of: node, ingress: ingress, held: withdrawals.held(on: node))
        var step = OwnStep(from: before.networks)
        step.updates = after.items.values.filter { before.items[$0.key] != $0 }
        step.removals = before.items.keys.filter { after.items[$0] == nil }
        sessions[id]?.own = after
        return step
    }

    /// Adds only the given tasks. Recomputing all tasks of the node for each new one would dominate the cost of a large
    /// deployment.
    private mutating func addOwn(
        _ tasks: Set<TaskID>, to id: SessionID, _ node: NodeID, _ tables: ClusterTables
    ) -> OwnStep {
        guard let place = sessions.index(forKey: id) else { return OwnStep(from: []) }
        let held = withdrawals.held(on: node)
        var step = OwnStep(from: sessions.values[place].own.networks)
        for task in tasks.sorted().compactMap({ tables.tasks[$0] }) where task.isForAgent && task.nodeID == node {
            step.updates += sessions.values[place].own.add(task, isHeld: held.contains(task.id), tables)
        }
        return step
    }

    public var hasUnsentChanges: Bool {
        allDirty || !dirty.isEmpty || !changedTasks.isEmpty || shared?.hasChanges == true || withdrawals.isDue
    }

    mutating func sendComplete(_ id: SessionID, tables: ClusterTables) -> [Directive] {
        guard var session = sessions[id] else { return [] }
        // Use the view that the other sessions last received; later changes follow in the next flush.
        let shared = shared ?? SharedView(tables)
        self.shared = shared
        session.own = tables.ownAssignments(
            of: session.node, ingress: tables.ingressNetworks, held: withdrawals.held(on: session.node))
        session.managers = tables.managerList
        session.role = tables.nodes[session.node]?.wantedRole
        session.trustDigest = tables.trustDigest
        let others = shared.step(
            SharedView.Delta(), from: [], to: session.own.networks, node: session.node,
            withServices: session.knowsServices)
        let own = session.own.items.values.map { tables.withStart($0) }
        let directives = messages(
            .complete, tables.withPlaces(own + others.updates), [], removed: shared.removedNodes,
            isAsked: session.answers, &session, id)
        sessions[id] = session
        return directives
    }

    private mutating func sendChanges(
        _ id: SessionID, _ own: OwnStep, _ delta: SharedView.Delta, _ managers: ManagerList,
        _ tables: ClusterTables
    ) -> [Directive] {
        guard var session = sessions[id], let shared else { return [] }
        let networks = session.own.networks
        var (updates, removals) = shared.step(
            delta, from: own.networks, to: networks, node: session.node, withServices: session.knowsServices)
        updates += own.updates
        removals += own.removals
        let role = tables.nodes[session.node]?.wantedRole
        let trustDigest = tables.trustDigest
        let period = tables.heartbeatPeriod
        // Ask even if nothing changed: earlier messages, which needed no answer, may not have arrived.
        let isAsked = session.answers && withdrawals.concern(networks)
        guard
            isAsked || !updates.isEmpty || !removals.isEmpty || !delta.removedNodes.isEmpty
                || managers != session.managers || role != session.role || period != session.period
                || trustDigest != session.trustDigest
        else { return [] }
        session.managers = managers
        session.role = role
        session.trustDigest = trustDigest
        if period != session.period {
            let longest = max(period, session.period, session.earlier?.period ?? .zero)
            session.earlier = (longest, AssignmentLimits.heartbeatsByOldPeriod)
            session.period = period
            let deadline = session.lastHeard + session.timeout
            heartbeatDeadlines[session.node] = max(deadline, heartbeatDeadlines[session.node] ?? deadline)
        }
        let directives = messages(
            .incremental, tables.withPlaces(updates), removals, removed: delta.removedNodes, isAsked: isAsked, &session,
            id)
        sessions[id] = session
        return directives
    }

    /// - Parameters:
    ///   - removed: revoked nodes that the agent does not know about yet.
    ///   - isAsked: whether the agent must acknowledge the last message once its node routes clients accordingly.
    private mutating func messages(
        _ kind: AssignmentMessage.Kind, _ updates: [AssignmentItem], _ removals: [AssignmentKey], removed: [NodeID],
        isAsked: Bool, _ session: inout Session, _ id: SessionID
    ) -> [Directive] {
        let parts = MessageParts(updates, removals).parts
        let directives = parts.indices.map { index in
            session.sequence += 1
            let isLast = index == parts.count - 1
            return Directive.send(
                id,
                AssignmentMessage(
                    kind: kind, sequence: session.sequence, isLast: isLast, updates: parts[index].updates,
                    removals: parts[index].removals, managers: session.managers.addresses,
                    managerNodes: session.managers.nodes, removedNodes: index == 0 ? removed : [],
                    heartbeatPeriod: session.period, role: session.role, trustDigest: session.trustDigest,
                    wantsAnswer: isAsked && isLast))
        }
        if isAsked { withdrawals.onTold(session.node, session.own.networks, kind, sequence: session.sequence) }
        return directives
    }
}
