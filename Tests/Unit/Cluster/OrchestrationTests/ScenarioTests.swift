import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Recurring failures of container orchestrators. Tests/suites.md lists each by its number.
///
/// Each run uses a fresh loop, as if the leader changed constantly.
@Suite struct ScenarioTests {
    /// Runs all loops until they are idle, then the agents, then advances by a second.
    private func step(_ world: inout World, rejecting image: String? = nil) throws {
        try world.settle(.nodes, .replicas, .jobs, .restarts, .updates, .allocation, .scheduling, .reaping)
        for task in world.tables.tasks.sorted
        where task.spec.container.image == image && task.isActive && !task.isUnassigned && !task.status.state.isTerminal
        {
            try world.observe(task, .rejected, error: "no such image")
        }
        try world.playAgents()
        world.wait(.seconds(1))
    }

    private func serving(_ world: World, _ service: Service) -> Int {
        world.active(service).count(where: \.status.isServing)
    }

    // MARK: Lost nodes

    @Test func r29ARemovedNodesAddressesAreFreedImmediately() throws {
        var world = try World(nodes: 2)
        let net = NetworkID(value: 500)
        try world.create(
            .network(Network(id: net, spec: NetworkSpec(name: "net", subnet: IPv4Network("10.1.0.0/30")))))
        let web = try world.service {
            $0.task.networks = [NetworkAttachmentSpec(network: net)]
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
            $0.task.placement.maxReplicasPerNode = 1
        }
        for _ in 0..<3 { try step(&world) }
        let old = try #require(world.active(web).first)
        let node = try #require(old.nodeID)
        try world.apply([.observeNode(node, NodeStatus(state: .down, since: world.now), nil)])
        try world.settle(.nodes, .replicas, .allocation, .scheduling)
        #expect(world.active(web).map(\.status.state) == [.new], "the only address is the lost task's")
        try world.apply([.delete(.node(node), version: nil)])
        try world.settle(.nodes, .replicas, .allocation, .scheduling)
        #expect(try world.stored(old).status.state == .orphaned)
        let next = try #require(world.active(web).first)
        #expect(next.status.state == .assigned && next.nodeID == world.nodeIDs[0])
        #expect(next.networks.map(\.address) == old.networks.map(\.address))
    }

    /// By default, a lost node's tasks keep running alongside their replacements. Once it returns, only the desired
    /// number remains.
    @Test func r30AReturningNodeStopsItsReplacedTasks() throws {
        var world = try World(nodes: 3)
        let web = try world.service(mode: .replicated(3))
        for _ in 0..<3 { try step(&world) }
        let lost = world.nodeIDs[0]
        let former = world.tables.tasks(on: lost)
        try world.apply([.observeNode(lost, NodeStatus(state: .down, since: world.now), nil)])
        for _ in 0..<5 {
            try world.settle(.nodes, .replicas, .restarts, .allocation, .scheduling)
            for task in world.active(web) where task.nodeID != lost && task.status.state == .assigned {
                try world.observe(task, .running)
            }
            world.wait(.seconds(10))
        }
        #expect(try former.allSatisfy { try world.stored($0).status.state == .running }, "nobody has reached them")
        try world.apply([.observeNode(lost, NodeStatus(state: .ready, since: world.now), nil)])
        for _ in 0..<5 { try step(&world) }
        let running = world.tables.tasks(of: web.id).filter { $0.status.state == .running }
        #expect(running.count == 3 && running.allSatisfy(\.isActive))
        #expect(running.allSatisfy { task in !former.contains { $0.id == task.id } })
    }

    // MARK: Placement

    /// Also holds with a placement preference.
    @Test(arguments: [false, true], ["memory", "constraint"])
    func r31APendingTaskDoesNotBlockTheSpecThatFits(hasPreference: Bool, obstacle: String) throws {
        var world = try World()
        for zone in ["a", "b"] { try world.node("n\(zone)", labels: ["zone": zone]) }
        let nowhere = try Constraint(parsing: "node.labels.zone==c")
        let web = try world.service(mode: .replicated(2)) {
            if hasPreference { $0.task.placement.spread = ["node.labels.zone"] }
            if obstacle == "memory" { $0.task.reservations.memoryBytes = 1 << 50 }
            if obstacle == "constraint" { $0.task.placement.constraints = [nowhere] }
        }
        try step(&world)
        #expect(world.active(web).allSatisfy { $0.status.error.hasPrefix("no suitable node") })
        try world.update(web) {
            $0.task.reservations.memoryBytes = 0
            $0.task.placement.constraints = []
        }
        for _ in 0..<20 { try step(&world) }
        #expect(serving(world, web) == 2 && world.tables.tasks(of: web.id).count == 2)
        #expect(Set(world.active(web).map(\.nodeID)).count == 2)
    }

