import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

@Suite struct TrialPlacementTests {
    private func outcome(_ world: World, _ service: Service) throws -> TrialPlacement.Outcome {
        var trial = TrialPlacement(world.tables, now: world.now)
        let outcomes = try trial.outcomes(of: [service.id])
        return try #require(outcomes.first)
    }

    /// The explanation matches the scheduler's for a real task, and nothing is written.
    @Test func anUnplaceableTaskIsExplainedPerFilter() throws {
        var world = try World()
        for name in ["n1", "n2"] { try world.node(name, labels: ["disk": "ssd"], memoryMiB: 1024) }
        try world.node("n3")
        let web = try world.service(mode: .replicated(3)) {
            $0.task.reservations.memoryBytes = 800 << 20
            $0.task.placement.constraints = [Constraint(key: .nodeLabel("disk"), .equal("ssd"))]
        }
        let found = try outcome(world, web)
        #expect(found.wanted == 3 && found.kept == 0 && found.replaced == 0)
        #expect(found.placed == [world.nodeIDs[0]: 1, world.nodeIDs[1]: 1])
        #expect(
            found.obstacles == [
                .init(
                    filter: "resources", nodes: 2,
                    explanation: "insufficient resources on 2 nodes: 800 MiB of memory asked, at most 224 MiB free"),
                .init(
                    filter: "constraints", nodes: 1, explanation: "scheduling constraints not satisfied on 1 node"),
            ])
        #expect(world.tables.tasks.count == 0)
        for slot in 1...3 { try world.task(of: web, slot: UInt64(slot), .pending) }
        try world.run(.scheduling)
        let waiting = try #require(world.active(web).first { $0.nodeID == nil })
        #expect(waiting.status.error.contains(found.obstacles.map(\.explanation).joined(separator: "; ")))
    }

    @Test func existingTasksAreKeptUnlessTheirSpecChanges() throws {
        var world = try World(nodes: 2)
        let web = try world.service(mode: .replicated(2))
        for slot in 1...2 { try world.task(of: web, slot: UInt64(slot), on: world.nodeIDs[slot - 1], .running) }
        try world.update(web) { $0.mode = .replicated(3) }
        var found = try outcome(world, web)
        #expect(found.wanted == 3 && found.kept == 2 && found.replaced == 0 && found.placed.values.reduce(0, +) == 1)
        try world.update(web) { $0.task.container.image = "v2" }
        found = try outcome(world, web)
        #expect(found.wanted == 3 && found.kept == 0 && found.replaced == 2 && found.placed.values.reduce(0, +) == 3)
        try world.update(web) { $0.mode = .replicated(1) }
        found = try outcome(world, web)
        #expect(found.wanted == 1 && found.replaced == 1)
    }

    @Test func aChangedJobReplacesAllItsTasks() throws {
        var world = try World(nodes: 1)
        let job = try world.service("job", mode: .replicatedJob(completions: 4, concurrent: 2))
        for slot in 1...2 { try world.task(of: job, slot: UInt64(slot), on: world.nodeIDs[0], .running) }
        #expect(try outcome(world, job).kept == 2)
        try world.update(job) { $0.labels["a"] = "b" }
        let found = try outcome(world, job)
        #expect(found.kept == 0 && found.replaced == 2 && found.placed == [world.nodeIDs[0]: 2])
    }

    /// Stop-first frees the old task's resources for the new one; start-first needs room for both.
    @Test func startFirstNeedsCapacityForOldAndNewTasks() throws {
        var world = try World()
        try world.node("n1", memoryMiB: 1024)
        let web = try world.service { $0.task.reservations.memoryBytes = 800 << 20 }
        try world.task(of: web, on: world.nodeIDs[0], .running)
        try world.update(web) { $0.task.container.image = "v2" }
        #expect(try outcome(world, web).obstaclesBesideOldTasks.isEmpty)
        try world.update(web) { $0.update.order = .startFirst }
        let found = try outcome(world, web)
        #expect(found.obstacles.isEmpty && found.placed.values.reduce(0, +) == 1)
        #expect(found.obstaclesBesideOldTasks.map(\.filter) == ["resources"])
        // An update stops the old task first if a host port conflicts.
        try world.update(web) {
            $0.task.reservations = Resources()
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
        }
        let stored = try world.stored(web)
        try world.task(of: stored, slot: 2, on: world.nodeIDs[0], .running) {
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
        }
        try world.update(web) { $0.task.container.image = "v3" }
        #expect(try outcome(world, web).obstaclesBesideOldTasks.isEmpty)
    }

    @Test func aGlobalServiceHasATaskOnEachNodeThatTakesOne() throws {
        var world = try World()
        try world.node("n1", labels: ["zone": "a"])
        try world.node("n2", labels: ["zone": "a"], memoryMiB: 64)
        try world.node("n3")
        let web = try world.service(mode: .global) {
            $0.task.reservations.memoryBytes = 100 << 20
            $0.task.placement.constraints = [Constraint(key: .nodeLabel("zone"), .equal("a"))]
        }
        var found = try outcome(world, web)
        #expect(found.wanted == 2 && found.placed == [world.nodeIDs[0]: 1])
        #expect(
            found.obstacles.map(\.explanation)
                == ["insufficient resources on 1 node: 100 MiB of memory asked, at most 64 MiB free"])
        try world.update(web) {
            $0.task.placement.constraints = [Constraint(key: .nodeLabel("zone"), .equal("b"))]
        }
        found = try outcome(world, web)
        #expect(found.wanted == 0 && found.obstacles.map(\.filter) == ["constraints", "resources"])
    }

    /// A removed service's tasks are about to stop.
    @Test func aRemovedServiceFreesItsResources() throws {
        var world = try World()
        try world.node("n1", memoryMiB: 1024)
        let old = try world.service("old") { $0.task.reservations.memoryBytes = 800 << 20 }
        try world.task(of: old, on: world.nodeIDs[0], .running)
        let web = try world.service("web") { $0.task.reservations.memoryBytes = 800 << 20 }
        #expect(try outcome(world, web).obstacles.map(\.filter) == ["resources"])
        try world.apply([.delete(.service(old.id), version: nil)])
        #expect(try outcome(world, web).obstacles.isEmpty)
    }

    /// Services are deployed in name order, so `api` comes before the `cache` that it must be placed with.
    @Test func affinityToAServiceLaterInTheTrialIsSatisfied() throws {
        var world = try World(nodes: 3)
        let api = try world.service("api", mode: .replicated(2)) { $0.labels = [Affinity.with.label: "cache"] }
        let cache = try world.service("cache")
        var trial = TrialPlacement(world.tables, now: world.now)
        let found = try trial.outcomes(of: [api.id, cache.id])
        let node = try #require(found.last?.placed.keys.first)
        #expect(found.first?.placed == [node: 2] && found.first?.obstacles.isEmpty == true, "\(found)")
    }

    /// No other node may take the task, however much room it has.
    @Test func aStickyTaskIsCheckedOnlyAgainstItsHomeNode() throws {
        var world = try World(nodes: 2)
        var db = try world.service("db") { $0.labels = [SlotHomes.label: "true"] }
        db.homes = [1: world.nodeIDs[0]]
        try world.apply([.update(.service(db), bySpec: false)])
        try world.update(try #require(world.tables.nodes[world.nodeIDs[0]])) { $0.spec.availability = .drain }
        let found = try outcome(world, db)
        #expect(found.placed.isEmpty && found.obstacles.map(\.filter) == ["ready"])
    }

    @Test func aTrialWithTooManyTasksIsRejected() throws {
        var world = try World(nodes: 1)
        let first = try world.service("a", mode: .replicated(OrchestrationLimits.replicasPerService))
        let second = try world.service("b")
        var trial = TrialPlacement(world.tables, now: world.now)
        #expect(throws: Failure.self) { try trial.outcomes(of: [first.id, second.id]) }
    }
}
