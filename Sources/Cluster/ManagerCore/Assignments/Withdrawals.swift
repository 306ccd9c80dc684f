import ClusterModel
import ClusterState
import NodeExchange
import Primitives

/// Delays the stop of serving tasks until no node routes clients to them any more.
///
/// The task is first removed from DNS and published ports. It is told to stop once every node on its networks has
/// acknowledged that. This can take a while: a node keeps routing by its old tables while its daemon restarts, and one
/// that is stopping hundreds of tasks takes seconds to update them. The leader stops waiting for a node once it is
/// marked down, or after ``AssignmentLimits/answerSeconds``.
///
/// A task then drains on its node. It may do so only until its last connection has closed, if each of those nodes has
/// listed it among its ``AssignmentsAnswer/droppedTasks``.
///
/// None of this is persisted: a new leader waits until each node has connected and applied its tables.
struct Withdrawals: Sendable {
    /// The tasks of one node that may stop now.
    struct Release: Sendable {
        var tasks: Set<TaskID> = []
        /// Those of ``tasks`` that every node has dropped.
        var dropped: Set<TaskID> = []
    }

    private struct Withdrawal: Sendable {
        var node: NodeID
        var service: ServiceID
        var networks: [NetworkID]
        /// The round in which the nodes were notified; nil until the next round begins.
        var round: UInt64?
    }

    /// A node that may not have applied everything sent to it.
    private struct Laggard: Sendable {
        /// The networks in which it may route clients, including those that it was told to leave; nil if unknown.
        var networks: Set<NetworkID>? = []
        /// Unacknowledged messages with their rounds; empty while the node has no session.
        var unanswered: [(sequence: UInt64, round: UInt64)] = []
        /// When the wait began; if nil, the next tick sets it.
        var since: Instant?
        var isGivenUp = false

        /// The oldest round that the node may have missed.
        var round: UInt64 { unanswered.first?.round ?? 0 }

        /// Whether the node may not have heard of the withdrawal.
        func isBehind(_ withdrawal: Withdrawal) -> Bool {
            guard let told = withdrawal.round, round <= told else { return false }
            return networks?.isDisjoint(with: withdrawal.networks) != true
        }
    }

    private var tasks: [TaskID: Withdrawal] = [:]
    private var untold: Set<TaskID> = []
    /// The held tasks that each node has dropped which has acknowledged their withdrawal so far.
    private var dropped: Set<TaskID> = []
    /// The log index up to which changes of tasks have been noted; nil before the first.
    private var notedIndex: UInt64?
    private var laggards: [NodeID: Laggard] = [:]
    private var round: UInt64 = 0
    /// The networks of the tasks withdrawn in the current round.
    private var networks: Set<NetworkID> = []
    /// Tasks that need not be held back any more, by node.
    private var relieved: [NodeID: Release] = [:]
    /// A task may have become free to stop.
    private var hasNews = false

    /// Whether ``release()`` may return any tasks.
    var isDue: Bool { !relieved.isEmpty || hasNews && !tasks.isEmpty }

    /// Whether the task's stop is being delayed. The tables may be ahead of the noted changes, and a stop that is not
    /// noted yet must not reach the node either.
    func holds(_ task: ClusterTask, _ tables: ClusterTables) -> Bool {
        guard task.desiredState > .running else { return false }
        return tasks[task.id] != nil || task.meta.version > notedIndex ?? .max && tables.isMissed(task)
    }

    // MARK: Tasks

    mutating func note(_ change: StateChange, _ tables: ClusterTables) {
        if case .task(let task) = change.after { notedIndex = max(notedIndex ?? 0, task.meta.version) }
        switch (change.before, change.after) {
        case (.task(let before), .task(let after)):
            if tables.isMissed(after) {
                // Hold a task only when its desired state changes: one that starts serving later has already been told
                // to stop.
                if before.desiredState <= .running {
                    hold(after)
                    if dropped.count < AssignmentsAnswer.droppedTaskCount, tables.mayEndDrainEarly(after) {
                        dropped.insert(after.id)
                    }
                }
            } else if tasks[after.id] != nil {
                letGo(after.id)
            }
        case (.task(let task), nil): letGo(task.id)
        case (.service(let service), _):
            if tasks.isEmpty || tables.hasSuccessors(service.id) { return }
            for id in tasks.filter({ $0.value.service == service.id }).keys { letGo(id) }
        case (nil, nil): noteAll(of: tables)
        default: break
        }
    }

    /// Holds all eligible tasks when it is unknown what the nodes have received. Repeating a withdrawal is harmless.
    mutating func noteAll(of tables: ClusterTables) {
        notedIndex = tables.index
        for id in Array(tasks.keys) where tables.tasks[id].map(tables.isMissed) != true { letGo(id) }
        for task in [TaskState.shutdown, .remove].flatMap({ tables.tasks(desiring: $0) })
        where tasks[task.id] == nil && tables.isMissed(task) { hold(task) }
    }

    private mutating func hold(_ task: ClusterTask) {
        guard let node = task.nodeID else { return }
        tasks[task.id] = Withdrawal(node: node, service: task.serviceID, networks: task.networks.map(\.network))
        untold.insert(task.id)
        hasNews = true
    }

    private mutating func letGo(_ id: TaskID, isAcknowledged: Bool = false) {
        let wasDropped: Bool = dropped.remove(id) != nil
        guard let task = tasks.removeValue(forKey: id) else { return }
        untold.remove(id)
        relieved[task.node, default: Release()].tasks.insert(id)
        if wasDropped, isAcknowledged { relieved[task.node]?.dropped.insert(id) }
    }

    // MARK: Nodes

