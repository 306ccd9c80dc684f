import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Placement criteria other than a service's constraints.
@Suite struct PlacementTests {
    private func describe(
        _ node: Node, in world: inout World, _ change: (inout NodeDescription) -> Void
    ) throws {
        var description = try #require(node.description)
        change(&description)
        try world.apply([.observeNode(node.id, node.status, description)])
    }

    private func reserve(_ kind: String, _ count: Int64) -> [GenericResource] {
        [GenericResource(kind: kind, amount: .count(count))]
    }

    private func offer(_ names: [String], on index: Int, in world: inout World) throws {
        let node = try #require(world.tables.nodes[world.nodeIDs[index]])
        try describe(node, in: &world) { $0.deviceNames = names.map { "nvidia.com/gpu=\($0)" } }
    }

    private func askForCards(_ count: UInt32, in spec: inout ServiceSpec) {
        spec.task.container.host.deviceRequests = [DeviceRequest(kind: "", choice: .first(count: count))]
    }

    @Test func tasksWaitForANodeWithTheirDeviceAndShareIt() throws {
        var world = try World(nodes: 3)
        let web = try world.service(mode: .replicated(3)) { askForCards(1, in: &$0) }
        for slot in 1...3 as ClosedRange<UInt64> { try world.task(of: web, slot: slot, .pending) }
        try world.run(.scheduling)
        let reasons = Set(world.active(web).map(\.status.error))
        #expect(reasons == ["no suitable node (a requested device is missing on 3 nodes)"])
        try offer(["0"], on: 1, in: &world)
        try world.run(.scheduling)
        #expect(world.active(web).map(\.nodeID) == Array(repeating: world.nodeIDs[1], count: 3))
    }

    @Test func aGlobalServiceRunsWhereItsDeviceIsAndOutlastsItsFile() throws {
        var world = try World(nodes: 3)
        try offer(["0"], on: 2, in: &world)
        let web = try world.service(mode: .global) { askForCards(1, in: &$0) }
        try world.run(.replicas)
        let tasks = world.active(web)
        #expect(tasks.map(\.nodeID) == [world.nodeIDs[2]])
        try offer([], on: 2, in: &world)
        try world.run(.replicas)
        try world.run(.nodes)
        #expect(world.active(web) == tasks)
    }

    @Test func onlyANewRequestNeedsANodeWithTheDevice() throws {
        var world = try World(nodes: 2)
        let web = try world.service { askForCards(1, in: &$0) }
        func refusal(_ spec: ServiceSpec, of existing: Service?) -> String? {
            do throws(Failure) { try ServiceValidation.checkDevices(spec, existing?.spec, world.tables) } catch {
                return error.message
            }
            return nil
        }
        #expect(refusal(web.spec, of: web) == nil)
        #expect(refusal(web.spec, of: nil)?.contains("nvidia-ctk cdi generate") == true)
        try offer(["0"], on: 1, in: &world)
        #expect(refusal(web.spec, of: nil) == nil)
        var two = web.spec
        askForCards(2, in: &two)
        let text = "service web: no node has the device nvidia.com/gpu=1: the known ones are nvidia.com/gpu=0"
        #expect(refusal(two, of: web) == text)
    }

