public import ClusterModel
public import ClusterState
import LoopCore
public import NodeExchange
import Orchestration
public import Primitives

/// One agent's connection to this leader.
public struct SessionID: Hashable, Comparable, Sendable {
    public var value: UInt64
    public static func < (a: Self, b: Self) -> Bool { a.value < b.value }
}

/// The leader's side of all agent sessions: tracks liveness, the assignments sent to each node, and task status
/// reports.
///
/// An Instance: no I/O. Every event returns the directives that the shell performs, in order.
public struct Dispatcher: Sendable {
    public enum Directive: Hashable, Sendable {
        case send(SessionID, AssignmentMessage)
        /// Close the session; the agent reconnects.
        case close(SessionID, reason: String)
        /// Reject the session: another machine with the same node identity is alive.
        case fence(SessionID, reason: String)
        /// Write to the log, retrying until it is committed or leadership is lost.
        case write([Change])
    }

    struct Session: Sendable {
        var node: NodeID
        var lastHeard: Instant
        var sequence: UInt64 = 0
        /// The agent's assignments once it has processed all messages sent, apart from its networks' entries in
        /// `shared`.
        var own = SentAssignments()
        /// The heartbeat period last sent to the agent.
        var period: Duration
        /// A previous, longer period that the agent may still use, and for how many more heartbeats.
        var earlier: (period: Duration, beats: Int)?
        var managers = ManagerList()
        var role: WantedRole?
        /// The trust digest last sent to the agent.
        var trustDigest: [UInt8] = []
        var protections: Protections?
        var routes = NodeRoutes()
        var marks = SessionMarks()
        /// The last message with orders for an entry node's front door, until the agent acknowledges it.
        var doorSequence: UInt64?
        /// The latest request of ``ViewSurvey`` that was sent, and its message until the agent acknowledges that.
        var viewRequest: UInt64 = 0
        var viewSequence: UInt64?
        /// The status and description written at registration, which may not be committed yet.
        var registration: (status: NodeStatus, description: NodeDescription)?

        var longestPeriod: Duration { max(period, earlier?.period ?? period) }
        var timeout: Duration { longestPeriod * AssignmentLimits.missedHeartbeats }
    }

    var sessions: [SessionID: Session] = [:]
    private var sessionOfNode: [NodeID: SessionID] = [:]
    private var heartbeatDeadlines = HeartbeatDeadlines()
    /// Whether the cluster's only node has got its ``soleNodeGrace`` since it was last heard.
    private var isSoleNodeExcused = false
    private var pace = ExpiryPace()
    private var contests = IdentityContests()
    /// The nodes that have registered with former host names.
    private var renamed: Set<NodeID> = []
    private var dirty: Set<NodeID> = []
    private var allDirty = false
    private var stale = StaleNodes()
    var tasksPerFlush = AssignmentLimits.tasksPerFlush
    var nodesPerFlush = AssignmentLimits.nodesPerFlush
    /// The last node of the latest flush that left others for later.
    private var lastInTurn: NodeID?
    /// New or changed tasks, by node. Used if nothing else changed for that node.
    var changedTasks: [NodeID: Set<TaskID>] = [:]
    private var changedNetworks: Set<NetworkID> = []
    /// Nodes without a session whose tasks have changed. Their registrations should go first.
    private(set) var awaited: Set<NodeID> = []
    private var meter = ItemMeter()
    /// Nil until the first session.
    private var shared: SharedView?
    private var lastTick: Instant?
    /// No node counts as silent before this time.
    var earliestHeartbeatDeadline: Instant { heartbeatDeadlines.earliest }
    private var withdrawals = Withdrawals()
    /// The front door's orders as last sent; nil until the first session.
    private var door: DoorOrders?
    private var isDoorStale = false
    /// The entry nodes that have not acknowledged a change of their orders. Unlike a session, this outlasts a connection.
    private var unconfirmedDoors: Set<NodeID> = []
    private var sharedRoutes = NodeRoutes()
    /// The latest request of ``ViewSurvey``, and the latest one that `shared` is recent enough for.
    var wantedViewRequest: UInt64 = 0
    private var viewRequest: UInt64 = 0
    /// The requests that nodes have acknowledged since the last pass.
    var acknowledgedViews: [NodeID: UInt64] = [:]

    public init() {}

    public var sessionCount: Int { sessions.count }

    public func node(of id: SessionID) -> NodeID? { sessions[id]?.node }
    func session(of node: NodeID) -> SessionID? { sessionOfNode[node] }

