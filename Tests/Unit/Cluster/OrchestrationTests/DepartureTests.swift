import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Drained nodes, and services that start the new task before the old one stops.
@Suite struct DepartureTests {
    /// A service whose only task serves on the first node, which is drained.
    private func draining(
        _ world: World, change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> (World, Service, ClusterTask) {
        var world = world
        let web = try world.service {
            $0.update.order = .startFirst
            change(&$0)
        }
        let node = try #require(world.tables.nodes.sorted.first)
        let old = try world.task(of: web, on: node.id, .running) { $0.ports = web.spec.ports }
        world.wait(.seconds(60))
        try world.update(node) { $0.spec.availability = .drain }
        return (world, web, old)
    }

    private func settle(_ world: inout World) throws {
        try world.settle(.nodes, .replicas, .restarts, .updates, .allocation, .scheduling)
    }

    @Test func theOldTaskStopsOnceTheNewOneHasServedForItsMonitoringTime() throws {
        var (world, web, old) = try draining(World(nodes: 2))
        try settle(&world)
        let new = try #require(world.active(web).first { $0.id != old.id })
        #expect(new.nodeID == world.nodeIDs[1] && new.desiredState == .running)
        #expect(try world.stored(old).isActive)
        try world.observe(new, .starting, isServing: false)
        world.wait(.seconds(30))
        try settle(&world)
        #expect(try world.stored(old).isActive)
        try world.observe(new, .running)
        world.wait(.seconds(4))
        try settle(&world)
        #expect(try world.stored(old).isActive)
        world.wait(.seconds(1))
        try settle(&world)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(world.active(web).map(\.id) == [new.id])
    }

    @Test func withStopFirstTheOldTaskServesUntilTheNewOneIsReady() throws {
        var (world, web, old) = try draining(World(nodes: 2)) { $0.update.order = .stopFirst }
        try settle(&world)
        let new = try #require(world.active(web).first { $0.id != old.id })
        #expect(new.nodeID == world.nodeIDs[1] && new.awaitsPredecessor)
        // Pulling the new task's image takes a while.
        try world.observe(new, .preparing)
        world.wait(.seconds(300))
        try settle(&world)
        #expect(try world.stored(old).isActive)
        try world.observe(new, .ready)
        try settle(&world)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(try world.stored(new).awaitsPredecessor)
        try world.observe(old, .shutdown)
        try settle(&world)
        #expect(try world.stored(new).desiredState == .running)
    }

    /// Uses one long-lived loop, as a leader does. The loop rechecks the task when its successor serves.
    @Test func theNodesLoopStopsTheOldTaskWhenItsSuccessorServes() throws {
        var (world, web, old) = try draining(World(nodes: 2)) { $0.update.monitor = .zero }
        var loop = NodesLoop()
        func look(_ changes: [StateChange]?) throws -> Timestamp? {
            let output = loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
            for transaction in output.transactions { try world.apply(transaction.changes) }
            return output.wakeAt
        }
        #expect(try look(nil) == world.now + OrchestrationLimits.drainHandoverTimeout)
        let new = try #require(world.active(web).first { $0.id != old.id })
        _ = try look([])
        let status = TaskStatus(state: .running, timestamp: world.now, isServing: true)
        _ = try look(try world.apply([.observeTask(new.id, status)]))
        #expect(try world.stored(old).desiredState == .shutdown)
    }

    @Test func withoutCapacityElsewhereTheOldTaskStopsAtTheHandoverTimeout() throws {
        var world = try World(nodes: 1)
        try world.node("small", memoryMiB: 1024)
        var (drained, web, old) = try draining(world) { $0.task.reservations.memoryBytes = 2 << 30 }
        try settle(&drained)
        let error = try #require(drained.active(web).first { $0.id != old.id }).status.error
        #expect(error.hasPrefix("no suitable node (") && error.contains("insufficient resources on 1 node"))
        let end = (drained.now + OrchestrationLimits.drainHandoverTimeout).clockTime(seenAt: drained.now)
        #expect(error.hasSuffix("; the one before it, whose node is drained, runs on until \(end) at the latest"))
        drained.wait(OrchestrationLimits.drainHandoverTimeout - .seconds(1))
        try settle(&drained)
        #expect(try drained.stored(old).isActive)
        drained.wait(.seconds(1))
        try settle(&drained)
        #expect(try drained.stored(old).desiredState == .shutdown)
    }

    /// Failing successors do not extend the handover timeout.
    @Test func failingSuccessorsShareOneHandoverTimeout() throws {
        var (world, web, old) = try draining(World(nodes: 2))
        var loop = NodesLoop()
        var seconds = 0
        while try world.stored(old).isActive {
            let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
            for transaction in output.transactions { try world.apply(transaction.changes) }
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling)
            for task in world.active(web) where task.id != old.id && !task.isUnassigned {
                try world.observe(task, .failed)
            }
            #expect(world.active(web).count <= 2)
            world.wait(.seconds(1))
            seconds += 1
            try #require(seconds < 200)
        }
        #expect(seconds == 121)
    }

