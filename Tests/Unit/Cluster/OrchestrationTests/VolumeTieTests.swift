import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Services with named node-local volumes, and no label that sets their placement policy.
@Suite struct VolumeTieTests {
    private static let loops: [ControlLoopKind] = [
        .volumes, .nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping,
    ]

    private func settle(_ world: inout World) throws {
        for _ in 0..<4 { for kind in Self.loops { try world.run(kind) } }
    }

    private func database(
        _ world: inout World, _ name: String = "db", replicas: UInt64 = 1, volume: String = "data",
        definition: VolumeDefinition = VolumeDefinition(), _ change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> Service {
        try world.service(name, mode: .replicated(replicas)) {
            $0.task.container.mounts = [
                Mount(source: .volume(name: volume, copiesImageContent: true, definition: definition), target: "/data")
            ]
            change(&$0)
        }
    }

    /// Reports a node's volumes.
    private func tell(_ world: inout World, _ node: Int, _ volumes: NodeVolume...) throws {
        let node = try #require(world.tables.nodes[world.nodeIDs[node]])
        var description = try #require(node.description)
        description.volumes = volumes
        try world.apply([.observeNode(node.id, node.status, description)])
    }

    private func volume(
        _ name: String = "data", by user: String = "db.1", at seconds: Int64 = 1, isMounted: Bool = false
    ) -> NodeVolume {
        NodeVolume(
            name: name, usedAt: Timestamp(nanoseconds: seconds * 1_000_000_000), usedBy: user, isMounted: isMounted)
    }

    private func run(_ world: inout World, _ service: Service, slot: UInt64 = 1, node: Int) throws -> ClusterTask {
        try world.task(of: service, slot: slot, on: world.nodeIDs[node], .running) {
            $0.status.container = ContainerStatus(containerID: "c\(slot)")
        }
    }

    /// Ends the task. Its status keeps the container, as in an agent's report.
    private func end(_ world: inout World, _ task: ClusterTask) throws {
        var status = try world.stored(task).status
        (status.state, status.isServing) = (.shutdown, false)
        try world.apply([.observeTask(task.id, status)])
    }

    private func drain(_ world: inout World, _ node: Int, _ availability: NodeAvailability = .drain) throws {
        try world.update(try #require(world.tables.nodes[world.nodeIDs[node]])) { $0.spec.availability = availability }
    }

    /// The error of the service's only task, which has no node.
    private func wait(of service: Service, in world: World) throws -> String {
        let tasks = world.active(service)
        try #require(tasks.count == 1 && tasks[0].nodeID == nil)
        return tasks[0].status.error
    }

    private static let move = "; `swarmctl volume move data NODE` takes them to another node"
    private static let wayOut = "; with the label swarm.sticky=false it starts elsewhere, on empty ones"

    @Test(arguments: [true, false]) func aTaskWaitsForTheDrainedNodeThatHasItsVolume(isTold: Bool) throws {
        var world = try World(nodes: 3)
        let db = try database(&world) { $0.update.order = .startFirst }
        let old = try run(&world, db, node: 1)
        // A stored description may lack the volumes.
        if isTold { for node in 0..<3 { try tell(&world, node, volume("other"), node == 1 ? volume() : volume("x")) } }
        // No node can take the volume at the time of the drain.
        for node in [0, 2] { try drain(&world, node, .pause) }
        try drain(&world, 1)
        try settle(&world)
        #expect(try world.stored(old).desiredState == .shutdown)
        for node in [0, 2] { try drain(&world, node, .active) }
        try end(&world, old)
        try settle(&world)
        #expect(try wait(of: db, in: world) == "its volumes are on node n2, which is drained" + Self.move + Self.wayOut)
        try drain(&world, 1, .active)
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[1]])
    }

    @Test(arguments: [TaskState.assigned, .running])
    func anUpdateStartsNoTaskNextToOneThatIsAboutToCreateTheVolume(state: TaskState) throws {
        var world = try World(nodes: 2)
        let db = try database(&world) { $0.update.order = .startFirst }
        let old = try world.task(of: db, on: world.nodeIDs[0], state)
        try world.update(db) { $0.task.container.image = "next" }
        try world.run(.updates)
        try world.run(.updates)
        let next = try #require(world.active(db).first { $0.id != old.id })
        #expect((next.desiredState == .running) == (state == .running))
    }