    /// Asserts that a node has at most one session, and that a node with a session has a heartbeat deadline.
    func assertSound(_ node: NodeID) {
        invariant(sessions.count == sessionOfNode.count, "\(sessions.count) sessions of \(sessionOfNode.count) nodes")
        guard let id = sessionOfNode[node] else { return }
        invariant(sessions[id]?.node == node, "the session of node \(node) is another one's")
        invariant(heartbeatDeadlines[node] != nil, "node \(node) has no heartbeat deadline")
    }

    /// Gives every node that was alive three heartbeat periods to connect. Called on a new leader, and on one that
    /// dropped all sessions. Disconnected nodes, which may not find the leader by themselves, get longer.
    public mutating func onLeadership(_ tables: ClusterTables, now: Instant) -> [Directive] {
        let grace = tables.heartbeatTimeout
        tables.nodes.forEachUnordered { node in
            switch node.status.state {
            case .down: break
            case .disconnected: heartbeatDeadlines[node.id] = now + Dispatcher.strandedGrace
            case .unknown, .ready: heartbeatDeadlines[node.id] = now + grace
            }
            if node.status.state == .ready { withdrawals.onSilence(node.id, nil) }
        }
        withdrawals.noteAll(of: tables)
        return []
    }

    private static let strandedGrace = Duration.seconds(60 * AssignmentLimits.strandedMinutes)
    private static let soleNodeGrace = Duration.seconds(60 * AssignmentLimits.soleNodeMinutes)

    /// Registers an agent: sends its complete assignments and marks its node ready, unless another machine holds the
    /// node's identity.
    ///
    /// - Parameter held: the shared assignments that the agent has.
    public mutating func onRegister(
        _ id: SessionID, node: NodeID, marks: SessionMarks = SessionMarks(), held: [ViewDigest] = [],
        description: NodeDescription, address: String, tables: ClusterTables, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let stored = tables.nodes[node] else {
            return [.close(id, reason: "node \(node) is not a member of this cluster: it was removed")]
        }
        if let refusal = refusal(of: id, stored, marks, address, tables, now: now) { return refusal }
        var directives: [Directive] = []
        if let old = sessionOfNode[node] {
            withdrawals.onSilence(node, sessions.removeValue(forKey: old)?.own.networks)
            directives.append(.close(old, reason: "node \(node) has registered again"))
        }
        var session = Session(node: node, lastHeard: now, period: tables.heartbeatPeriod)
        let first = Duration.seconds(AssignmentLimits.firstHeartbeatSeconds)
        if first > session.period { session.earlier = (first, AssignmentLimits.heartbeatsByOldPeriod) }
        session.marks = marks
        var status = stored.status
        if status.state != .ready { status.since = wallClock }
        status.state = .ready
        (status.message, status.cause) = ("", nil)
        status.address = address
        var description = description
        description.formerHostnames = formerHostnames(of: stored, nowCalled: description.hostname, tables)
        renamed.remove(node)
        let name = description.hostname.lowercased()
        for other in renamed.sorted() {
            directives += describe(other, tables) { $0.formerHostnames.removeAll { $0.lowercased() == name } }
        }
        if !description.formerHostnames.isEmpty { renamed.insert(node) }
        session.registration = (status, description)
        sessions[id] = session
        sessionOfNode[node] = id
        awaited.remove(node)
        pace.onRegister(node, now: now)
        heartbeatDeadlines[node] = now + session.timeout
        isSoleNodeExcused = false
        directives.append(.write([.observeNode(node, status, description)]))
        directives += sendComplete(id, held: held, tables: tables)
        assertSound(node)
        return directives
    }

    /// A node keeps an earlier host name while a service or one of its tasks is pinned to it, and no other node has it.
    private func formerHostnames(of node: Node, nowCalled hostname: String, _ tables: ClusterTables) -> [String] {
        guard let known = node.description else { return [] }
        return (known.formerHostnames + [known.hostname]).filter { name in
            guard name.lowercased() != hostname.lowercased() else { return false }
            let isTaken = tables.nodes.sorted.contains { other in
                let registered = sessionOfNode[other.id].flatMap { sessions[$0]?.registration?.description.hostname }
                let present = registered ?? (other.status.state == .down ? "" : other.hostname)
                return other.id != node.id && present.lowercased() == name.lowercased()
            }
            return !isTaken
                && tables.services.sorted.contains { service in
                    let running = tables.tasks(of: service.id, desiring: .running).flatMap(\.spec.placement.constraints)
                    return (service.spec.task.placement.constraints + running).contains { $0.pins(to: name) }
                }
        }
    }

