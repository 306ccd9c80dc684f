import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Placing

/// Moves of volumes, on request and by drains. A service's first task goes to node 0.
@Suite struct VolumeMoveTests {
    private var test: TransferWorld

    init() throws { test = try TransferWorld() }

    /// Plays until the old tasks have ended, and the last changes are still to be copied.
    private mutating func holdSwitching() throws {
        test.copyLimit = .consistent
        try test.play()
        try #require(test.phases.last == .switching)
    }

    @Test mutating func aTaskFollowsItsVolumeAndTheOldDataIsDeletedLast() throws {
        let db = try test.deploy()
        let old = try #require(test.world.active(db).first)
        test.copyLimit = .partial
        try test.move(from: 0, to: 2)
        try test.play(for: 5)
        #expect(test.phases == [.copying] && test.places(db) == [0])
        test.copyLimit = .caughtUp
        try test.play { $0.phases == [.switching] }
        #expect(try test.world.stored(old).isActive, "it runs until its successor is ready")
        try test.play(for: 5)
        #expect(try test.world.stored(old).status.state == .shutdown && test.phases == [.switching])
        #expect(test.world.active(db).map(\.desiredState) == [.preparing])
        test.copyLimit = .final
        try test.play(for: 9)
        #expect(test.phases == [.switched] && test.places(db) == [2] && test.originals() == [0, 2])
        #expect(test.tables.holders(ofVolume: "data").map(\.hostname) == ["n3"])
        try test.play(for: 2)
        #expect(test.phases == [] && test.originals() == [2] && test.created == ["n1/data"] && test.keptAside == [])
    }

    @Test(arguments: [true, false]) mutating func aMoveEndsWhenTheConstraintsExcludeItsTarget(isSwitching: Bool) throws
    {
        let db = try test.deploy()
        test.copyLimit = isSwitching ? .caughtUp : .partial
        try test.move(from: 0, to: 2)
        try test.play { $0.phases == [.switching] }
        try test.update(db) { $0.task.placement.constraints = [Constraint(key: .hostname, .notEqual("n3"))] }
        try test.play(for: 10)
        #expect(try test.transfer().fault == "node n3 does not satisfy the constraints or platforms of db")
        #expect(test.phases == [.cancelled] && test.places(db) == [0] && test.created == ["n1/data"])
    }

    @Test mutating func servicesThatShareAVolumeMoveTogetherWithAllTheirVolumes() throws {
        let db = try test.deploy()
        let web = try test.deploy("web", [TransferWorld.mount("data"), TransferWorld.mount("logs")])
        try test.move(from: 0, to: 1)
        #expect(try test.transfer().volumes == ["data", "logs"] && test.transfer().slots.count == 2)
        try test.play(for: 11)
        #expect(test.places(db) == [1] && test.places(web) == [1] && test.phases == [])
        #expect(test.originals("logs") == [1] && test.created == ["n1/data", "n1/logs"])
    }

    @Test(arguments: [true, false]) mutating func aVolumeWithoutTasksMovesAndIsFoundLater(isSticky: Bool) throws {
        let db = try test.deploy { if isSticky { $0.labels[SlotHomes.label] = "true" } }
        // The volume's last user is another service.
        let other = try test.deploy("other")
        for service in [db, other] { try test.update(service) { $0.mode = .replicated(0) } }
        try test.play()
        try test.move(from: 0, to: 2)
        try test.play()
        #expect(test.phases == [] && test.originals() == [2])
        try test.update(db) { $0.mode = .replicated(1) }
        try test.play()
        #expect(test.places(db) == [2] && test.created == ["n1/data"])
    }

    @Test mutating func oneSlotOfAStickyServiceMovesWithItsOwnVolume() throws {
        let members = try test.deploy("m", [TransferWorld.mount("data-{{.Task.Slot}}")]) {
            ($0.mode, $0.labels) = (.replicated(2), [SlotHomes.label: "true"])
        }
        try test.move("data-2", from: 1, to: 2)
        try test.play(for: 11)
        #expect(test.places(members) == [0, 2] && test.originals("data-2") == [2] && test.phases == [])
        #expect(try test.world.stored(members).homes == [1: test.ids[0], 2: test.ids[2]])
        #expect(test.created == ["n1/data-1", "n2/data-2"])
    }

    private mutating func constrainAwayFromTheVolume() throws -> Service {
        let db = try test.deploy { $0.task.placement.constraints = [Constraint(key: .hostname, .equal("n1"))] }
        try test.update(db) { $0.task.placement.constraints = [Constraint(key: .hostname, .equal("n3"))] }
        try test.play()
        return db
    }