    /// Call before sending changes to all nodes.
    mutating func beginRound() {
        round += 1
        networks = []
        for id in untold {
            tasks[id]?.round = round
            networks.formUnion(tasks[id]?.networks ?? [])
        }
        untold = []
    }

    /// Whether a node in these networks must acknowledge this round's message.
    func concern(_ networks: Set<NetworkID>) -> Bool { !self.networks.isDisjoint(with: networks) }

    var concernAny: Bool { !networks.isEmpty }

    /// Records that a node was sent its complete assignments, or this round's changes.
    mutating func onTold(_ node: NodeID, _ networks: Set<NetworkID>, _ kind: AssignmentMessage.Kind, sequence: UInt64) {
        var laggard = laggards[node] ?? Laggard()
        laggard.networks?.formUnion(networks)
        if kind == .complete {
            laggard.unanswered = [(sequence, 0)]
        } else if laggard.unanswered.count < AssignmentLimits.awaitedAnswers {
            laggard.unanswered.append((sequence, round))
        } else {
            laggard.unanswered[laggard.unanswered.count - 1].sequence = sequence
        }
        laggards[node] = laggard
    }

    mutating func onAnswer(_ node: NodeID, sequence: UInt64, dropped listed: [TaskID]) {
        guard var laggard = laggards[node] else { return }
        let left = laggard.unanswered.filter { $0.sequence > sequence }
        if left.count == laggard.unanswered.count { return }
        let awaited: Set<TaskID> = droppedTasks(awaiting: node)
        (laggard.unanswered, laggard.since, laggard.isGivenUp) = (left, nil, false)
        laggards[node] = left.isEmpty ? nil : laggard
        if !isMutant("DROP_TAKEN_FOR_GRANTED") {
            dropped.subtract(awaited.subtracting(droppedTasks(awaiting: node)).subtracting(listed))
        }
        hasNews = true
    }

    /// The tasks of ``dropped`` whose withdrawal the node has yet to acknowledge.
    private func droppedTasks(awaiting node: NodeID) -> Set<TaskID> {
        guard let laggard = laggards[node] else { return [] }
        return dropped.filter { tasks[$0].map(laggard.isBehind) == true }
    }

    /// Records that the node has no session, so its tables stay as they are.
    ///
    /// - Parameter networks: the networks sent to the node; nil if a previous leader sent them.
    mutating func onSilence(_ node: NodeID, _ networks: Set<NetworkID>?) {
        var laggard = laggards[node] ?? Laggard()
        laggard.networks = networks.flatMap { laggard.networks?.union($0) }
        laggard.unanswered = []
        laggards[node] = laggard
    }

    /// Stops waiting for a node that is down.
    mutating func forget(_ node: NodeID) {
        dropped.subtract(droppedTasks(awaiting: node))
        if laggards.removeValue(forKey: node) != nil { hasNews = true }
    }

    mutating func onTick(now: Instant) {
        if tasks.isEmpty { return }
        let patience = Duration.seconds(AssignmentLimits.answerSeconds)
        for (node, laggard) in laggards where !laggard.isGivenUp {
            let since = laggard.since ?? now
            laggards[node]?.since = since
            if now - since < patience { continue }
            laggards[node]?.isGivenUp = true
            hasNews = true
        }
    }

    /// Releases the tasks that may stop now, and returns them by node.
    mutating func release() -> [NodeID: Release] {
        networks = []
        if hasNews, !tasks.isEmpty {
            let slowest = SlowestNodes(laggards.values.filter { !$0.isGivenUp }.map { ($0.round, $0.networks) })
            let givenUp = SlowestNodes(laggards.values.filter(\.isGivenUp).map { ($0.round, $0.networks) })
            for (id, task) in tasks {
                guard let round = task.round else { continue }
                if !isMutant("STOPPED_UNHEARD"), slowest.isBehind(round, in: task.networks) { continue }
                letGo(id, isAcknowledged: !givenUp.isBehind(round, in: task.networks))
            }
        }
        hasNews = false
        defer { relieved = [:] }
        return relieved
    }
}

/// For each network, the oldest round that one of its nodes may have missed.
private struct SlowestNodes {
    private var rounds: [NetworkID: UInt64] = [:]
    /// The oldest such round among nodes whose networks are unknown.
    private var anywhere = UInt64.max

    init(_ laggards: [(round: UInt64, networks: Set<NetworkID>?)]) {
        for laggard in laggards {
            guard let networks = laggard.networks else {
                anywhere = min(anywhere, laggard.round)
                continue
            }
            for network in networks { rounds[network] = min(rounds[network] ?? .max, laggard.round) }
        }
    }

    /// Whether a node in these networks may have missed the round.
    func isBehind(_ round: UInt64, in networks: [NetworkID]) -> Bool {
        anywhere <= round || networks.contains { rounds[$0].map { $0 <= round } ?? false }
    }
}

extension ClusterTables {
    /// Whether the task should stop but still receives clients, which other tasks will take over, or the front door hold.
    fileprivate func isMissed(_ task: ClusterTask) -> Bool {
        task.desiredState > .running && task.status.isServing && !task.networks.isEmpty
            && hasSuccessors(task.serviceID) && (!task.spec.httpPorts.isEmpty || !isLastServing(task))
    }

    /// Whether the task's clients come through virtual IPs, ingress ports or routes, and so stay away once their nodes have
    /// dropped it. Those of `dnsrr` and of host ports, and the members of a quorum, know the task itself.
    fileprivate func mayEndDrainEarly(_ task: ClusterTask) -> Bool {
        guard let spec = services[task.serviceID]?.spec, spec.memberGroup == nil else { return false }
        return (spec.endpointMode == .vip || spec.hasStableNames)
            && task.ports.allSatisfy { $0.mode == .ingress && $0.protocol == .tcp }
    }
}
