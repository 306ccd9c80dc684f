import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration
@testable import Placing

/// Tasks that stay with their volumes.
@Suite struct SlotHomeTests {
    private static let loops: [ControlLoopKind] = [.nodes, .replicas, .restarts, .allocation, .scheduling, .reaping]

    private func settle(_ world: inout World) throws {
        for _ in 0..<4 { for kind in Self.loops { try world.run(kind) } }
    }

    /// Creates a cluster whose state already uses the format with slot homes.
    private func world(nodes: Int) throws -> World {
        var world = try World(nodes: nodes)
        var first = try world.service("first", mode: .replicated(0))
        first.homes = [1: NodeID(value: 1)]
        try world.apply([.update(.service(first), bySpec: false)])
        return world
    }

    private func sticky(_ world: inout World, replicas: UInt64) throws -> Service {
        try world.service("db", mode: .replicated(replicas)) { $0.labels = [SlotHomes.label: "true"] }
    }

    private func run(_ world: inout World, _ service: Service, slot: UInt64, node: Int) throws -> ClusterTask {
        let home = world.nodeIDs[node]
        return try world.task(of: service, slot: slot, on: home, .running) {
            $0.status.container = ContainerStatus(containerID: "c\(slot)")
        }
    }

    @Test func aTaskWaitsForTheNodeThatHasItsVolumes() throws {
        var world = try world(nodes: 3)
        let db = try sticky(&world, replicas: 1)
        let node = try #require(world.tables.nodes[world.nodeIDs[1]])
        let old = try run(&world, db, slot: 1, node: 1)
        try world.apply([.observeNode(node.id, NodeStatus(state: .down, since: world.now), nil)])
        try settle(&world)
        let next = try #require(world.active(db).first)
        #expect(next.id != old.id && next.nodeID == nil)
        #expect(next.status.error == "its volumes are on node n2, which is down")
        try world.apply([.observeNode(node.id, NodeStatus(state: .ready, since: world.now), nil)])
        try world.observe(old, .shutdown)
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [node.id])
    }

    @Test(arguments: ["nothing", "drain", "label"])
    func aTaskThatNoOtherNodeCanReplaceStaysOnItsUnheardNode(release: String) throws {
        var world = try world(nodes: 2)
        let db = try sticky(&world, replicas: 1)
        let node = world.nodeIDs[1]
        let task = try run(&world, db, slot: 1, node: 1)
        var status = NodeStatus(state: .down, since: world.now)
        status.cause = .heartbeatFailure
        try world.apply([.observeNode(node, status, nil)])
        try settle(&world)
        world.wait(.seconds(48 * 3600))
        try settle(&world)
        #expect(try world.active(db).map(\.id) == [task.id] && world.tables.staysOnLostNode(world.stored(task)))
        switch release {
        case "drain": try world.update(try #require(world.tables.nodes[node])) { $0.spec.availability = .drain }
        case "label": try world.update(db) { $0.labels = [SlotHomes.label: "false"] }
        default: try world.apply([.observeNode(node, NodeStatus(state: .ready, since: world.now), nil)])
        }
        try settle(&world)
        #expect(try world.stored(task).desiredState == (release == "nothing" ? .running : .shutdown))
    }

    /// Both tasks use the same volumes, and the old one may keep running while its node is cut off.
    @Test func aStickyTaskNeverRunsConcurrentlyWithItsPredecessor() throws {
        var world = try world(nodes: 2)
        let db = try sticky(&world, replicas: 1)
        let node = world.nodeIDs[0]
        let old = try run(&world, db, slot: 1, node: 0)
        try world.apply([.observeNode(node, NodeStatus(state: .down, since: world.now), nil)])
        try settle(&world)
        world.wait(.seconds(48 * 3600))
        try settle(&world)
        try world.apply([.observeNode(node, NodeStatus(state: .ready, since: world.now), nil)])
        try settle(&world)
        let next = try #require(world.active(db).first)
        #expect(next.id != old.id && next.nodeID == node && next.desiredState == .ready)
        try world.observe(old, .shutdown)
        try settle(&world)
        #expect(try world.stored(next).desiredState == .running)
    }

    @Test func aSlotScaledDownAndUpReturnsToItsVolumes() throws {
        var world = try world(nodes: 3)
        let db = try sticky(&world, replicas: 2)
        _ = try run(&world, db, slot: 1, node: 0)
        let second = try run(&world, db, slot: 2, node: 2)
        try settle(&world)
        #expect(try world.stored(db).homes == [1: world.nodeIDs[0], 2: world.nodeIDs[2]])
        try world.update(db) { $0.mode = .replicated(1) }
        try settle(&world)
        try world.observe(second, .shutdown)
        try settle(&world)
        #expect(world.active(db).map(\.slot) == [1])
        try world.update(db) { $0.mode = .replicated(2) }
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[0], world.nodeIDs[2]])
        // The slot's volumes are lost with the removed node.
        let lost = world.nodeIDs[2]
        try world.apply([.delete(.node(lost), version: nil)])
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[0], world.nodeIDs[1]])
    }

    @Test func removingTheStickyLabelLetsTasksMove() throws {
        var world = try world(nodes: 2)
        let db = try sticky(&world, replicas: 1)
        let old = try run(&world, db, slot: 1, node: 0)
        try settle(&world)
        try world.update(try #require(world.tables.nodes[world.nodeIDs[0]])) { $0.spec.availability = .drain }
        try settle(&world)
        try world.observe(old, .shutdown)
        try settle(&world)
        let reason =
            "its volumes are on node n1, which is drained; `swarmctl volume move VOLUME NODE` takes them to another node"
        #expect(world.active(db).map(\.status.error) == [reason])
        try world.update(db) { $0.labels = [:] }
        try settle(&world)
        #expect(world.active(db).map(\.nodeID) == [world.nodeIDs[1]])
        #expect(try world.stored(db).homes.isEmpty)
    }

    @Test func invalidOrConflictingStickyLabelsAreRejected() throws {
        let world = try world(nodes: 1)
        func fault(_ labels: [String: String], _ mode: ServiceMode = .replicated(1)) -> String {
            let spec = ServiceSpec(
                name: "db", labels: labels, task: TaskSpec(container: ContainerSpec(image: "a")), mode: mode)
            do throws(Failure) {
                try ServiceValidation.validate(spec, in: world.tables)
                return ""
            } catch { return error.message }
        }
        #expect(fault([SlotHomes.label: "true"]) == "")
        #expect(fault([SlotHomes.label: "yes"]).hasSuffix("it may be \"true\" or \"false\""))
        #expect(fault([SlotHomes.label: "true"], .global).contains("no effect on a global service"))
        #expect(fault([SlotHomes.label: "true"], .replicated(1_001)).contains("at most 1000 replicas"))
        #expect(fault([SlotHomes.label: "true", Rebalance.label: "10m"]).contains("contradict each other"))
    }

    /// Rolls back to `x-sticky` and one replica per node, after the slots have run without them on these nodes.
    ///
    /// - Parameter hasVolumes: whether the slots have left volumes on the first two nodes.
    /// - Returns: the slots' nodes afterwards.
    private func placesAfterRollback(from places: [Int], hasVolumes: Bool = true) throws -> [Int?] {
        var test = try TransferWorld()
        let plain = ServiceSpec(name: "db", task: TaskSpec(container: ContainerSpec(image: "v2")), mode: .replicated(2))
        let db = Service(id: ServiceID(value: 1_000), spec: plain)
        try test.apply([.create(.service(db))])
        for (index, place) in places.enumerated() {
            try test.world.task(of: db, slot: UInt64(index + 1), on: test.ids[place], .running) {
                $0.status.container = ContainerStatus(containerID: "c\(index)")
            }
            let volume = NodeVolume(name: "data", usedAt: test.world.now, usedBy: "db.\(index + 1)")
            if hasVolumes { try test.report(index) { $0["data"] = volume } }
        }
        var spec = plain
        spec.labels = [SlotHomes.label: "true"]
        spec.task.container.image = "v1"
        spec.task.container.mounts = hasVolumes ? [TransferWorld.mount("data")] : []
        spec.task.placement.maxReplicasPerNode = 1
        test.world.wait(.seconds(1))
        let restored = ServiceUpdates.returned(try test.world.stored(db), to: spec, now: test.world.now)
        try test.apply([.update(.service(restored), bySpec: true)])
        try test.play(for: 20)
        #expect(try test.world.stored(db).update?.state == .rollbackCompleted && test.created == [])
        return test.places(db)
    }

    @Test(arguments: [[0, 0], [1, 1], [2, 0], [1, 2], [1, 0]])
    func aRollbackReturnsEachReplicaToItsOwnVolume(places: [Int]) throws {
        #expect(try placesAfterRollback(from: places) == [0, 1])
    }

    @Test(arguments: [true, false]) func onlyAWritableBindHoldsAReplicaOnANodeThatIsBarred(isReadOnly: Bool) throws {
        var test = try TransferWorld()
        let bind = Mount(
            source: .bind(path: "/srv/a", propagation: .rprivate, createsSource: false), target: "/b",
            readOnly: isReadOnly)
        let db = try test.deploy("db", [bind]) { $0.mode = .replicated(2) }
        try #require(test.places(db) == [0, 1])
        try test.update(db) {
            $0.labels[SlotHomes.label] = "true"
            $0.task.container.mounts.append(TransferWorld.mount("data"))
            $0.task.placement.constraints = [Constraint(key: .hostname, .notEqual("n1"))]
        }
        try test.play(for: 30)
        let isWaiting = test.world.active(db).contains { $0.status.cause == .volumeNodeUnavailable }
        #expect(isWaiting == !isReadOnly)
        if isReadOnly { #expect(test.places(db) == [2, 1]) }
    }

    /// A volume and its record name only their last user, so only its binding leads the other replica back.
    @Test func replicasThatSharedAVolumeReturnToItWhenTheirMountDoes() throws {
        var test = try TransferWorld()
        test.hasIdentities = true
        for node in [1, 2] { try test.set(node, .pause) }
        let db = try test.deploy { ($0.mode, $0.labels) = (.replicated(2), [SlotHomes.label: "true"]) }
        for node in [1, 2] { try test.set(node, .active) }
        try test.update(db) {
            ($0.labels, $0.task.container.mounts) = ([:], [])
            $0.task.placement.constraints = [Constraint(key: .hostname, .notEqual("n1"))]
        }
        try test.play(for: 30)
        try #require(Set(test.places(db)) == [1, 2])
        try test.update(db) { $0 = db.spec }
        try test.play(for: 30)
        #expect(test.places(db) == [0, 0] && test.created == ["n1/data"])
    }

    @Test func replicasWithoutDataDoNotWaitForEachOthersNode() throws {
        #expect(Set(try placesAfterRollback(from: [0, 0], hasVolumes: false).compactMap { $0 }).count == 2)
    }
}
