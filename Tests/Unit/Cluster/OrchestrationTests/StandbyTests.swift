import ClusterModel
import ClusterState
import Placing
import Primitives
import Testing

/// Standby copies. The service's task runs on node 0, and its copy is on node 1.
@Suite struct StandbyTests {
    private static let mounts = [TransferWorld.mount("data", [Standby.label: "30s"])]
    private var test: TransferWorld

    init() throws { test = try TransferWorld() }

    @discardableResult
    private mutating func deploy(isSticky: Bool = false) throws -> Service {
        let db = try test.deploy("db", Self.mounts) { if isSticky { $0.labels[SlotHomes.label] = "true" } }
        try #require(test.places(db) == [0] && standbyNodes == [1])
        return db
    }

    private var standbyNodes: [Int?] {
        test.tables.transfers.filter { $0.phase == .standby }.map { test.index(of: $0.target) }
    }

    @Test mutating func aCopyIsKeptAsLongAsAServiceAsksForIt() throws {
        let db = try deploy()
        let (first, tasks) = (try test.transfer(), test.world.active(db).map(\.id))
        #expect(first.interval == .seconds(30) && test.tables.holders(ofVolume: "data").map(\.hostname) == ["n1"])
        try test.update(db) { $0.task.container.mounts = [TransferWorld.mount("data", [Standby.label: "5s"])] }
        try test.play()
        #expect(try test.transfer().interval == .seconds(5) && test.world.active(db).map(\.id) == tasks)
        try test.update(db) { $0.mode = .replicated(0) }
        try test.play(for: 60, step: 30)
        #expect(test.tables.transfers.map(\.id) == [first.id])
        try test.update(db) { $0.task.container.mounts = [TransferWorld.mount("data")] }
        try test.play()
        #expect(try test.phases == [] && test.node(1).volumes == [] && test.keptAside == [])
    }

    @Test mutating func aCopyIsMadeOnceANodeCanTakeIt() throws {
        try test.set(1, .pause)
        try test.report(2) { $0["data"] = NodeVolume(name: "data", usedAt: .zero) }
        try test.report(0) { $0["data"] = NodeVolume(name: "data", usedAt: Timestamp(nanoseconds: 1)) }
        try test.deploy("db", Self.mounts)
        #expect(test.phases == [])
        try test.report(2) { $0 = [:] }
        try test.play()
        #expect(standbyNodes == [2])
    }

    @Test(arguments: [true, false]) mutating func aNodeThatRefusedTheTaskIsTheLastChoice(hasOther: Bool) throws {
        for node in [1, 2] { try test.set(node, .pause) }
        let db = try test.deploy("db", Self.mounts)
        var refused = try #require(test.world.active(db).first)
        (refused.id, refused.nodeID, refused.desiredState) = (TaskID(value: 1), test.ids[1], .shutdown)
        refused.status.state = .rejected
        try test.apply([.create(.task(refused))])
        for node in hasOther ? [2, 1] : [1] { try test.set(node, .active) }
        try test.play()
        #expect(standbyNodes == [hasOther ? 2 : 1])
    }

    @Test mutating func volumesOfOneNameGetTheirCopiesOnDifferentNodes() throws {
        test = try TransferWorld(nodes: 4)
        let members = try test.deploy("m") {
            $0.mode = .replicated(2)
            $0.labels = [SlotHomes.label: "true"]
            $0.task.placement.spread = ["node.labels.zone"]
        }
        test.silent = [2, 3]
        try test.update(members) { $0.task.container.mounts = Self.mounts }
        try test.set(3, .pause)
        try test.play()
        #expect(standbyNodes == [2])
        try test.set(3, .active)
        try test.play()
        #expect(standbyNodes == [2, 3])
    }

    @Test mutating func theOnlyManagerGetsNoCopyThatAWorkerCanTake() throws {
        var manager = try test.node(2)
        manager.manager = ManagerStatus(raftID: 1, address: "192.0.2.3:2377")
        try test.apply([.update(.node(manager), bySpec: false)])
        let mount = TransferWorld.mount("data-{{.Task.Slot}}", [Standby.label: "30s"])
        let members = try test.deploy("m", [mount]) {
            ($0.mode, $0.labels) = (.replicated(2), [SlotHomes.label: "true"])
        }
        #expect(Set(test.places(members)) == [0, 1] && Set(standbyNodes) == [0, 1])
    }