    /// Returns the directives that reject a possible clone's registration, or nil to accept the registration.
    private mutating func refusal(
        of id: SessionID, _ node: Node, _ marks: SessionMarks, _ address: String, _ tables: ClusterTables, now: Instant
    ) -> [Directive]? {
        guard let holder = sessionOfNode[node.id].flatMap({ sessions[$0] }) else {
            contests.end(node.id)
            // The original node takes precedence over its clone, even after a leader change or a restart.
            guard node.hasKnownCopy, address != node.status.address, let end = heartbeatDeadlines[node.id], now < end
            else {
                return nil
            }
            return [
                .close(
                    id,
                    reason: "this may be the copy of node \(node.id) that is kept out: the node itself is waited for")
            ]
        }
        if marks.follow(holder.marks) {
            contests.end(node.id)
            return nil
        }
        switch contests.judge(node.id, lastHeard: holder.lastHeard, period: holder.longestPeriod, now: now) {
        case .succeeds: return nil
        case .waits:
            return [.close(id, reason: "node \(node.id) has a session; whether it is alive will show in a moment")]
        case .isFenced:
            let reason =
                "another machine at \(node.status.address) shows the identity of node \(node.id) and is alive: this one is "
                + "a copy; run \(Remedy.forceLeave) on it, then join it as a node of its own"
            var status = node.status
            status.message = "a second machine with \(CauseText.sharedIdentity), at \(address), is kept out"
            status.cause = .sharedIdentity
            let write = Directive.write([.observeNode(node.id, status, nil)])
            return [.fence(id, reason: reason)] + (status == node.status ? [] : [write])
        }
    }

    public mutating func onHeartbeat(_ id: SessionID, now: Instant) {
        guard let place = sessions.index(forKey: id) else { return }
        let node = sessions.values[place].node
        sessions.values[place].lastHeard = now
        heartbeatDeadlines[node] = now + sessions.values[place].timeout
        isSoleNodeExcused = false
        if let earlier = sessions.values[place].earlier {
            sessions.values[place].earlier = earlier.beats > 1 ? (earlier.period, earlier.beats - 1) : nil
        }
        assertSound(node)
    }

    /// Drops all sessions, and returns them. Their nodes keep their heartbeat deadlines.
    mutating func disconnectAll() -> [SessionID] {
        let all = sessions.keys.sorted()
        for id in all { onDisconnect(id) }
        return all
    }

    /// Records the volumes that a node reports.
    public mutating func onVolumes(
        _ volumes: [NodeVolume], removed: [VolumeIdentity] = [], of node: NodeID, tables: ClusterTables
    ) -> [Directive] {
        describe(node, tables) { $0.setVolumes(volumes, removed: removed, after: tables.nodes[node]) }
    }

    mutating func onBackups(_ report: NodeBackups, of node: NodeID, tables: ClusterTables) -> [Directive] {
        describe(node, tables) { $0.backups = report == .blank ? nil : report.bounded }
    }

    mutating func onRoutes(_ routes: NodeRoutes, of node: NodeID, tables: ClusterTables) -> [Directive] {
        describe(node, tables) { $0.routes = routes }
    }

    /// Sets the routes that every node is told, and returns whether they have changed.
    mutating func share(_ routes: NodeRoutes) -> Bool {
        guard routes != sharedRoutes else { return false }
        (sharedRoutes, allDirty) = (routes, true)
        return true
    }

    /// Records the state of a node's front door.
    public mutating func onDoorStatus(_ status: DoorStatus, of node: NodeID, tables: ClusterTables) -> [Directive] {
        describe(node, tables) { $0.frontDoor = status }
    }

    /// Records a node's conditions. Each keeps the time at which its kind was first reported.
    mutating func onConditions(
        _ conditions: [NodeCondition], of node: NodeID, tables: ClusterTables, wallClock: Timestamp
    ) -> [Directive] {
        describe(node, tables) { description in
            let known = description.conditions
            description.conditions = conditions.map { reported in
                var condition = reported
                condition.since = known.first { $0.kind == reported.kind }?.since ?? wallClock
                return condition
            }
        }
    }

