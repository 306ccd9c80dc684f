import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import ManagerCore

@Suite struct DispatcherTests {
    private var dispatcher = Dispatcher()
    private var tables = ClusterTables()
    private var random = SeededRandom(seed: 5)
    private var index: UInt64 = 0
    private let start = Instant(nanoseconds: 0)
    private var lookedAt = Instant(nanoseconds: 0)
    private let clock = Timestamp(nanoseconds: 1)
    private let description = NodeDescription(hostname: "n1", resources: Resources())

    @discardableResult
    private mutating func apply(_ changes: [Change]) throws -> [Dispatcher.Directive] {
        index += 1
        let applied = try tables.apply(Transaction(changes, time: clock), at: index).get()
        return dispatcher.onChanges(applied, tables: tables)
    }

    private mutating func node() throws -> NodeID {
        let node = Node(id: NodeID(using: &random), spec: NodeSpec(role: .worker))
        try apply([.create(.node(node))])
        return node.id
    }

    @discardableResult
    private mutating func task(
        on node: NodeID, change: (inout ClusterTask) -> Void = { _ in }
    ) throws -> ClusterTask {
        var task = ClusterTask(
            id: TaskID(using: &random), serviceID: ServiceID(using: &random), slot: 1, nodeID: node, name: "web.1",
            serviceName: "web", serviceVersion: 1, spec: TaskSpec(container: ContainerSpec(image: "busybox")),
            status: TaskStatus(state: .assigned))
        change(&task)
        try apply([.create(.task(task))])
        return task
    }

    private mutating func register(
        _ node: NodeID, session: UInt64, at now: Instant, holding items: [AssignmentItem] = []
    ) -> [Dispatcher.Directive] {
        var sums: [ViewDigest.Part: UInt64] = [:]
        for item in items { if let part = item.key.viewPart { sums[part, default: 0] &+= item.digest } }
        return dispatcher.onRegister(
            SessionID(value: session), node: node, held: sums.map { ViewDigest($0.key, value: $0.value) },
            description: description, address: "10.0.0.1", tables: tables,
            now: now, wallClock: clock)
    }

    private func messages(_ directives: [Dispatcher.Directive]) -> [AssignmentMessage] {
        directives.compactMap { if case .send(_, let message) = $0 { message } else { nil } }
    }

    @Test mutating func aReportRightAfterARegistrationKeepsTheNewAddress() throws {
        let node = try node()
        try apply([.observeNode(node, NodeStatus(state: .ready, address: "10.0.0.9"), description)])
        let registration = register(node, session: 1, at: start)
        let report = dispatcher.onVolumes([NodeVolume(name: "data", usedAt: .zero)], of: node, tables: tables)
        for case .write(let changes) in registration + report { try apply(changes) }
        #expect(!report.isEmpty && tables.nodes[node]?.status.address == "10.0.0.1")
    }

    @Test mutating func aRegistrationGetsEverythingAndMakesTheNodeReady() throws {
        let node = try node()
        let task = try task(on: node)
        let directives = register(node, session: 1, at: start)
        guard case .write(let changes) = directives.first, case .observeNode(_, let status, _) = changes.first else {
            Issue.record("no write of the node's status")
            return
        }
        #expect(status.state == .ready)
        let message = try #require(messages(directives).first)
        #expect(message.kind == .complete)
        #expect(message.updates.map(\.key) == [.task(task.id)])
    }

