import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Anonymous volumes that the managers learn of after they have placed the slot's next task.
@Suite struct LateWriteTests {
    private var cluster: TransferWorld

    init() throws {
        cluster = try TransferWorld(nodes: 2)
        cluster.hasIdentities = true
    }

    private func volume(of service: Service, slot: UInt64 = 1) -> NodeVolume {
        let identity = VolumeIdentity(lineage: LineageID(value: UInt128(slot)))
        let data = VolumeData(identity: identity, isWritten: true, target: "/v")
        return NodeVolume(name: "late-\(slot)", usedAt: .zero, usedBy: "web.\(slot)", service: service.id, data: data)
    }

    /// Starts a service with an unwritten anonymous volume on node 0. Other tasks make node 1 the emptier one.
    private mutating func deploy(besides: [Mount] = [], _ change: (inout ServiceSpec) -> Void = { _ in }) throws
        -> Service
    {
        try cluster.set(1, .pause)
        try cluster.deploy("filler", [TransferWorld.mount("")]) { $0.mode = .replicated(3) }
        let web = try cluster.deploy("web", besides + [TransferWorld.mount("")], change)
        try cluster.set(1, .active)
        return web
    }

    /// Lets the slot's task write to its volume when it is stopped, which is after its successor was prepared on node 1.
    private mutating func writeAtStop(_ web: Service, slot: UInt64 = 1) throws {
        let old = try #require(cluster.world.active(web).first { $0.slot == slot })
        try cluster.play(for: 30) { $0.tables.tasks[old.id]?.isActive == false }
        try #require(cluster.world.active(web).filter { $0.slot == slot }.map(\.nodeID) == [cluster.ids[1]])
        let written = volume(of: web, slot: slot)
        try cluster.report(0) { $0[written.name] = written }
    }

    @Test(arguments: [true, false]) mutating func theVolumeFollowsTheNextTask(isDrain: Bool) throws {
        let web = try deploy()
        if isDrain { try cluster.set(0, .drain) } else { try cluster.update(web) { $0.task.container.image = "v2" } }
        try writeAtStop(web)
        try cluster.play(for: 30)
        #expect(cluster.places(web) == [1] && cluster.originals("late-1") == [1] && cluster.phases.isEmpty)
        #expect(cluster.world.active(web).flatMap(\.volumeBindings).map(\.volume) == ["late-1"])
        #expect(try cluster.world.stored(web).dataLosses == [])
    }

    @Test mutating func aSuccessorOnARemovedNodeDoesNotHideTheVolume() throws {
        cluster = try TransferWorld(nodes: 3)
        cluster.hasIdentities = true
        try cluster.set(2, .pause)
        let web = try deploy()
        let old = try #require(cluster.world.active(web).first)
        try cluster.update(web) { $0.task.container.image = "v2" }
        try cluster.play(for: 30) { $0.tables.tasks[old.id]?.isActive == false }
        try cluster.set(2, .active)
        try cluster.remove(1)
        cluster.silent = [0]
        try cluster.play()
        try #require(cluster.world.active(web).map(\.nodeID) == [cluster.ids[2]])
        let written = volume(of: web)
        try cluster.report(0) { $0[written.name] = written }
        cluster.silent = []
        try cluster.play(for: 30)
        #expect(cluster.world.active(web).flatMap(\.volumeBindings).map(\.volume) == ["late-1"])
    }

    @Test mutating func aTaskThatNeedsNothingNewReturnsToTheVolume() throws {
        let web = try deploy()
        try cluster.update(web) { $0.task.forceUpdate += 1 }
        try writeAtStop(web)
        try cluster.play { !$0.phases.isEmpty }
        #expect(cluster.places(web) == [0] && cluster.phases.isEmpty)
    }

    @Test mutating func aChangedConstraintLeavesTheVolumeAndSaysSo() throws {
        let web = try deploy()
        let constraint = try Constraint(parsing: "node.id==\(cluster.ids[1])")
        try cluster.update(web) { $0.task.placement.constraints = [constraint] }
        try writeAtStop(web)
        try cluster.play(for: 30)
        #expect(cluster.places(web) == [1] && cluster.originals("late-1") == [0])
        #expect(try cluster.world.stored(web).dataLosses.map(\.volume) == ["late-1"])
    }

    @Test mutating func aDrainTriesAFailedMoveAgain() throws {
        let web = try deploy()
        cluster.copyLimit = .caughtUp
        try cluster.set(0, .drain)
        try writeAtStop(web)
        try cluster.play(for: 660, step: 60) { $0.phases.contains(.cancelled) }
        try #require(cluster.phases == [.cancelled])
        cluster.copyLimit = .final
        try cluster.play(for: 30)
        #expect(cluster.places(web) == [1] && cluster.originals("late-1") == [1])
    }

    @Test(arguments: [0, 1]) mutating func startFirstNamesTheLossAndGoesOnWithTheRunningTask(node: Int) throws {
        let web = try deploy { $0.update.order = .startFirst }
        if node == 0 { try cluster.set(1, .pause) }
        try cluster.update(web) { $0.task.forceUpdate += 1 }
        try cluster.play(for: 30)
        try #require(cluster.places(web) == [node])
        var left = volume(of: web)
        left.usedAt = cluster.world.now
        try cluster.report(0) { $0[left.name] = left }
        try cluster.play()
        // The node gives the slot the volume of the task that runs on.
        if node == 0 { try cluster.report(0) { $0[left.name]?.usedBy = "" } }
        try cluster.play()
        let stored = try cluster.world.stored(web)
        #expect(stored.recentLosses(at: cluster.world.now).map { $0.text.contains("`order: stop-first`") } == [true])
        #expect(stored.volumeBindings == [])
        try cluster.update(web) { $0.task.forceUpdate += 1 }
        try cluster.settle()
        let next = try #require(cluster.world.active(web).first { $0.awaitsPredecessor })
        #expect(next.nodeID == cluster.ids[node] && next.volumeBindings == [])
    }