    private mutating func describe(
        _ node: NodeID, _ tables: ClusterTables, _ change: (inout NodeDescription) -> Void
    ) -> [Directive] {
        guard let id = sessionOfNode[node], var (status, description) = sessions[id]?.registration,
            let stored = tables.nodes[node]
        else { return [] }
        change(&description)
        if description == sessions[id]?.registration?.description { return [] }
        sessions[id]?.registration?.description = description
        // The stored status may have gained a message since the registration. With another address it is the former
        // session's, because the registration is not written yet.
        if stored.status.state == .ready, stored.status.address == status.address { status = stored.status }
        return [.write([.observeNode(node, status, description)])]
    }

    /// Records that the node now routes clients according to all messages up to `sequence`.
    ///
    /// - Parameter dropped: ``AssignmentsAnswer/droppedTasks``.
    public mutating func onAnswer(_ id: SessionID, sequence: UInt64, dropped: [TaskID] = []) {
        guard let node = sessions[id]?.node else { return }
        withdrawals.onAnswer(node, sequence: sequence, dropped: dropped)
        if let awaited = sessions[id]?.viewSequence, sequence >= awaited {
            sessions[id]?.viewSequence = nil
            acknowledgedViews[node] = sessions[id]?.viewRequest
        }
        guard let awaited = sessions[id]?.doorSequence, sequence >= awaited else { return }
        sessions[id]?.doorSequence = nil
        if !stale.contains(node) { unconfirmedDoors.remove(node) }
    }

    /// The entry nodes that may still serve by earlier routes, passwords or certificates, and are not down. The tables
    /// may be ahead of the noted changes.
    func outdatedDoors(_ tables: ClusterTables) -> [NodeID] {
        let wanted = DoorOrders(tables)
        let isUnsent = wanted != door
        return wanted.entries.sorted().filter { node in
            guard let session = sessionOfNode[node].flatMap({ sessions[$0] }) else {
                return tables.nodes[node]?.servesHTTP == true && (isUnsent || unconfirmedDoors.contains(node))
            }
            return isUnsent || stale.contains(node) || session.doorSequence != nil
        }
    }

    /// Handles an agent's status reports. Reports about other nodes' tasks are ignored.
    public mutating func onStatuses(
        _ id: SessionID, _ statuses: [(task: TaskID, status: TaskStatus)], tables: ClusterTables, wallClock: Timestamp
    ) -> [Directive] {
        guard let node = sessions[id]?.node else { return [] }
        let own = statuses.compactMap { report -> (task: TaskID, status: TaskStatus)? in
            guard let task = tables.tasks[report.task], task.nodeID == node else { return nil }
            // Keep the stored terminal state: an agent that lost the exit record in a power failure reports the
            // task as lost.
            let endsAgain = task.status.state.isTerminal && report.status.state != task.status.state
            if endsAgain, !isMutant("LOST_END_REPORTED_AGAIN") { return nil }
            return (report.task, report.status.bounded.timed(behind: task.status, now: wallClock))
        }
        return stride(from: 0, to: own.count, by: AssignmentLimits.statusesPerTransaction).map { start in
            let end = min(start + AssignmentLimits.statusesPerTransaction, own.count)
            return .write(own[start..<end].map { .observeTask($0.task, $0.status) })
        }
    }