    /// The seeds give the old and the new task their ids in either order.
    @Test(arguments: 1...8 as ClosedRange<UInt64>) mutating func `A move lets a waiting update go on`(seed: UInt64)
        throws
    {
        test.world.random = SeededRandom(seed: seed)
        let db = try constrainAwayFromTheVolume()
        try test.move(from: 0, to: 2)
        try test.play(for: 11)
        #expect(test.places(db) == [2] && test.created == ["n1/data"])
    }

    @Test mutating func `After the update has paused, the volume moves as the refusal says`() throws {
        let db = try constrainAwayFromTheVolume()
        try test.play(for: 130)
        try #require(try test.world.stored(db).isUpdatePaused)
        #expect(test.refusal { try $0.move(from: 0, to: 2) }.contains("`swarmctl service scale db=0`"))
        #expect(!test.refusal { try $0.move(from: 0, to: 1) }.contains("scale"))
        try test.update(db) { $0.mode = .replicated(0) }
        try test.play()
        try test.move(from: 0, to: 2)
        try test.play()
        try test.update(db) { $0.mode = .replicated(1) }
        try test.play()
        #expect(test.places(db) == [2] && test.created == ["n1/data"])
    }

    @Test mutating func anAnonymousVolumeMoves() throws {
        let db = try test.deploy("db", [])
        try test.move("anonymous", from: 0, to: 2)
        try test.play(for: 11)
        #expect(test.places(db) == [2] && test.originals("anonymous") == [2] && test.created == ["n1/anonymous"])
    }

    @Test mutating func impossibleMovesAreRefused() throws {
        try test.deploy()
        try test.deploy("local", [TransferWorld.mount("of-{{.Node.Hostname}}")])
        try test.deploy("agent", [TransferWorld.mount("each")]) { $0.mode = .global }
        #expect(test.refusal { try $0.move(from: 0, to: 0) }.hasSuffix("is on node n1 already"))
        #expect(test.refusal { try $0.move(from: 1, to: 0) }.hasPrefix("node n2 has no volume data"))
        #expect(test.refusal { try $0.move("of-n2", from: 1, to: 0) }.hasSuffix("has another name on each node"))
        #expect(test.refusal { try $0.move("each", from: 1, to: 0) }.contains("the global service agent"))
        #expect(test.refusal { try $0.cancel(on: 0) }.contains("is not moving"))
        try test.set(1, .pause)
        #expect(test.refusal { try $0.move(from: 0, to: 1) }.hasSuffix("node n2 is paused"))
        try test.move(from: 0, to: 2)
        try test.move(from: 0, to: 2)
        #expect(test.phases == [.copying])
        #expect(test.refusal { try $0.move(from: 0, to: 1) }.contains("it is moving to node n3"))
    }

    // MARK: Failures

    enum Moment: CaseIterable { case copying, successorAssigned, successorReady, oldTaskEnded }

    @Test(arguments: Moment.allCases, [true, false])
    mutating func aCancelledMoveLeavesTheTaskWithItsVolume(at moment: Moment, isSticky: Bool) throws {
        let db = try test.deploy { if isSticky { $0.labels[SlotHomes.label] = "true" } }
        let old = try #require(test.world.active(db).first)
        try test.move(from: 0, to: 1)
        test.copyLimit = moment == .copying ? .partial : .consistent
        try test.play { test in
            moment == .successorAssigned && test.phases == [.switching]
                || moment == .successorReady && test.tables.tasks[old.id]?.isActive == false
        }
        try test.cancel(on: 0)
        try test.play(for: 1)
        #expect(try test.places(db) == [0] && test.node(1).volumes == [] && test.created == ["n1/data"])
        #expect(try test.world.stored(old).isActive == (moment == .copying || moment == .successorAssigned))
        #expect(try test.transfer().fault == "it was cancelled on request")
        try test.play(for: 600, step: 300)
        #expect(test.phases == [])
    }

    /// The target may delete its copy before the leader has looked at the cancellation.
    @Test mutating func aSuccessorIsStoppedEvenIfItsCopyIsGone() throws {
        let db = try test.deploy()
        try test.move(from: 0, to: 1)
        try test.play { $0.phases == [.switching] }
        var old = try #require(test.world.active(db).first { $0.nodeID == test.ids[0] })
        old.desiredState = .shutdown
        try test.apply([.update(old)])
        try test.cancel(on: 0)
        try test.report(1) { $0 = [:] }
        try test.play(for: 1)
        #expect(test.places(db) == [0] && test.created == ["n1/data"])
    }

    @Test mutating func aMoveThatHasArrivedCannotBeCancelledButReversed() throws {
        let db = try test.deploy()
        try test.move(from: 0, to: 1)
        try test.play()
        #expect(test.refusal { try $0.cancel(on: 0) }.contains("has arrived already"))
        try test.move(from: 1, to: 0)
        try test.play(for: 11)
        #expect(test.places(db) == [0] && test.originals() == [0] && test.keptAside == ["n1/data"] && test.phases == [])
    }