    @Test func genericResourcesAreAssignedExclusively() throws {
        var world = try World(nodes: 2)
        let node = try #require(world.tables.nodes[world.nodeIDs[1]])
        try describe(node, in: &world) { description in
            description.resources.generic = [
                GenericResource(kind: "gpu", amount: .named(["a", "b", "c"])),
                GenericResource(kind: "ssd", amount: .count(2)),
            ]
        }
        let web = try world.service { $0.task.reservations.generic = reserve("gpu", 2) }
        let store = try world.service("store") { $0.task.reservations.generic = reserve("ssd", 1) }
        for slot in 1...2 as ClosedRange<UInt64> { try world.task(of: web, slot: slot, .pending) }
        for slot in 1...3 as ClosedRange<UInt64> { try world.task(of: store, slot: slot, .pending) }
        try world.run(.scheduling)
        let first = try #require(world.active(web).first { $0.nodeID != nil })
        let second = try #require(world.active(web).first { $0.nodeID == nil })
        #expect(first.nodeID == node.id)
        #expect(first.genericResources == [GenericResource(kind: "gpu", amount: .named(["a", "b"]))])
        #expect(
            second.status.error
                == "no suitable node (insufficient resources on 2 nodes: 2 of gpu asked, at most 1 free)")
        #expect(
            world.active(store).filter { $0.nodeID == node.id }.map(\.genericResources) == [
                reserve("ssd", 1), reserve("ssd", 1),
            ])
        // The first task's resources are released when it ends.
        try world.observe(first, .complete)
        try world.run(.scheduling)
        #expect(
            try world.stored(second).genericResources == [GenericResource(kind: "gpu", amount: .named(["a", "b"]))])
    }

    @Test func aTaskIsPlacedOnANodeWithAMatchingPlatform() throws {
        var world = try World(nodes: 3)
        let nodes = world.tables.nodes.sorted
        try describe(nodes[0], in: &world) { $0.architecture = "aarch64" }
        try describe(nodes[1], in: &world) { $0.architecture = "riscv64" }
        let web = try world.service { $0.task.placement.platforms = [Platform(architecture: "amd64", os: "linux")] }
        let old = try world.service("old") {
            $0.task.placement.platforms = [Platform(architecture: "arm", os: "linux")]
        }
        let odd = try world.service("odd") {
            $0.task.placement.platforms = [Platform(architecture: "s390x", os: "linux")]
        }
        let portable = try world.service("portable") { $0.task.placement.platforms = [Platform(os: "linux")] }
        for service in [web, old, odd, portable] { try world.task(of: service, .pending) }
        try world.run(.scheduling)
        #expect(world.active(web).map(\.nodeID) == [nodes[2].id])
        #expect(world.active(old).map(\.nodeID) == [nodes[0].id])
        #expect(world.active(odd).map(\.status.error) == ["no suitable node (unsupported platform on 3 nodes)"])
        #expect(world.active(portable).map(\.nodeID) == [nodes[1].id])
        let agent = try world.service("agent", mode: .global) {
            $0.task.placement.platforms = [Platform(architecture: "arm64")]
        }
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(world.active(agent).map(\.nodeID) == [nodes[0].id])
    }

    /// An outdated reason would mislead the user.
    @Test func aPendingTaskReportsItsCurrentObstacle() throws {
        var world = try World()
        let node = try world.node("n1", memoryMiB: 1024)
        let constraint = try Constraint(parsing: "node.labels.ssd exists")
        let web = try world.service {
            $0.task.reservations.memoryBytes = 1 << 30
            $0.task.placement.constraints = [constraint]
        }
        let other = try world.service("other") { $0.task.reservations.memoryBytes = 1 << 30 }
        let holder = try world.task(of: other, on: node.id, .running)
        let task = try world.task(of: web, .pending)
        var loop = SchedulingLoop()
        var changes: [StateChange]?
        func reason() throws -> String {
            for _ in 0..<3 {
                let output = loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
                changes = try output.transactions.flatMap { try world.apply($0.changes) }
            }
            let stored = try world.stored(task)
            return stored.nodeID == nil ? stored.status.error : "placed"
        }
        #expect(
            try reason()
                == "no suitable node (insufficient resources on 1 node: 1 GiB of memory asked, at most 0 MiB free)")
        changes = try world.apply([.observeTask(holder.id, TaskStatus(state: .complete))])
        #expect(try reason() == "no suitable node (scheduling constraints not satisfied on 1 node)")
        var changed = try #require(world.tables.nodes[node.id])
        changed.spec = NodeSpec(labels: ["ssd": ""], role: .worker, availability: .pause)
        changes = try world.apply([.update(.node(changed), bySpec: true)])
        #expect(try reason() == "no suitable node (1 node not available for new tasks)")
        changed = try #require(world.tables.nodes[node.id])
        changed.spec.availability = .active
        changes = try world.apply([.update(.node(changed), bySpec: true)])
        #expect(try reason() == "placed")
    }

    @Test func theExplanationListsEachNodesObstacle() throws {
        var world = try World()
        try world.node("small", cpus: 1)
        let drained = try world.node("drained")
        try world.update(drained) { $0.spec.availability = .drain }
        try world.node("eu", labels: ["zone": "eu"])
        let constraint = try Constraint(parsing: "node.labels.zone notin (eu)")
        let web = try world.service {
            $0.task.reservations.nanoCPUs = 2_500_000_000
            $0.task.placement.constraints = [constraint]
        }
        let task = try world.task(of: web, .pending)
        let round = SchedulingRound(world.tables, for: [task], now: world.now)
        let explanation = try #require(round.explanation(of: Demand(task), of: web.id))
        #expect(
            explanation.refusals.map { "\($0.hostname) \($0.obstacle)" } == [
                "small has too few processors: 1 free, 2.5 reserved", "drained is drained",
                "eu does not satisfy node.labels.zone notin (eu)",
            ])
        #expect(explanation.counts == [.resources: 1, .ready: 1, .constraints: 1])
        try world.node("free")
        #expect(
            SchedulingRound(world.tables, for: [task], now: world.now).explanation(of: Demand(task), of: web.id) == nil)
    }

    /// Among nodes with equally many of the service's tasks, the one with more free resources wins.
    @Test func freeResourcesBreakTiesBetweenNodes() throws {
        var world = try World(nodes: 2)
        let (first, second) = (world.nodeIDs[0], world.nodeIDs[1])
        let heavy = try world.service("heavy") { $0.task.reservations.memoryBytes = 4096 << 20 }
        try world.task(of: heavy, on: first, .running)
        let light = try world.service("light")
        for slot in 1...3 as ClosedRange<UInt64> { try world.task(of: light, slot: slot, on: second, .running) }
        let web = try world.service("web")
        let task = try world.task(of: web, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(task).nodeID == second)
    }

    /// Tasks without reservations do not all go to the node that has nothing reserved.
    @Test func tasksThatReserveNothingAreSpreadToo() throws {
        var world = try World()
        try world.node("large", cpus: 24, memoryMiB: 3 * 8192)
        try world.node("small", cpus: 8, memoryMiB: 8192)
        for number in 0..<40 {
            let service = try world.service("s\(number)")
            try world.task(of: service, .pending)
        }
        try world.run(.scheduling)
        let counts = world.nodeIDs.map { world.tables.tasks(on: $0).count }
        #expect(counts[0] + counts[1] == 40 && (28...32).contains(counts[0]), "\(counts)")
    }
}