    /// Handles a broken connection. The node is marked down only when its heartbeat deadline passes.
    public mutating func onDisconnect(_ id: SessionID) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        if sessionOfNode[session.node] == id {
            sessionOfNode[session.node] = nil
            contests.end(session.node)
            withdrawals.onSilence(session.node, session.own.networks)
        }
        assertSound(session.node)
    }

    /// Whether an agent that asks to leave is a clone of a live node; nil if that is not known yet.
    public mutating func isCopy(_ node: NodeID, _ marks: SessionMarks, now: Instant) -> Bool? {
        guard let id = sessionOfNode[node], let holder = sessions[id], !marks.follow(holder.marks) else { return false }
        switch contests.judge(node, lastHeard: holder.lastHeard, period: holder.longestPeriod, now: now) {
        case .succeeds:
            // The agent retries, and its leave request then ends the silent session.
            sessions[id]?.marks = marks
            return false
        case .waits: return nil
        case .isFenced: return true
        }
    }

    /// Has the tasks of a node that is about to shut down replaced, if any can be. Its next registration ends that.
    ///
    /// - Returns: also the services for which the node should stay.
    func onHandover(_ id: SessionID, tables: ClusterTables, wallClock: Timestamp) -> ([Directive], awaited: [String]) {
        guard let node = sessions[id].flatMap({ tables.nodes[$0.node] }), node.status.state == .ready
        else { return ([], []) }
        var handover = ShutdownHandover(of: node, tables, now: wallClock)
        let awaited = handover.awaitedServices()
        if awaited.isEmpty || node.isHandingOver { return ([], awaited) }
        var status = node.status
        (status.message, status.statedCause, status.since) = (
            "the node is shutting down", Cause(NodeCause.shutDown), wallClock
        )
        return ([.write([.observeNode(node.id, status, nil)])], awaited)
    }

    /// Why a node disconnects on purpose.
    public enum Farewell: String, Sendable {
        case leaves = "has left the cluster"
        /// The node will reconnect by itself.
        case shutsDown = "was shut down with its machine"
    }

    /// Marks a node down immediately because it disconnects on purpose.
    public mutating func onLeave(
        _ node: NodeID, _ farewell: Farewell = .leaves, tables: ClusterTables, wallClock: Timestamp
    ) -> [Directive] {
        var directives: [Directive] = []
        stopWaiting(for: node)
        if let session = sessionOfNode.removeValue(forKey: node) {
            sessions[session] = nil
            directives.append(.close(session, reason: "node \(node) \(farewell.rawValue)"))
        }
        assertSound(node)
        guard var status = tables.nodes[node]?.status, status.state != .down else { return directives }
        status.state = .down
        status.message = "the node \(farewell.rawValue)"
        status.statedCause = farewell == .shutsDown ? Cause(NodeCause.shutDown) : nil
        status.since = wallClock
        directives.append(.write([.observeNode(node, status, nil)]))
        return directives
    }

    /// Notes whose assignments changed; ``flush(tables:)`` sends them.
    public mutating func onChanges(_ changes: [StateChange], tables: ClusterTables) -> [Directive] {
        var directives: [Directive] = []
        shared?.note(changes, tables)
        for change in changes {
            withdrawals.note(change, tables)
            if door?.isAffected(by: change) == true { isDoorStale = true }
            switch (change.before, change.after) {
            case (.node(let removed), nil): directives += forget(removed.id)
            case (.network, nil): meter = ItemMeter()
            case (nil, nil):
                // Changes were lost.
                meter = ItemMeter()
                let known = Set(sessionOfNode.keys).union(heartbeatDeadlines.nodes)
                for node in known.sorted() where tables.nodes[node] == nil { directives += forget(node) }
            default: break
            }
            switch tables.nodesAffected(by: change) {
            case .nobody: break
            case .everybody: allDirty = true
            case .some(let nodes): dirty.formUnion(nodes)
            case .one(let node, let task):
                changedTasks[node, default: []].insert(task)
                if sessionOfNode[node] == nil, heartbeatDeadlines[node] != nil { awaited.insert(node) }
            case .members(let network): changedNetworks.insert(network)
            case .holders(let key): dirty.formUnion(sessions.values.lazy.filter { $0.own.has(key) }.map(\.node))
            }
        }
        return directives
    }

    /// Drops the session and deadline of a node that was removed from the cluster.
    private mutating func forget(_ node: NodeID) -> [Directive] {
        stopWaiting(for: node)
        guard let session = sessionOfNode.removeValue(forKey: node) else { return [] }
        sessions[session] = nil
        assertSound(node)
        return [.close(session, reason: "node \(node) was removed from the cluster")]
    }

    private mutating func stopWaiting(for node: NodeID) {
        heartbeatDeadlines[node] = nil
        withdrawals.forget(node)
        awaited.remove(node)
    }

    /// Marks nodes down whose heartbeat deadline has passed.
    public mutating func onTick(tables: ClusterTables, now: Instant, wallClock: Timestamp) -> [Directive] {
        // Never skip two ticks in a row, or a leader that is always late would never mark a node down.
        let pause = lastTick.map { now - $0 } ?? .zero
        let isLate = pause > .seconds(AssignmentLimits.lateTickSeconds)
        lastTick = isLate ? nil : now
        if isLate {
            // This machine stalled so long that agents may have dropped their sessions. Give them time to reconnect.
            if pause >= tables.heartbeatPeriod { heartbeatDeadlines.postponeAll(to: now + tables.heartbeatTimeout) }
            return []
        }
        var directives: [Directive] = contests.expire(now: now).compactMap { node in
            guard var status = tables.nodes[node]?.status, status.state == .ready else { return nil }
            (status.message, status.cause) = ("", nil)
            return .write([.observeNode(node, status, nil)])
        }
        withdrawals.onTick(now: now)
        let overdue = heartbeatDeadlines.overdue(at: now)
        let expired = overdue.prefix(pace.admit(overdue.map(\.value), now: now))
        for node in expired.map(\.key).sorted() {
            let isSole = tables.nodes.count == 1 && tables.nodes[node]?.manager != nil
            if isSole, !isSoleNodeExcused {
                heartbeatDeadlines[node] = now + Dispatcher.soleNodeGrace
                isSoleNodeExcused = true
                continue
            }
            stopWaiting(for: node)
            if let session = sessionOfNode.removeValue(forKey: node) {
                sessions[session] = nil
                directives.append(.close(session, reason: "no heartbeat for \(tables.heartbeatTimeout)"))
            }
            assertSound(node)
            guard var status = tables.nodes[node]?.status, status.state != .down else { continue }
            var silence = status.state == .disconnected ? Dispatcher.strandedGrace : tables.heartbeatTimeout
            if isSole { silence += Dispatcher.soleNodeGrace }
            status.state = .down
            status.message = "heartbeat failure: nothing heard for \(silence)"
            status.cause = .heartbeatFailure
            status.since = wallClock
            directives.append(.write([.observeNode(node, status, nil)]))
        }
        return directives
    }
}

