import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct ReplicasTests {
    @Test func missingSlotsGetTasksOnce() throws {
        var world = try World()
        let web = try world.service(mode: .replicated(3))
        try world.run(.replicas)
        #expect(world.active(web).map(\.slot) == [1, 2, 3])
        // Without networks, the tasks wait only for a node.
        #expect(world.active(web).allSatisfy { $0.status.state == .pending && $0.name.hasPrefix("web.\($0.slot).") })
        #expect(try world.run(.replicas).transactions.isEmpty)
    }

    @Test func largeServicesAreSplitIntoTransactions() throws {
        var world = try World()
        let web = try world.service(mode: .replicated(450))
        #expect(try world.run(.replicas).transactions.map(\.changes.count) == [200, 200, 50])
        #expect(world.active(web).count == 450)
    }

    @Test func largeTasksMakeSmallerTransactions() throws {
        var world = try World()
        try world.service(mode: .replicated(20)) {
            $0.task.container.environment = [String(repeating: "x", count: 100_000)]
        }
        #expect(try world.run(.replicas).transactions.allSatisfy { $0.changes.count <= 7 })
    }

    @Test func scalingDownRemovesNonRunningTasksFirstThenThoseOnTheFullestNodes() throws {
        var world = try World(nodes: 2)
        let web = try world.service(mode: .replicated(2))
        let nodes = world.nodeIDs
        let first = try world.task(of: web, slot: 1, on: nodes[0], .running)
        let second = try world.task(of: web, slot: 2, on: nodes[0], .running)
        let idle = try world.task(of: web, slot: 3, on: nodes[1], .preparing)
        let other = try world.task(of: web, slot: 4, on: nodes[1], .running)
        try world.run(.replicas)
        #expect(world.active(web).map(\.id) == [first.id, other.id])
        #expect(try world.stored(second).desiredState == .remove)
        #expect(try world.stored(idle).desiredState == .remove)
    }

    @Test func aVacatedSlotIsFilledFirst() throws {
        var world = try World(nodes: 1)
        let web = try world.service(mode: .replicated(2))
        try world.task(of: web, slot: 1, .running)
        try world.task(of: web, slot: 5, .running) { $0.desiredState = .shutdown }
        try world.run(.replicas)
        #expect(world.active(web).map(\.slot) == [1, 5])
    }

    /// Two tasks at once would write to the same data.
    @Test func theSuccessorOfATaskThatLeavesItsNodeWaitsForItsEnd() throws {
        var world = try World(nodes: 2)
        let database = try world.service("database")
        let node = try #require(world.tables.nodes.sorted.first)
        let old = try world.task(of: database, on: node.id, .running) { $0.status.isServing = false }
        try world.update(node) { $0.spec.availability = .drain }
        try world.settle(.nodes, .replicas, .allocation, .scheduling, .restarts)
        #expect(world.active(database).map(\.desiredState) == [.ready])
        try world.observe(old, .shutdown)
        try world.settle(.restarts)
        #expect(world.active(database).map(\.desiredState) == [.running])
    }

    @Test func anEndedTaskStillOccupiesItsSlot() throws {
        var world = try World()
        let web = try world.service()
        try world.task(of: web, .failed)
        #expect(try world.run(.replicas).transactions.isEmpty)
    }

    @Test func globalServicesHaveOneTaskOnEachFittingNode() throws {
        var world = try World()
        let eu = try world.node("n1", labels: ["zone": "eu"])
        try world.node("n2", labels: ["zone": "us"])
        let paused = try world.node("n3", labels: ["zone": "eu"])
        try world.update(paused) { $0.spec.availability = .pause }
        let constraint = try Constraint(parsing: "node.labels.zone==eu")
        let agent = try world.service("agent", mode: .global) { $0.task.placement.constraints = [constraint] }
        try world.run(.replicas)
        #expect(world.active(agent).map(\.nodeID) == [eu.id])
        #expect(world.active(agent).first?.name.hasPrefix("agent.\(eu.id).") == true)
        #expect(try world.run(.replicas).transactions.isEmpty)
        try world.update(eu) { $0.spec.labels = [:] }
        try world.run(.replicas)
        #expect(world.active(agent).isEmpty)
    }

    /// An incremental run of the loop also notices the new address.
    @Test func aGlobalServiceComesToANodeThatGetsItsAddress() throws {
        var world = try World()
        let node = try world.node("n1")
        let constraint = try Constraint(parsing: "node.ip==192.0.2.9")
        try world.service("agent", mode: .global) { $0.task.placement.constraints = [constraint] }
        var loop = ReplicasLoop()
        #expect(loop.run(world.tables, changes: nil, now: world.now, random: &world.random).transactions.isEmpty)
        var status = node.status
        status.address = "192.0.2.9"
        let changes = try world.apply([.observeNode(node.id, status, nil)])
        #expect(loop.run(world.tables, changes: changes, now: world.now, random: &world.random).transactions.count == 1)
    }

    /// Nothing replaces such a task, so it would otherwise occupy the removed node's slot forever.
    @Test func anEndedTaskOfAGlobalServiceGoesWithItsNode() throws {
        var world = try World(nodes: 2)
        let agent = try world.service("agent", mode: .global)
        try world.settle(.replicas)
        for task in world.active(agent) { try world.observe(task, .rejected) }
        let gone = try #require(world.tables.nodes.sorted.first)
        try world.apply([.delete(.node(gone.id), version: nil)])
        try world.settle(.nodes, .replicas, .reaping)
        #expect(world.tables.tasks(of: agent.id).map(\.nodeID) == [world.tables.nodes.sorted.first?.id])
    }

    @Test func theServingTaskIsKeptWhenASlotHasTwo() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        try world.task(of: web, .failed)
        let good = try world.task(of: web, .running)
        try world.run(.replicas)
        #expect(world.active(web).map(\.id) == [good.id])
    }

    @Test func aHugeReplicaCountDoesNotBlockOtherServices() throws {
        var world = try World()
        try world.service("absurd", mode: .replicated(.max))
        let web = try world.service("web", mode: .replicated(2))
        try world.run(.replicas)
        #expect(world.active(web).count == 2)
    }
}