    /// `stack deploy` right after `stack rm`, or a renamed service.
    @Test func aNewServiceWaitsForARemovedServicesTaskOnTheSameVolume() throws {
        var world = try World(nodes: 2)
        let db = try database(&world)
        let old = try run(&world, db, node: 1)
        try tell(&world, 1, volume())
        let other = try database(&world, "unrelated", volume: "x")
        let next = try database(&world, "postgres")
        try world.apply([.delete(.service(db.id), version: nil)])
        try settle(&world)
        #expect(
            world.active(next).map(\.desiredState) == [.ready] && world.active(other).map(\.desiredState) == [.running])
        #expect(world.active(next).map(\.nodeID) == [world.nodeIDs[1]])
        try end(&world, old)
        world.now = world.now + OrchestrationLimits.volumeUseInterval
        try settle(&world)
        #expect(world.active(next).map(\.desiredState) == [.running])
    }

    @Test func anUpdateOnAFullNodeKeepsTheTaskWithItsVolume() throws {
        var world = try World()
        for name in ["n1", "n2"] { try world.node(name, memoryMiB: 1024) }
        let db = try database(&world) { $0.task.reservations.memoryBytes = 600 << 20 }
        let old = try run(&world, db, node: 0)
        try tell(&world, 0, volume())
        let other = try world.service("other") { $0.task.reservations.memoryBytes = 300 << 20 }
        try world.task(of: other, on: world.nodeIDs[0], .running)
        try world.update(db) { $0.task.container.environment = ["A=1"] }
        try settle(&world)
        // The new task reuses the old one's reservation, and the two never run at the same time.
        let next = try #require(world.active(db).first { $0.id != old.id })
        #expect(next.nodeID == world.nodeIDs[0] && next.desiredState < .running)
        #expect(try world.stored(old).desiredState == .running)
        try world.observe(next, .ready)
        try settle(&world)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(try world.stored(next).desiredState < .running)
        try end(&world, old)
        try settle(&world)
        #expect(try world.stored(next).desiredState == .running)
    }

    /// The service's tasks are gone, and with them the managers' record of where they ran.
    @Test func aServiceThatIsMadeAgainFindsItsVolume() throws {
        var world = try World(nodes: 3)
        try tell(&world, 0, volume(at: 5))
        try tell(&world, 2, volume(at: 9))
        try drain(&world, 2, .pause)
        let db = try database(&world)
        try settle(&world)
        let move = "; `swarmctl volume move n3/data NODE` takes them to another node"
        #expect(try wait(of: db, in: world) == "its volumes are on node n3, which is paused" + move + Self.wayOut)
        // A user removes the volume on that node, which leaves only the older one.
        try tell(&world, 2)
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[0]])
    }

    @Test func aVolumePinsNoTaskIfOptedOutSharedNewOrAboveTheReplicaLimit() throws {
        var world = try World(nodes: 2)
        try drain(&world, 0)
        try tell(&world, 0, volume(), volume("nas", isMounted: true))
        try tell(&world, 1)
        let free = [
            try database(&world, "told") { $0.labels = [SlotHomes.label: "false"] },
            try database(&world, "moving", replicas: 2) { $0.labels = [Rebalance.label: "10m"] },
            try database(&world, "share", definition: VolumeDefinition(options: ["type": "nfs"])),
            try database(&world, "mounted", volume: "nas"),
            try database(&world, "new", volume: "new"),
            try database(&world, "many", replicas: 1_001) { $0.task.placement.maxReplicasPerNode = 1 },
        ]
        try settle(&world)
        for service in free {
            #expect(world.active(service).contains { $0.nodeID == world.nodeIDs[1] }, "\(service.spec.name)")
        }
    }

    @Test(arguments: ["2m", "120s", "10m"], [false, true])
    func aSingleReplicaThatRebalancesWaitsForItsVolume(pause: String, isReadOnly: Bool) throws {
        var world = try World(nodes: 2)
        try drain(&world, 0)
        try tell(&world, 0, volume())
        try tell(&world, 1)
        let db = try database(&world) {
            $0.labels = [Rebalance.label: pause]
            $0.task.container.mounts[0].readOnly = isReadOnly
        }
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [nil])
    }

    @Test(arguments: ["2m", "120s"], [("postgres", VolumeTie.preferred), ("cache", .none)])
    func rebalancingUntiesSeveralWritersUnlessTheyAreDatabases(pause: String, row: (String, VolumeTie)) throws {
        var world = try World(nodes: 2)
        let service = try database(&world, replicas: 2) {
            $0.labels = [Rebalance.label: pause]
            $0.task.container.command = [row.0]
        }
        #expect(world.tables.volumeTie(of: service) == row.1)
    }

    @Test func aNodeThatIsRemovedIsNotWaitedFor() throws {
        var world = try World(nodes: 2)
        let db = try database(&world)
        _ = try run(&world, db, node: 0)
        try tell(&world, 0, volume())
        let node = world.nodeIDs[0]
        try world.apply([.observeNode(node, NodeStatus(state: .down, since: world.now), nil)])
        try settle(&world)
        world.wait(.seconds(48 * 3600))
        try settle(&world)
        #expect(try wait(of: db, in: world) == "its volumes are on node n1, which is down" + Self.wayOut)
        try world.apply([.delete(.node(node), version: nil)])
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[0]])
    }

    /// Members of a database cluster, each with its own node and a volume of the same name.
    @Test func constraintsChooseBetweenVolumesOfOneName() throws {
        var world = try World()
        for name in ["n1", "n2", "n3"] { try world.node(name, labels: ["member": name]) }
        func pinned(_ name: String) -> [Constraint] { [Constraint(key: .nodeLabel("member"), .equal(name))] }
        try tell(&world, 0, volume(by: "a.1", at: 9))
        try tell(&world, 1, volume(by: "b.1", at: 3))
        let b = try database(&world, "b") { $0.task.placement.constraints = pinned("n2") }
        let c = try database(&world, "c") { $0.task.placement.constraints = pinned("n3") }
        try settle(&world)
        #expect(world.active(b).map(\.nodeID) == [world.nodeIDs[1]])
        #expect(world.active(c).map(\.nodeID) == [world.nodeIDs[2]])
        // This service has no data on the node that its constraint now selects.
        let a = try database(&world, "a") { $0.task.placement.constraints = pinned("n3") }
        try settle(&world)
        #expect(try wait(of: a, in: world).hasPrefix("its volumes are on node n1, which does not satisfy"))
    }

    @Test func replicasPreferTheirNodes() throws {
        var world = try World()
        for name in ["n1", "n2", "n3"] { try world.node(name, memoryMiB: 1024) }
        let members = try database(&world, "m", replicas: 2) { $0.task.reservations.memoryBytes = 600 << 20 }
        let first = try run(&world, members, slot: 1, node: 2)
        let second = try run(&world, members, slot: 2, node: 1)
        try tell(&world, 2, volume(by: "m.1"))
        try tell(&world, 1, volume(by: "m.2"))
        // The predecessor still holds the node's resources for a moment.
        try world.apply([.update(try world.stored(first).desiring(.shutdown))])
        try settle(&world)
        let old = try #require([first, second].first { (try? world.stored($0).desiredState) == .shutdown })
        let next = try #require(world.active(members).first { $0.slot == old.slot })
        #expect(next.nodeID == nil && next.status.error.hasSuffix("until the task before it has ended"))
        try end(&world, old)
        try settle(&world)
        #expect(try world.stored(next).nodeID == old.nodeID)
        // Replicas do not wait for a node that does not accept them.
        try world.apply([.delete(.service(members.id), version: nil)])
        for task in world.tables.tasks.sorted { try world.apply([.delete(.task(task.id), version: nil)]) }
        try drain(&world, 1)
        let again = try database(&world, "m", replicas: 2)
        try settle(&world)
        #expect(world.active(again).map(\.nodeID) == [world.nodeIDs[2], world.nodeIDs[0]])
    }

    @Test func eachSlotFindsItsOwnVolume() throws {
        var world = try World(nodes: 3)
        for (node, slot) in [(0, 3), (1, 1), (2, 2)] {
            try tell(&world, node, volume("data-\(slot)", by: "m.\(slot)"))
        }
        for label in ["true", nil] {
            let members = try database(&world, "m", replicas: 3, volume: "data-{{.Task.Slot}}") {
                if let label { $0.labels = [SlotHomes.label: label] }
            }
            try settle(&world)
            #expect(world.active(members).map(\.nodeID) == [1, 2, 0].map { world.nodeIDs[$0] })
            try world.apply([.delete(.service(members.id), version: nil)])
            for task in world.tables.tasks.sorted { try world.apply([.delete(.task(task.id), version: nil)]) }
        }
    }

    /// As in Compose, two services that name the same volume share it.
    @Test func servicesThatShareALocalVolumeArePlacedOnOneNode() throws {
        var world = try World(nodes: 4)
        let services = try ["web", "worker"].map { try database(&world, $0) }
        try settle(&world)
        let node = try #require(world.active(services[0]).first?.nodeID)
        #expect(world.active(services[1]).map(\.nodeID) == [node])
        let later = try database(&world, "backup")
        try settle(&world)
        #expect(world.active(later).map(\.nodeID) == [node])
        // Here the volume is a network share that a user created on each node.
        for index in 0..<4 { try tell(&world, index, volume("nas", isMounted: true)) }
        let shared = try (1...3).map { try database(&world, "s\($0)", volume: "nas") }
        try settle(&world)
        #expect(Set(shared.flatMap { world.active($0).map(\.nodeID) }).count == 3)
    }

    /// `stack diff` shows this before any task is stopped.
    @Test func aTrialSaysWhichNodeIsWaitedFor() throws {
        var world = try World(nodes: 2)
        let db = try database(&world)
        _ = try run(&world, db, node: 0)
        try drain(&world, 0, .pause)
        try world.update(db) { $0.task.container.image = "v2" }
        var trial = TrialPlacement(world.tables, now: world.now)
        let outcome = try #require(try trial.outcomes(of: [db.id]).first)
        #expect(
            outcome.placed.isEmpty
                && outcome.obstacles.map(\.explanation) == [
                    "its volumes are on node n1, which is paused" + Self.move + Self.wayOut
                ])
    }
}
