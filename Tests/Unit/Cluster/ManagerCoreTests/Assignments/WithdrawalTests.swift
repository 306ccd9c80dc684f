import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import ManagerCore

/// A node whose daemon is down routes clients by its last tables, so the tasks in those tables keep running.
@Suite struct WithdrawalTests {
    private var dispatcher = Dispatcher()
    private var tables = ClusterTables()
    private var random = SeededRandom(seed: 8)
    private var index: UInt64 = 0
    private let start = Instant(nanoseconds: 0)
    private let clock = Timestamp(nanoseconds: 1)
    private let network = NetworkID(value: 7)
    private let service = ServiceID(value: 8)
    private var nodes: [NodeID] = []
    private var served = TaskID(value: 9)

    private mutating func apply(_ changes: [Change]) throws {
        index += 1
        let applied = try tables.apply(Transaction(changes, time: clock), at: index).get()
        _ = dispatcher.onChanges(applied, tables: tables)
    }

    /// Creates `count` nodes, each with a serving task in the network. `served` is the first node's task.
    private mutating func begin(nodes count: Int, mode: EndpointMode = .dnsrr, ports: [PortConfig] = []) throws {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "web")))
        spec.mode = .replicated(UInt64(count))
        spec.endpointMode = mode
        try apply([.create(.service(Service(id: service, spec: spec)))])
        for number in 1...count {
            let node = NodeID(value: UInt128(number))
            nodes.append(node)
            let task = ClusterTask(
                id: TaskID(using: &random), serviceID: service, slot: UInt64(number), nodeID: node, name: "web",
                serviceName: "web", serviceVersion: 1, spec: spec.task, ports: ports,
                networks: [NetworkAttachment(network: network, address: IPv4Address(10, 0, 0, UInt8(1 + number)))],
                status: TaskStatus(state: .running, isServing: true))
            if number == 1 { served = task.id }
            try apply([
                .create(.node(Node(id: node, spec: NodeSpec(role: .worker), status: NodeStatus(state: .ready)))),
                .create(.task(task)),
            ])
        }
    }

    /// - Returns: the directives for the agent.
    @discardableResult
    private mutating func register(
        _ number: Int, session: UInt64? = nil, at now: Instant? = nil
    ) -> [Dispatcher.Directive] {
        dispatcher.onRegister(
            SessionID(value: session ?? UInt64(number)), node: nodes[number],
            description: NodeDescription(hostname: "n", resources: Resources()), address: "10.0.0.1", tables: tables,
            now: now ?? start, wallClock: clock)
    }

    private mutating func answerAll(_ directives: [Dispatcher.Directive], but silent: SessionID? = nil) {
        for case .send(let session, let message) in directives where message.wantsAnswer && session != silent {
            dispatcher.onAnswer(session, sequence: message.sequence)
        }
    }

    private mutating func desire(_ state: TaskState) throws {
        var task = try #require(tables.tasks[served])
        task.desiredState = state
        try apply([.update(.task(task), bySpec: true)])
    }

    /// Whether the task's agent is told to stop it.
    private func stops(_ directives: [Dispatcher.Directive]) -> Bool {
        directives.contains { directive in
            guard case .send(_, let message) = directive else { return false }
            return message.updates.contains { item in
                if case .task(let task) = item { task.id == served && task.desiredState > .running } else { false }
            }
        }
    }

    @Test mutating func aTaskStopsOnceAllNodesAcknowledgeItsWithdrawal() throws {
        try begin(nodes: 3)
        for number in nodes.indices { answerAll(register(number)) }
        answerAll(dispatcher.flush(tables: tables))
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        #expect(!stops(told))
        let endpoints = told.compactMap { directive -> Bool? in
            guard case .send(_, let message) = directive, case .endpoint(let endpoint)? = message.updates.first else {
                return nil
            }
            return endpoint.value.isServing
        }
        #expect(endpoints == [false, false, false])
        #expect(!dispatcher.hasUnsentChanges)
        answerAll(told, but: SessionID(value: 2))
        #expect(!stops(dispatcher.flush(tables: tables)))
        answerAll(told)
        #expect(dispatcher.hasUnsentChanges)
        #expect(stops(dispatcher.flush(tables: tables)))
        #expect(!dispatcher.hasUnsentChanges)
    }

    @Test(arguments: ["dropped", "published", "looked up", "node lost", "dnsrr", "host port", "UDP"])
    mutating func aDrainMayEndEarlyOnlyIfEveryNodeHasDroppedTheTask(kind: String) throws {
        let ports: [String: [PortConfig]] = [
            "published": [PortConfig(targetPort: 80, publishedPort: 80)],
            "host port": [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)],
            "UDP": [PortConfig(protocol: .udp, targetPort: 80, publishedPort: 80)],
        ]
        try begin(nodes: 3, mode: kind == "dnsrr" ? .dnsrr : .vip, ports: ports[kind] ?? [])
        for number in nodes.indices { answerAll(register(number)) }
        answerAll(dispatcher.flush(tables: tables))
        try desire(.shutdown)
        for case .send(let session, let message) in dispatcher.flush(tables: tables) {
            let isThird: Bool = session == SessionID(value: 2)
            if isThird, kind == "node lost" {
                try apply([.delete(.node(nodes[2]), version: nil)])
                continue
            }
            dispatcher.onAnswer(
                session, sequence: message.sequence, dropped: isThird && kind == "looked up" ? [] : [served])
        }
        let released: [Dispatcher.Directive] = dispatcher.flush(tables: tables)
        var dropped: [TaskID] = []
        for case .send(_, let message) in released { dropped += message.droppedTasks }
        #expect(stops(released))
        #expect(dropped == (["dropped", "published"].contains(kind) ? [served] : []))
    }

    /// The leader reads the newest state, but gets its changes later.
    @Test mutating func aStopWhoseChangeIsNotNotedYetIsHeldToo() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        answerAll(dispatcher.flush(tables: tables))
        var task = try #require(tables.tasks[served])
        task.desiredState = .shutdown
        index += 1
        let late = try tables.apply(Transaction([.update(.task(task), bySpec: true)], time: clock), at: index).get()
        let complete = register(0)
        #expect(!stops(complete))
        answerAll(complete)
        _ = dispatcher.onChanges(late, tables: tables)
        let told = dispatcher.flush(tables: tables)
        #expect(!stops(told))
        answerAll(told)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// The news that the task's node is down needed no acknowledgement. Nodes are asked for one when the task is to
    /// stop.
    @Test mutating func anAlreadyWithdrawnTaskStillWaitsForAcknowledgements() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        try apply([.observeNode(nodes[0], NodeStatus(state: .down), nil)])
        _ = dispatcher.flush(tables: tables)
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        #expect(!stops(told))
        answerAll(told)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// With hundreds of tasks to stop, as in a drain, the node needs seconds to reroute its own ports.
    @Test mutating func aStopWaitsForTheTasksOwnNode() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        _ = dispatcher.flush(tables: tables)
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        answerAll(told, but: SessionID(value: 0))
        #expect(!stops(told) && !stops(dispatcher.flush(tables: tables)))
        answerAll(told)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// Whether the last update routes clients to the task; nil if there is no update for it.
    private func leads(_ directives: [Dispatcher.Directive], to task: TaskID) -> Bool? {
        let items = directives.flatMap { directive -> [AssignmentItem] in
            if case .send(_, let message) = directive { message.updates } else { [] }
        }
        return items.compactMap {
            if case .endpoint(let endpoint) = $0, endpoint.value.task == task { endpoint.value.isServing } else { nil }
        }.last
    }

    /// Its clients have no other task to go to, so the stop does not wait for one.
    @Test(arguments: [true, false]) mutating func theLastServingTaskStaysRoutedAndStopsAtOnce(isAlone: Bool) throws {
        try begin(nodes: isAlone ? 1 : 2)
        if !isAlone {
            let other = try #require(tables.tasks(on: nodes[1]).first)
            try apply([.observeTask(other.id, TaskStatus(state: .running))])
        }
        for number in nodes.indices { answerAll(register(number)) }
        _ = dispatcher.flush(tables: tables)
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        #expect(stops(told) && leads(told, to: served) == true, "clients are led there as before")
        guard let other = isAlone ? nil : tables.tasks(on: nodes[1]).first else { return }
        // Another task starts serving, and then its node goes down.
        try apply([.observeTask(other.id, TaskStatus(state: .running, isServing: true))])
        #expect(leads(dispatcher.flush(tables: tables), to: served) == false)
        try apply([.observeNode(nodes[1], NodeStatus(state: .down), nil)])
        #expect(leads(dispatcher.flush(tables: tables), to: served) == true)
    }

    /// An agent may register between a change and the next broadcast. The task has ceased to serve, or it would be held.
    @Test mutating func anAgentThatRegistersBeforeTheBroadcastSeesTheTaskWithdrawn() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        var task = try #require(tables.tasks[served])
        task.desiredState = .shutdown
        // The dispatcher has not seen these changes yet.
        for change in [Change.update(.task(task), bySpec: true), .observeTask(served, TaskStatus(state: .running))] {
            index += 1
            _ = try tables.apply(Transaction([change], time: clock), at: index).get()
        }
        let complete = register(0, session: 5)
        #expect(stops(complete) && leads(complete, to: served) == false)
    }

    @Test mutating func aNodeWhoseDaemonIsAwayIsWaitedFor() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        dispatcher.onDisconnect(SessionID(value: 1))
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        answerAll(told)
        #expect(!stops(told) && !stops(dispatcher.flush(tables: tables)))
        // The node is back, and its first tables route clients elsewhere.
        let complete = register(1, session: 5)
        #expect(!stops(dispatcher.flush(tables: tables)))
        answerAll(complete)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    enum Absence: CaseIterable { case slow, disconnected, registeredAgain, newLeader }

    /// Until it has applied that it left the network, the node routes clients by its former tables.
    @Test(arguments: Absence.allCases) mutating func aNodeThatLeavesTheNetworkIsWaitedFor(absence: Absence) throws {
        try begin(nodes: 3)
        for number in nodes.indices { answerAll(register(number)) }
        _ = dispatcher.flush(tables: tables)
        let last = try #require(tables.tasks(on: nodes[2]).first)
        try apply([.delete(.task(last.id), version: nil)])
        var unanswered = dispatcher.flush(tables: tables)
        switch absence {
        case .slow, .registeredAgain: break
        case .disconnected: dispatcher.onDisconnect(SessionID(value: 2))
        case .newLeader:
            dispatcher = Dispatcher()
            _ = dispatcher.onLeadership(tables, now: start)
            for number in 0...1 { answerAll(register(number)) }
        }
        if absence != .slow { unanswered = register(2, session: 5) }
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        answerAll(told)
        #expect(!stops(told) && !stops(dispatcher.flush(tables: tables)))
        answerAll(unanswered)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// Neither a permanently lost node nor one that never answers delays an update for long.
    @Test(arguments: [true, false]) mutating func theWaitForAcknowledgementsTimesOut(isConnected: Bool) throws {
        try begin(nodes: 2)
        // With this heartbeat period, the node is not marked down for half an hour.
        let spec = ClusterSpec(heartbeatPeriod: .seconds(600))
        try apply([.create(.cluster(Cluster(id: ClusterID(value: 1), spec: spec, addressPools: [])))])
        for number in nodes.indices { answerAll(register(number)) }
        if !isConnected { dispatcher.onDisconnect(SessionID(value: 1)) }
        try desire(.shutdown)
        #expect(!stops(dispatcher.flush(tables: tables)))
        let limit = Duration.seconds(AssignmentLimits.answerSeconds)
        for time in [.zero, limit - .milliseconds(500)] {
            _ = dispatcher.onTick(tables: tables, now: start + time, wallClock: clock)
            _ = dispatcher.onTick(tables: tables, now: start + time, wallClock: clock)
            #expect(!dispatcher.hasUnsentChanges)
        }
        _ = dispatcher.onTick(tables: tables, now: start + limit, wallClock: clock)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    @Test mutating func aNodeThatIsDownIsNotWaitedFor() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        dispatcher.onDisconnect(SessionID(value: 1))
        try desire(.shutdown)
        let told = dispatcher.flush(tables: tables)
        answerAll(told)
        #expect(!stops(told) && !stops(dispatcher.flush(tables: tables)))
        dispatcher.onHeartbeat(SessionID(value: 0), now: start + .seconds(14))
        _ = dispatcher.onTick(tables: tables, now: start + .seconds(15), wallClock: clock)
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// No other task takes its place, so clients need no rerouting.
    @Test(arguments: [true, false]) mutating func removalOrScalingToZeroStopsTasksAtOnce(isRemoved: Bool) throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        dispatcher.onDisconnect(SessionID(value: 1))
        // The dispatcher learns that the task is to stop before it learns that the service ends.
        try desire(.remove)
        #expect(!stops(dispatcher.flush(tables: tables)))
        if isRemoved {
            try apply([.delete(.service(service), version: nil)])
        } else {
            var stored = try #require(tables.services[service])
            stored.spec.mode = .replicated(0)
            try apply([.update(.service(stored), bySpec: true)])
        }
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// Only the previous leader knew which tables each node has.
    @Test mutating func aNewLeaderStopsATaskOnlyAfterAllNodesHaveRegistered() throws {
        try begin(nodes: 3)
        try desire(.shutdown)
        dispatcher = Dispatcher()
        _ = dispatcher.onLeadership(tables, now: start)
        answerAll(register(0))
        answerAll(register(1))
        let told = dispatcher.flush(tables: tables)
        #expect(!stops(told))
        answerAll(told)
        #expect(!stops(dispatcher.flush(tables: tables)))
        answerAll(register(2))
        #expect(stops(dispatcher.flush(tables: tables)))
    }

    /// A stop order is final: the agent has withdrawn the task, and reports that.
    @Test mutating func aStopOrderIsNotRevokedWhenANodeDisconnects() throws {
        try begin(nodes: 2)
        for number in nodes.indices { answerAll(register(number)) }
        try desire(.shutdown)
        answerAll(dispatcher.flush(tables: tables))
        #expect(stops(dispatcher.flush(tables: tables)))
        dispatcher.onDisconnect(SessionID(value: 1))
        try apply([.observeTask(served, TaskStatus(state: .running, message: "withdrawn, draining"))])
        #expect(dispatcher.flush(tables: tables).isEmpty)
    }
}