extension ClusterTables {
    var heartbeatPeriod: Duration { cluster?.spec.heartbeatPeriod ?? .seconds(5) }
    var heartbeatTimeout: Duration { heartbeatPeriod * AssignmentLimits.missedHeartbeats }
    var trustDigest: [UInt8] { cluster?.authority.trustDigest ?? [] }
    /// `HOST:PORT` of every manager, ordered by raft id.
    public var managerAddresses: [String] { roster.managers.compactMap { $0.manager?.address } }
    var managerList: ManagerList { ManagerList(addresses: managerAddresses, nodes: roster.managers.map(\.id)) }
}

/// The managers' addresses and node ids, ordered by raft id.
struct ManagerList: Hashable, Sendable {
    var addresses: [String] = []
    var nodes: [NodeID] = []
}

extension Node {
    /// Whether a clone presents this node's identity. A ready node has a status message only in that case.
    fileprivate var hasKnownCopy: Bool { status.state == .ready && status.cause == .sharedIdentity }
}

/// Builds and sends the assignment messages for agents.
extension Dispatcher {
    /// Sends what changed since the last flush. The shell calls it after a short delay, so that changes are batched.
    public mutating func flush(tables: ClusterTables) -> [Directive] {
        let ingress = tables.ingressNetworks
        let managers = tables.managerList
        let delta = shared?.advance(to: tables) ?? SharedView.Delta()
        if isDoorStale { renewDoor(tables) }
        withdrawals.beginRound()
        var directives: [Directive] = []
        let networks = changedNetworks.sorted().compactMap { tables.networks[$0] }
        stale.add(allDirty ? Set(sessionOfNode.keys) : dirty)
        let renewed = stale.take(upTo: tasksPerFlush) { [sessionOfNode, sessions] in
            sessionOfNode[$0].flatMap { sessions[$0]?.own.taskCount } ?? 0
        }
        let isViewRequested = exchange(&viewRequest, with: wantedViewRequest) != wantedViewRequest
        let isForAll = !delta.isEmpty || !networks.isEmpty || withdrawals.concernAny || isViewRequested
        let later = isForAll ? [:] : takeTasksForLater()
        for node in isForAll ? sessionOfNode.keys.sorted() : renewed.union(changedTasks.keys).sorted() {
            guard let id = sessionOfNode[node] else { continue }
            // A stale node's tasks wait for its turn, so that it never has a mix of old and new settings.
            let tasks = stale.contains(node) ? nil : changedTasks[node]
            let isRenewed = renewed.contains(node)
            let own =
                isRenewed
                ? replaceOwn(of: id, node, tables, ingress) : addOwn(tasks ?? [], networks, to: id, node, tables)
            if isRenewed || tasks != nil || !own.updates.isEmpty || delta.concerns(own.networks)
                || withdrawals.concern(own.networks) || !delta.removedNodes.isEmpty || isViewRequested
            {
                directives += sendChanges(id, own, delta, managers, tables)
            }
        }
        dirty = []
        allDirty = false
        changedTasks = [:]
        changedNetworks = []
        for (node, release) in withdrawals.release().sorted(by: { $0.key < $1.key }) where !stale.contains(node) {
            guard let id = sessionOfNode[node] else { continue }
            var own = addOwn(release.tasks, [], to: id, node, tables)
            own.dropped = release.dropped.sorted()
            directives += sendChanges(id, own, SharedView.Delta(), managers, tables)
        }
        invariant(!hasNotedChanges, "what was sent is to be sent again, and again")
        changedTasks = later
        return directives
    }

