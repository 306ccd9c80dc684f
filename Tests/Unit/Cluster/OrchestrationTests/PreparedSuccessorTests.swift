import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Stop-first services: the old task keeps running until the new one is ready to start.
@Suite struct PreparedSuccessorTests {
    private static let loops: [ControlLoopKind] = [
        .nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping,
    ]

    private func settle(_ world: inout World) throws {
        for _ in 0..<4 { for kind in Self.loops { try world.run(kind) } }
    }

    /// - Parameter missing: an image that no node can pull.
    private func step(_ world: inout World, missing: String? = nil) throws {
        try settle(&world)
        for task in world.tables.tasks.sorted
        where task.isActive && !task.isUnassigned && task.spec.container.image == missing
            && !task.status.state.isTerminal
        {
            try world.observe(task, .rejected, error: "no such image")
        }
        try world.playAgents()
        world.wait(.seconds(1))
    }

    /// Creates a service that runs `v1` on nodes with 1 GiB each. A task reserves 600 MiB.
    private func running(
        replicas: UInt64 = 1, nodes: Int = 1, change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> (World, Service) {
        var world = try World()
        for number in 1...nodes { try world.node("n\(number)", memoryMiB: 1024) }
        let web = try world.service(mode: .replicated(replicas)) {
            $0.task.reservations.memoryBytes = 600 << 20
            change(&$0)
        }
        for _ in 0..<3 { try step(&world) }
        world.wait(.seconds(60))
        return (world, web)
    }

    private func serving(_ world: World, _ service: Service) -> [String] {
        world.active(service).filter(\.status.isServing).map(\.spec.container.image).sorted()
    }

    @Test func onlyTheSuccessorCanReuseTheOldTasksReservation() throws {
        var (world, web) = try running()
        let old = try #require(world.active(web).first)
        let other = try world.service("other") { $0.task.reservations.memoryBytes = 500 << 20 }
        try world.update(web) { $0.task.reservations.memoryBytes = 700 << 20 }
        try settle(&world)
        let new = try #require(world.active(web).first { $0.id != old.id })
        #expect(new.nodeID == old.nodeID && new.awaitsPredecessor)
        #expect(
            world.active(other).map(\.status.error) == [
                "no suitable node (insufficient resources on 1 node: 500 MiB of memory asked, at most 424 MiB free)"
            ])
        // The old and new task together reserve only as much as the larger one.
        let small = try world.service("small") { $0.task.reservations.memoryBytes = 324 << 20 }
        try settle(&world)
        #expect(world.active(small).map(\.nodeID) == [old.nodeID])
        for _ in 0..<10 {
            try step(&world)
            #expect(world.active(web).count { $0.desiredState == .running && !$0.status.state.isTerminal } <= 1)
        }
        #expect(serving(world, web) == ["v1"] && world.active(web).map(\.id) == [new.id])
    }

    /// A prepared task on a drained node does not count as a successor, and yet it may start.
    @Test(arguments: [true, false]) func anEndedTaskIsNotBothRestartedAndRelieved(isDrainedFirst: Bool) throws {
        var (world, web) = try running()
        let old = try #require(world.active(web).first)
        let node = try #require(world.tables.nodes.sorted.first)
        try world.update(web) { $0.task.container.image = "v2" }
        try settle(&world)
        let prepared = try #require(world.active(web).first { $0.awaitsPredecessor })
        try world.observe(prepared, .ready)
        try world.observe(old, .failed)
        if !isDrainedFirst { try world.run(.restarts) }
        try world.update(node) { $0.spec.availability = .drain }
        try world.settle(.restarts)
        #expect(world.active(web).count { !$0.awaitsPredecessor && !$0.status.state.isTerminal } == 1)
    }