    @Test mutating func aSuccessorThatFailsCancelsTheMoveAndTheOldTaskRunsOn() throws {
        let db = try test.deploy()
        let old = test.world.active(db).map(\.id)
        test.rejecting = [1]
        try test.move(from: 0, to: 1)
        try test.play(for: 10)
        #expect(try test.transfer().fault == "db cannot start on node n2: no such image")
        #expect(try test.world.active(db).map(\.id) == old && test.node(1).volumes == [])
    }

    @Test(arguments: [0, 1]) mutating func aNodeThatGoesDownWhileSwitchingCancelsTheMove(node: Int) throws {
        let db = try test.deploy()
        try test.move(from: 0, to: 1)
        try holdSwitching()
        try test.set(node, isDown: true)
        try test.play(for: 1)
        #expect(try test.phases == [.cancelled] && test.transfer().fault == "node n\(node + 1) is down")
        #expect(test.places(db) == [node == 0 ? nil : 0])
        try test.set(node, isDown: false)
        try test.play(for: 1)
        #expect(try test.places(db) == [0] && test.node(1).volumes == [] && test.created == ["n1/data"])
    }

    @Test mutating func theSourceGetsItsVolumeBackIfTheTargetIsRemovedBeforeATaskHasRun() throws {
        let db = try test.deploy()
        try test.move(from: 0, to: 1)
        try test.play { $0.phases == [.switched] }
        try test.remove(1)
        try test.play(for: 1)
        #expect(test.places(db) == [0] && test.phases == [] && test.created == ["n1/data"])
    }

    @Test mutating func anUpdateWhoseTaskIsPreparedOnTheSourceContinuesOnTheTarget() throws {
        let db = try test.deploy()
        try test.update(db) { $0.task.container.image = "v2" }
        try test.play { $0.world.active(db).map(\.awaitsPredecessor) == [true] }
        test.silent = [0]
        try test.move(from: 0, to: 1)
        try test.play()
        #expect(test.world.active(db).map(\.nodeID) == [test.ids[1]])
        test.silent = []
        try test.play(for: 11)
        #expect(test.places(db) == [1] && test.world.active(db).map(\.spec.container.image) == ["v2"])
    }

    // MARK: Drains

    @Test mutating func aDrainMovesTheVolumeWhileItsTaskRuns() throws {
        let db = try test.deploy()
        test.copyLimit = .partial
        try test.set(0, .drain)
        try test.play(for: 1_000, step: 100)
        #expect(try test.transfer().isOfDrain && test.places(db) == [0])
        #expect(test.refusal { try $0.cancel(on: 0) }.contains("--availability active n1"))
        test.copyLimit = .final
        try test.play(for: 11)
        #expect(test.places(db) == [1] && test.originals() == [1] && test.phases == [])
    }

    @Test mutating func drainsMoveTheVolumeOfASleepingService() throws {
        try test.apply([.create(.network(DoorWorld.ingress))])
        let db = try test.deploy { $0.task.httpPorts = [80] }
        var asleep = try test.world.stored(db)
        asleep.asleepSince = test.world.now
        try test.apply([.update(.service(asleep), bySpec: false)])
        try test.play()
        for node in [0, 1] {
            try test.set(node, .drain)
            try test.play(for: 11)
        }
        #expect(test.places(db) == [] && test.originals() == [2] && test.phases == [])
        try test.update(db) { _ in }
        try test.play()
        #expect(test.places(db) == [2] && test.created == ["n1/data"])
    }

    @Test mutating func aDrainMovesServicesThatShareVolumesTogether() throws {
        let (uploads, logs) = (TransferWorld.mount("uploads"), TransferWorld.mount("logs"))
        let services = [
            try test.deploy("web", [uploads]), try test.deploy("worker", [uploads, logs]),
            try test.deploy("shipper", [logs]),
        ]
        try test.set(0, .drain)
        try test.play(for: 15)
        #expect(services.flatMap(test.places) == [1, 1, 1] && test.created == ["n1/uploads", "n1/logs"])
    }

    @Test mutating func theVolumesOfASlotWithoutATaskMoveTogether() throws {
        test.hasIdentities = true
        let db = try test.deploy("db", [TransferWorld.mount("data"), TransferWorld.mount("wal")])
        try test.update(db) { $0.mode = .replicated(0) }
        try test.play()
        try test.move(from: 0, to: 2)
        #expect(try test.transfer().volumes == ["data", "wal"])
        try test.play()
        try test.update(db) { $0.mode = .replicated(1) }
        try test.play()
        #expect(test.places(db) == [2] && test.created == ["n1/data", "n1/wal"])
    }