    /// The slot has gone on without node 0's volume. Its task on node 1 has then stopped while that node was away.
    @Test(arguments: [true, false]) mutating func aVolumeThatWasLeftGivesWayToALaterOne(hasSaved: Bool) throws {
        var web = try cluster.world.service("web") { $0.task.container.mounts = [TransferWorld.mount("")] }
        try cluster.world.task(of: web, on: cluster.ids[1], .shutdown) {
            ($0.desiredState, $0.status.container) = (.shutdown, ContainerStatus(containerID: "c"))
        }
        let older = volume(of: web)
        var later = older
        (later.name, later.usedAt) = ("later", cluster.world.now)
        later.data?.identity = VolumeIdentity(lineage: LineageID(value: 99))
        try cluster.report(0) { $0[older.name] = older }
        if hasSaved { try cluster.report(1) { $0[later.name] = later } }
        web = try cluster.world.stored(web)
        web.volumeBindings = [try #require(ReportedVolume(older, on: cluster.ids[0])).binding(slot: 1, target: "/v")]
        web.dataLosses = [DataLoss(slot: 1, volume: older.name, hostname: "n", time: cluster.world.now)]
        try cluster.apply([.update(.service(web), bySpec: false)])
        try cluster.settle()
        #expect(cluster.world.active(web).flatMap(\.volumeBindings).map(\.volume) == [hasSaved ? "later" : "late-1"])
    }

    @Test mutating func itFollowsTheMoveOfANamedVolumeToo() throws {
        let web = try deploy(besides: [TransferWorld.mount("data")])
        try cluster.set(0, .drain)
        try writeAtStop(web)
        try cluster.play(for: 30)
        #expect(cluster.places(web) == [1] && cluster.originals("late-1") == [1] && cluster.originals("data") == [1])
    }

    @Test mutating func anUnwrittenVolumeCausesNoMoveAndNoWait() throws {
        let web = try deploy()
        try cluster.set(0, .drain)
        try cluster.play { !$0.phases.isEmpty }
        #expect(cluster.places(web) == [1] && cluster.phases.isEmpty)
    }

    @Test mutating func theTaskWaitsForTheMoveAndReturnsToTheDataIfThatFails() throws {
        let web = try deploy()
        cluster.copyLimit = .caughtUp
        try cluster.update(web) { $0.task.container.image = "v2" }
        try writeAtStop(web)
        try cluster.play(for: 30)
        #expect(cluster.places(web) == [nil] && cluster.phases == [.switching])
        try cluster.play(for: 660, step: 60)
        #expect(cluster.places(web) == [0] && cluster.originals("late-1") == [0])
    }

    /// One of several replicas leaves its anonymous volume on a drained node, whenever it has written to it.
    @Test(arguments: [true, false]) mutating func aReplicasVolumeFollowsOnlyInAnUpdate(isUpdate: Bool) throws {
        let web = try deploy {
            $0.mode = .replicated(2)
            $0.update.parallelism = 2
        }
        if isUpdate { try cluster.update(web) { $0.task.container.image = "v2" } } else { try cluster.set(0, .drain) }
        try writeAtStop(web)
        try cluster.play(for: 30)
        #expect(cluster.places(web).first == 1 && cluster.originals("late-1") == [isUpdate ? 1 : 0])
    }

    @Test mutating func aReplicaReturnsToItsVolumeIfTheNextNodeHasAnOlderOne() throws {
        let web = try deploy {
            $0.mode = .replicated(2)
            $0.update.parallelism = 2
        }
        var older = volume(of: web)
        older.name = "older"
        older.data?.identity = VolumeIdentity(lineage: LineageID(value: 99))
        try cluster.update(web) { $0.task.container.image = "v2" }
        try writeAtStop(web)
        try cluster.report(1) { $0[older.name] = older }
        try cluster.play(for: 30)
        #expect(cluster.places(web).first == 0 && cluster.originals("late-1") == [0])
    }

    @Test mutating func aServiceThatIsNotStickyLeavesItsVolume() throws {
        let web = try deploy { $0.labels[SlotHomes.label] = "false" }
        try cluster.set(0, .drain)
        try writeAtStop(web)
        try cluster.play(for: 30)
        #expect(cluster.places(web) == [1] && cluster.originals("late-1") == [0])
    }

    @Test mutating func replicasThatAreScaledDownHaveLostNothing() throws {
        let web = try cluster.world.service(mode: .replicated(2))
        for (index, node) in cluster.ids.enumerated() {
            let slot = UInt64(index + 1)
            try cluster.world.task(of: web, slot: slot, on: node, .shutdown) {
                ($0.desiredState, $0.status.container) = (.shutdown, ContainerStatus(containerID: "old"))
            }
            try cluster.world.task(of: web, slot: slot, on: node, .running) {
                $0.status.container = ContainerStatus(containerID: "new")
            }
            let written = volume(of: web, slot: slot)
            try cluster.report(index) { $0[written.name] = written }
        }
        try cluster.world.update(web) { $0.mode = .replicated(1) }
        try cluster.world.settle(.bindings, .replicas)
        #expect(try cluster.world.stored(web).dataLosses == [])
    }
}
