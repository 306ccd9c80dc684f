import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Placing

@Suite struct VolumeUseTests {
    /// `db` runs on `data`, and another node has an aside volume `old` of its lineage.
    private struct Scene {
        var world: TransferWorld
        var service: Service
        let home: Int
        let other: Int

        init(_ labels: [String: String] = [:]) throws {
            var world = try TransferWorld()
            let service = try world.deploy("db", [TransferWorld.mount("data", labels)])
            let home = try #require(world.originals().first)
            let identity =
                try world.node(home).volumes.named("data")?.data?.identity
                ?? VolumeIdentity(lineage: LineageID(value: 7))
            try world.report(home) { $0["data"]?.data = VolumeData(identity: identity, isWritten: true) }
            try world.report((home + 1) % 3) {
                $0["old"] = NodeVolume(
                    name: "old", usedAt: .zero, data: VolumeData(identity: identity, isWritten: true, asideOf: "data"))
            }
            try world.settle()
            (self.world, self.service, self.home, other) = (world, service, home, (home + 1) % 3)
        }

        var next: ClusterTask? { world.world.active(service).first }
        var place: Int? { world.index(of: next?.nodeID) }

        mutating func endStoppingTasks() throws {
            for task in world.tables.tasks(of: service.id) where world.tables.isStopping(task) {
                var status = task.status
                (status.state, status.isServing) = (.shutdown, false)
                try world.apply([.observeTask(task.id, status)])
            }
            try world.settle()
        }

        func mount() throws -> SlotMount {
            try #require(SlotMount.all(of: try world.world.stored(service), in: world.tables).first)
        }

        /// - Parameter kind: nil for an empty volume.
        func choose(_ kind: VolumeCandidate.Kind?, isForced: Bool = false) throws -> [Change] {
            let source = try mount().candidates(in: world.tables).first { $0.kind == kind }
            try #require(source?.kind == kind)
            return try VolumeUse(try mount(), isForced: isForced, in: world.tables, now: world.world.now).choose(
                source, id: HandoverID(value: 99)
            ).changes
        }
    }

    @Test(arguments: [VolumeCandidate.Kind.aside, nil])
    func theRunningTaskStopsBeforeItsSuccessorGetsTheChoice(kind: VolumeCandidate.Kind?) throws {
        var scene = try Scene()
        #expect(try scene.choose(.volume).isEmpty)
        try scene.world.apply(try scene.choose(kind))
        try scene.world.settle()
        let active = scene.world.world.active(scene.service)
        #expect(active.map(\.desiredState) == [.ready])
        #expect(scene.world.index(of: active.first?.nodeID) == (kind == nil ? scene.home : nil))
        #expect(try scene.choose(kind).isEmpty)
        try scene.endStoppingTasks()
        #expect(scene.place == (kind == nil ? scene.home : scene.other))
        #expect(scene.next?.volumeBindings.first?.choice?.source == (kind == nil ? "" : "old"))
    }

    @Test func aNodeThatIsLostAfterTheChoiceNeedsForceToo() throws {
        var scene = try Scene()
        try scene.world.apply(try scene.choose(.aside))
        try scene.world.settle()
        try scene.world.set(scene.home, isDown: true)
        try scene.world.settle()
        #expect(scene.place == nil && scene.next?.status.error.contains("--force") == true)
        try scene.world.apply(try scene.choose(.aside, isForced: true))
        try scene.world.settle()
        #expect(scene.place == scene.other)
    }

    @Test func theTaskOfARenamedServiceStopsFirstToo() throws {
        var scene = try Scene()
        let former = try scene.world.world.stored(scene.service)
        var spec = former.spec
        spec.name = "renamed"
        scene.service = Service(id: ServiceID(value: 5_000), spec: spec)
        try scene.world.apply([.delete(.service(former.id), version: nil), .create(.service(scene.service))])
        try scene.world.settle()
        var own = try #require(scene.next)
        own.status.state = .shutdown
        try scene.world.apply([.observeTask(own.id, own.status)])
        try scene.world.set(scene.home, isDown: true)
        try scene.world.settle()
        let failure = #expect(throws: Failure.self) { try scene.choose(.aside) }
        #expect(failure?.message.contains("--force") == true)
    }

    @Test func aNodeThatIsUnheardSinceARestoreNeedsForceEvenIfTheDataIsMissing() throws {
        var scene = try Scene()
        let third = 3 - scene.home - scene.other
        let node = try scene.world.node(third)
        var description = node.description
        description?.restoredAt = scene.world.world.now + .seconds(1)
        try scene.world.apply([.observeNode(node.id, node.status, description)])
        try scene.world.report(scene.home) { $0["data"] = nil }
        for task in scene.world.world.active(scene.service) {
            var status = task.status
            (status.state, status.isServing) = (.shutdown, false)
            try scene.world.apply([.observeTask(task.id, status)])
        }
        let failure = #expect(throws: Failure.self) { try scene.choose(.aside) }
        #expect(failure?.message.contains(node.hostname) == true)
    }

    @Test func aNodeThatMayStillWriteNeedsForce() throws {
        var scene = try Scene()
        try scene.world.set(scene.home, isDown: true)
        try scene.world.settle()
        let failure = #expect(throws: Failure.self) { try scene.choose(.aside) }
        #expect(failure?.message.contains("--force") == true)
        #expect(try !scene.choose(.aside, isForced: true).isEmpty)
    }

    @Test func theFormerDatasCopyIsNeitherCancelledNorPreferredToItsSource() throws {
        var scene = try Scene([Standby.label: "30s"])
        #expect(scene.world.phases == [.standby])
        let failure = #expect(throws: Failure.self) { try scene.choose(.copy) }
        #expect(failure?.message.contains("volume move") == true)
        try scene.world.apply(try scene.choose(nil))
        #expect(scene.world.phases.isEmpty)
    }

    @Test func `A new standby copy begins only when the node has carried out the choice`() throws {
        var scene = try Scene([Standby.label: "30s"])
        try scene.world.apply(try scene.choose(nil))
        try scene.endStoppingTasks()
        #expect(scene.place == scene.home && scene.world.phases.isEmpty)
        let chosen = try #require(try scene.mount().binding).identity
        try scene.world.report(scene.home) { $0["data"]?.data = VolumeData(identity: chosen) }
        try scene.world.settle()
        #expect(scene.world.phases == [.standby])
    }
}