    @Test func anImageThatCannotBePulledStopsNoOldTask() throws {
        var (world, web) = try running(replicas: 2, nodes: 3)
        let before = world.active(web).map(\.id)
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<20 {
            try step(&world, missing: "v2")
            #expect(serving(world, web) == ["v1", "v1"])
        }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == .paused && update.message.hasSuffix(": no such image; the old task runs on"))
        #expect(world.active(web).map(\.id) == before)
        // The slot keeps the version that worked, whatever happens to its task.
        let first = try #require(world.active(web).first)
        try world.observe(first, .failed)
        for _ in 0..<10 { try step(&world, missing: "v2") }
        #expect(serving(world, web) == ["v1", "v1"])
        let node = try #require(world.active(web).first?.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(node) { $0.status.state = .down }
        for _ in 0..<10 { try step(&world, missing: "v2") }
        #expect(serving(world, web) == ["v1", "v1"])
        try world.update(web) { $0.task.container.image = "v3" }
        for _ in 0..<30 { try step(&world) }
        #expect(serving(world, web) == ["v3", "v3"])
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test(arguments: UpdateOrder.allCases) func aReplicaWithoutANodeHoldsBackNoOthers(order: UpdateOrder) throws {
        var (world, web) = try running(replicas: 4, nodes: 2) {
            $0.task.reservations.memoryBytes = 0
            $0.task.placement.maxReplicasPerNode = 1
            $0.update.order = order
        }
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<30 {
            try step(&world)
            #expect(!serving(world, web).isEmpty)
        }
        #expect(serving(world, web) == ["v2", "v2"] && world.active(web).count == 4)
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test func aVersionThatFitsNowhereFailsBesideAWaitingReplica() throws {
        var (world, web) = try running(replicas: 3, nodes: 2)
        try world.update(web) { $0.task.reservations.memoryBytes = 64 << 30 }
        for _ in 0..<130 { try step(&world) }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web) == ["v1", "v1"])
    }

    /// - Parameter bad: how many of the three nodes reject every task.
    @Test(arguments: 1...3, UpdateOrder.allCases)
    func nodesThatRejectTasksStopAnUpdateOnlyIfNoOtherTakesThem(bad: Int, order: UpdateOrder) throws {
        var (world, web) = try running(replicas: 3, nodes: 3) {
            $0.task.reservations.memoryBytes = 0
            $0.update.order = order
        }
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<50 {
            try settle(&world)
            for task in world.active(web)
            where task.status.state == .assigned && world.nodeIDs.prefix(bad).contains(where: { $0 == task.nodeID }) {
                try world.observe(task, .rejected, error: "disk full")
            }
            try world.playAgents()
            world.wait(.seconds(1))
        }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == (bad < 3 ? .completed : .paused))
        #expect(update.message.contains(": node n") == (bad == 3))
        #expect(serving(world, web) == [String](repeating: bad < 3 ? "v2" : "v1", count: 3))
    }

    /// A node refuses new options of a volume while a task has it mounted.
    @Test(arguments: [1, 2], UpdateOrder.allCases)
    func tasksReleaseAVolumeBeforeItsOptionsChange(nodes: Int, order: UpdateOrder) throws {
        func mount(_ device: String) -> Mount {
            let definition = VolumeDefinition(options: ["type": "none", "o": "bind", "device": device])
            return Mount(source: .volume(name: "data", copiesImageContent: true, definition: definition), target: "/v")
        }
        var (world, web) = try running(replicas: 4, nodes: nodes) {
            $0.task.reservations.memoryBytes = 0
            $0.task.container.mounts = [mount("/one")]
            $0.update.order = order
        }
        try world.update(web) { $0.task.container.mounts = [mount("/two")] }
        for _ in 0..<30 {
            try settle(&world)
            let placed = world.tables.tasks(of: web.id).filter { !$0.isUnassigned && !$0.status.state.isTerminal }
            for tasks in Dictionary(grouping: placed, by: \.nodeID).values {
                #expect(Set(tasks.map(\.spec.container.mounts)).count == 1)
            }
            try step(&world)
        }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(serving(world, web).count == 4)
    }

    @Test func rollingBackAnUpdateThatNeverStartedReplacesNoTask() throws {
        var (world, web) = try running { $0.update.failureAction = .rollback }
        let before = world.active(web).map(\.id)
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<20 { try step(&world, missing: "v2") }
        #expect(try world.stored(web).update?.state == .rollbackCompleted)
        #expect(world.active(web).map(\.id) == before)
    }

    @Test func whereFailuresAreToleratedTheOldTasksServeUntilTheImageIsThere() throws {
        var (world, web) = try running(replicas: 2, nodes: 2) { $0.update.failureAction = .continue }
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<30 { try step(&world, missing: "v2") }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(serving(world, web) == ["v1", "v1"])
        for _ in 0..<100 { try step(&world) }
        #expect(serving(world, web) == ["v2", "v2"] && world.active(web).count == 2)
        #expect(try world.stored(web).update?.state == .completed)
    }

    /// The old task crashes during the new image's pull, which may take long. On a single node, its restart may use the
    /// new task's reservation.
    @Test(arguments: [1, 2]) func anOldTaskIsStartedAgainWhileTheNewOneIsPrepared(nodes: Int) throws {
        var (world, web) = try running(nodes: nodes)
        try world.update(web) { $0.task.container.image = "v2" }
        try settle(&world)
        let new = try #require(world.active(web).first { $0.awaitsPredecessor })
        try world.observe(try #require(world.active(web).first { $0.id != new.id }), .failed)
        for _ in 0..<10 {
            try settle(&world)
            for task in world.active(web) where task.desiredState == .running && task.status.state < .running {
                if !task.isUnassigned { try world.observe(task, .running) }
            }
            world.wait(.seconds(1))
        }
        #expect(serving(world, web) == ["v1"])
        for _ in 0..<10 { try step(&world) }
        #expect(world.active(web).map(\.id) == [new.id] && serving(world, web) == ["v2"])
    }

    /// A rollback right after an update: the task from before the update is still stopping, and the new task has to
    /// wait for it.
    @Test func noTaskStopsWhileItsSuccessorWaitsForAnother() throws {
        var (world, web) = try running(nodes: 2) { $0.task.reservations.memoryBytes = 0 }
        let serving = try #require(world.active(web).first)
        let ending = try world.task(of: web, slot: 1, on: world.nodeIDs[1], .running) { $0.desiredState = .shutdown }
        try world.update(web) { $0.task.container.image = "v2" }
        try settle(&world)
        try world.observe(try #require(world.active(web).first { $0.awaitsPredecessor }), .ready)
        try settle(&world)
        #expect(try world.stored(serving).isActive)
        try world.observe(ending, .shutdown)
        try settle(&world)
        #expect(try !world.stored(serving).isActive)
    }

    @Test func aNewerSpecReplacesAWaitingSuccessor() throws {
        var (world, web) = try running()
        let old = try #require(world.active(web).first)
        try world.update(web) { $0.task.reservations.memoryBytes = 64 << 30 }
        for _ in 0..<5 { try step(&world) }
        #expect(world.active(web).count == 2)
        try world.update(web) { $0.task.container.image = "v3" }
        for _ in 0..<5 { try step(&world) }
        #expect(world.active(web).filter(\.awaitsPredecessor).map(\.spec.container.image) == ["v3"])
        #expect(try world.stored(old).isActive)
        try world.update(web) { $0.task.reservations.memoryBytes = 600 << 20 }
        for _ in 0..<20 { try step(&world) }
        #expect(serving(world, web) == ["v3"] && world.active(web).count == 1)
    }

    /// Exclusive resources pass from the old task to the new one.
    @Test(arguments: [false, true]) func hostPortsReplicaLimitsAndDevicesPassToTheSuccessor(isGlobal: Bool) throws {
        var world = try World(nodes: 1)
        let node = try #require(world.tables.nodes.sorted.first)
        var description = try #require(node.description)
        description.resources.generic = [
            GenericResource(kind: "gpu", amount: .named(["a", "b"])), GenericResource(kind: "ssd", amount: .count(2)),
        ]
        try world.apply([.observeNode(node.id, node.status, description)])
        let devices = [
            GenericResource(kind: "gpu", amount: .count(2)), GenericResource(kind: "ssd", amount: .count(2)),
        ]
        let web = try world.service(mode: isGlobal ? .global : .replicated(1)) {
            $0.task.reservations.generic = devices
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
            if !isGlobal { $0.task.placement.maxReplicasPerNode = 1 }
        }
        for _ in 0..<3 { try step(&world) }
        let old = try #require(world.active(web).first)
        try world.update(web) { $0.task.container.image = "v2" }
        try settle(&world)
        let new = try #require(world.active(web).first { $0.id != old.id })
        #expect(new.nodeID == node.id && new.genericResources == old.genericResources)
        #expect(old.genericResources.count == 2 && old.status.isServing)
        for _ in 0..<10 { try step(&world) }
        #expect(world.active(web).map(\.id) == [new.id] && serving(world, web) == ["v2"])
    }

    /// The old task has to release the address first, and does so only if the new task can be placed.
    @Test func aStaticAddressPassesToTheSuccessor() throws {
        let address = try #require(IPv4Address("10.9.0.7"))
        let subnet = try #require(IPv4Network("10.9.0.0/24"))
        let network = Network(id: NetworkID(value: 3), spec: NetworkSpec(name: "net", subnet: subnet))
        var world = try World(nodes: 2)
        try world.create(.network(network))
        let web = try world.service {
            $0.task.networks = [NetworkAttachmentSpec(network: network.id, address: address)]
        }
        for _ in 0..<4 { try step(&world) }
        #expect(serving(world, web) == ["v1"])
        try world.update(web) {
            $0.task.container.image = "v2"
            $0.task.reservations.memoryBytes = 64 << 30
        }
        for _ in 0..<10 { try step(&world) }
        #expect(serving(world, web) == ["v1"])
        try world.update(web) { $0.task.reservations.memoryBytes = 0 }
        for _ in 0..<15 { try step(&world) }
        #expect(serving(world, web) == ["v2"])
        #expect(world.active(web).map { $0.networks.map(\.address) } == [[address]])
    }

    @Test(arguments: [UpdateOrder.stopFirst, .startFirst], [1, 5])
    func aGlobalUpdatePausesForRejectingNodesAfterTheOthersAreUpdated(order: UpdateOrder, rejecting: Int) throws {
        var world = try World(nodes: 5)
        let web = try world.service(mode: .global) { $0.update.order = order }
        for _ in 0..<3 { try step(&world) }
        try world.update(web) { $0.task.container.image = "v2" }
        var tried: Set<NodeID> = []
        for _ in 0..<60 {
            try settle(&world)
            for node in world.nodeIDs.prefix(rejecting) {
                for task in world.tables.tasks(on: node)
                where task.spec.container.image == "v2" && task.status.state == .assigned {
                    try world.observe(task, .rejected, error: "disk full")
                    tried.insert(node)
                }
            }
            try world.playAgents()
            world.wait(.seconds(1))
        }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == .paused && update.message.contains("node n1: disk full"))
        #expect(serving(world, web).sorted() == (0..<5).map { $0 < rejecting ? "v1" : "v2" })
        #expect(tried.count == min(rejecting, OrchestrationLimits.toleratedRejections + 1))
    }
}
