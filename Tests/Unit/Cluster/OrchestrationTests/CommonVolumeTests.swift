import ClusterModel
import ClusterState
import Orchestration
import Primitives
import Testing

/// Replicas that mount one named volume.
@Suite struct CommonVolumeTests {
    private var test: TransferWorld

    init() throws { test = try TransferWorld() }

    @Test(arguments: [nil, "true"]) mutating func newReplicasJoinTheVolume(sticky: String?) throws {
        let web = try test.deploy("web") { $0.labels[SlotHomes.label] = sticky }
        try test.update(web) { $0.mode = .replicated(3) }
        try test.play()
        #expect(test.places(web) == [0, 0, 0] && test.created == ["n1/data"])
    }

    @Test mutating func readersJoinOnlyAVolumeThatAServiceWritesTo() throws {
        var mount = TransferWorld.mount("data")
        mount.readOnly = true
        try test.deploy("writer")
        let readers = try test.deploy("readers", [mount]) { $0.mode = .replicated(2) }
        #expect(test.places(readers) == [0, 0])
        mount.source = TransferWorld.mount("seeded").source
        let others = try test.deploy("others", [mount]) { $0.mode = .replicated(2) }
        #expect(Set(test.places(others)).count == 2)
    }

    @Test(arguments: ["sticky", "rebalance", "slot", "quorum", "port", "limit", "preference", "database"])
    mutating func aSpecThatAsksForSeveralNodesSpreads(reason: String) throws {
        let web = try test.deploy("web") { spec in
            spec.mode = .replicated(3)
            switch reason {
            case "sticky": spec.labels[SlotHomes.label] = "false"
            case "rebalance": spec.labels[Rebalance.label] = "10m"
            case "slot": spec.task.container.mounts.append(TransferWorld.mount("own-{{.Task.Slot}}"))
            case "quorum": spec.labels[MemberGroup.label] = "members"
            case "port": spec.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
            case "limit": spec.task.placement.maxReplicasPerNode = 2
            case "preference": spec.task.placement.spread = ["node.labels.zone"]
            default: spec.task.container.command = ["postgres"]
            }
        }
        #expect(Set(test.places(web)) == [0, 1, 2])
    }

    @Test mutating func theReplicasWaitForTheirNode() throws {
        let web = try test.deploy("web") { $0.mode = .replicated(2) }
        try test.set(0, isDown: true)
        try test.play(for: 60)
        #expect(test.created == ["n1/data"])
        try test.set(0, isDown: false)
        try test.play(for: 20)
        #expect(test.places(web) == [0, 0])
    }

    @Test mutating func aReplicaThatIsAddedDuringAMoveFollowsIt() throws {
        let web = try test.deploy("web") { $0.mode = .replicated(2) }
        try test.move(from: 0, to: 2)
        try test.play { $0.phases == [.switching] }
        try test.update(web) { $0.mode = .replicated(3) }
        try test.play(for: 30)
        #expect(test.places(web) == [2, 2, 2] && test.created == ["n1/data"])
    }

    @Test mutating func aSpreadServiceStaysFreeAfterItsReplicasHaveMet() throws {
        try test.set(2, .pause)
        let cache = try test.deploy("cache") {
            $0.mode = .replicated(2)
            $0.labels[SlotHomes.label] = "false"
        }
        try test.update(cache) { $0.labels = [:] }
        for (lost, survivor) in [(1, 0), (0, 1)] {
            try test.set(lost, isDown: true)
            try test.play(for: 20)
            #expect(test.places(cache) == [survivor, survivor])
            try test.set(lost, isDown: false)
            try test.play(for: 20)
        }
    }

    @Test func theFirstReplicaChoosesANodeWithRoomForAll() throws {
        var world = try World()
        try world.node("small", memoryMiB: 1024)
        let large = try world.node("large", memoryMiB: 4096)
        let web = try world.service(mode: .replicated(3)) {
            $0.task.container.mounts = [TransferWorld.mount("data")]
            $0.task.reservations.memoryBytes = 600 << 20
        }
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(world.active(web).map(\.nodeID) == [large.id, large.id, large.id])
    }
}
