import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Placing

/// Moves and standby copies that meet an update, a rename, a restore or a lost node. A service's first task goes to node 0.
@Suite struct InterruptedMoveTests {
    private static let protected = [TransferWorld.mount("data", [Standby.label: "30s"])]
    private var test: TransferWorld

    init() throws {
        test = try TransferWorld(nodes: 4)
        test.hasIdentities = true
    }

    private func serving(_ service: Service) -> [ClusterTask] { test.world.active(service).filter(\.status.isServing) }

    private mutating func report(_ task: ClusterTask, _ change: (inout TaskStatus) -> Void) throws {
        var status = try test.world.stored(task).status
        change(&status)
        try test.apply([.observeTask(task.id, status)])
    }

    private mutating func lose(_ node: Int) throws {
        var status = NodeStatus(state: .down, since: test.world.now)
        status.cause = .heartbeatFailure
        try test.apply([.observeNode(test.ids[node], status, nil)])
    }

    // MARK: Updates

    enum Moment: CaseIterable { case beforeSwitch, whileTaskRuns, afterTaskEnded }

    @Test(arguments: Moment.allCases, [true, false])
    mutating func `A new mount gets its volume where the others stay`(at moment: Moment, isCancelled: Bool) throws {
        let db = try test.deploy()
        try test.move(from: 0, to: 1)
        test.copyLimit = .consistent
        try test.play { $0.phases == [.switching] && moment != .afterTaskEnded }
        try test.update(db) { $0.task.container.mounts.append(TransferWorld.mount("wal")) }
        if moment == .beforeSwitch {
            // The update has created its task in the same pass in which the move began to switch.
            let service = try test.world.stored(db)
            let task = TaskFactory.task(
                of: service, slot: .number(1), desired: .preparing, now: test.world.now, random: &test.world.random)
            let successors = test.world.active(db).filter(\.awaitsPredecessor)
            try test.apply(successors.map { .update($0.dropped) } + [.create(.task(task))])
        }
        try test.play(for: 5)
        try #require(test.phases == [.switching] && serving(db).isEmpty)
        if moment != .beforeSwitch { #expect(test.world.active(db).map(\.status.state) == [.ready]) }
        if isCancelled { try test.cancel(on: 0) }
        test.copyLimit = .final
        try test.play(for: 30)
        let home = isCancelled ? 0 : 1
        #expect(test.places(db) == [home] && test.originals("wal") == [home] && test.originals() == [home])
        #expect(serving(db).map(\.spec.container.mounts.count) == [2])
    }

    @Test(arguments: [true, false])
    mutating func `Only a drain moves a task whose successor needs a choice of data`(isDrain: Bool) throws {
        // A database's renamed volume needs a choice.
        let db = try test.deploy {
            $0.task.container.command = ["postgres"]
            $0.task.container.mounts[0].target = "/var/lib/postgresql/data"
        }
        let old = serving(db).map(\.id)
        test.copyLimit = .partial
        if isDrain { try test.set(0, .drain) } else { try test.move(from: 0, to: 1) }
        try test.play(for: 30) { $0.phases == [.copying] }
        try #require(test.phases == [.copying])
        try test.update(db) {
            $0.task.container.mounts[0].source = .volume(name: "orders", copiesImageContent: true)
        }
        try test.play(for: 1)
        try #require(test.phases == [.copying])
        test.copyLimit = .final
        try test.play(for: 5)
        #expect(test.originals().contains(1) == isDrain)
        if isDrain { return }
        #expect(test.phases == [.cancelled] && serving(db).map(\.id) == old)
        #expect(try test.transfer().fault.contains("carries it over"))
    }

    @Test mutating func `A drain takes the volume along after it has outlasted a user's move`() throws {
        try test.set(2, .drain)
        let db = try test.deploy {
            $0.task.container.command = ["postgres"]
            $0.task.container.mounts[0].target = "/var/lib/postgresql/data"
        }
        test.copyLimit = .partial
        try test.move(from: 0, to: 1)
        try test.play(for: 1)
        try test.update(db) {
            $0.task.container.mounts[0].source = .volume(name: "orders", copiesImageContent: true)
        }
        try test.set(0, .drain)
        try test.play(for: 1)
        try #require(test.phases == [.copying])
        test.copyLimit = .final
        try test.play(for: 5)
        #expect(test.originals().contains(1))
    }

    @Test mutating func `Two moves become one when a task begins to use the volumes of both`() throws {
        for node in [1, 2, 3] { try test.set(node, .pause) }
        let db = try test.deploy()
        try test.deploy("archiver", [TransferWorld.mount("wal")])
        try test.set(1, .active)
        test.copyLimit = .partial
        for name in ["data", "wal"] { try test.move(name, from: 0, to: 1) }
        try test.update(db) { $0.task.container.mounts.append(TransferWorld.mount("wal")) }
        try test.play(for: 5)
        #expect(test.tables.transfers.filter(\.phase.isMoving).map(\.volumes) == [["data", "wal"]])
    }

    @Test mutating func `A successor is stopped although the cancelling leader's clock is behind`() throws {
        let members = try test.deploy("m", [TransferWorld.mount("data-{{.Task.Slot}}")]) { $0.mode = .replicated(2) }
        try test.move("data-1", from: 0, to: 2)
        test.copyLimit = .consistent
        try test.play(for: 1)
        var cluster = try #require(test.tables.cluster)
        cluster.transfers = cluster.transfers.map { $0.cancelled("it took too long", at: test.world.now - .seconds(9)) }
        try test.store(cluster)
        try test.play(for: 10)
        #expect(test.places(members) == [0, 1] && test.created.count == 2)
    }

    // MARK: Budgets

    /// Drains node 0, and plays until the move of its member switches. The successor is not ready yet.
    private mutating func drainMember() throws -> (Service, other: ClusterTask) {
        let members = try test.deploy("m", [TransferWorld.mount("data-{{.Task.Slot}}")]) {
            ($0.mode, $0.labels) = (.replicated(3), [MemberGroup.label: "m"])
        }
        try test.set(0, .drain)
        try test.play { $0.phases == [.switching] }
        return (members, try #require(serving(members).first { $0.nodeID == test.ids[1] }))
    }

    /// Plays without the checks of fresh loops, which would begin a drain's delay again.
    private mutating func play(for seconds: Int, leaving members: Service, atLeast count: Int) throws {
        test.jumpClock(by: .milliseconds(1))
        try test.play(for: seconds) { test in
            #expect(test.world.active(members).count(where: \.status.isServing) >= count)
            return false
        }
    }

    @Test(arguments: [true, false])
    mutating func `A switching drain waits for a member that has failed since`(isBack: Bool) throws {
        let (members, other) = try drainMember()
        test.silent = [1]
        try report(other) { $0.isServing = false }
        try play(for: 5, leaving: members, atLeast: 2)
        if isBack { try report(other) { $0.isServing = true } }
        try test.play(for: isBack ? 15 : 620, step: 5)
        #expect(test.places(members) == [3, 1, 2] && test.phases == [])
    }

    @Test mutating func `A switching drain and an update do not wait for each other`() throws {
        let (members, _) = try drainMember()
        test.silent = [3]
        try test.update(members) { $0.task.container.image = "v2" }
        try play(for: 3, leaving: members, atLeast: 3)
        test.silent = []
        try play(for: 40, leaving: members, atLeast: 2)
        #expect(serving(members).map(\.spec.container.image) == ["v2", "v2", "v2"] && test.phases == [])
    }

    @Test mutating func `A drain that ends during its switch stops no task`() throws {
        let (members, _) = try drainMember()
        try test.set(0, .active)
        try play(for: 5, leaving: members, atLeast: 3)
        #expect(test.places(members) == [0, 1, 2] && test.phases == [])
    }

    // MARK: Sources that are away

    enum Fate: CaseIterable { case kept, awayForNow, deleted }

    @Test(arguments: Fate.allCases)
    mutating func `A source that returns deletes its volume only if the target has the data`(_ fate: Fate) throws {
        try test.deploy()
        try test.move(from: 0, to: 1)
        try test.play { $0.phases == [.switched] }
        try lose(0)
        try test.play(for: 15)
        try #require(test.phases == [.finished])
        if fate == .deleted { try test.report(1) { $0 = [:] } }
        if fate == .awayForNow { try lose(1) }
        try test.set(0, isDown: false)
        try test.play(for: 5)
        #expect(test.keptAside == (fate == .deleted ? ["n1/data"] : []))
        #expect(test.originals().contains(0) == (fate == .awayForNow))
        guard fate == .awayForNow else { return }
        let old = try #require(test.node(0).volumes.first)
        #expect(try VolumeCandidate(old, on: test.node(0), test.tables) != nil)
        try test.set(1, isDown: false)
        try test.play(for: 5)
        #expect(test.originals() == [1] && test.keptAside == [] && test.phases == [])
    }

    // MARK: Standby copies

    @Test(arguments: [true, false])
    mutating func `A copy does not take over from a backup that is being restored`(isRestored: Bool) throws {
        let db = try test.deploy("db", Self.protected)
        let identity = try #require(test.node(0).volumes.first?.data?.identity)
        var restore = StackRestore()
        (restore.stack, restore.phase, restore.items) = ("shop", .swapping, [StackRestore.Item()])
        (restore.items[0].data.name, restore.items[0].data.node) = ("data", test.ids[0])
        func store(_ phase: StackRestore.Phase, _ test: inout TransferWorld) throws {
            var cluster = try #require(test.tables.cluster)
            (restore.phase, restore.lineage) = (phase, cluster.lineage)
            cluster.stackRestores = [restore]
            try test.store(cluster)
        }
        try store(.swapping, &test)
        try test.report(0) { $0 = [:] }
        try report(try #require(serving(db).first)) { ($0.state, $0.isServing) = (.failed, false) }
        try test.play(for: 20, step: 5)
        #expect(try test.phases == [.standby] && test.transfer().fault.hasSuffix("the restore of shop fails"))
        let data = VolumeData(identity: identity.after(HandoverID(value: 7)), origin: .restore, isWritten: true)
        if isRestored { try test.report(0) { $0["data"] = NodeVolume(name: "data", usedAt: .zero, data: data) } }
        try store(isRestored ? .done : .failed, &test)
        try test.play(for: 20, step: 5)
        #expect(test.places(db) == [isRestored ? 0 : 1])
    }

    @Test mutating func `A copy follows a renamed service that has no task on its node`() throws {
        let old = try test.deploy("db", Self.protected)
        try test.set(0, .pause)
        let new = try test.deploy("renamed", Self.protected)
        try test.apply([.delete(.service(old.id), version: nil)])
        try test.play(for: 5)
        #expect(try test.places(new) == [nil] && test.transfer().slots.map(\.service) == [new.id])
    }

    @Test mutating func `A removed service's task has a lease until it has stopped`() throws {
        let old = try test.deploy("db", Self.protected)
        let other = try test.deploy("other", Self.protected)
        var keeper = LeaseKeeper()
        func tenants(at second: Int, _ test: inout TransferWorld) throws -> [ServiceID] {
            let now = Instant(nanoseconds: 0) + .seconds(second)
            _ = keeper.onRequest(LeaseRequest(), from: test.ids[0], test.tables, now: now)
            if let cluster = keeper.review(test.tables, now: now, random: &test.world.random) {
                try test.store(cluster)
            }
            return test.tables.leases.map(\.slot.service)
        }
        try test.apply([.delete(.service(old.id), version: nil)])
        try test.settle()
        #expect(try tenants(at: 1, &test) == [old.id, other.id])
        try test.play()
        #expect(try tenants(at: 2, &test) == [other.id])
    }

    // MARK: Renamed volumes

    @Test mutating func `An incomplete copy goes once its volume has another name`() throws {
        let db = try test.deploy("db", [TransferWorld.mount("data"), TransferWorld.mount("wal")])
        try test.update(db) { $0.mode = .replicated(0) }
        test.copyLimit = .partial
        try test.move(from: 0, to: 1)
        try test.play()
        let identity = try #require(test.node(1).volumes.first?.data?.identity).after(HandoverID(value: 7))
        let data = VolumeData(identity: identity, isWritten: true)
        try test.report(0) { ($0["data"], $0["new"]) = (nil, NodeVolume(name: "new", usedAt: .zero, data: data)) }
        try test.play(for: 5)
        #expect(try test.phases == [.cancelled] && test.node(1).volumes == [])
    }

    @Test mutating func `A task waits for a lost one that has its data under another name`() throws {
        let db = try test.deploy()
        let identity = try #require(test.node(0).volumes.first?.data?.identity).after(HandoverID(value: 7))
        try test.report(1) {
            $0["new"] = NodeVolume(name: "new", usedAt: .zero, data: VolumeData(identity: identity, isWritten: true))
        }
        let old = try #require(serving(db).first)
        try lose(0)
        try test.apply([.update(old.desiring(.shutdown))])
        try test.play(for: 1)
        try test.update(db) {
            $0.task.container.mounts[0].source = .volume(name: "new", copiesImageContent: true)
        }
        try test.play(for: 5)
        #expect(test.world.active(db).map { $0.status.error.contains("may still run db.1") } == [true])
        try test.set(0, isDown: false)
        try test.play(for: 5)
        #expect(test.places(db) == [1])
    }
}