    /// Leaves ``nodesPerFlush`` nodes in `changedTasks`, taking turns by id, and returns the others.
    private mutating func takeTasksForLater() -> [NodeID: Set<TaskID>] {
        guard changedTasks.count > nodesPerFlush else { return [:] }
        let nodes = changedTasks.keys.sorted()
        let start = lastInTurn.flatMap { last in nodes.firstIndex { $0 > last } } ?? 0
        var later = exchange(&changedTasks, with: [:])
        for node in (nodes[start...] + nodes[..<start]).prefix(nodesPerFlush) {
            changedTasks[node] = later.removeValue(forKey: node)
            lastInTurn = node
        }
        return later
    }

    private mutating func renewDoor(_ tables: ClusterTables) {
        let (old, new) = (door ?? DoorOrders(), DoorOrders(tables))
        (door, isDoorStale) = (new, false)
        if old.relay != new.relay { allDirty = true }
        if old != new { dirty.formUnion(old.entries.union(new.entries)) }
        unconfirmedDoors = new.entries.filter { [unconfirmedDoors] node in
            unconfirmedDoors.contains(node) || old.orders(of: node) != new.orders(of: node)
        }
    }

    /// Changes to a node's ``OwnAssignments``, and the networks it was in before them.
    private struct OwnStep {
        var updates: [MeasuredItem] = []
        var removals: [AssignmentKey] = []
        /// ``AssignmentMessage/droppedTasks``.
        var dropped: [TaskID] = []
        let networks: Set<NetworkID>

        init(from networks: Set<NetworkID>) { self.networks = networks }
    }

    private mutating func replaceOwn(
        of id: SessionID, _ node: NodeID, _ tables: ClusterTables, _ ingress: [Network]
    ) -> OwnStep {
        guard let place = sessions.index(forKey: id) else { return OwnStep(from: []) }
        let after = tables.ownAssignments(
            of: node, ingress: ingress, door: door ?? DoorOrders(), isHeld: { withdrawals.holds($0, tables) })
        var step = OwnStep(from: sessions.values[place].own.networks)
        (step.updates, step.removals) = sessions.values[place].own.replace(by: after, &meter)
        return step
    }

    /// Adds only the given tasks and networks. Recomputing all tasks of the node for each new one would dominate the
    /// cost of a large deployment.
    private mutating func addOwn(
        _ tasks: Set<TaskID>, _ networks: [Network], to id: SessionID, _ node: NodeID, _ tables: ClusterTables
    ) -> OwnStep {
        guard let place = sessions.index(forKey: id) else { return OwnStep(from: []) }
        var step = OwnStep(from: sessions.values[place].own.networks)
        for network in networks { step.updates += sessions.values[place].own.renew(network, &meter) }
        for task in tasks.sorted().compactMap({ tables.tasks[$0] }) where task.isForAgent && task.nodeID == node {
            let isHeld = withdrawals.holds(task, tables)
            step.updates += sessions.values[place].own.add(task, isHeld: isHeld, tables, &meter)
        }
        return step
    }

    public var hasUnsentChanges: Bool { hasNotedChanges || !stale.isEmpty }

    private var hasNotedChanges: Bool {
        allDirty || !dirty.isEmpty || !changedTasks.isEmpty || shared?.hasChanges == true || withdrawals.isDue
            || isDoorStale || !changedNetworks.isEmpty || viewRequest != wantedViewRequest
    }

    private mutating func sendComplete(_ id: SessionID, held: [ViewDigest], tables: ClusterTables) -> [Directive] {
        guard var session = sessions[id] else { return [] }
        // Use the view that the other sessions last received; later changes follow in the next flush.
        let shared = shared ?? SharedView(tables)
        self.shared = shared
        let door = door ?? DoorOrders(tables)
        self.door = door
        let assigned = tables.ownAssignments(
            of: session.node, ingress: tables.ingressNetworks, door: door, isHeld: { withdrawals.holds($0, tables) })
        var own = session.own.replace(by: assigned, &meter).updates
        for index in own.indices { own[index].item = tables.withStart(own[index].item) }
        session.managers = tables.managerList
        session.role = tables.nodes[session.node]?.wantedRole
        session.trustDigest = tables.trustDigest
        session.protections = tables.cluster?.protections
        let (items, kept) = shared.complete(own, in: session.own.networks, node: session.node, held: held)
        let directives = messages(
            .complete, tables.withPlaces(items), [], removed: shared.removedNodes, kept: kept, isAsked: true,
            &session, id)
        sessions[id] = session
        return directives
    }