    /// Any node may be asked for images, and by managers for logs, so it must be able to check the caller.
    @Test mutating func assignmentsListTheManagersAndRemovedNodes() throws {
        try apply([.create(.cluster(Cluster(id: ClusterID(using: &random), addressPools: [])))])
        let (before, other, removed) = (try node(), try node(), try node())
        try apply([.delete(.node(before), version: nil)])
        var manager = Node(id: NodeID(using: &random), spec: NodeSpec(role: .manager))
        manager.manager = ManagerStatus(raftID: 7, address: "10.0.0.9:2377")
        try apply([.create(.node(manager))])
        let first = try #require(messages(register(other, session: 1, at: start)).first)
        #expect(first.managerNodes == [manager.id] && first.removedNodes == [before])
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.removedNodes) == [])
        try apply([.delete(.node(removed), version: nil)])
        let next = messages(dispatcher.flush(tables: tables))
        #expect(next.map(\.removedNodes) == [[removed]] && next.map(\.managerNodes) == [[manager.id]])
    }

    /// Creates a task that serves in the ingress network, on the first of two ready nodes. Their sessions are 0 and 1.
    private mutating func serve(on nodes: [NodeID]) throws -> ClusterTask {
        let network = Network(
            id: NetworkID(using: &random), spec: NetworkSpec(name: "ingress", isIngress: true),
            allocation: NetworkAllocation(
                vni: 4096, subnet: try #require(IPv4Network("10.0.0.0/24")), gateway: IPv4Address(10, 0, 0, 1),
                mtu: 1400))
        try apply([.create(.network(network))])
        let task = try task(on: nodes[0]) {
            $0.networks = [NetworkAttachment(network: network.id, address: IPv4Address(10, 0, 0, 2))]
        }
        try apply([.observeTask(task.id, TaskStatus(state: .running, isServing: true))])
        for (number, node) in nodes.enumerated() {
            _ = register(node, session: UInt64(number), at: start)
            try apply([.observeNode(node, NodeStatus(state: .ready), description)])
        }
        _ = dispatcher.flush(tables: tables)
        return task
    }

    @Test mutating func aNewLeaderSendsOnlyTheSharedPartsThatDiffer() throws {
        let nodes = [try node(), try node()]
        let task = try serve(on: nodes)
        let network = task.networks[0].network
        var peer = description
        (peer.overlayKey, peer.overlayEndpoint) = ([1], "10.1.1.1:4789")
        try apply([.observeNode(nodes[0], NodeStatus(state: .ready), peer)])
        dispatcher = Dispatcher()
        let items = messages(register(nodes[1], session: 1, at: start)).flatMap(\.updates)
        #expect(items.map(\.key) == [.network(network), .endpoint(network, task.id), .peer(nodes[0])])

        dispatcher = Dispatcher()
        let same = messages(register(nodes[1], session: 1, at: start, holding: items))
        #expect(same.flatMap(\.updates).isEmpty)
        #expect(same.flatMap(\.kept).map(\.part) == [.peers, .network(network)])

        dispatcher = Dispatcher()
        try apply([.observeTask(task.id, TaskStatus(state: .running, isServing: false))])
        let changed = messages(register(nodes[1], session: 1, at: start, holding: items))
        #expect(changed.flatMap(\.updates).map(\.key) == [.network(network), .endpoint(network, task.id)])
        #expect(changed.flatMap(\.kept).map(\.part) == [.peers])
    }

    @Test mutating func aChangeForAllNodesIsSpreadOverFlushes() throws {
        let nodes = [try node(), try node()].sorted()
        dispatcher.tasksPerFlush = 1
        try self.task(on: nodes[0])
        for (number, node) in nodes.enumerated() { _ = register(node, session: UInt64(number), at: start) }
        _ = dispatcher.flush(tables: tables)
        var manager = Node(id: NodeID(using: &random), spec: NodeSpec(role: .manager))
        manager.manager = ManagerStatus(raftID: 7, address: "10.0.0.9:2377")
        try apply([.create(.node(manager))])
        let task = try self.task(on: nodes[1])
        let first = messages(dispatcher.flush(tables: tables))
        #expect(first.map(\.managerNodes) == [[manager.id]] && first.flatMap(\.updates).isEmpty)
        #expect(dispatcher.hasUnsentChanges)
        let second = messages(dispatcher.flush(tables: tables))
        #expect(
            second.map(\.managerNodes) == [[manager.id]] && second.flatMap(\.updates).map(\.key) == [.task(task.id)])
        #expect(!dispatcher.hasUnsentChanges)
    }

    @Test mutating func nodesWithChangedTasksTakeTurns() throws {
        let nodes = [try node(), try node(), try node()].sorted()
        dispatcher.nodesPerFlush = 2
        for (number, node) in nodes.enumerated() { _ = register(node, session: UInt64(number), at: start) }
        _ = dispatcher.flush(tables: tables)
        var keys: [AssignmentKey] = []
        for node in nodes { keys.append(.task(try task(on: node).id)) }
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.updates).map(\.key) == [keys[0], keys[1]])
        #expect(dispatcher.hasUnsentChanges)
        // The third node goes before those that have had their turn.
        for node in nodes.prefix(2) { keys.append(.task(try task(on: node).id)) }
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.updates).map(\.key) == [keys[3], keys[2]])
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.updates).map(\.key) == [keys[4]])
        #expect(!dispatcher.hasUnsentChanges)
    }

    @Test mutating func aChangedNetworkIsSentAloneToItsNodes() throws {
        let nodes = [try node(), try node()]
        let id = try serve(on: nodes).networks[0].network
        var network = try #require(tables.networks[id])
        network.allocation?.nodeAddresses[nodes[0]] = IPv4Address(10, 0, 0, 9)
        try apply([.update(.network(network), bySpec: false)])
        let stored = try #require(tables.networks[id])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.updates) == [[.network(stored)], [.network(stored)]])
    }

    @Test mutating func aNodeWithANewTaskIsAwaitedUntilItRegisters() throws {
        let nodes = [try node(), try node()]
        _ = dispatcher.onLeadership(tables, now: start)
        try task(on: nodes[1])
        _ = dispatcher.flush(tables: tables)
        #expect(dispatcher.awaited == [nodes[1]])
        _ = register(nodes[1], session: 1, at: start)
        #expect(dispatcher.awaited.isEmpty)
    }

    /// The other nodes learn it from the next message, without waiting for the control loops.
    @Test mutating func aDownNodesEndpointsStopServingImmediately() throws {
        let nodes = [try node(), try node()]
        let task = try serve(on: nodes)
        dispatcher.onHeartbeat(SessionID(value: 1), now: start + .seconds(14))
        let down = dispatcher.onTick(tables: tables, now: start + .seconds(15), wallClock: clock)
        guard case .write(let writes) = down.last else {
            Issue.record("the node was not declared down: \(down)")
            return
        }
        try apply(writes)
        let told = dispatcher.flush(tables: tables)
        guard case .endpoint(let shared) = messages(told).first?.updates.first else {
            Issue.record("the other node was not told: \(told)")
            return
        }
        let endpoint = shared.value
        #expect(endpoint.task == task.id && !endpoint.isServing && endpoint.ownNames.isEmpty && endpoint.isLost)
    }

    /// An operator may know before the managers that a node is lost. Here too, the other nodes do not wait for the
    /// control loops.
    @Test mutating func aRemovedNodesEndpointsAreRemovedImmediately() throws {
        let nodes = [try node(), try node()]
        let task = try serve(on: nodes)
        try apply([.delete(.node(nodes[0]), version: nil)])
        let told = messages(dispatcher.flush(tables: tables))
        let gone = task.networks.map { AssignmentKey.endpoint($0.network, task.id) }
        #expect(told.map(\.removals) == [gone] && told.allSatisfy(\.updates.isEmpty))
        // The tasks are orphaned a moment later, which causes no further message.
        var orphan = try #require(tables.tasks[task.id])
        orphan.desiredState = .shutdown
        orphan.status = TaskStatus(state: .orphaned)
        try apply([.update(.task(orphan), bySpec: false)])
        #expect(dispatcher.flush(tables: tables).isEmpty)
    }

    @Test mutating func nodesAreToldHowLongTasksRunWithoutManagers() throws {
        let (node, other) = (try node(), try node())
        var service = Service(
            id: ServiceID(using: &random),
            spec: ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox"))))
        try apply([.create(.service(service))])
        try task(on: node) { $0.serviceID = service.id }
        for (number, node) in [node, other].enumerated() { _ = register(node, session: UInt64(number), at: start) }
        _ = dispatcher.flush(tables: tables)
        service = try #require(tables.services[service.id])
        service.spec.labels = [Disconnect.stopAfter.label: "2m"]
        try apply([.update(.service(service), bySpec: true)])
        let told = messages(dispatcher.flush(tables: tables))
        guard told.count == 1, case .task(let assigned) = told[0].updates.first else {
            Issue.record("the node was not told: \(told)")
            return
        }
        #expect(assigned.stopsAfter == .seconds(120))
    }

    /// The node keeps the volumes of a service that is scaled down.
    @Test mutating func desiredStateRemoveIsSentOnlyForARemovedService() throws {
        let node = try node()
        let service = Service(
            id: ServiceID(using: &random),
            spec: ServiceSpec(name: "db", task: TaskSpec(container: ContainerSpec(image: "busybox"))))
        try apply([.create(.service(service))])
        for serviceID in [service.id, ServiceID(using: &random)] {
            try task(on: node) { ($0.serviceID, $0.desiredState) = (serviceID, .remove) }
        }
        let items = messages(register(node, session: 1, at: start)).flatMap(\.updates)
        let told = items.compactMap { item -> Bool? in
            guard case .task(let task) = item else { return nil }
            return task.desiredState == (task.serviceID == service.id ? .shutdown : .remove)
        }
        #expect(told == [true, true])
    }

    @Test mutating func changesAreSentOnceAndOnlyToTheirNode() throws {
        let first = try node()
        let second = try node()
        _ = register(first, session: 1, at: start)
        _ = register(second, session: 2, at: start)
        _ = dispatcher.flush(tables: tables)
        let task = try task(on: first)
        let sent = dispatcher.flush(tables: tables)
        #expect(sent.count == 1)
        #expect(messages(sent).first?.updates.map(\.key) == [.task(task.id)])
        try apply([.observeTask(task.id, TaskStatus(state: .running))])
        #expect(dispatcher.flush(tables: tables).isEmpty)
        try apply([.delete(.task(task.id), version: nil)])
        #expect(messages(dispatcher.flush(tables: tables)).first?.removals == [.task(task.id)])
    }

    /// An agent that lost its records would start such a task again. During a session, the agent knows the state
    /// itself.
    @Test mutating func onlyTheInitialAssignmentsSayWhichTasksHaveStarted() throws {
        func states(_ directives: [Dispatcher.Directive]) -> [TaskState] {
            messages(directives).flatMap(\.updates).compactMap { item in
                if case .task(let task) = item { task.status.state } else { nil }
            }
        }
        let node = try node()
        let task = try task(on: node)
        try apply([.observeTask(task.id, TaskStatus(state: .ready))])
        #expect(states(register(node, session: 1, at: start)) == [.assigned])
        try apply([.observeTask(task.id, TaskStatus(state: .running))])
        #expect(dispatcher.flush(tables: tables).isEmpty)
        #expect(states(register(node, session: 2, at: start)) == [.running])
        // The reported state does not count as a change, now or later.
        #expect(dispatcher.flush(tables: tables).isEmpty)
        var stored = try #require(tables.tasks[task.id])
        stored.desiredState = .shutdown
        try apply([.update(.task(stored), bySpec: true)])
        #expect(states(dispatcher.flush(tables: tables)) == [.assigned])
    }

    /// Kafka, Spark and RabbitMQ advertise their hostname to peers, so it must resolve on every node.
    @Test mutating func aRunningTasksEndpointCarriesItsShortIDAndHostname() throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        guard case .write(let changes) = register(node, session: 1, at: start).first else {
            Issue.record("the registration writes nothing")
            return
        }
        try apply(changes)
        let task = try task(on: node) { task in
            task.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
            task.spec.container.hostname = "{{.Service.Name}}-{{.Task.Slot}}.{{ .Node.Hostname }}"
            task.spec.container.labels = [ClusterTask.stackLabel: "shop"]
        }
        #expect(tables.endpoints(of: task.id).map(\.ownNames) == [[]])
        #expect(tables.endpoints(of: task.id).map(\.stack) == ["shop"])
        _ = dispatcher.flush(tables: tables)
        let container = ContainerStatus(containerID: String(repeating: "0123456789abcdef", count: 4))
        try apply([.observeTask(task.id, TaskStatus(state: .running, container: container))])
        let names = messages(dispatcher.flush(tables: tables)).flatMap(\.updates).compactMap { item in
            if case .endpoint(let endpoint) = item { endpoint.value.ownNames } else { nil }
        }
        #expect(names == [["0123456789ab", "web-1.n1"]])
    }

    /// Members of a clustered application discover each other through `tasks.<service>`, and become ready only after
    /// finding enough peers.
    @Test mutating func anUnreadyTaskResolvesUnderItsServicesTasksName() throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        let task = try task(on: node) {
            $0.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
        }
        for isReady in [false, true] {
            let container = ContainerStatus(containerID: "c0ffee", isReady: isReady)
            try apply([.observeTask(task.id, TaskStatus(state: .running, container: container, isServing: isReady))])
            let endpoint = try #require(tables.endpoints(of: task.id).first)
            #expect(endpoint.isServing == isReady)
            #expect(endpoint.ownNames == ["c0ffee"] + (isReady ? [] : ["tasks.web"]))
        }
    }

    @Test(arguments: [false, true])
    mutating func aStartingOrStoppingTaskHasOnlyIdleNames(isStopping: Bool) throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        let task = try task(on: node) {
            $0.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
            if isStopping { $0.desiredState = .shutdown }
        }
        let container = ContainerStatus(containerID: "c0ffee", health: isStopping ? .healthy : .starting)
        try apply([.observeTask(task.id, TaskStatus(state: isStopping ? .running : .starting, container: container))])
        let endpoint = try #require(tables.endpoints(of: task.id).first)
        #expect(endpoint.idleNames == ["c0ffee"] && endpoint.ownNames.isEmpty)
        #expect(!endpoint.isServing && endpoint.isStopping == isStopping)
    }

    @Test(arguments: [1, 2] as [UInt64])
    mutating func nodesLearnThatTheSameVersionHasFailedAsUnhealthy(version: UInt64) throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        _ = register(node, session: 1, at: start)
        let first = try task(on: node)
        try task(on: node) {
            $0.serviceID = first.serviceID
            $0.serviceVersion = version
            $0.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
            $0.status = TaskStatus(state: .starting, container: ContainerStatus(containerID: "c", health: .starting))
        }
        _ = dispatcher.flush(tables: tables)
        var status = TaskStatus(state: .failed)
        status.cause = .unhealthy
        try apply([.observeTask(first.id, status)])
        let updates = messages(dispatcher.flush(tables: tables)).flatMap(\.updates)
        let isTold = updates.contains {
            if case .endpoint(let sent) = $0 { sent.value.followsUnhealthy } else { false }
        }
        #expect(isTold == (version == 1))
    }

    @Test(arguments: ["port", "health", "probe"]) mutating func nodesLearnThatATaskListens(evidence: String) throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        _ = register(node, session: 1, at: start)
        var status = TaskStatus(state: .running, container: ContainerStatus(containerID: "c"), isServing: true)
        let app = try task(on: node) {
            $0.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
            $0.status = status
        }
        func listening(_ updates: [AssignmentItem]) -> [Bool] {
            updates.compactMap { if case .endpoint(let sent) = $0 { sent.value.isListening } else { nil } }
        }
        let before = listening(messages(dispatcher.flush(tables: tables)).flatMap(\.updates))
        if evidence == "port" { status.container?.listeningPorts = [9000] }
        if evidence == "health" { status.container?.health = .healthy }
        if evidence == "probe" { status.container?.isReady = true }
        try apply([.observeTask(app.id, status)])
        let after = listening(messages(dispatcher.flush(tables: tables)).flatMap(\.updates))
        #expect(Set(before) == [false] && after == [true])
    }

    /// While the service exists, connections to its virtual IP are refused immediately.
    @Test mutating func nodesKnowAVirtualIPWithoutAnyTask() throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        _ = register(node, session: 1, at: start)
        _ = try task(on: node) {
            $0.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
        }
        _ = dispatcher.flush(tables: tables)
        var spec = ServiceSpec(name: "idle", task: TaskSpec(container: ContainerSpec(image: "web")), endpointMode: .vip)
        spec.task.networks = [NetworkAttachmentSpec(network: network, aliases: ["www"])]
        spec.task.container.labels = [ClusterTask.stackLabel: "shop"]
        let address = IPv4Address(10, 0, 1, 9)
        let service = Service(
            id: ServiceID(value: 9), spec: spec, virtualIPs: [VirtualIP(network: network, address: address)])
        try apply([.create(.service(service))])
        var expected = ServiceEndpoint(
            network: network, service: service.id, virtualIPs: [address], name: "idle", aliases: ["www"], stack: "shop")
        expected.traits = ServiceTraits(of: spec)
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.updates) == [.service(expected)])
        try apply([.delete(.service(service.id), version: nil)])
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.removals) == [.service(network, service.id)])
    }

    /// While the service exists, its name resolves to nothing else.
    @Test mutating func nodesKnowAServiceNameWithoutAnyTask() throws {
        let (node, network) = (try node(), NetworkID(using: &random))
        _ = register(node, session: 1, at: start)
        _ = try task(on: node) {
            $0.networks = [NetworkAttachment(network: network, address: IPv4Address(10, 0, 1, 5))]
        }
        _ = dispatcher.flush(tables: tables)
        var spec = ServiceSpec(name: "shop_web", task: TaskSpec(container: ContainerSpec(image: "web")))
        spec.endpointMode = .dnsrr
        spec.task.networks = [NetworkAttachmentSpec(network: network, aliases: ["web"])]
        spec.task.container.labels = [ClusterTask.stackLabel: "shop"]
        var service = Service(id: ServiceID(value: 9), spec: spec)
        try apply([.create(.service(service))])
        var expected = ServiceEndpoint(
            network: network, service: service.id, virtualIPs: [], name: "shop_web", aliases: ["web"], stack: "shop")
        expected.traits = ServiceTraits(of: spec)
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.updates) == [.service(expected)])
        service = try #require(tables.services[service.id])
        service.spec.task.networks[0].aliases = ["www"]
        expected.aliases = ["www"]
        try apply([.update(.service(service), bySpec: true)])
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.updates) == [.service(expected)])
        service = try #require(tables.services[service.id])
        service.spec.task.networks = []
        try apply([.update(.service(service), bySpec: true)])
        #expect(messages(dispatcher.flush(tables: tables)).flatMap(\.removals) == [.service(network, service.id)])
    }

    @Test mutating func manyItemsAreSentInParts() throws {
        let node = try node()
        for _ in 0..<450 { _ = try task(on: node) }
        let sent = messages(register(node, session: 1, at: start))
        #expect(sent.map(\.updates.count) == [200, 200, 50])
        #expect(sent.map(\.isLast) == [false, false, true])
        #expect(sent.map(\.sequence) == [1, 2, 3])
    }

    @Test mutating func aNodeIsDownAfterThreeMissedHeartbeats() throws {
        let node = try node()
        guard case .write(let changes) = register(node, session: 1, at: start).first else {
            Issue.record("no write")
            return
        }
        try apply(changes)
        dispatcher.onHeartbeat(SessionID(value: 1), now: start + .seconds(5))
        #expect(dispatcher.onTick(tables: tables, now: start + .seconds(19), wallClock: clock).isEmpty)
        let down = dispatcher.onTick(tables: tables, now: start + .seconds(20), wallClock: clock)
        guard case .write(let writes) = down.last, case .observeNode(_, let status, _) = writes.first else {
            Issue.record("the node was not declared down")
            return
        }
        #expect(status.state == .down && status.isUnheard)
    }

    private mutating func expiries(until seconds: Int) -> Int {
        looks(until: start + .seconds(seconds)).count { if case .write = $0 { true } else { false } }
    }

    @Test(arguments: [(19, [19, 0, 0, 0, 0]), (50, [0, 0, 20, 20, 10])])
    mutating func manySilentNodesGoDownLateAndSlowly(count: Int, expected: [Int]) throws {
        for _ in 0..<count { _ = try node() }
        _ = dispatcher.onLeadership(tables, now: start)
        let found = [15, 44, 54, 64, 74].map { expiries(until: $0) }
        #expect(found == expected)
    }

    @Test(arguments: [(0, [0, 0, 0, 1]), (1, [0, 1, 0, 0])])
    mutating func theOnlyNodeMayBeSilentForFiveMoreMinutesEachTime(others: Int, expected: [Int]) throws {
        var manager = Node(id: NodeID(using: &random), spec: NodeSpec(role: .manager))
        manager.manager = ManagerStatus(raftID: 7, address: "10.0.0.1:2377")
        try apply([.create(.node(manager))])
        _ = register(manager.id, session: 1, at: start)
        var found = [expiries(until: 100)]
        dispatcher.onHeartbeat(SessionID(value: 1), now: start + .seconds(100))
        for _ in 0..<others {
            let worker = downWorker()
            try apply([.create(.node(worker))])
        }
        found += [120, 410, 420].map { expiries(until: $0) }
        #expect(found == expected)
    }

    private mutating func downWorker() -> Node {
        Node(id: NodeID(using: &random), spec: NodeSpec(role: .worker), status: NodeStatus(state: .down))
    }

    @Test mutating func noNodeGoesDownWhileANewLeaderTakesSessions() throws {
        let nodes = try (0...180).map { _ in try node() }
        _ = dispatcher.onLeadership(tables, now: start)
        var early = 0
        for (index, node) in nodes.dropLast().enumerated() {
            let now = start + .seconds(index / 3)
            _ = register(node, session: UInt64(index), at: now)
            for session in 0..<index { dispatcher.onHeartbeat(SessionID(value: UInt64(session)), now: now) }
            early += expiries(until: index / 3)
        }
        let late = expiries(until: 70)
        #expect(early == 0 && late == 1)
    }

    /// The managers have moved to another address, and an operator has to tell the worker.
    @Test mutating func aStrandedWorkerIsDownAfterAnHour() throws {
        let node = try node()
        try apply([.observeNode(node, NodeStatus(state: .disconnected), nil)])
        _ = dispatcher.onLeadership(tables, now: start)
        #expect(looks(until: start + .seconds(3599)).isEmpty)
        let down = looks(until: start + .seconds(3600))
        guard case .write(let writes) = down.last, case .observeNode(node, let status, _) = writes.first else {
            Issue.record("the node was not declared down: \(down)")
            return
        }
        #expect(status.state == .down)
    }

    @Test mutating func statusesForAnotherNodesTasksAreIgnored() throws {
        let first = try node()
        let second = try node()
        let task = try task(on: first)
        _ = register(second, session: 2, at: start)
        let directives = dispatcher.onStatuses(
            SessionID(value: 2), [(task.id, TaskStatus(state: .failed))], tables: tables, wallClock: clock)
        #expect(directives.isEmpty)
    }

    @Test mutating func assignmentsCarryTheNodesDesiredRole() throws {
        let node = try node()
        #expect(messages(register(node, session: 1, at: start)).map(\.role) == [.worker])
        var stored = try #require(tables.nodes[node])
        stored.spec.role = .manager
        try apply([.update(.node(stored), bySpec: true)])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.role) == [.manager(raftID: 0)])
        stored = try #require(tables.nodes[node])
        stored.manager = ManagerStatus(raftID: 7, address: "10.0.0.1:2377")
        try apply([.update(.node(stored), bySpec: false)])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.role) == [.manager(raftID: 7)])
        // The node stays a manager until it is removed from Raft.
        stored = try #require(tables.nodes[node])
        stored.spec.role = .worker
        try apply([.update(.node(stored), bySpec: true)])
        #expect(messages(dispatcher.flush(tables: tables)).isEmpty)
        stored = try #require(tables.nodes[node])
        stored.manager = nil
        try apply([.update(.node(stored), bySpec: false)])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.role) == [.worker])
    }

    @Test mutating func aManagerRemovedFromRaftIsToldToRejoin() throws {
        let node = try node()
        var stored = try #require(tables.nodes[node])
        stored.spec.role = .manager
        stored.manager = ManagerStatus(raftID: 7, address: "10.0.0.1:2377")
        try apply([.update(.node(stored), bySpec: false)])
        #expect(messages(register(node, session: 1, at: start)).map(\.role) == [.manager(raftID: 7)])
        // The node is demoted, removed from Raft and promoted again before the next message is built.
        stored = try #require(tables.nodes[node])
        stored.manager = nil
        try apply([.update(.node(stored), bySpec: false)])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.role) == [.manager(raftID: 0)])
    }

    /// Its tasks are replaced without waiting for three missed heartbeats, and the node rejoins by itself.
    @Test mutating func aNodeThatIsShutDownIsDownUntilItRegisters() throws {
        let node = try node()
        guard case .write(let changes) = register(node, session: 1, at: start).first else {
            Issue.record("no write")
            return
        }
        try apply(changes)
        let known = try #require(dispatcher.node(of: SessionID(value: 1)))
        let directives = dispatcher.onLeave(known, .shutsDown, tables: tables, wallClock: clock)
        guard case .write(let writes) = directives.last else {
            Issue.record("the node was not declared down")
            return
        }
        try apply(writes)
        #expect(tables.nodes[node]?.status.state == .down)
        #expect(tables.nodes[node]?.status.message == "the node was shut down with its machine")
        #expect(dispatcher.node(of: SessionID(value: 1)) == nil)
        guard case .write(let back) = register(node, session: 2, at: start + .seconds(60)).first else {
            Issue.record("no write")
            return
        }
        try apply(back)
        #expect(tables.nodes[node]?.status.state == .ready)
    }

    @Test mutating func aNodeThatLeavesIsDownAtOnce() throws {
        let node = try node()
        guard case .write(let changes) = register(node, session: 1, at: start).first else {
            Issue.record("no write")
            return
        }
        try apply(changes)
        let directives = dispatcher.onLeave(node, tables: tables, wallClock: clock)
        #expect(directives.first == .close(SessionID(value: 1), reason: "node \(node) has left the cluster"))
        guard case .write(let writes) = directives.last, case .observeNode(_, let status, _) = writes.first else {
            Issue.record("the node was not declared down")
            return
        }
        #expect(status.state == .down)
        try apply(writes)
        #expect(dispatcher.onTick(tables: tables, now: start + .seconds(60), wallClock: clock).isEmpty)
    }

    @Test mutating func aRemovedNodesSessionIsClosed() throws {
        let node = try node()
        _ = register(node, session: 1, at: start)
        let directives = try apply([.delete(.node(node), version: nil)])
        #expect(directives == [.close(SessionID(value: 1), reason: "node \(node) was removed from the cluster")])
        #expect(register(node, session: 2, at: start).count == 1)
    }

    // MARK: Size and order of messages

    @Test mutating func largeItemsAreSentInSmallerMessages() throws {
        let node = try node()
        for _ in 0..<100 {
            try task(on: node) {
                $0.spec.container.environment = [String](repeating: String(repeating: "x", count: 1_000), count: 64)
            }
        }
        let sent = messages(register(node, session: 1, at: start))
        #expect(sent.flatMap(\.updates).count == 100)
        #expect(sent.count == 7)
        #expect(
            sent.allSatisfy { $0.updates.reduce(0) { $0 + $1.estimatedBytes } <= AssignmentLimits.bytesPerMessage })
        #expect(sent.map(\.isLast) == [false, false, false, false, false, false, true])
    }

    @Test mutating func secretsAreSentNoLaterThanTheirTasks() throws {
        let node = try node()
        _ = register(node, session: 1, at: start)
        for number in 0..<250 {
            let secret = Secret(id: SecretID(using: &random), name: "s\(number)", data: [1])
            try apply([.create(.secret(secret))])
            try task(on: node) { $0.spec.container.secrets = [FileReference(id: secret.id, name: "s", target: "s")] }
        }
        var known: Set<SecretID> = []
        for message in messages(dispatcher.flush(tables: tables)) {
            for case .secret(let secret) in message.updates { known.insert(secret.id) }
            for case .task(let task) in message.updates {
                #expect(task.spec.container.secrets.allSatisfy { known.contains($0.id) })
            }
        }
        #expect(known.count == 250)
    }

    @Test mutating func aRemovedSecretOrConfigIsWithdrawnFromTheNodesThatHaveIt() throws {
        let secret = Secret(id: SecretID(using: &random), name: "s", data: [1])
        let config = Config(id: ConfigID(using: &random), name: "c", data: [2])
        try apply([.create(.secret(secret)), .create(.config(config))])
        let (first, second) = (try node(), try node())
        try task(on: first) { $0.spec.container.secrets = [FileReference(id: secret.id, name: "s", target: "s")] }
        try task(on: second) { $0.spec.container.configs = [FileReference(id: config.id, name: "c", target: "c")] }
        _ = register(first, session: 1, at: start)
        _ = register(second, session: 2, at: start)
        _ = dispatcher.flush(tables: tables)
        try apply([.delete(.secret(secret.id), version: nil)])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.removals) == [[.secret(secret.id)]])
        try apply([.delete(.config(config.id), version: nil)])
        #expect(messages(dispatcher.flush(tables: tables)).map(\.removals) == [[.config(config.id)]])

        let unused = Secret(id: SecretID(using: &random), name: "unused", data: [3])
        try apply([.create(.secret(unused))])
        try apply([.delete(.secret(unused.id), version: nil)])
        #expect(!dispatcher.hasUnsentChanges)
    }

    /// Backoffs and updates compare nodes' timestamps with the managers' time.
    @Test mutating func implausibleStatusTimestampsAreReplacedByTheLeadersTime() throws {
        let node = try node()
        let task = try task(on: node) { $0.status.timestamp = Timestamp(nanoseconds: 1_000) }
        _ = register(node, session: 1, at: start)
        func written(_ state: TaskState, at time: Int64, now: Int64) throws -> TaskStatus {
            let directives = dispatcher.onStatuses(
                SessionID(value: 1), [(task.id, TaskStatus(state: state, timestamp: Timestamp(nanoseconds: time)))],
                tables: tables, wallClock: Timestamp(nanoseconds: now))
            guard case .write(let changes) = directives.first, case .observeTask(_, let status) = changes.first else {
                throw Failure(.internal, "no write")
            }
            try apply(changes)
            return status
        }
        #expect(try written(.starting, at: 1_500, now: 2_000).timestamp.nanoseconds == 1_500)
        #expect(try written(.running, at: 9_000, now: 2_500).timestamp.nanoseconds == 2_500)
        // The next session repeats the report, with the same wrong clock.
        #expect(try written(.running, at: 9_000, now: 20_000).timestamp.nanoseconds == 2_500)
        #expect(try written(.complete, at: 100, now: 30_000).timestamp.nanoseconds == 30_000)
        #expect(try written(.complete, at: 100, now: 40_000).timestamp.nanoseconds == 30_000)
    }

    /// A power failure may lose the record of the exit and restore the previous one. The agent then considers the task
    /// lost.
    @Test mutating func aTaskThatHasCompletedDoesNotFailLater() throws {
        let node = try node()
        let task = try task(on: node) { $0.status.state = .complete }
        _ = register(node, session: 1, at: start)
        for (state, count) in [(TaskState.failed, 0), (.running, 0), (.complete, 1)] {
            let directives = dispatcher.onStatuses(
                SessionID(value: 1), [(task.id, TaskStatus(state: state, timestamp: clock))], tables: tables,
                wallClock: clock)
            #expect(directives.count == count)
        }
    }

    @Test mutating func longStatusTextsAreTruncated() throws {
        let node = try node()
        let task = try task(on: node)
        _ = register(node, session: 1, at: start)
        let long = String(repeating: "ü", count: 1 << 20)
        let status = TaskStatus(
            state: .failed, message: long, error: long, container: ContainerStatus(containerID: long))
        let directives = dispatcher.onStatuses(
            SessionID(value: 1), [(task.id, status)], tables: tables, wallClock: clock)
        guard case .write(let changes) = directives.first, case .observeTask(_, let written) = changes.first else {
            Issue.record("no write")
            return
        }
        #expect(written.error.hasPrefix("üü") && written.error.hasSuffix("…"))
        #expect(written.estimatedBytes < 10_000)
    }

    // MARK: Heartbeats

    private mutating func setHeartbeat(_ period: Duration) throws {
        if var cluster = tables.cluster {
            cluster.spec.heartbeatPeriod = period
            try apply([.update(.cluster(cluster), bySpec: true)])
        } else {
            var cluster = Cluster(id: ClusterID(using: &random), addressPools: [])
            cluster.spec.heartbeatPeriod = period
            try apply([.create(.cluster(cluster))])
        }
    }

    /// Ticks once a second up to `now`, like a leader that is not delayed.
    private mutating func looks(until now: Instant) -> [Dispatcher.Directive] {
        var found: [Dispatcher.Directive] = []
        while lookedAt < now {
            lookedAt = min(lookedAt + .seconds(1), now)
            found += dispatcher.onTick(tables: tables, now: lookedAt, wallClock: clock)
        }
        return found
    }

    @Test(arguments: [(60, 5), (5, 60), (5, 1)])
    mutating func aNewHeartbeatPeriodLetsAgentsFinishTheirCurrentInterval(old: Int, new: Int) throws {
        let session = SessionID(value: 1)
        let node = try node()
        try setHeartbeat(.seconds(old))
        _ = register(node, session: 1, at: start)
        for _ in 0..<2 { dispatcher.onHeartbeat(session, now: start) }
        try setHeartbeat(.seconds(new))
        #expect(messages(dispatcher.flush(tables: tables)).map(\.heartbeatPeriod) == [.seconds(new)])
        #expect(dispatcher.flush(tables: tables).isEmpty)
        // One heartbeat was in flight, and the next ends the old interval. The agent may already be in an interval of
        // the new length.
        dispatcher.onHeartbeat(session, now: start)
        let next = start + .seconds(max(old, new))
        #expect(looks(until: next).isEmpty)
        dispatcher.onHeartbeat(session, now: next)
        dispatcher.onHeartbeat(session, now: next)
        #expect(looks(until: next + .seconds(3 * new - 1)).isEmpty)
        #expect(!looks(until: next + .seconds(3 * new)).isEmpty)
    }

    @Test mutating func aStalledLeaderGivesNodesAGracePeriod() throws {
        let node = try node()
        _ = register(node, session: 1, at: start)
        #expect(dispatcher.onTick(tables: tables, now: start, wallClock: clock).isEmpty)
        // R23: the only manager was stalled. Its agents get three heartbeat periods to come back.
        for second in 20..<35 {
            #expect(dispatcher.onTick(tables: tables, now: start + .seconds(second), wallClock: clock).isEmpty)
        }
        #expect(!dispatcher.onTick(tables: tables, now: start + .seconds(35), wallClock: clock).isEmpty)
    }

    @Test mutating func aSessionIsClosedEvenIfItsNodesRemovalWasMissed() throws {
        let node = try node()
        _ = register(node, session: 1, at: start)
        index += 1
        _ = try tables.apply(Transaction([.delete(.node(node), version: nil)], time: clock), at: index).get()
        let directives = dispatcher.onChanges([StateChange(before: nil, after: nil)], tables: tables)
        #expect(directives == [.close(SessionID(value: 1), reason: "node \(node) was removed from the cluster")])
        #expect(looks(until: start + .seconds(60)).isEmpty)
    }

    // MARK: Randomized changes

    /// Computes all assignments of a node by brute force.
    private func everything(for node: NodeID) -> [AssignmentKey: AssignmentItem] {
        let own = tables.ownAssignments(of: node, ingress: tables.ingressNetworks)
        var items = own.items
        let ofTasks = tables.tasks.sorted.flatMap { tables.endpoints(of: $0.id) }
        for endpoint in ofTasks + tables.nodes.sorted.flatMap(\.endpoints)
        where own.networks.contains(endpoint.network) {
            items[.endpoint(endpoint.network, endpoint.task)] = .endpoint(Shared(endpoint))
        }
        for service in tables.services.sorted.flatMap(\.endpoints) where own.networks.contains(service.network) {
            items[.service(service.network, service.service)] = .service(service)
        }
        for other in tables.nodes.sorted where other.id != node {
            if let peer = other.overlayPeer { items[.peer(other.id)] = .peer(peer) }
        }
        return items
    }

    private mutating func changeSomething(_ nodes: [NodeID], _ networks: [NetworkID]) throws {
        let tasks = tables.tasks.sorted
        let node = nodes[Int.random(in: 0..<nodes.count, using: &random)]
        switch Int.random(in: 0..<8, using: &random) {
        case 7 where !tasks.isEmpty:
            // The task's service is created, moves between networks, changes its client address setting, or is removed.
            let task = tasks[Int.random(in: 0..<tasks.count, using: &random)]
            let virtualIPs = networks.filter { _ in Bool.random(using: &random) }
                .map { VirtualIP(network: $0, address: IPv4Address(10, 1, 2, 2)) }
            let named = networks.filter { _ in Bool.random(using: &random) }
                .map { NetworkAttachmentSpec(network: $0, aliases: ["a\(index)"]) }
            let labels = Bool.random(using: &random) ? [ClientAddress.label: ClientAddress.keep] : [:]
            guard var service = tables.services[task.serviceID] else {
                var spec = ServiceSpec(name: "s\(index)", labels: labels, task: task.spec)
                spec.task.networks = named
                let service = Service(id: task.serviceID, spec: spec, virtualIPs: virtualIPs)
                _ = try apply([.create(.service(service))])
                return
            }
            (service.virtualIPs, service.spec.labels, service.spec.task.networks) = (virtualIPs, labels, named)
            let isRemoved = Int.random(in: 0..<3, using: &random) == 0
            try apply([
                isRemoved ? .delete(.service(service.id), version: nil) : .update(.service(service), bySpec: false)
            ])
        case 6:
            // Attach or detach two plain containers of the node.
            var stored = try #require(tables.nodes[node])
            stored.attachments = networks.flatMap { network in
                (1...2).filter { _ in Bool.random(using: &random) }.map { number in
                    ContainerAttachment(
                        container: TaskID(value: node.value &+ UInt128(number)), network: network,
                        names: ["c\(number)"],
                        outcome: Bool.random(using: &random) ? .waiting : .given(IPv4Address(10, 1, 1, 2)))
                }
            }
            try apply([.update(.node(stored), bySpec: false)])
        case 0, 1:
            let joined = networks.filter { _ in Bool.random(using: &random) }
            let address = try #require(IPv4Address("10.1.0.\(Int.random(in: 2..<250, using: &random))"))
            try task(on: node) { task in
                task.networks = joined.map { NetworkAttachment(network: $0, address: address) }
            }
        case 2 where !tasks.isEmpty:
            let task = tasks[Int.random(in: 0..<tasks.count, using: &random)]
            try apply([.observeTask(task.id, TaskStatus(state: .running, isServing: Bool.random(using: &random)))])
        case 3 where !tasks.isEmpty:
            try apply([.delete(.task(tasks[Int.random(in: 0..<tasks.count, using: &random)].id), version: nil)])
        case 4 where !tasks.isEmpty:
            try apply([
                .observeTask(
                    tasks[Int.random(in: 0..<tasks.count, using: &random)].id, TaskStatus(state: .failed))
            ])
        default:
            var machine = description
            machine.overlayKey = Bool.random(using: &random) ? [UInt8.random(in: 0...255, using: &random)] : []
            machine.overlayEndpoint = "10.0.0.1:4789"
            let state = Bool.random(using: &random) ? NodeState.ready : .down
            try apply([.observeNode(node, NodeStatus(state: state), machine)])
        }
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    mutating func r2IncrementalAssignmentsMatchAFullRecomputation(seed: UInt64) throws {
        random = SeededRandom(seed: seed)
        let nodes = try (0..<3).map { _ in try node() }
        let networks = try (0..<3).map { number in
            let subnet = try #require(IPv4Network("10.\(number).0.0/24"))
            let network = Network(
                id: NetworkID(using: &random),
                spec: NetworkSpec(name: "n\(number)", isIngress: seed % 4 == 0 && number == 0),
                allocation: NetworkAllocation(
                    vni: 4096, subnet: subnet, gateway: subnet.address, mtu: 1400))
            try apply([.create(.network(network))])
            return network.id
        }
        var held: [SessionID: [AssignmentKey: AssignmentItem]] = [:]
        func take(_ directives: [Dispatcher.Directive]) {
            for case .send(let session, let message) in directives {
                if message.kind == .complete {
                    let kept = message.kept.map(\.part)
                    held[session] = held[session, default: [:]].filter { $0.key.viewPart.map(kept.contains) ?? false }
                }
                for var item in message.updates {
                    // The started state is sent only once, and requires no action from the agent.
                    if case .task(var task) = item, !task.status.state.isTerminal {
                        task.status.state = .assigned
                        item = .task(task)
                    }
                    held[session, default: [:]][item.key] = item
                }
                for key in message.removals { held[session, default: [:]][key] = nil }
            }
        }
        for step in 0..<200 {
            try changeSomething(nodes, networks)
            // A session opens between a change and its message.
            let node = Int.random(in: 0..<3, using: &random)
            if step < 3 || step % 17 == 0 {
                let items = Array(held[SessionID(value: UInt64(node)), default: [:]].values)
                take(register(nodes[node], session: UInt64(node), at: start, holding: items))
            }
            if step % 3 == 0 {
                if step % 30 == 0 {
                    let lost = StateChange(before: nil, after: nil)
                    take(dispatcher.onChanges([lost], tables: tables))
                }
                take(dispatcher.flush(tables: tables))
                for (session, items) in held {
                    #expect(items == everything(for: nodes[Int(session.value)]))
                }
            }
        }
        #expect(!held.isEmpty)
    }

    @Test mutating func oneEndpointChangeIsSentAsOneUpdateToEachNode() throws {
        let network = Network(
            id: NetworkID(using: &random), spec: NetworkSpec(name: "n"),
            allocation: NetworkAllocation(
                vni: 4096, subnet: try #require(IPv4Network("10.0.0.0/8")),
                gateway: try #require(IPv4Address("10.0.0.1")), mtu: 1400))
        try apply([.create(.network(network))])
        let address = try #require(IPv4Address("10.0.0.2"))
        var last: ClusterTask?
        let nodes = try (0..<100).map { _ in try node() }
        for node in nodes {
            for _ in 0..<10 {
                last = try task(on: node) {
                    $0.networks = [NetworkAttachment(network: network.id, address: address)]
                }
            }
        }
        for (number, node) in nodes.enumerated() { _ = register(node, session: UInt64(number), at: start) }
        let task = try #require(last)
        for number in 0..<100 {
            try apply([.observeTask(task.id, TaskStatus(state: .running, isServing: number % 2 == 0))])
            let sent = messages(dispatcher.flush(tables: tables))
            #expect(sent.count == 100 && sent.allSatisfy { $0.updates.count == 1 })
        }
    }
}