    // MARK: Updates (more in `UpdatesTests`)

    @Test(arguments: UpdateFailureAction.allCases, UpdateOrder.allCases)
    func r32aAMissingImageEndsTheUpdateWithTheReason(action: UpdateFailureAction, order: UpdateOrder) throws {
        var world = try World(nodes: 2)
        let web = try world.service {
            $0.update.failureAction = action
            $0.update.order = order
        }
        for _ in 0..<3 { try step(&world) }
        try world.update(web) { $0.task.container.image = "bad" }
        for _ in 0..<120 { try step(&world, rejecting: "bad") }
        let service = try world.stored(web)
        switch action {
        case .pause:
            #expect(service.update?.state == .paused)
            #expect(service.update?.message.contains("no such image") == true)
            #expect(serving(world, web) == 1)
        case .continue: #expect(service.update?.state == .completed)
        case .rollback:
            #expect(service.update?.state == .rollbackCompleted && service.spec.task.container.image == "v1")
            #expect(serving(world, web) == 1)
        }
    }

    // MARK: Concurrent writers

    /// A client that has read a service can update it, whatever the cluster writes to it meanwhile.
    @Test func r36OrchestratorWritesDoNotChangeTheSpecVersion() throws {
        var world = try World(nodes: 2)
        let web = try world.service(mode: .replicated(2)) { $0.ports = [PortConfig(targetPort: 80, mode: .host)] }
        for _ in 0..<3 { try step(&world) }
        try world.update(web) { $0.task.container.image = "v2" }
        let read = try world.stored(web).meta
        for number in 0..<60 {
            if number == 40 { try world.observe(try #require(world.active(web).first), .failed) }
            try step(&world)
        }
        let later = try world.stored(web)
        #expect(later.update?.state == .completed && later.meta.version > read.version)
        #expect(later.meta.specVersion == read.specVersion)
    }

    /// `stack deploy` right after `stack rm`: the stack being removed still holds the names, the port and the subnet.
    @Test func r37AStackRedeployedRightAfterRemovalAlwaysStarts() throws {
        var world = try World(nodes: 2)
        try world.create(
            .network(Network(id: NetworkID(value: 1), spec: NetworkSpec(name: "ingress", isIngress: true))))
        try world.settle(.allocation)
        let before = world.tables.objects.reduce(0) { count, _ in count + 1 }
        func remove() throws {
            for service in world.tables.services.sorted {
                try world.apply([.delete(.service(service.id), version: nil)])
            }
            for network in world.tables.networks.sorted where !network.spec.isIngress && !network.isRemoved {
                try world.apply([network.removal])
            }
            for secret in world.tables.secrets.sorted { try world.apply([.delete(.secret(secret.id), version: nil)]) }
        }
        for round in 1...100 {
            try remove()
            let (net, secret) = (NetworkID(value: UInt128(100 + round)), SecretID(value: UInt128(100 + round)))
            let subnet = IPv4Network("10.1.0.0/29")
            try world.create(.network(Network(id: net, spec: NetworkSpec(name: "shop_net", subnet: subnet))))
            try world.create(.secret(Secret(id: secret, name: "shop_key", data: [1])))
            var spec = ServiceSpec(
                name: "shop_web", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(2))
            spec.task.networks = [NetworkAttachmentSpec(network: net)]
            spec.task.container.secrets = [FileReference(id: secret, name: "shop_key", target: "key")]
            spec.ports = [PortConfig(targetPort: 80, publishedPort: 8080)]
            let web = Service(id: ServiceID(value: UInt128(100 + round)), spec: spec)
            try world.create(.service(web))
            for _ in 0..<8 where serving(world, web) < 2 { try step(&world) }
            #expect(serving(world, web) == 2, "round \(round)")
        }
        try remove()
        for _ in 0..<5 { try step(&world) }
        #expect(world.tables.objects.reduce(0) { count, _ in count + 1 } == before, "nothing is left")
    }

    // MARK: Accounts

    @Test func r39AnUnauthorizedPullIsReportedAndRetriedUntilItSucceeds() throws {
        var world = try World(nodes: 2)
        let web = try world.service()
        for _ in 0..<3 { try step(&world) }
        let drained = try #require(world.active(web).first?.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(drained) { $0.spec.availability = .drain }
        // The credentials sent to the other node have expired.
        for _ in 0..<25 {
            try world.settle(.nodes, .replicas, .restarts, .allocation, .scheduling, .reaping)
            for task in world.active(web) where task.status.state == .assigned {
                try world.observe(task, .rejected, error: "unauthorized: the token has expired")
            }
            for task in world.tables.tasks(of: web.id) where !task.isActive && !task.status.state.isTerminal {
                try world.observe(task, .shutdown)
            }
            world.wait(.seconds(1))
        }
        try world.settle(.restarts, .allocation, .scheduling)
        let waiting = try #require(world.active(web).first { !$0.status.isServing })
        #expect(waiting.status.error.hasSuffix("the last one failed: unauthorized: the token has expired"))
        // After `swarmctl login`, the next attempt happens automatically.
        for _ in 0..<61 { try step(&world) }
        #expect(serving(world, web) == 1)
    }

    // MARK: Growth

    /// Otherwise the loops' state for removed services would grow for as long as the leader leads.
    @Test func r42LoopsRetainNoStateForRemovedStacks() throws {
        var world = try World(nodes: 2)
        var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)
        let instant = Instant(nanoseconds: 1)
        func apply(_ changes: [Change]) throws { schedule.onChanges(try world.apply(changes)) }
        func settle() throws {
            var isQuiet = false
            while !isQuiet {
                isQuiet = true
                schedule.beginPass()
                while let work = schedule.work(world.tables, now: world.now, instant: instant, random: &world.random) {
                    isQuiet = false
                    for transaction in work.transactions { try apply(transaction.changes) }
                    schedule.onOutcomes(of: work, refused: 0, at: instant)
                }
            }
        }
        func play() throws {
            try settle()
            for task in world.tables.tasks.sorted where !task.isUnassigned && !task.status.state.isTerminal {
                let state: TaskState =
                    !task.isActive
                    ? .shutdown : task.isOfJob ? .complete : task.desiredState < .running ? .ready : .running
                let status = TaskStatus(state: state, timestamp: world.now, isServing: state == .running)
                if task.status.state < state { try apply([.observeTask(task.id, status)]) }
            }
            world.wait(.seconds(1))
        }
        func size() throws -> Int {
            world.wait(.seconds(86_400))
            try settle()
            var text = ""
            dump(schedule, to: &text)
            return text.count
        }
        var first = 0
        for round in 1...150 {
            if round == 10 { first = try size() }
            var specs = [ServiceMode.replicated(2), .replicatedJob(completions: 1, concurrent: 1)].map {
                ServiceSpec(
                    name: "shop_\($0.kind.rawValue)", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: $0)
            }
            let ids = specs.indices.map { ServiceID(value: UInt128(10 * round + $0)) }
            for (id, spec) in zip(ids, specs) {
                try apply([.create(.service(ServiceUpdates.created(id, spec, now: world.now)))])
            }
            for _ in 0..<2 { try play() }
            for (index, id) in ids.enumerated() {
                specs[index].task.container.image = "v2"
                let service = try #require(world.tables.services[id])
                try apply([
                    .update(.service(ServiceUpdates.updated(service, to: specs[index], now: world.now)), bySpec: true)
                ])
            }
            for _ in 0..<3 { try play() }
            for id in ids { try apply([.delete(.service(id), version: nil)]) }
            for _ in 0..<2 { try play() }
        }
        #expect(world.tables.tasks.count == 0 && world.tables.services.count == 0)
        let last = try size()
        #expect(last < first + 200, "\(first) characters, then \(last)")
    }
}
