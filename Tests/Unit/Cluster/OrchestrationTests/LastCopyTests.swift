import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Placing

/// Which copies may go, and which may take over. The task runs on node 0, and its copy is on node 1.
@Suite struct LastCopyTests {
    private var test: TransferWorld
    private let db: Service

    init() throws {
        var test = try TransferWorld()
        test.hasIdentities = true
        test.clockOffset = .seconds(-600)
        db = try test.deploy("db", [TransferWorld.mount("data", [Standby.label: "30s"])])
        self.test = test
        try #require(test.places(db) == [0] && complete == [0, 1])
    }

    /// The nodes with the volume or a complete copy.
    private var complete: [Int] {
        test.ids.indices.filter { index in
            guard let volume = test.tables.nodes[test.ids[index]]?.volumes.named("data") else { return false }
            return volume.copy == nil || volume.copy?.dataTime != nil
        }
    }

    private mutating func loseSource() throws {
        var status = NodeStatus(state: .down, since: test.world.now)
        status.cause = .heartbeatFailure
        try test.apply([.observeNode(test.ids[0], status, nil)])
    }

    enum Event: CaseIterable { case drainOfCopy, drainOfSource, moveElsewhere, moveToCopy, cancelledMove, newVolume }

    @Test(arguments: Event.allCases) mutating func twoNodesHaveTheDataUntilTheNextCopyIsComplete(_ event: Event) throws
    {
        switch event {
        case .drainOfCopy: try test.set(1, .drain)
        case .drainOfSource: try test.set(0, .drain)
        case .moveElsewhere: try test.move(from: 0, to: 2)
        case .moveToCopy, .cancelledMove: try test.move(from: 0, to: 1)
        case .newVolume: try test.update(db) { $0.task.container.mounts.append(TransferWorld.mount("logs")) }
        }
        if event == .cancelledMove {
            try test.play { $0.phases == [.switching] }
            try test.cancel(on: 0)
        } else if event != .drainOfCopy, event != .newVolume {
            try test.play { $0.phases.contains(.switched) }
        }
        test.copyLimit = .partial
        try test.play(for: 900, step: 100)
        #expect(complete.count >= 2 && complete.contains(1))
        test.copyLimit = .final
        try test.play(for: 900, step: 100)
        #expect(complete.count == 2 && test.phases == [.standby] && test.keptAside == [])
    }

    @Test mutating func theSourceOfAMoveBecomesTheCopyIfNoOtherNodeCan() throws {
        try test.set(2, .pause)
        try test.move(from: 0, to: 1)
        try test.play(for: 15) { $0.tables.nodes[$0.ids[0]]?.volumes.isEmpty == true }
        #expect(complete == [0, 1] && test.originals() == [1] && test.phases == [.standby])
    }

    @Test(arguments: [true, false]) mutating func aRemovedServiceKeepsItsCopyWhileTheSourceIsLost(isNoticed: Bool)
        throws
    {
        test.silent = [0]
        if isNoticed { try loseSource() }
        try test.apply([.delete(.service(db.id), version: nil)])
        try test.play(for: 900, step: 300)
        #expect(complete == [0, 1])
        test.silent = []
        try test.set(0, isDown: false)
        try test.play(for: 1)
        #expect(complete == [0] && test.phases == [])
    }

    @Test mutating func aRestoreForALostNodeKeepsTheCopyAside() throws {
        try loseSource()
        let identity = try #require(test.node(0).volumes.first?.data?.identity).after(HandoverID(value: 7))
        try test.report(2) {
            $0["data"] = NodeVolume(name: "data", usedAt: .zero, data: VolumeData(identity: identity, origin: .restore))
        }
        try test.store(
            VolumeMoves.replace(
                "data", of: test.ids[0], by: test.ids[2], dataTime: .zero, id: TransferID(value: 1), in: test.tables,
                now: test.world.now))
        try test.play(for: 60, step: 20)
        #expect(test.keptAside == ["n2/data"])
    }

    @Test(arguments: [true, false]) mutating func theCopyTakesOverFromASourceWithoutItsData(hasOther: Bool) throws {
        let task = try #require(test.world.active(db).first)
        let other = VolumeData(identity: VolumeIdentity(lineage: LineageID(value: 9)), origin: .user)
        try test.report(0) { $0["data"] = hasOther ? NodeVolume(name: "data", usedAt: .zero, data: other) : nil }
        let failed = TaskStatus(state: .failed, timestamp: test.world.now, container: task.status.container)
        try test.apply([.observeTask(task.id, failed)])
        try test.play(for: 20, step: 5)
        #expect(test.places(db) == [1] && test.created == ["n1/data"] && !test.keptAside.contains("n2/data"))
    }

    @Test(arguments: [0, 300, 400]) mutating func theSourcesOwnClockTellsTheAgeOfItsCopy(seconds: Int) throws {
        let dataTime = try #require(test.node(1).volumes.first?.copy?.dataTime)
        if seconds > 0 { try test.report(0) { $0["data"]?.sender?.overdueAt = dataTime + .seconds(seconds) } }
        try loseSource()
        try test.play(for: 60, step: 20)
        #expect(test.places(db) == [seconds == 400 ? nil : 1])
        #expect(try test.world.stored(db).dataLosses.map(\.dataTime) == (seconds == 400 ? [] : [dataTime]))
    }