    @Test(arguments: [true, false]) mutating func aCopyLeavesTheOnlyManagerWithoutAGap(isSourceLost: Bool) throws {
        test.hasIdentities = true
        var manager = try test.node(1)
        manager.manager = ManagerStatus(raftID: 1, address: "192.0.2.2:2377")
        try test.apply([.update(.node(manager), bySpec: false)])
        try test.set(2, .pause)
        let db = try deploy()
        test.silent = [2]
        try test.set(2, .active)
        try test.play(for: 30, step: 30)
        #expect(standbyNodes == [1])
        try test.play(for: 60, step: 30)
        #expect(standbyNodes == [1, 2])
        // Without this cause the node would count as shut down, and its copy as lacking the last writes.
        var status = NodeStatus(state: .down, since: test.world.now)
        status.cause = .heartbeatFailure
        if isSourceLost { try test.apply([.observeNode(test.ids[0], status, nil)]) }
        test.silent = []
        try test.play(for: 120, step: 15)
        let faults = test.tables.transfers.map { "\($0.phase) \($0.fault)" }
        #expect(test.places(db) == [isSourceLost ? 1 : 0], "\(faults)")
        #expect(standbyNodes == [2], "\(faults)")
        #expect(test.keptAside == [])
    }

    @Test mutating func aCopyFollowsConstraintsThatLeaveItsTaskRunning() throws {
        let db = try test.deploy("db", Self.mounts) {
            $0.task.placement.constraints = [Constraint(key: .hostname, .equal("n1"))]
        }
        let tasks = test.world.active(db).map(\.id)
        #expect(test.phases == [])
        for (excluded, target) in [("n3", 1), ("n2", 2)] {
            try test.update(db) { $0.task.placement.constraints = [Constraint(key: .hostname, .notEqual(excluded))] }
            try test.play(for: 10, step: 10)
            #expect(standbyNodes == [target] && test.world.active(db).map(\.id) == tasks)
        }
    }

    enum Loss: CaseIterable { case down, drained, removed }

    @Test(arguments: Loss.allCases) mutating func aLostTargetIsReplaced(_ loss: Loss) throws {
        let db = try deploy()
        switch loss {
        case .drained: try test.set(1, .drain)
        case .removed: try test.remove(1)
        case .down:
            try test.set(1, isDown: true)
            try test.play(for: 290, step: 145)
            #expect(standbyNodes == [1], "it may only be restarting")
        }
        try test.play(for: 10, step: 10)
        #expect(standbyNodes == [2] && test.places(db) == [0])
        if loss == .down { try test.set(1, isDown: false) }
        try test.play()
        #expect(test.phases == [.standby])
    }

    @Test(arguments: [true, false]) mutating func theCopyTakesOverOnlyAfterTheOldTaskMustHaveStopped(isSticky: Bool)
        throws
    {
        let db = try deploy(isSticky: isSticky)
        let dataTime = try #require(test.node(1).copy(for: test.transfer())?.dataTime)
        try test.set(0, isDown: true)
        try test.play(for: 39)
        #expect(test.phases == [.standby] && test.places(db) == [0])
        try test.play(for: 1)
        #expect(test.places(db) == [1] && test.world.active(db).map(\.dataTime) == [dataTime])
        #expect(test.phases == [.takenOver, .standby] && standbyNodes == [2])
        try test.set(0, isDown: false)
        try test.play(for: 1)
        #expect(test.keptAside == ["n1/data"] && test.phases == [.standby] && test.places(db) == [1])
        #expect(test.created == ["n1/data"])
    }

    @Test mutating func aJumpOfTheLeadersClockDoesNotShortenTheWait() throws {
        _ = try deploy()
        try test.set(0, isDown: true)
        try test.play(for: 5)
        test.jumpClock(by: .seconds(600))
        try test.play(for: 39)
        #expect(test.phases == [.standby])
        try test.play(for: 1)
        #expect(test.phases.first == .takenOver)
    }

