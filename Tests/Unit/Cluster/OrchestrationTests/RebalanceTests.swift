import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct RebalanceTests {
    private static let loops: [ControlLoopKind] = [
        .nodes, .replicas, .restarts, .updates, .rebalance, .allocation, .scheduling, .reaping,
    ]

    /// Advances by a second, and runs the loops and agents.
    private func pass(_ world: inout World) throws {
        world.wait(.seconds(1))
        for _ in 0..<3 { for kind in Self.loops { try world.run(kind) } }
        try world.playAgents()
    }

    private func ask(for service: Service, in world: inout World) throws {
        var service = try world.stored(service)
        service.rebalance = Rebalance(startedAt: world.now, message: "")
        try world.apply([.update(.service(service), bySpec: false)])
    }

    private func perNode(_ service: Service, _ world: World) -> [Int] {
        world.nodeIDs.map { id in world.active(service).count { $0.nodeID == id } }
    }

    /// Creates six tasks on two nodes, then adds a third node.
    private func crowded(
        _ order: UpdateOrder, change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> (world: World, web: Service) {
        var world = try World(nodes: 2)
        let web = try world.service("web", mode: .replicated(6)) {
            $0.update.order = order
            change(&$0)
        }
        for _ in 0..<3 { try pass(&world) }
        try world.node("n3")
        #expect(perNode(web, world) == [3, 3, 0])
        return (world, web)
    }

    @Test(arguments: [(UpdateOrder.stopFirst, 5), (.startFirst, 6)])
    func tasksGoToANewNodeAsInAnUpdate(order: UpdateOrder, leastServing: Int) throws {
        let (begun, web) = try crowded(order)
        var world = begun
        for _ in 0..<10 { try pass(&world) }
        #expect(perNode(web, world) == [3, 3, 0], "nobody has asked for it")
        try ask(for: web, in: &world)
        var (least, steps) = (6, 0)
        while try world.stored(web).rebalance?.state == .moving, steps < 60 {
            try pass(&world)
            steps += 1
            least = min(least, world.active(web).count(where: \.status.isServing))
        }
        #expect(try world.stored(web).rebalance?.state == .completed)
        #expect(perNode(web, world) == [2, 2, 2])
        #expect(least == leastServing)
        // Two tasks move in sequence, each monitored for five seconds.
        #expect((10...20).contains(steps), "\(steps)")
        #expect(world.active(web).allSatisfy { !$0.awaitsSuccessor && $0.status.isServing })
    }

    @Test func `A prepared successor is not moved again`() throws {
        var (world, web) = try crowded(.stopFirst)
        var old = try #require(world.active(web).first)
        old.awaitsSuccessor = true
        try world.apply([.update(old)])
        world.wait(.seconds(1))
        web = try world.stored(web)
        try world.task(of: web, slot: old.slot, on: old.nodeID, .ready) { $0.desiredState = .preparing }
        let moves = RebalancePlan(of: web, world.tables, limit: 6, now: world.now).moves
        #expect(moves.count == 2 && !moves.contains { $0.task.awaitsPredecessor })
    }

    @Test func nothingMovesWithoutRoom() throws {
        let (begun, web) = try crowded(.stopFirst) { $0.task.reservations.memoryBytes = 2048 << 20 }
        var world = begun
        let other = try world.service("other") { $0.task.reservations.memoryBytes = 7000 << 20 }
        try world.task(of: other, on: world.nodeIDs[2], .running)
        let before = Set(world.active(web).map(\.id))
        try ask(for: web, in: &world)
        for _ in 0..<3 { try pass(&world) }
        #expect(try world.stored(web).rebalance?.state == .completed)
        #expect(Set(world.active(web).map(\.id)) == before)
        let service = try world.stored(web)
        #expect(RebalancePlan(of: service, world.tables, limit: 9, now: world.now).moves.isEmpty)
        let hindered = RebalancePlan(of: service, world.tables, limit: 1, ignoresRoom: true, now: world.now)
        #expect(hindered.moves.map(\.to) == [world.nodeIDs[2]])
    }

    @Test func aMovedTaskThatFailsStopsTheRebalance() throws {
        let (begun, web) = try crowded(.startFirst)
        var world = begun
        try ask(for: web, in: &world)
        for kind in Self.loops { try world.run(kind) }
        let moved = try #require(world.active(web).first { $0.nodeID == world.nodeIDs[2] })
        let former = try #require(world.active(web).first { $0.awaitsSuccessor })
        #expect(moved.slot == former.slot)
        try world.observe(moved, .rejected, error: "no such image")
        for _ in 0..<3 { try pass(&world) }
        let rebalance = try world.stored(web).rebalance
        #expect(rebalance?.state == .stopped)
        #expect(rebalance?.message == "the task \(moved.id) failed: no such image")
        #expect(world.active(web).count == 6 && world.active(web).contains { $0.id == former.id })
        #expect(world.active(web).allSatisfy { !$0.awaitsSuccessor })
    }

    /// The new node may have to pull the image, or the image may be gone.
    @Test(arguments: [true, false]) func aTaskServesUntilItsSuccessorIsReadyToStart(isPulled: Bool) throws {
        let (begun, web) = try crowded(.stopFirst)
        var world = begun
        let before = Set(world.active(web).map(\.id))
        try ask(for: web, in: &world)
        for _ in 0..<60 {
            for kind in Self.loops { try world.run(kind) }
            world.wait(.seconds(1))
        }
        let moved = try #require(world.active(web).first { $0.nodeID == world.nodeIDs[2] })
        #expect(world.active(web).count(where: \.status.isServing) == 6)
        if isPulled {
            try world.observe(moved, .ready)
            try world.run(.rebalance)
            #expect(world.active(web).count(where: \.status.isServing) == 5)
        } else {
            try world.observe(moved, .rejected, error: "no such image")
            for _ in 0..<3 { try pass(&world) }
            #expect(try world.stored(web).rebalance?.message == "the task \(moved.id) failed: no such image")
            #expect(Set(world.active(web).map(\.id)) == before)
        }
    }

    /// The label enables automatic rebalancing, which waits while nodes are changing.
    @Test func aServiceIsRebalancedByItselfOnceNodesAreSteady() throws {
        let (begun, web) = try crowded(.stopFirst) { $0.labels = [Rebalance.label: "10m"] }
        var world = begun
        let changed = world.now
        #expect(try world.run(.rebalance) == LoopOutput(wakeAt: changed + .seconds(600)))
        world.now = changed + .seconds(600)
        try world.run(.rebalance)
        #expect(try world.stored(web).rebalance?.message == "nodes have changed")
        var steps = 0
        while try world.stored(web).rebalance?.state == .moving, steps < 60 {
            try pass(&world)
            steps += 1
        }
        #expect(perNode(web, world) == [2, 2, 2])
        let end = try #require(try world.stored(web).rebalance?.completedAt)
        world.now = end + .seconds(1)
        #expect(try world.run(.rebalance).wakeAt == end + .seconds(600))
    }

    @Test(arguments: [("postgres", false), ("cache", true)])
    func aDatabaseDoesNotLeaveItsVolumesByItself(program: String, isMoved: Bool) throws {
        let (begun, web) = try crowded(.stopFirst) {
            $0.labels = [Rebalance.label: "10m"]
            $0.task.container.command = [program]
            $0.task.container.mounts = [
                Mount(
                    source: .volume(name: "data", copiesImageContent: true, definition: VolumeDefinition()),
                    target: "/data")
            ]
        }
        var world = begun
        // A stored rebalance shows that all nodes can read one.
        var other = try world.service("other", mode: .replicated(0))
        other.rebalance = Rebalance(state: .completed, startedAt: .zero, message: "")
        try world.apply([.update(.service(other), bySpec: false)])
        world.wait(.seconds(600))
        try world.run(.rebalance)
        let isBegun = try world.stored(web).rebalance != nil
        #expect(isBegun == isMoved)
    }

    /// Otherwise a running task would be moved to the same bad node again and again.
    @Test func aStoppedRebalanceIsRetriedAfterANodeChangeOrABackoff() throws {
        let (begun, web) = try crowded(.stopFirst) { $0.labels = [Rebalance.label: "10m"] }
        var world = begun
        var stopped = try world.stored(web)
        stopped.rebalance = Rebalance(state: .stopped, startedAt: world.now, completedAt: world.now, message: "")
        try world.apply([.update(.service(stopped), bySpec: false)])
        world.wait(.seconds(1800))
        try world.run(.rebalance)
        #expect(try world.stored(web).rebalance?.state == .stopped)
        var changed = world
        try changed.update(try #require(changed.tables.nodes[changed.nodeIDs[2]])) { $0.spec.labels = ["a": "b"] }
        changed.wait(.seconds(600))
        try changed.run(.rebalance)
        #expect(try changed.stored(web).rebalance?.state == .moving)
        // Other services' tasks may free room without notice, so the rebalance is also retried after a backoff.
        world.wait(.seconds(1800))
        try world.run(.rebalance)
        #expect(try world.stored(web).rebalance?.state == .moving)
    }

    /// Tasks that satisfy a newer placement are not replaced, so their specs still have the old one.
    @Test func rebalancingUsesTheServicesCurrentPlacement() throws {
        var world = try World()
        for (name, zone) in [("n1", "a"), ("n2", "a"), ("n3", "b")] { try world.node(name, labels: ["zone": zone]) }
        let web = try world.service("web", mode: .replicated(5))
        for (index, node) in [0, 0, 1, 1, 2].enumerated() {
            try world.task(of: web, slot: UInt64(index + 1), on: world.nodeIDs[node], .running)
        }
        #expect(RebalancePlan(of: web, world.tables, limit: 9, now: world.now).moves.isEmpty)
        try world.update(web) { $0.task.placement.spread = ["node.labels.zone"] }
        let moves = RebalancePlan(of: try world.stored(web), world.tables, limit: 9, now: world.now).moves
        #expect(moves.map(\.to) == [world.nodeIDs[2]])
    }

    @Test func anInvalidRebalanceLabelIsRejected() throws {
        let world = try World(nodes: 1)
        for value in ["often", "10", "59s", ""] {
            let spec = ServiceSpec(
                name: "web", labels: [Rebalance.label: value], task: TaskSpec(container: ContainerSpec(image: "a")))
            let failure = #expect(throws: Failure.self) { try ServiceValidation.validate(spec, in: world.tables) }
            #expect(failure?.message.contains("a duration of one minute or more") == true)
        }
    }

    @Test func rebalancingMovesTasksThatViolateAntiAffinity() throws {
        var world = try World(nodes: 3)
        let batch = try world.service("batch")
        try world.task(of: batch, on: world.nodeIDs[0], .running)
        let web = try world.service("web")
        let beside = try world.task(of: web, slot: 1, on: world.nodeIDs[0], .running)
        try world.task(of: web, slot: 2, on: world.nodeIDs[1], .running)
        #expect(RebalancePlan(of: web, world.tables, limit: 9, now: world.now).moves.isEmpty)
        try world.update(web) { $0.labels = [Affinity.without.label: "batch"] }
        let moves = RebalancePlan(of: try world.stored(web), world.tables, limit: 9, now: world.now).moves
        #expect(moves.map(\.task.id) == [beside.id] && moves.map(\.to) == [world.nodeIDs[2]])
    }

    /// From any initial placement, rebalancing spreads tasks as evenly as a new deployment, and each move fits on its
    /// target node.
    @Test(arguments: 0..<60 as Range<UInt64>) func rebalancingSpreadsTasksLikeANewDeployment(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var world = try World()
        let zones = Int.random(in: 0...3, using: &random)
        for number in 0..<Int.random(in: 2...7, using: &random) {
            let labels = zones == 0 ? [:] : ["zone": "z\(Int.random(in: 1...zones, using: &random))"]
            try world.node("n\(number)", labels: labels, memoryMiB: Int64.random(in: 1...6, using: &random) * 1024)
        }
        let web = try world.service("web") {
            $0.task.reservations.memoryBytes = 1 << 30
            if zones > 0 { $0.task.placement.spread = ["node.labels.zone"] }
        }
        let nodes = world.tables.nodes.sorted
        let room = nodes.map { Int(($0.description?.resources.memoryBytes ?? 0) >> 30) }
        let count = Int.random(in: 1...room.reduce(0, +), using: &random)
        var places = zip(nodes, room).flatMap { Array(repeating: $0.id, count: $1) }.shuffled(using: &random)
        places.removeLast(places.count - count)
        for (index, node) in places.enumerated() {
            try world.task(of: web, slot: UInt64(index + 1), on: node, .running)
        }

        var steps = 0
        while let move = RebalancePlan(of: web, world.tables, limit: 1, now: world.now).moves.first, steps < 100 {
            let to = try #require(nodes.firstIndex { $0.id == move.to })
            #expect(perNode(web, world)[to] < room[to], "seed \(seed)")
            try world.apply([.delete(.task(move.task.id), version: nil)])
            try world.task(of: web, slot: move.task.slot, on: move.to, .running)
            steps += 1
        }
        #expect(steps < 100, "seed \(seed): it never ends")
        let balanced = perNode(web, world)

        for task in world.active(web) {
            try world.apply([.delete(.task(task.id), version: nil)])
            try world.task(of: web, slot: task.slot, .pending)
        }
        try world.run(.scheduling)
        let fresh = perNode(web, world)
        func byZone(_ counts: [Int]) -> [Int] {
            Dictionary(zip(nodes.map { $0.spec.labels["zone"] ?? "" }, counts), uniquingKeysWith: +).values.sorted()
        }
        #expect(byZone(balanced) == byZone(fresh), "seed \(seed): \(balanced), \(fresh)")
        if zones == 0 { #expect(balanced.sorted() == fresh.sorted(), "seed \(seed): \(balanced), \(fresh)") }
    }
}