    /// The source's present run is 1.
    @Test(arguments: [0, 1, 2] as [UInt64]) mutating func afterAShutdownOnlyTheLastRefreshTakesOver(run: UInt64) throws
    {
        try test.set(0, isDown: true)
        try test.report(1) { $0["data"]?.copy?.lastOfRun = run }
        try test.play(for: 60, step: 20)
        #expect(test.places(db) == [run == 1 ? 1 : nil])
        if run != 1 { #expect(try test.tables.shortfall(of: test.transfer()) == .lastWrites) }
        #expect(try test.world.stored(db).dataLosses == [])
    }

    @Test(arguments: [true, false]) mutating func aRebootLeavesTheVolumeAndOneCopy(hasThirdNode: Bool) throws {
        if !hasThirdNode { try test.set(2, .pause) }
        try test.set(0, isDown: true)
        try test.report(1) { $0["data"]?.copy?.lastOfRun = 1 }
        try test.play(for: 60, step: 20)
        try test.set(0, isDown: false)
        try test.play(for: 900, step: 100)
        #expect(complete == (hasThirdNode ? [1, 2] : [0, 1]) && test.keptAside == [] && test.phases == [.standby])
    }

    @Test mutating func aDrainedSourceIsAwaitedIfItsCopyIsFromBeforeTheTasksEnd() throws {
        try test.update(db) { $0.labels[SlotHomes.label] = "true" }
        try test.set(0, .drain)
        try test.play(for: 5)
        let end = test.world.now + test.clockOffset
        try test.report(0) { $0["data"]?.sender?.idleSince = end }
        try loseSource()
        try test.play(for: 60, step: 20)
        #expect(test.places(db) == [nil])
        try test.report(1) { $0["data"]?.copy?.dataTime = end }
        try test.play(for: 1)
        #expect(test.places(db) == [1])
    }

    @Test mutating func aRemovedTargetDoesNotBringTheSourcesDataBack() throws {
        try test.move(from: 0, to: 1)
        try test.play(for: 1)
        try #require(test.phases == [.switched, .standby])
        try test.remove(1)
        try test.play(for: 60, step: 10)
        #expect(test.places(db) == [2] && test.keptAside == ["n1/data"] && test.created == ["n1/data"])
    }

    /// With a twin, the new service shares the binding of the former one. Without, it goes by the volume's name.
    @Test(arguments: [true, false]) func norDoesItForAServiceThatWasRenamedSinceTheMove(hasTwin: Bool) throws {
        var test = try TransferWorld()
        test.hasIdentities = true
        let old = try test.deploy()
        try test.move(from: 0, to: 1)
        try test.play { $0.phases == [.switched] }
        test.silent = [0, 1]
        for index in test.silent.sorted() { try test.set(index, isDown: true) }
        if !hasTwin { try test.apply([.delete(.service(old.id), version: nil)]) }
        let new = try test.deploy("renamed")
        if hasTwin { try test.apply([.delete(.service(old.id), version: nil)]) }
        try test.settle()
        try test.remove(1)
        try test.settle()
        #expect(test.phases == [.takenOver])
        #expect(test.world.active(new).map(\.status.cause) == [.volumeMissing])
    }

    @Test mutating func aForcedMoveGetsAHeldCopyThatHasJoinedANewerTransfer() throws {
        var cluster = try #require(test.tables.cluster)
        var newer = try test.transfer()
        let held = newer.cancelled("it was cancelled on request", at: test.world.now)
        newer.id = TransferID(value: 77)
        cluster.transfers = [held, newer]
        try test.store(cluster)
        try loseSource()
        try test.move(from: 0, to: 1, isForced: true)
        try test.report(1) { $0["data"]?.copy?.transfer = newer.id }
        try test.play(for: 60, step: 20)
        #expect(test.places(db) == [1] && test.keptAside == [] && test.created == ["n1/data"])
    }

    @Test mutating func aMoveEndsIfAUserHasMadeItsCopyAVolume() throws {
        try test.move(from: 0, to: 1)
        try test.play { $0.phases == [.switching] }
        let move = try test.transfer()
        let chosen = try #require(test.node(1).volumes.first?.data?.identity).after(HandoverID(value: 7))
        try test.report(1) {
            $0["data"]?.copy = nil
            $0["data"]?.data?.identity = chosen
        }
        try test.settle()
        let ended = try #require(test.tables.transfers.first { $0.id == move.id })
        #expect(ended.phase == .cancelled && ended.fault.contains("has got a volume data"))
    }

    @Test mutating func aNodeThatIsUpHandsItsVolumesOverBeforeItsRemoval() throws {
        try test.store(#require(VolumeMoves.vacate(test.ids[0], in: test.tables, now: test.world.now)))
        try test.play { !$0.tables.isVacating($0.ids[0]) }
        #expect(test.phases.first == .switched)
        try test.remove(0)
        try test.play(for: 60, step: 20)
        #expect(test.places(db) == [1] && test.world.active(db).map(\.dataTime) == [nil])
    }

    @Test(arguments: ["web.2", "other.1"]) func aDrainDisplacesOnlyTheVolumeOfAFormerReplica(user: String) throws {
        var test = try TransferWorld(nodes: 2)
        let web = try test.deploy("web")
        try test.report(1) { $0["data"] = NodeVolume(name: "data", usedAt: .zero, usedBy: user) }
        try test.set(0, .drain)
        try test.play(for: 11)
        #expect(test.places(web) == [user == "web.2" ? 1 : nil])
    }

    /// The copy may have become complete since the target's last report.
    @Test mutating func noCopyIsDeletedOnceItsSourceHasLostTheVolume() throws {
        let cancelled = try test.transfer().cancelled("", at: test.world.now)
        try test.report(1) { $0["data"]?.copy = VolumeCopy(transfer: cancelled.id) }
        #expect(try test.tables.retention(after: cancelled, on: test.node(1)) == .delete)
        try test.report(0) { $0["data"] = nil }
        #expect(try test.tables.retention(after: cancelled, on: test.node(1)) == .keepAside)
    }

    @Test mutating func aCopyIsKeptAsideOnceEarlierDataWasPutBack() throws {
        let cancelled = try test.transfer().cancelled("", at: test.world.now)
        let (source, target) = (try test.node(0), try test.node(1))
        let identity = try #require(source.volumes.named("data")?.data?.identity)
        #expect(test.tables.retention(after: cancelled, on: target) == .hold)
        try test.report(0) { $0["data"]?.data?.identity = identity.putBack }
        #expect(test.tables.retention(after: cancelled, on: target) == .keepAside)
    }

    @Test mutating func aTransferHoldsItsCopyBeforeItsSourceHasReportedAsSender() throws {
        var transfer = try test.transfer()
        transfer.sender = nil
        try test.report(0) { $0["data"]?.sender = nil }
        #expect(try transfer.witnessing(test.node(0)).cancelled("", at: test.world.now).keepsCopy)
    }

    @Test mutating func aCancelledTransferDeletesNoCopyThatItMayHaveTakenAsItsBase() throws {
        var cluster = try #require(test.tables.cluster)
        var move = try test.transfer().cancelled("it was cancelled on request", at: test.world.now)
        move.id = TransferID(value: 77)
        cluster.transfers.append(move)
        try test.store(cluster)
        try test.settle()
        #expect(test.tables.transfers.first { $0.id == move.id }?.keepsCopy == true)
    }

    @Test mutating func `A cancelled move keeps its base beside the incomplete copy of a new volume`() throws {
        test.copyLimit = .caughtUp
        try test.update(db) { $0.task.container.mounts.append(TransferWorld.mount("logs")) }
        try test.play()
        try test.move(from: 0, to: 1)
        let (move, target) = (try test.transfer(), try test.node(1))
        try #require(target.hasAnyCopy(for: move) && target.completeCopies(for: move).isEmpty && complete == [0, 1])
        try test.cancel(on: 0)
        try test.settle()
        // The target has finished a round before it hears of the cancellation.
        let copy = VolumeCopy(transfer: move.id, stage: .consistent, dataTime: test.world.now)
        try test.report(1) { for name in move.volumes { $0[name]?.copy = copy } }
        try test.play()
        #expect(complete == [0, 1])
        test.copyLimit = .final
        try test.play(for: 900, step: 100)
        #expect(complete.count == 2 && test.phases == [.standby])
    }

    @Test(arguments: [true, false])
    mutating func `After a restore, only a reported copy takes over from a removed node`(isLeft: Bool) throws {
        var report = try #require(test.node(1).description)
        if !isLeft { report.volumes = [] }
        test.silent = [0, 1]
        try test.apply(test.tables.reportsOutdated(byRestoreAt: test.world.now))
        try test.remove(0)
        try test.play(for: 120, step: 20)
        #expect(test.phases == [.standby])
        try test.apply([.observeNode(test.ids[1], test.node(1).status, report)])
        try test.settle()
        #expect(test.phases.contains(.takenOver) == isLeft)
    }

    @Test mutating func aRestoredClusterDoesNotTrustAFinalCopy() throws {
        let revived = try test.transfer()
        try test.report(1) { $0["data"]?.copy?.stage = .final }
        try test.settle()
        #expect(!test.tables.transfers.contains { $0.id == revived.id && $0.phase.isSending })
        #expect(complete == [0, 1])
    }

    @Test mutating func noCopyTakesOverFromAVolumeThatItsSourceHasPutAside() throws {
        let standby = try test.transfer()
        var aside = try #require(test.node(0).volumes.first)
        aside.name = "data-aside"
        aside.data?.asideOf = "data"
        try test.report(0) { $0 = [aside.name: aside] }
        try test.settle()
        #expect(!test.tables.transfers.contains { $0.id == standby.id })
    }
}