    @Test mutating func aSourceThatReturnsInTimeKeepsItsTask() throws {
        let db = try deploy()
        let tasks = test.world.active(db).map(\.id)
        try test.set(0, isDown: true)
        try test.play(for: 30, step: 10)
        try test.set(0, isDown: false)
        try test.play(for: 60, step: 10)
        #expect(test.phases == [.standby] && test.world.active(db).map(\.id) == tasks)
    }

    @Test mutating func anIncompleteCopyNeverTakesOver() throws {
        test.copyLimit = .caughtUp
        let db = try deploy()
        try test.set(0, isDown: true)
        try test.play(for: 60, step: 20)
        #expect(try test.transfer().fault.contains("was not complete") && test.places(db) == [nil])
        #expect(test.world.active(db).first?.status.error.hasSuffix("whether a standby copy can take over") == true)
        #expect(test.refusal { try $0.move(from: 0, to: 1, isForced: true) }.contains("there is no standby copy"))
    }

    @Test mutating func aCopyThatIsTooOldTakesOverOnlyByForce() throws {
        let db = try deploy()
        try test.play(for: 400, step: 400)
        try test.set(0, isDown: true)
        try test.play(for: 60, step: 20)
        #expect(
            try test.transfer().fault.contains("`swarmctl volume move --force n1/data n2`") && test.places(db) == [nil])
        #expect(test.refusal { try $0.move(from: 0, to: 1) }.contains("--force continues with the standby copy"))
        try test.move(from: 0, to: 1, isForced: true)
        try test.play()
        #expect(test.places(db) == [1] && test.created == ["n1/data"])
    }

    @Test mutating func aSourceThatReturnsRightAfterAForcedTakeoverLosesItsTask() throws {
        let db = try deploy()
        try test.set(0, isDown: true)
        try test.move(from: 0, to: 1, isForced: true)
        try test.play(for: 5)
        try test.set(0, isDown: false)
        try test.play(for: 1)
        #expect(test.places(db) == [1] && test.keptAside == ["n1/data"] && test.phases == [.standby])
    }

    @Test mutating func aRemovedSourceIsReplacedOnlyAfterItsTaskMustHaveStopped() throws {
        let db = try deploy()
        try test.play(for: 100, step: 100)
        try test.remove(0)
        try test.play(for: 39)
        let waiting = try #require(test.world.active(db).first)
        #expect(test.phases == [.standby] && waiting.nodeID == nil)
        #expect(waiting.status.error.hasPrefix("its standby copy on node n2 takes over once"))
        try test.play(for: 2)
        #expect(test.places(db) == [1] && test.created == ["n1/data"] && standbyNodes == [2])
        try test.play(for: 600, step: 300)
        #expect(test.phases == [.standby])
    }

    @Test mutating func aSourceThatWasDownLongEnoughIsReplacedAtItsRemoval() throws {
        let db = try deploy()
        try test.play(for: 400, step: 400)
        try test.set(0, isDown: true)
        try test.play(for: 60, step: 20)
        try #require(test.places(db) == [nil])
        try test.remove(0)
        try test.play(for: 1)
        #expect(test.places(db) == [1])
    }

    @Test mutating func aForcedMoveToAnotherNodeNamesTheCopy() throws {
        try deploy()
        try test.set(0, isDown: true)
        let refusal = test.refusal { try $0.move(from: 0, to: 2, isForced: true) }
        #expect(refusal.contains("the standby copy is on node n2: `swarmctl volume move --force n1/data n2`"))
    }

    @Test mutating func theTargetOfAnEarlierTakeoverGetsACopyAgain() throws {
        let db = try deploy()
        try test.set(0, isDown: true)
        try test.play(for: 40, step: 20)
        try test.set(1, .drain)
        try test.play(for: 11)
        try #require(test.places(db) == [2] && standbyNodes == [])
        try test.set(1, .active)
        try test.play()
        #expect(standbyNodes == [1])
    }

    @Test mutating func formerDataOfTheSlotGivesWayOnlyIfNoOtherNodeIsLeft() throws {
        test = try TransferWorld(nodes: 4)
        try deploy()
        try test.report(2) { $0["data"] = NodeVolume(name: "data", usedAt: .zero, usedBy: "db.1") }
        try test.set(1, .drain)
        try test.play()
        #expect(standbyNodes == [3])
        try test.set(3, .drain)
        try test.play()
        #expect(standbyNodes == [2])
    }

    /// The takeover's record stays as long as the lost node does.
    @Test mutating func aVolumeThatMovesOnAfterATakeoverIsFoundThere() throws {
        var cluster = try #require(test.tables.cluster)
        cluster.spec.taskHistoryLimit = 0
        try test.store(cluster)
        let db = try deploy()
        try test.set(0, isDown: true)
        try test.play(for: 40, step: 20)
        try test.update(db) { $0.mode = .replicated(0) }
        try test.play()
        try test.move(from: 1, to: 2)
        try test.play()
        try test.update(db) { $0.mode = .replicated(1) }
        try test.play()
        #expect(test.places(db) == [2] && test.created == ["n1/data"])
    }

    // MARK: Moves to the copy

    @Test mutating func aDrainUsesTheCopy() throws {
        let db = try deploy()
        let id = try test.transfer().id
        try test.set(0, .drain)
        try test.play()
        #expect(test.tables.transfers.first?.id == id && test.places(db) == [1] && standbyNodes == [2])
    }

    @Test mutating func aDrainGivesUpOnACopyThatCannotBeWritten() throws {
        let db = try deploy()
        try test.set(2, .pause)
        try test.report(0) { $0["data"]?.transferFault = "the disk of node n2 is full" }
        try test.set(0, .drain)
        try test.play(for: 290, step: 145)
        #expect(try test.transfer().fault == "the disk of node n2 is full" && test.places(db) == [0])
        try test.play(for: 20, step: 10)
        #expect(test.phases == [.cancelled, .standby] && test.places(db) == [nil])
    }

    @Test(arguments: [true, false]) mutating func aMoveToTheCopyDoesNotEndItsProtection(isSwitching: Bool) throws {
        let db = try deploy()
        test.copyLimit = .consistent
        try test.move(from: 0, to: 1)
        if isSwitching { try test.play { $0.phases == [.switching] } }
        try test.set(0, isDown: true)
        try test.play(for: 39)
        #expect(test.phases == [isSwitching ? .switching : .copying])
        try test.play(for: 2)
        #expect(test.places(db) == [1] && test.phases.first == .takenOver && test.created == ["n1/data"])
    }

    @Test(arguments: [true, false]) mutating func aCancelledMoveToTheCopyLeavesItReadyToTakeOver(isDrain: Bool) throws {
        let db = try deploy()
        let first = try test.transfer()
        // The fault keeps the move from switching.
        try test.report(0) { $0["data"]?.transferFault = "no route" }
        if isDrain { try test.set(0, .drain) } else { try test.move(from: 0, to: 1) }
        try test.play()
        try #require(test.phases == [.copying])
        test.copyLimit = .partial
        if isDrain { try test.set(0, .active) } else { try test.cancel(on: 0) }
        try test.play()
        let again = try test.transfer()
        #expect(test.phases == [.standby] && again.id == first.id && again.interval == first.interval)
        #expect(!again.isOfDrain)
        try test.set(0, isDown: true)
        try test.play(for: 60, step: 20)
        #expect(test.places(db) == [1] && test.created == ["n1/data"])
    }

    @Test mutating func aMoveToTheCopyThatIsCancelledWhileSwitchingGetsANewCopy() throws {
        let db = try deploy()
        let first = try test.transfer()
        test.copyLimit = .consistent
        try test.move(from: 0, to: 1)
        try test.play { $0.phases == [.switching] }
        try test.cancel(on: 0)
        try test.play(for: 1)
        #expect(try test.phases == [.cancelled, .standby] && test.transfer().id != first.id && test.places(db) == [0])
    }

    @Test mutating func aMoveElsewhereGetsANewCopy() throws {
        let db = try deploy()
        try test.move(from: 0, to: 2)
        try test.play(for: 11)
        #expect(try test.places(db) == [2] && test.phases == [.standby] && test.transfer().source == test.ids[2])
    }
}