    private mutating func sendChanges(
        _ id: SessionID, _ own: OwnStep, _ delta: SharedView.Delta, _ managers: ManagerList,
        _ tables: ClusterTables
    ) -> [Directive] {
        guard var session = sessions[id], let shared else { return [] }
        let networks = session.own.networks
        var (updates, removals) = shared.step(delta, from: own.networks, to: networks, node: session.node)
        updates += own.updates
        removals += own.removals
        let role = tables.nodes[session.node]?.wantedRole
        let trustDigest = tables.trustDigest
        let period = tables.heartbeatPeriod
        let protections = tables.cluster?.protections
        // Ask even if nothing changed: earlier messages, which needed no answer, may not have arrived.
        // A node that leaves a network hears of no later withdrawal there, so it acknowledges that it has left.
        let left = own.networks.subtracting(networks)
        let isAsked = withdrawals.concern(networks) || !left.isEmpty
        guard
            isAsked || !updates.isEmpty || !removals.isEmpty || !delta.removedNodes.isEmpty
                || session.viewRequest != viewRequest
                || managers != session.managers || role != session.role || period != session.period
                || trustDigest != session.trustDigest || protections != session.protections
                || sharedRoutes != session.routes
        else { return [] }
        session.managers = managers
        session.role = role
        session.trustDigest = trustDigest
        session.protections = protections
        if period != session.period {
            let longest = max(period, session.period, session.earlier?.period ?? .zero)
            session.earlier = (longest, AssignmentLimits.heartbeatsByOldPeriod)
            session.period = period
            let deadline = session.lastHeard + session.timeout
            heartbeatDeadlines[session.node] = max(deadline, heartbeatDeadlines[session.node] ?? deadline)
        }
        let directives = messages(
            .incremental, tables.withPlaces(updates), removals, removed: delta.removedNodes, left: left,
            dropped: own.dropped, isAsked: isAsked, &session, id)
        sessions[id] = session
        return directives
    }

    /// - Parameters:
    ///   - removed: revoked nodes that the agent does not know about yet.
    ///   - left: the networks that the node leaves.
    ///   - isAsked: whether the agent must acknowledge the last message once its node routes clients accordingly.
    private mutating func messages(
        _ kind: AssignmentMessage.Kind, _ updates: [MeasuredItem], _ removals: [AssignmentKey], removed: [NodeID],
        kept: [ViewDigest] = [], left: Set<NetworkID> = [], dropped: [TaskID] = [], isAsked: Bool,
        _ session: inout Session, _ id: SessionID
    ) -> [Directive] {
        var changesDoor = false
        if door?.entries.contains(session.node) == true {
            for case .http in updates.lazy.map(\.item) { changesDoor = true }
            for case .http in removals { changesDoor = true }
        }
        let isViewRequested = exchange(&session.viewRequest, with: viewRequest) != viewRequest
        let parts = MessageParts(updates, removals).parts
        let directives = parts.indices.map { index in
            session.sequence += 1
            let isLast = index == parts.count - 1
            var message = AssignmentMessage(
                kind: kind, sequence: session.sequence, isLast: isLast, updates: parts[index].updates,
                removals: parts[index].removals, managers: session.managers.addresses,
                managerNodes: session.managers.nodes, removedNodes: index == 0 ? removed : [],
                heartbeatPeriod: session.period, role: session.role, trustDigest: session.trustDigest,
                wantsAnswer: (isAsked || changesDoor || isViewRequested) && isLast, kept: isLast ? kept : [])
            message.protections = session.protections
            if isLast { message.droppedTasks = dropped }
            if exchange(&session.routes, with: sharedRoutes) != sharedRoutes { message.routes = sharedRoutes }
            return Directive.send(id, message)
        }
        if changesDoor { session.doorSequence = session.sequence }
        if isViewRequested { session.viewSequence = session.sequence }
        if isAsked {
            withdrawals.onTold(session.node, session.own.networks.union(left), kind, sequence: session.sequence)
        }
        return directives
    }
}