    /// Drains node 0 of two, and then node 1 as soon as the task runs there.
    private mutating func drainBothInTurn() throws -> Service {
        test = try TransferWorld(nodes: 2)
        test.hasIdentities = true
        let db = try test.deploy()
        try test.set(0, .drain)
        try test.play()
        try #require(test.phases == [.switched] && test.places(db) == [1])
        try test.set(0, .active)
        try test.set(1, .drain)
        return db
    }

    @Test mutating func aDrainJustAfterAMoveTakesTheVolumeBack() throws {
        let db = try drainBothInTurn()
        try test.play(for: 5)
        #expect(test.places(db) == [1], "it runs until the first node has deleted its old data")
        try test.play(for: 20)
        #expect(test.places(db) == [0] && test.originals() == [0] && test.phases == [])
        #expect(test.created == ["n1/data"] && test.keptAside == [])
    }

    @Test(arguments: [true, false]) mutating func aDrainWaitsOnlyForANodeThatCanTakeTheVolumeBack(isSilent: Bool) throws
    {
        let db = try drainBothInTurn()
        try test.play()
        if isSilent { test.silent = [0] } else { try test.set(0, .pause) }
        try test.play(for: isSilent ? 65 : 0)
        #expect(test.places(db) == [isSilent ? 1 : nil])
        try test.play(for: 10)
        #expect(test.places(db) == [nil] && test.originals().contains(1))
    }

    @Test(arguments: [true, false]) mutating func aDrainTriesTheTargetOfAnEarlierFailedMove(wasDrain: Bool) throws {
        test = try TransferWorld(nodes: 2)
        let db = try test.deploy()
        test.rejecting = [1]
        if wasDrain { try test.set(0, .drain) } else { try test.move(from: 0, to: 1) }
        try test.play(for: 10)
        try test.set(0, .active)
        try test.play(for: 10)
        try #require(test.phases == [.cancelled] && test.places(db) == [0])
        test.rejecting = []
        try test.set(0, .drain)
        try test.play(for: 11)
        #expect(test.places(db) == [1] && test.originals() == [1] && test.created == ["n1/data"])
    }

    enum Hindrance: CaseIterable { case noNode, sticky, sharedWithSticky, failingTargets }

    @Test(arguments: Hindrance.allCases) mutating func aDrainThatCannotMoveStopsTheTask(_ hindrance: Hindrance) throws {
        let db = try test.deploy { if hindrance == .sticky { $0.labels[SlotHomes.label] = "true" } }
        if hindrance == .sharedWithSticky { try test.deploy("other") { $0.labels[SlotHomes.label] = "true" } }
        if hindrance == .noNode { for node in [1, 2] { try test.set(node, .pause) } }
        if hindrance == .failingTargets { test.rejecting = [1, 2] }
        try test.set(0, .drain)
        try test.play(for: 10)
        #expect(test.phases == (hindrance == .failingTargets ? [.cancelled, .cancelled] : []))
        let errors = test.world.active(db).map(\.status.error)
        #expect(errors.count == 1 && errors[0].hasPrefix("its volumes are on node n1, which is drained"))
        try test.set(0, .active)
        try test.play(for: 10)
        #expect(test.places(db) == [0] && test.created == ["n1/data"])
    }

    @Test mutating func aNodeThatIsActiveAgainKeepsItsTask() throws {
        let db = try test.deploy()
        let old = test.world.active(db).map(\.id)
        test.copyLimit = .partial
        try test.set(0, .drain)
        try test.play()
        #expect(test.phases == [.copying])
        try test.set(0, .active)
        try test.play(for: 10)
        #expect(try test.phases == [] && test.world.active(db).map(\.id) == old && test.node(1).volumes == [])
    }

    // MARK: Restores

    @Test(arguments: [true, false]) mutating func aRestoredVolumeReplacesThatOfALostNode(isSticky: Bool) throws {
        let db = try test.deploy("db", [TransferWorld.mount("data"), TransferWorld.mount("logs")]) {
            if isSticky { $0.labels[SlotHomes.label] = "true" }
        }
        try test.set(0, isDown: true)
        try test.play()
        let savedAt = Timestamp(nanoseconds: 5)
        func restore(_ name: String, _ test: inout TransferWorld) throws {
            try test.report(2) { $0[name] = NodeVolume(name: name, usedAt: savedAt) }
            try test.store(
                VolumeMoves.replace(
                    name, of: test.ids[0], by: test.ids[2], dataTime: savedAt, id: TransferID(value: 1),
                    in: test.tables,
                    now: test.world.now))
        }
        #expect(test.refusal { try restore("data", &$0) }.contains("also use logs"))
        try test.play()
        #expect(test.places(db) == [nil])
        try restore("logs", &test)
        try test.play()
        #expect(test.places(db) == [2] && test.world.active(db).map(\.dataTime) == [savedAt])
        try test.set(0, isDown: false)
        try test.play()
        #expect(test.keptAside == ["n1/data", "n1/logs"] && test.phases == [] && test.places(db) == [2])
    }
}