    @Test func aTaskThatNoOtherNodeCanRunStopsImmediately() throws {
        let constraint = try Constraint(parsing: "node.hostname==n1")
        let port = PortConfig(targetPort: 80, publishedPort: 80, mode: .host)
        var taken = try World(nodes: 2)
        let other = try taken.service("other") { $0.ports = [port] }
        try taken.task(of: other, on: taken.nodeIDs[1], .running) { $0.ports = [port] }
        let cases = [
            try draining(World(nodes: 1)),
            try draining(World(nodes: 2)) { $0.task.placement.constraints = [constraint] },
            try draining(taken) { $0.ports = [port] },
        ]
        for (world, _, old) in cases {
            var world = world
            try world.run(.nodes)
            #expect(try world.stored(old).desiredState == .shutdown)
        }
    }

    @Test func aNodeThatIsOnlyPausedKeepsItsTask() throws {
        var (world, web, old) = try draining(World(nodes: 2))
        try world.update(try #require(world.tables.nodes.sorted.first)) { $0.spec.availability = .pause }
        try settle(&world)
        #expect(world.active(web).map(\.id) == [old.id])
    }

    @Test func aReactivatedNodeKeepsItsServingTask() throws {
        var (world, web, old) = try draining(World(nodes: 2))
        try settle(&world)
        #expect(world.active(web).count == 2)
        try world.update(try #require(world.tables.nodes.sorted.first)) { $0.spec.availability = .active }
        try settle(&world)
        #expect(world.active(web).map(\.id) == [old.id])
    }

    @Test func aSuccessorOnADrainedNodeServesWhileAThirdTaskIsCreated() throws {
        var (world, web, old) = try draining(World(nodes: 3)) { $0.update.monitor = .zero }
        try settle(&world)
        let second = try #require(world.active(web).first { $0.id != old.id })
        try world.observe(second, .running)
        let node = try #require(second.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(node) { $0.spec.availability = .drain }
        try settle(&world)
        #expect(try !world.stored(old).isActive && world.stored(second).isActive)
        let third = try #require(world.active(web).first { $0.id != second.id })
        #expect(world.active(web).count == 2 && ![old.nodeID, second.nodeID].contains(third.nodeID))
    }

    @Test func anOldTaskThatFailsDuringTheHandoverGetsNoSecondSuccessor() throws {
        var (world, web, old) = try draining(World(nodes: 2))
        try settle(&world)
        let new = try #require(world.active(web).first { $0.id != old.id })
        try world.observe(old, .failed)
        try world.settle(.restarts)
        #expect(world.tables.tasks(of: web.id).count == 2)
        try settle(&world)
        #expect(world.active(web).map(\.id) == [new.id])
    }

    /// The spec that paused the update would fail on the new node as well.
    @Test func duringAPausedUpdateTheSuccessorUsesTheOldSpec() throws {
        var (world, web, old) = try draining(World(nodes: 2))
        try world.update(web) { $0.task.container.image = "v2" }
        var paused = try world.stored(web)
        paused.update = UpdateStatus(state: .paused, startedAt: world.now, message: "update paused")
        try world.apply([.update(.service(paused), bySpec: false)])
        try settle(&world)
        #expect(world.active(web).map(\.spec.container.image) == ["v1", "v1"])
        try world.observe(try #require(world.active(web).first { $0.id != old.id }), .running)
        world.wait(.seconds(5))
        try settle(&world)
        #expect(try !world.stored(old).isActive && world.active(web).count == 1)
    }
}
