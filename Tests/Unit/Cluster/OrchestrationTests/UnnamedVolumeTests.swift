import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Services whose image declares an anonymous volume, which only the nodes know about.
@Suite struct UnnamedVolumeTests {
    private static let loops: [ControlLoopKind] = [
        .volumes, .nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping,
    ]

    private func settle(_ world: inout World) throws {
        for _ in 0..<4 { for kind in Self.loops { try world.run(kind) } }
    }

    private func tell(_ world: inout World, _ node: Int, _ service: ServiceID, by user: String) throws {
        let node = try #require(world.tables.nodes[world.nodeIDs[node]])
        var description = try #require(node.description)
        description.volumes = [NodeVolume(name: "x", usedAt: world.now, usedBy: user, service: service)]
        try world.apply([.observeNode(node.id, node.status, description)])
    }

    private func run(_ world: inout World, _ service: Service, slot: UInt64 = 1, node: Int) throws {
        _ = try world.task(of: service, slot: slot, on: world.nodeIDs[node], .running) {
            $0.status.container = ContainerStatus(containerID: "c\(slot)")
        }
    }

    private func drain(_ world: inout World, _ node: Int, _ availability: NodeAvailability) throws {
        try world.update(try #require(world.tables.nodes[world.nodeIDs[node]])) { $0.spec.availability = availability }
    }

    private func end(_ world: inout World, of service: Service) throws {
        for task in world.tables.tasks(of: service.id) where !task.isActive && !task.status.state.isTerminal {
            var status = task.status
            (status.state, status.isServing) = (.shutdown, false)
            try world.apply([.observeTask(task.id, status)])
        }
    }

    @Test(arguments: [nil, "false"]) func theOnlyTaskWaitsForItsNode(label: String?) throws {
        var world = try World(nodes: 3)
        let db = try world.service("db", mode: .replicated(1)) {
            if let label { $0.labels = [SlotHomes.label: label] }
        }
        try run(&world, db, node: 1)
        try tell(&world, 1, db.id, by: "db.1")
        #expect(world.tables.volumeTie(of: db) == (label == nil ? .firm : .none))
        // No node can take the volume at the time of the drain.
        if label == nil { for node in [0, 2] { try drain(&world, node, .pause) } }
        try drain(&world, 1, .drain)
        try settle(&world)
        for node in [0, 2] { try drain(&world, node, .active) }
        try end(&world, of: db)
        try settle(&world)
        guard label == nil else {
            // The old task keeps running until the new one is ready.
            #expect(world.active(db).contains { $0.nodeID != nil && $0.nodeID != world.nodeIDs[1] })
            return
        }
        let waiting = try #require(world.active(db).first)
        #expect(waiting.nodeID == nil && waiting.status.error.hasPrefix("its volumes are on node n2, which is drained"))
        try drain(&world, 1, .active)
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[1]])
    }

    /// Otherwise a database would continue without its data.
    @Test(arguments: [true, false]) func startFirstStopsTheOldTaskFirst(hasVolume: Bool) throws {
        var world = try World(nodes: 2)
        var db = try world.service("db", mode: .replicated(1)) { $0.update.order = .startFirst }
        try run(&world, db, node: 1)
        if hasVolume { try tell(&world, 1, db.id, by: "db.1") }
        db = try #require(world.tables.services[db.id])
        try world.update(db) { $0.task.container.environment = ["A=1"] }
        try settle(&world)
        let next = try #require(world.active(db).first { $0.spec.container.environment == ["A=1"] })
        #expect((next.desiredState < .running) == hasVolume)
    }

    /// A named volume in which the image keeps its data. Replicas that share it write to it concurrently anyway.
    @Test(arguments: [(1, "db.1", true), (2, "db.1", false), (1, "other.1", false)])
    func startFirstStopsTheOldTaskFirst(replicas: UInt64, user: String, isStopFirst: Bool) throws {
        var world = try World(nodes: 1)
        let mount = Mount(source: .volume(name: "x", copiesImageContent: true), target: "/data")
        var db = try world.service("db", mode: .replicated(replicas)) {
            $0.update.order = .startFirst
            $0.task.container.mounts = [mount]
        }
        for slot in 1...replicas { try run(&world, db, slot: slot, node: 0) }
        try tell(&world, 0, user == "db.1" ? db.id : ServiceID(value: 99), by: user)
        db = try #require(world.tables.services[db.id])
        try world.update(db) { $0.task.container.environment = ["A=1"] }
        try settle(&world)
        let next = try #require(world.active(db).first { $0.spec.container.environment == ["A=1"] })
        #expect((next.desiredState < .running) == isStopFirst)
    }

    /// As in Compose, where `down` and `up` start with new anonymous volumes.
    @Test func aNewServiceWithTheSameNameIsNotTiedToTheOldVolume() throws {
        var world = try World(nodes: 2)
        try tell(&world, 0, ServiceID(value: 99), by: "db.1")
        try drain(&world, 0, .pause)
        let db = try world.service("db", mode: .replicated(1))
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[1]])
    }

    @Test func replicasReturnToTheNodesWithTheirVolumes() throws {
        var world = try World(nodes: 3)
        let members = try world.service("m", mode: .replicated(2))
        try tell(&world, 2, members.id, by: "m.1")
        try tell(&world, 1, members.id, by: "m.2")
        try settle(&world)
        let tasks = world.active(members).sorted { $0.slot < $1.slot }
        #expect(tasks.map(\.nodeID) == [world.nodeIDs[2], world.nodeIDs[1]])
    }
}
