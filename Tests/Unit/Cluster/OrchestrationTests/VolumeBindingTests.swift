import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

private let first = VolumeIdentity(lineage: LineageID(value: 1))
private let moved = first.after(HandoverID(value: 10))
private let branch = first.after(HandoverID(value: 20))
private let foreign = VolumeIdentity(lineage: LineageID(value: 2))

private func volume(
    _ identity: VolumeIdentity, _ origin: VolumeData.Origin = .task, name: String = "data", isWritten: Bool = true
) -> NodeVolume {
    let data = VolumeData(identity: identity, origin: origin, isWritten: isWritten)
    return NodeVolume(name: name, usedAt: .zero, usedBy: origin == .task ? "db.1" : "", data: data)
}

private func aside(_ identity: VolumeIdentity, of name: String = "data") -> NodeVolume {
    var result = volume(identity, name: "\(name)-aside")
    result.data?.asideOf = name
    return result
}

private func standby(_ identity: VolumeIdentity) -> NodeVolume {
    var result = volume(identity)
    result.copy = VolumeCopy(transfer: TransferID(value: 99), stage: .consistent, dataTime: .zero)
    return result
}

private func mounts(_ name: String) -> [Mount] {
    [Mount(source: .volume(name: name, copiesImageContent: true), target: "/data/")]
}

/// Which data the next task of a database gets. Nodes are numbered from 0.
@Suite struct VolumeBindingTests {
    enum Fate: Hashable, Sendable {
        case runs(Int, VolumeIdentity)
        case startsEmpty
        case waits(TaskCause?)
    }

    struct Row: Sendable {
        let reports: [Int: NodeVolume]
        let fate: Fate

        init(_ reports: [Int: NodeVolume], _ fate: Fate) { (self.reports, self.fate) = (reports, fate) }
    }

    private var world: World
    private var db: Service
    private let nodes: [NodeID]

    init() throws {
        var world = try World(nodes: 3)
        db = try world.service("db") {
            $0.task.container.mounts = mounts("data")
            $0.task.container.labels[ClusterTask.stackLabel] = "shop"
        }
        nodes = world.nodeIDs
        self.world = world
        try report([:])
    }

    private mutating func report(_ number: Int, _ volumes: [NodeVolume], removed: [VolumeIdentity] = []) throws {
        guard let node = world.tables.nodes[nodes[number]], var description = node.description else { return }
        description.restoredAt = nil
        (description.volumes, description.removedVolumes) = (volumes.bounded, removed)
        try world.apply([.observeNode(node.id, node.status, description)])
    }

    private mutating func report(_ all: [Int: NodeVolume]) throws {
        for number in nodes.indices { try report(number, all[number].map { [$0] } ?? []) }
    }

    private mutating func settle() throws {
        try world.settle(.bindings, .nodes, .replicas, .restarts, .updates, .scheduling)
    }

    @discardableResult
    private mutating func start(on volume: NodeVolume, slot: UInt64 = 1) throws -> ClusterTask {
        let service = try world.stored(db)
        let task = try world.task(of: service, slot: slot, on: nodes[0], .running) {
            $0.status.container = ContainerStatus(containerID: "c")
        }
        try report(0, [volume])
        try settle()
        world.wait(.seconds(1))
        return task
    }

    private mutating func startAnonymous(mounting mounts: [Mount] = []) throws {
        try world.update(db) { $0.task.container.mounts = mounts }
        var anonymous = volume(first, name: "0a1b")
        anonymous.service = db.id
        anonymous.data?.target = "/data"
        try start(on: anonymous)
    }

    private mutating func end(_ state: TaskState = .failed, _ cause: TaskCause = .containerLost) throws {
        for task in world.tables.tasks(of: db.id) where !task.status.state.isTerminal {
            var status = task.status
            (status.state, status.isServing, status.statedCause) = (state, false, Cause(cause))
            try world.apply([.observeTask(task.id, status)])
        }
    }

    private func newest() throws -> ClusterTask {
        let task = world.active(db).max { $0.meta.createdAt < $1.meta.createdAt }
        return try #require(task)
    }

    private mutating func expect(_ fate: Fate, at location: SourceLocation = #_sourceLocation) throws {
        try settle()
        let task = try newest()
        var found = Fate.waits(task.status.cause)
        if let number = task.nodeID.flatMap(nodes.firstIndex(of:)) {
            found = task.volumeBindings.first.map { .runs(number, $0.identity) } ?? .startsEmpty
        }
        #expect(found == fate, "\(task.status.error)", sourceLocation: location)
        world.wait(.seconds(1))
    }

    static let restarts: [Row] = [
        Row([0: volume(first), 1: volume(foreign)], .runs(0, first)),
        Row([:], .waits(.volumeMissing)),
        Row([0: volume(foreign), 1: standby(first), 2: aside(first)], .waits(.volumeMissing)),
        Row([0: volume(foreign, .user, isWritten: false)], .waits(.volumeMissing)),
        Row([0: volume(foreign, .user)], .runs(0, foreign)),
        Row([2: volume(foreign, .restore)], .runs(2, foreign)),
        Row([0: volume(first), 1: volume(moved, .restore)], .runs(0, first)),
        Row([0: volume(first), 1: volume(moved)], .runs(1, moved)),
        Row([0: volume(first), 1: aside(moved)], .waits(.volumeMissing)),
        Row([1: volume(moved), 2: volume(branch)], .waits(.volumeMissing)),
    ]

    @Test(arguments: restarts) mutating func aBoundSlotFollowsItsLineage(_ row: Row) throws {
        try start(on: volume(first))
        try report(row.reports)
        try end()
        try expect(row.fate)
    }

    static let deployments: [Row] = [
        Row([:], .startsEmpty), Row([1: standby(first)], .waits(.volumeMissing)),
        Row([1: aside(first)], .waits(.volumeMissing)),
        Row([0: volume(first), 1: aside(first), 2: volume(moved)], .runs(2, moved)),
        Row([1: volume(moved), 2: volume(branch)], .waits(.volumeMissing)),
    ]

    @Test(arguments: deployments) mutating func aNewSlotTakesTheNewestOriginal(_ row: Row) throws {
        try report(row.reports)
        try expect(row.fate)
    }

    static let removals: [Row] = [
        Row([:], .startsEmpty), Row([1: aside(first), 2: volume(foreign)], .waits(.volumeMissing)),
        Row([1: volume(foreign), 2: volume(first)], .runs(2, first)), Row([1: volume(foreign)], .runs(1, foreign)),
        Row([1: aside(first, of: "former")], .waits(.volumeMissing)),
        Row([1: volume(first, name: "former")], .waits(.volumeMissing)),
    ]

    @Test(arguments: removals) mutating func removingTheNodeGivesUpOnlyItsOwnData(_ row: Row) throws {
        try start(on: volume(moved))
        try world.apply([.delete(.node(nodes[0]), version: nil)])
        try report(row.reports)
        try expect(row.fate)
    }

    @Test mutating func removingTheVolumeReleasesTheSlot() throws {
        try start(on: volume(moved))
        try end()
        try report(1, [aside(moved)])
        try report(0, [], removed: [first])
        try expect(.waits(.volumeMissing))
        #expect(try newest().status.error.contains("`swarmctl volume use db`"))
        try report(0, [], removed: [first, moved])
        try expect(.startsEmpty)
    }

    @Test(arguments: [0, 2] as [UInt64]) mutating func bindingsSurviveScaling(to replicas: UInt64) throws {
        try start(on: volume(first), slot: 2)
        #expect(try world.stored(db).meta.specVersion == db.meta.specVersion)
        try world.update(db) { $0.mode = .replicated(replicas) }
        try settle()
        try world.playAgents()
        try report([:])
        try world.update(db) { $0.mode = .replicated(1) }
        try settle()
        try end()
        try expect(.waits(.volumeMissing))
        try world.update(db) { $0.labels[SlotHomes.label] = "false" }
        try expect(.startsEmpty)
    }

    @Test(arguments: [true, false]) mutating func aRenameWaitsForWrittenData(isWritten: Bool) throws {
        try world.update(db) { $0.task.container.image = "postgres" }
        let old = try start(on: volume(first, isWritten: isWritten))
        try world.update(db) { $0.task.container.mounts = mounts("other") }
        try expect(isWritten ? .waits(.volumeRenamed) : .startsEmpty)
        #expect(try world.stored(old).isActive)
        guard isWritten else { return }
        #expect(world.tables.isBound("data", on: nodes[0]) && !world.tables.isBound("data", on: nodes[1]))
        try report(2, [volume(foreign, .user, name: "other")])
        try expect(.runs(2, foreign))
    }

    @Test mutating func theAdviceForOneOfSeveralReplicasNamesItsSlot() throws {
        try world.update(db) { $0.task.container.image = "postgres" }
        try start(on: volume(first))
        try world.update(db) { $0.task.container.mounts = mounts("other") }
        try expect(.waits(.volumeRenamed))
        let waiting = try newest()
        try world.update(db) {
            $0.mode = .replicated(2)
            $0.labels["swarm.sticky"] = "true"
        }
        #expect(world.tables.volumeWait(of: waiting)?.text.contains("`swarmctl volume use db.1 data`") == true)
    }

    @Test mutating func anAnonymousVolumeKeepsItsDataWithANameAndWithout() throws {
        try startAnonymous()
        let carried = try #require(world.tables.services[db.id]?.volumeBindings.first).carriedIdentity
        try world.update(db) { $0.task.container.mounts = mounts("data") }
        try expect(.runs(0, carried))
        #expect(try newest().volumeBindings.first?.choice?.source == "0a1b")
        try report(0, [volume(carried)])
        try world.update(db) { $0.task.container.mounts = [] }
        try end()
        try expect(.runs(0, carried))
    }

    @Test mutating func `An anonymous volume gets its name although an earlier task's node is lost`() throws {
        try world.task(of: db, on: nodes[1], .assigned) { $0.desiredState = .shutdown }
        try world.apply([.observeNode(nodes[1], NodeStatus(state: .down, since: world.now), nil)])
        world.wait(.seconds(1))
        try startAnonymous()
        try world.update(db) { $0.task.container.mounts = mounts("data") }
        try settle()
        #expect(try newest().awaitsPredecessor && newest().nodeID == nodes[0])
    }

    @Test(arguments: ["v1:2", "other"]) mutating func aRenamedServiceWaits(image: String) throws {
        try startAnonymous()
        let old = try world.stored(db)
        db = try world.service("postgres") {
            $0.task = old.spec.task
            $0.task.container.image = image
        }
        try world.apply([.delete(.service(old.id), version: nil)])
        try expect(image == "other" ? .startsEmpty : .waits(.volumeRenamed))
        #expect(world.tables.isBound("0a1b", on: nodes[0]) == (image != "other"))
        try report([1: volume(moved, name: "0a1b")])
        try expect(image == "other" ? .startsEmpty : .waits(.volumeRenamed))
    }

    @Test(arguments: [0, 1, 2]) mutating func `A renamed service is offered the newest data`(newest: Int) throws {
        try startAnonymous()
        let old = try world.stored(db)
        for number in nodes.indices {
            var anonymous = volume(number == newest ? moved : first, name: "0a1b")
            anonymous.service = old.id
            anonymous.data?.target = "/data"
            try report(number, [anonymous])
        }
        db = try world.service("postgres") { $0.task = old.spec.task }
        try world.apply([.delete(.service(old.id), version: nil)])
        try expect(.waits(.volumeRenamed))
        #expect(try world.stored(db).volumeBindings.map(\.node) == [nodes[newest]])
    }

    @Test(arguments: [true, false], [true, false])
    mutating func `Another command without the mount is no renamed service`(hasCommand: Bool, hasMount: Bool) throws {
        try startAnonymous(mounting: mounts(""))
        let old = try world.stored(db)
        db = try world.service("worker") {
            $0.task = old.spec.task
            if hasCommand { $0.task.container.command = ["work"] }
            if !hasMount { $0.task.container.mounts = [] }
        }
        try world.apply([.delete(.service(old.id), version: nil)])
        try expect(hasCommand && !hasMount ? .startsEmpty : .waits(.volumeRenamed))
    }

    @Test(arguments: ["shop", "blog"], [true, false])
    mutating func `A database that its backup never started is offered its stack's unknown data`(
        stack: String, isRestored: Bool
    ) throws {
        try world.update(db) {
            ($0.task.container.image, $0.task.container.mounts[0].target) = ("mysql", "/var/lib/mysql")
        }
        var restorer = Node(
            id: NodeID(value: 99), spec: NodeSpec(role: .manager),
            description: world.tables.nodes[nodes[0]]?.description,
            status: NodeStatus(state: .down, since: world.now))
        restorer.manager = ManagerStatus(raftID: 9, address: "192.0.2.99:2377")
        var cluster = try #require(world.tables.cluster)
        if isRestored { cluster.lineage = 9 }
        try world.apply([.create(.node(restorer)), .update(.cluster(cluster), bySpec: false)])
        var later = volume(moved, name: "rows")
        (later.service, later.usedBy, later.stack) = (ServiceID(value: 7), "mysql.1", stack)
        try report([1: later])
        guard stack == "shop", isRestored else { return try expect(.startsEmpty) }
        try expect(.waits(.volumeRenamed))
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        let use = VolumeUse(mount, in: world.tables, now: world.now)
        try world.apply(use.choose(mount.candidates(in: world.tables).first, id: HandoverID(value: 5)).changes)
        try expect(.runs(1, moved.after(HandoverID(value: 5))))
    }

    @Test(arguments: [true, false])
    mutating func `A paused update does not return to a volume that was carried over`(isCarried: Bool) throws {
        let old = try start(on: volume(first))
        try report(0, [volume(moved, name: "rows")] + (isCarried ? [] : [volume(first)]))
        try world.update(db) { $0.task.container.mounts = mounts("rows") }
        var service = try world.stored(db)
        service.update = UpdateStatus(state: .paused, startedAt: world.now, completedAt: nil, message: "")
        (service.volumeBindings[0].volume, service.volumeBindings[0].identity) = ("rows", moved)
        let former = try #require(FormerVersion(of: service, world.tables))
        let replacement = former.task(replacingFailed: old.slotKey, [old], random: &world.random)
        #expect((replacement == nil) == isCarried && (former.task(forEmptySlot: [old]) == nil) == isCarried)
    }

    @Test(arguments: [Protection.nothing, .standby, .sticky, .database])
    mutating func `A protected service records a further anonymous volume before the start`(_ protection: Protection)
        throws
    {
        try startRecorded(protection)
        try world.update(db) {
            $0.task.container.mounts.append(Mount(source: .volume(name: "", copiesImageContent: true), target: "/wal/"))
        }
        let service = try world.stored(db)
        try end()
        let task = try world.task(of: service, on: nodes[0], .assigned) { $0.volumeBindings = service.volumeBindings }
        #expect(service.spec.unboundProtectedTargets(of: task) == (protection == .nothing ? [] : ["/wal"]))
        #expect(world.tables.awaitsRecord(task) == (protection != .nothing))
    }

    @Test mutating func aServiceThatIsRenamedAtZeroReplicasWaitsLater() throws {
        try startAnonymous()
        let old = try world.stored(db)
        db = try world.service("postgres") { ($0.task, $0.mode) = (old.spec.task, .replicated(0)) }
        try world.apply([.delete(.service(old.id), version: nil)])
        try settle()
        let ended = world.tables.tasks(of: old.id)
        try world.apply(ended.map { .delete(.task($0.id), version: nil) })
        try world.update(db) { $0.mode = .replicated(1) }
        try expect(.waits(.volumeRenamed))
    }

    @Test mutating func aWaitingSlotRemembersTheDataThatItHasWritten() throws {
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try report(0, [volume(first)])
        try expect(.waits(.volumeMissing))
        try report([:])
        try expect(.waits(.volumeMissing))
    }

    @Test(arguments: [true, false]) mutating func aRestoredClusterWaitsForLateNodes(wasBound: Bool) throws {
        if wasBound { try start(on: volume(first)) }
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try report(0, [volume(first)])
        try report(1, [])
        try end()
        try expect(.waits(.volumeMissing))
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        #expect(VolumeUse(mount, in: world.tables, now: world.now).possibleWriter?.id == nodes[2])
        try report(2, [volume(moved)])
        try expect(.runs(2, moved))
    }

    /// Node 0 is the former manager, which never reports. It may have had a folder of the share's name.
    @Test(arguments: [true, false]) mutating func aRestoredClusterWaitsForNoShare(hadFolder: Bool) throws {
        var share = NodeVolume(name: "data", usedAt: .zero)
        share.isMounted = true
        try report([0: hadFolder ? volume(first) : share, 1: share, 2: share])
        world.wait(.seconds(1))
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .down, since: world.now), nil)])
        for number in [1, 2] { try report(number, [share]) }
        try settle()
        #expect(try (newest().nodeID == nil) == hadFolder)
    }

    @Test(arguments: [true, false]) mutating func aRemovedNodesBindingOutlastsTheWaitForLateNodes(isFound: Bool) throws
    {
        try startAnonymous()
        var heir = try #require(world.tables.nodes[nodes[0]]?.volumes.first)
        heir.data?.identity = moved
        heir.usedBy = ""
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try world.apply([.delete(.node(nodes[0]), version: nil)])
        try expect(.waits(.volumeMissing))
        try report(isFound ? [2: heir] : [:])
        try expect(isFound ? .runs(2, moved) : .startsEmpty)
    }

    /// The reports are those that managers get whose backup is older than a `volume use --empty`.
    @Test(arguments: [true, false], [true, false])
    mutating func aSlotWaitsIfAUserHasReplacedItsData(isReplaced: Bool, isAside: Bool) throws {
        try start(on: volume(first))
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        var later = world
        try later.apply(
            VolumeUse(mount, in: world.tables, now: world.now).choose(nil, id: HandoverID(value: 50)).changes)
        let chosen = try #require(try later.stored(db).volumeBindings.first).identity
        // A user who returns to the former data gives it a new handover.
        if !isReplaced {
            try report([0: volume(moved)])
            try settle()
        }
        try report([0: volume(isReplaced ? first : moved), 1: isAside ? aside(chosen) : volume(chosen)])
        try end()
        try expect(isReplaced ? .waits(.volumeMissing) : .runs(0, moved))
    }

    enum FirstVolume: CaseIterable { case named, unnamed, share, unreported }

    @Test(arguments: FirstVolume.allCases) mutating func aFirstTaskStartsOnlyWithItsRecord(_ kind: FirstVolume) throws {
        try world.update(db) {
            $0.task.container.image = "postgres"
            if kind == .unnamed { $0.task.container.mounts = [] }
        }
        try expect(.startsEmpty)
        let task = try newest()
        let home = try #require(task.nodeID.flatMap(nodes.firstIndex(of:)))
        #expect(world.tables.awaitsRecord(task))
        var created = volume(first, name: kind == .unnamed ? "0a1b" : "data", isWritten: kind == .unnamed)
        if kind == .unnamed {
            created.service = db.id
            created.data?.target = "/var/lib/postgresql/data"
        }
        if kind == .share { (created.isMounted, created.data) = (true, nil) }
        try report(home, kind == .unreported ? [] : [created])
        var status = task.status
        (status.state, status.container) = (.ready, ContainerStatus(containerID: "c"))
        try world.apply([.observeTask(task.id, status)])
        let isLocal = kind == .named || kind == .unnamed
        #expect(try world.tables.awaitsRecord(world.stored(task)) == isLocal)
        try settle()
        #expect(try !world.tables.awaitsRecord(world.stored(task)) && world.stored(task).isActive)
        #expect(records.map(\.binding.identity) == (isLocal ? [first] : []))
    }

    @Test(arguments: ["postgres", "v1"], ["/var/lib/postgresql/data", "/dumps"])
    mutating func aNewDatabaseWaitsWhileItsVolumeIsFilled(image: String, target: String) throws {
        try world.update(db) { ($0.task.container.image, $0.task.container.mounts[0].target) = (image, target) }
        var filled = volume(first, .user)
        filled.data?.isBeingFilled = true
        try report([1: filled])
        try expect(image == "postgres" && target != "/dumps" ? .waits(.other) : .runs(1, first))
        try report([1: volume(first, .user)])
        try expect(.runs(1, first))
    }

    @Test(arguments: ["postgres", "v1"], [true, false])
    mutating func aProtectedVolumeWaitsForANodeThatIsDownInTheBackup(image: String, hadIt: Bool) throws {
        try world.update(db) { $0.task.container.image = image }
        try start(on: volume(first))
        if hadIt { try report(2, [aside(first)]) }
        try world.apply([.observeNode(nodes[2], NodeStatus(state: .down, since: world.now), nil)])
        world.wait(.seconds(1))
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try report(0, [volume(first)])
        try report(1, [])
        try end()
        try expect(image == "postgres" && hadIt ? .waits(.volumeMissing) : .runs(0, first))
    }

    @Test mutating func aTaskWaitsForTheNodeOnWhichASharedVolumeIsToBeCreated() throws {
        try world.update(db) { $0.labels[SlotHomes.label] = "true" }
        let service = try world.stored(db)
        try world.task(of: service, on: nodes[0], .assigned)
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .down, since: world.now), nil)])
        db = try world.service("export") { $0.task.container.mounts = mounts("data") }
        try world.settle(.replicas, .scheduling)
        #expect(try newest().status.error.contains("shares a volume with service db"))
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .ready, since: world.now), nil)])
        try world.settle(.scheduling)
        #expect(try newest().nodeID == nodes[0])
    }

    /// `report` is the time that the leader gives an end of any time, if the node's clock is wrong.
    enum Crash: CaseIterable { case beforeRestore, report, later }

    @Test(arguments: Crash.allCases) mutating func onlyACrashAfterTheRestoreShowsThatATaskRanOn(_ crash: Crash) throws {
        let task = try start(on: volume(first))
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        world.wait(.seconds(100))
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .ready, since: world.now), nil)])
        try report(0, [volume(first)])
        world.wait(.seconds(crash == .later ? 31 : 1))
        var status = task.status
        if crash != .beforeRestore { status.timestamp = world.now }
        (status.state, status.isServing, status.statedCause) = (.failed, false, Cause(TaskCause.nonZeroExit))
        try world.apply([.observeTask(task.id, status)])
        try expect(crash == .later ? .runs(0, first) : .waits(.volumeMissing))
    }

    /// A node is ready just before it reports that the task of the backup has ended.
    @Test mutating func anUpdateDoesNotTrustATaskThatRunsOnlyInTheBackup() throws {
        let task = try start(on: volume(first))
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        world.wait(.seconds(10))
        let next = try world.task(of: try world.stored(db), .pending) { $0.desiredState = .preparing }
        world.wait(.seconds(10))
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .ready, since: world.now), nil)])
        try report(0, [volume(first)])
        try #require(world.tables.tasks[task.id]?.isActive == true)
        #expect(world.tables.slotData(of: next, VolumeUsers(world.tables))?.doubted == ["data"])
    }

    @Test mutating func aTaskInTheBackupIsOlderThanItsRestoreWhateverTheClocks() throws {
        try start(on: volume(first))
        world.wait(.seconds(-600))
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try report(0, [])
        try end()
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        #expect(VolumeUse(mount, in: world.tables, now: world.now).possibleWriter?.id == nodes[1])
    }

    @Test mutating func anEarlierStateIsNotMountedUnderItsFormerName() throws {
        try start(on: volume(moved))
        try report(1, [volume(first)])
        try world.apply([.delete(.node(nodes[0]), version: nil)])
        try world.update(db) { $0.task.container.mounts = mounts("other") }
        var service = try world.stored(db)
        service.author = Author(name: "git", commit: "0a1b")
        try world.apply([.update(.service(service), bySpec: false)])
        let next = service.standIn(for: 1, at: world.now)
        #expect(world.tables.volumeWait(of: next)?.cause == .volumeRenamed)
    }

    @Test mutating func aTaskOnOutdatedDataStopsBeforeItsSuccessorStarts() throws {
        let old = try start(on: volume(first))
        try report(1, [volume(moved)])
        try expect(.runs(1, moved))
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(try newest().desiredState == .ready)
    }

    @Test mutating func aRefusedTaskNeedsNoRestartAttempt() throws {
        try world.update(db) { $0.task.restart.condition = .none }
        try start(on: volume(first))
        try end(.rejected, .volumeMissing)
        try report([:])
        try settle()
        world.wait(.seconds(5))
        try expect(.waits(.volumeMissing))
    }

    @Test mutating func aNewUserOfAVolumeWaitsForItsMissingDataToo() throws {
        try start(on: volume(first))
        try report([1: volume(foreign)])
        try end()
        db = try world.service("export") { $0.task.container.mounts = mounts("data") }
        try expect(.waits(.volumeMissing))
        try report(0, [volume(first)])
        try expect(.runs(0, first))
    }

    @Test mutating func aSlotIsBoundBeforeItsTasksFirstStatus() throws {
        let service = try world.stored(db)
        _ = try world.task(of: service, slot: 1, on: nodes[0], .assigned)
        try report(0, [volume(first)])
        try settle()
        world.wait(.seconds(1))
        try report([:])
        try end()
        try expect(.waits(.volumeMissing))
    }

    @Test mutating func theLaterOfTwoOverlappingTasksKeepsItsAnonymousVolume() throws {
        try startAnonymous()
        var former = try #require(world.tables.nodes[nodes[0]]?.volumes.first)
        var later = former
        (later.name, former.usedBy) = ("2c3d", "")
        later.data?.identity = foreign
        try report(0, [former, later])
        try settle()
        try end()
        try expect(.runs(0, foreign))
    }
}

/// Only protected volumes make a task wait on a suspicion.
extension VolumeBindingTests {
    enum Protection: CaseIterable { case nothing, standby, scheduledBackups, backupByHand, sticky, database }

    private static func protect(_ spec: inout ServiceSpec, by protection: Protection) {
        var labels: [String: String] = [:]
        switch protection {
        case .nothing, .backupByHand: break
        case .standby: labels = [Standby.label: "5s"]
        case .scheduledBackups: labels = [BackupPolicy.Label.repository.rawValue: "/backups"]
        case .sticky: spec.labels[SlotHomes.label] = "true"
        case .database: spec.task.container.image = "mariadb:11"
        }
        let definition = VolumeDefinition(labels: labels)
        spec.task.container.mounts = [
            Mount(source: .volume(name: "data", copiesImageContent: true, definition: definition), target: "/data")
        ]
    }

    private mutating func expectRename(waits: Bool, at location: SourceLocation = #_sourceLocation) throws {
        let told = world.tables.volumeRenames(from: db.spec, to: try world.stored(db))
        #expect(
            told.map(\.former) == ["data"] && told.first?.fate == (waits ? .waits : .startsEmpty),
            sourceLocation: location)
        try expect(waits ? .waits(.volumeRenamed) : .startsEmpty, at: location)
    }

    /// The update also drops the protection, as `docker stack deploy` does.
    @Test(arguments: Protection.allCases) mutating func onlyAProtectedRenameWaits(_ protection: Protection) throws {
        var plain = db.spec
        plain.task.container.mounts = mounts("other")
        try world.update(db) { Self.protect(&$0, by: protection) }
        var data = volume(first)
        if protection == .backupByHand { data.backup = BackupStatus(savedAt: world.now) }
        try start(on: data)
        try world.update(db) { $0 = plain }
        try expectRename(waits: protection != .nothing)
    }

    @Test mutating func aRenameByACommitWaits() throws {
        try start(on: volume(first))
        try world.update(db) { $0.task.container.mounts = mounts("other") }
        var service = try world.stored(db)
        service.author = Author(name: "git", commit: "0a1b")
        try world.apply([.update(.service(service), bySpec: false)])
        try expectRename(waits: true)
    }

    @Test mutating func aLostCacheCanBeRenamed() throws {
        try start(on: volume(first))
        try report([:])
        try world.update(db) { $0.task.container.mounts = mounts("other") }
        try expectRename(waits: false)
    }

    @Test(arguments: [true, false]) mutating func aRollbackWaitsForDataThatWasCarriedOver(wasCarried: Bool) throws {
        try start(on: volume(wasCarried ? moved : first))
        var earlier = db.spec
        earlier.task.container.mounts = mounts("other")
        let service = ServiceUpdates.returned(try world.stored(db), to: earlier, now: world.now)
        try world.apply([.update(.service(service), bySpec: true)])
        try expectRename(waits: wasCarried)
    }

    @Test(arguments: Protection.allCases.filter { $0 != .backupByHand })
    mutating func afterARestoreOnlyAProtectedNewServiceWaits(_ protection: Protection) throws {
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now) + [.delete(.service(db.id), version: nil)]
        try world.apply(changes)
        try report(0, [])
        world.wait(.seconds(1))
        db = try world.service("later") { Self.protect(&$0, by: protection) }
        try expect(protection == .nothing ? .startsEmpty : .waits(.volumeMissing))
    }

    enum Disk: CaseIterable { case own, withStandby, older, unrelated, copiedByHand }

    @Test(arguments: Disk.allCases) mutating func aRestoringMachineClaimsOnlyItsOwnData(_ disk: Disk) throws {
        try world.update(db) { Self.protect(&$0, by: disk == .withStandby ? .standby : .database) }
        let old = try start(on: volume(moved))
        var description = world.tables.nodes[nodes[0]]?.description
        if disk == .copiedByHand { description?.hostname = "another" }
        let heir = Node(
            id: NodeID(value: 99), spec: NodeSpec(role: .manager), description: description,
            status: NodeStatus(state: .unknown, since: world.now))
        try world.apply([.create(.node(heir))])
        let local = volume(disk == .older ? first : disk == .unrelated ? foreign : moved)
        let changes = world.tables.changes(claiming: [local], for: heir, lost: [], at: world.now)
        #expect(changes.isEmpty == (disk != .own))
        if changes.isEmpty { return }
        try world.apply(changes)
        #expect(try world.stored(db).volumeBindings.map(\.node) == [heir.id])
        #expect(try world.stored(old).isGone)
    }
}

/// The records of volumes, which outlive services and nodes.
extension VolumeBindingTests {
    private var records: [StoredVolume] { world.tables.volumes.sorted }

    private mutating func startRecorded(_ protection: Protection) throws {
        try world.update(db) { Self.protect(&$0, by: protection) }
        var data = volume(moved)
        if protection == .backupByHand { data.backup = BackupStatus(savedAt: world.now) }
        try start(on: data)
    }

    private mutating func removeService() throws {
        let tasks = world.tables.tasks(of: db.id).map { Change.delete(.task($0.id), version: nil) }
        try world.apply(tasks + [.delete(.service(db.id), version: nil)])
        try settle()
    }

    private mutating func removeHome() throws {
        try world.apply([.delete(.node(nodes[0]), version: nil)])
        try settle()
    }

    /// The new service asks for no protection itself.
    private mutating func deployAgain() throws {
        db = try world.service("again") { $0.task.container.mounts = mounts("data") }
    }

    @Test(arguments: Protection.allCases, [true, false])
    mutating func onlyAProtectedVolumeOutlivesItsNode(_ protection: Protection, isDeployedAgain: Bool) throws {
        try startRecorded(protection)
        if isDeployedAgain { try removeService() }
        try removeHome()
        if isDeployedAgain { try deployAgain() }
        try expect(protection == .nothing ? .startsEmpty : .waits(.volumeMissing))
        #expect(records.map(\.binding.identity) == (protection == .nothing ? [] : [moved]))
        let losses = try world.stored(db).dataLosses.map(\.volume)
        #expect(losses == (protection == .nothing && !isDeployedAgain ? ["data"] : []))
    }

    @Test mutating func aRestoredVolumeThatWasPassedOverIsNotTakenUnasked() throws {
        try startRecorded(.database)
        try report(2, [volume(branch, .restore)])
        try settle()
        try removeHome()
        try expect(.waits(.volumeMissing))
    }

    @Test mutating func newConstraintsLeadToAFilledVolumeThatTheFormerOnesExcluded() throws {
        try world.update(db) { $0.task.placement.constraints = [Constraint(key: .hostname, .equal("n1"))] }
        try startRecorded(.database)
        try report(2, [volume(foreign, .user)])
        try settle()
        try removeHome()
        world.wait(.seconds(1))
        try world.update(db) { $0.task.placement.constraints = [Constraint(key: .hostname, .equal("n3"))] }
        try expect(.runs(2, foreign))
    }

    @Test mutating func aNewServiceGoesByTheRecordAndNotByTheLastUse() throws {
        try startRecorded(.database)
        try removeService()
        var stray = volume(foreign)
        (stray.usedAt, stray.usedBy) = (world.now, "export.1")
        try report(1, [stray])
        try deployAgain()
        try expect(.runs(0, moved))
    }

    @Test mutating func aProtectedVolumeTakesNoEarlierStateButARestoredOne() throws {
        try startRecorded(.database)
        try report(1, [volume(first)])
        try removeHome()
        try expect(.waits(.volumeMissing))
        try report(2, [volume(branch, .restore)])
        try expect(.runs(2, branch))
        #expect(records.map(\.binding.node) == [nodes[2]])
    }

    @Test(arguments: [true, false]) mutating func onlyARemovalOnPurposeResetsADatabase(isOnPurpose: Bool) throws {
        try startRecorded(.database)
        try removeService()
        let later = moved.after(HandoverID(value: 30))
        try report([1: volume(later)])
        try settle()
        #expect(records.map(\.binding.node) == [nodes[1]])
        try report(1, [], removed: isOnPurpose ? [later] : [])
        #expect(world.tables.warnings(ofLostVolumesOf: db.spec).isEmpty == isOnPurpose)
        try deployAgain()
        try expect(isOnPurpose ? .startsEmpty : .waits(.volumeMissing))
        #expect(records.isEmpty == isOnPurpose)
    }

    @Test mutating func theChoiceOfAnEmptyVolumeEndsTheRecord() throws {
        try startRecorded(.database)
        try removeHome()
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        let outcome = try VolumeUse(mount, in: world.tables, now: world.now).choose(nil, id: HandoverID(value: 50))
        #expect(records.count == 1)
        try world.apply(outcome.changes)
        try settle()
        #expect(records.isEmpty)
    }

    @Test(arguments: [true, false]) mutating func afterARestoreAnyVolumeOutlivesAnUnheardNode(isHeard: Bool) throws {
        try startRecorded(.nothing)
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        try settle()
        for number in [1, 2] { try report(number, []) }
        if isHeard { try report(0, [volume(moved)]) }
        try settle()
        try removeHome()
        try expect(isHeard ? .startsEmpty : .waits(.volumeMissing))
    }

    private mutating func restoreCluster() throws {
        let changes = world.tables.reportsOutdated(byRestoreAt: world.now)
        try world.apply(changes)
        world.wait(.seconds(1))
    }

    /// The service or its volume was renamed after the backup, so no name leads to the chosen data.
    @Test(arguments: [true, false])
    mutating func `A restored slot waits for an empty volume that was chosen under another name`(isInBackup: Bool)
        throws
    {
        try startRecorded(.database)
        var chosen = volume(foreign.after(moved.replacementMark), name: "0a1b")
        chosen.usedBy = "renamed.1"
        if isInBackup { try report(1, [chosen]) }
        try restoreCluster()
        try report([0: volume(moved), 1: chosen])
        try end()
        try expect(isInBackup ? .runs(0, moved) : .waits(.volumeMissing))
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        #expect(mount.candidates(in: world.tables).map(\.volume.name) == ["data", "0a1b"])
    }

    enum Backup: CaseIterable { case lacksIt, hasIt, isFromTheWait, lacksTheService }

    /// The other history stems from `volume restore` or `volume use` on node 1.
    @Test(arguments: Backup.allCases, [branch, foreign])
    mutating func aRestoredSlotWaitsForAHistoryThatItsBackupLacks(_ backup: Backup, other: VolumeIdentity) throws {
        try startRecorded(.database)
        if backup == .hasIt { try report(1, [volume(other)]) }
        if backup == .lacksTheService { try removeService() }
        for _ in 0..<(backup == .isFromTheWait ? 2 : 1) {
            try restoreCluster()
            try report([0: volume(moved), 1: volume(other)])
            try settle()
        }
        if backup == .lacksTheService { try deployAgain() } else { try end() }
        try expect(backup == .hasIt ? .runs(0, moved) : .waits(.volumeMissing))
        if backup == .hasIt { return }
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        let own = try #require(mount.candidates(in: world.tables).first { $0.node.id == nodes[0] })
        let id = HandoverID(value: 50)
        try world.apply(VolumeUse(mount, in: world.tables, now: world.now).choose(own, id: id).changes)
        try report(0, [volume(moved.after(id))])
        try expect(.runs(0, moved.after(id)))
    }

    @Test(arguments: ["data", "renamed"])
    mutating func `A restore stops a prepared successor, which may have started since`(name: String) throws {
        try startRecorded(.database)
        let old = try newest()
        try world.update(db) { ($0.task.container.mounts, $0.task.forceUpdate) = (mounts(name), 1) }
        try settle()
        let prepared = try #require(world.active(db).first { $0.awaitsPredecessor })
        try restoreCluster()
        #expect(world.active(db).map(\.id) == [old.id])
        try report([0: volume(moved)])
        if prepared.nodeID != nil { try world.observe(prepared, .shutdown) }
        try settle()
        #expect(world.active(db).contains { $0.awaitsPredecessor && $0.id != prepared.id })
    }

    @Test mutating func `A task that ran in the backup proves nothing when its node returns`() throws {
        try startRecorded(.database)
        let old = try newest()
        try restoreCluster()
        try world.apply([
            .observeNode(nodes[0], NodeStatus(state: .disconnected, since: world.now), nil),
            .update(try world.stored(old).desiring(.shutdown)),
        ])
        try settle()
        world.wait(.seconds(1))
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .ready, since: world.now), nil)])
        try report(0, [volume(moved)])
        try expect(.waits(.volumeMissing))
        try report([0: volume(moved)])
        try expect(.runs(0, moved))
    }

    /// Node 2 stays unheard. With `isBound`, the backup is from after the first start with both mounts.
    @Test(arguments: [true, false])
    mutating func `After a restore, a choice ends the wait only for its own mount`(isBound: Bool) throws {
        try world.update(db) { $0.task.container.mounts += [TransferWorld.mount("wal")] }
        let volumes = isBound ? [volume(first), volume(foreign, name: "wal")] : []
        if isBound {
            try report(0, volumes)
            try world.task(of: try world.stored(db), on: nodes[0], .running) {
                $0.status.container = ContainerStatus(containerID: "c")
            }
            try settle()
        }
        world.wait(.seconds(1))
        try restoreCluster()
        try report(0, volumes)
        try report(1, [])
        try end()
        for (number, open) in [["/vwal"], []].enumerated() {
            try expect(.waits(.volumeMissing))
            #expect(try newest().status.causeSubject == ["data", "wal"][number])
            let mount = SlotMount.all(of: try world.stored(db), in: world.tables)[number]
            let outcome = try VolumeUse(mount, isForced: true, in: world.tables, now: world.now)
                .choose(mount.candidates(in: world.tables).first, id: HandoverID(value: 50 + UInt128(number)))
            #expect(outcome.openTargets == open)
            try world.apply(outcome.changes)
        }
        try settle()
        #expect(try newest().nodeID != nil)
    }

    @Test mutating func `A start without the word of a node that was down in the backup is named`() throws {
        try startRecorded(.database)
        try world.apply([.observeNode(nodes[2], NodeStatus(state: .down, since: world.now), nil)])
        world.wait(.seconds(1))
        try restoreCluster()
        try report(0, [volume(moved)])
        try report(1, [])
        func named() -> [[String]] {
            nodes.compactMap { world.tables.nodes[$0] }.map(world.tables.services(resumedWithout:))
        }
        #expect(named() == [[], [], []])
        try end()
        try expect(.runs(0, moved))
        try world.observe(try newest(), .running)
        #expect(named() == [[], [], ["db"]])
    }

    @Test(arguments: [true, false])
    mutating func `A start without the word of a removed node is named for a day`(hasReported: Bool) throws {
        try startRecorded(.database)
        try restoreCluster()
        try report(0, [volume(moved)])
        try report(1, [])
        if hasReported { try report(2, []) }
        let node = try #require(world.tables.nodes[nodes[2]])
        try world.apply(world.tables.changes(removing: node, at: world.now))
        func named() -> [String] {
            world.tables.servicesResumedWithoutRemovedNodes(at: world.now).map {
                "\($0.service.spec.name) \($0.hostname)"
            }
        }
        #expect(world.tables.nodes[node.id] == nil && named().isEmpty)
        try end()
        try expect(.runs(0, moved))
        try world.observe(try newest(), .running)
        #expect(named() == (hasReported ? [] : ["db \(node.hostname)"]))
        world.wait(OrchestrationLimits.dataLossRetention)
        #expect(named().isEmpty)
    }

    /// After the backup, node 0 has created the chosen volume, which has then moved to node 2.
    @Test(arguments: [true, false])
    mutating func `A choice in the backup is not carried out a second time`(wasPlaced: Bool) throws {
        try startRecorded(.database)
        let mount = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).first)
        try world.apply(
            VolumeUse(mount, in: world.tables, now: world.now).choose(nil, id: HandoverID(value: 50)).changes)
        let chosen = try #require(try world.stored(db).volumeBindings.first).identity
        try end(.shutdown, .other)
        if wasPlaced { try expect(.runs(0, chosen)) }
        world.wait(.seconds(1))
        try restoreCluster()
        for number in [0, 1] { try report(number, []) }
        if !wasPlaced { try expect(.waits(.volumeMissing)) }
        let later = chosen.after(HandoverID(value: 60))
        try report(2, [volume(later)])
        try expect(.runs(2, later))
    }

    @Test mutating func theFirstTaskAfterARestoreEndsItsMark() throws {
        try startRecorded(.database)
        try restoreCluster()
        try report([0: volume(moved)])
        try end()
        try expect(.runs(0, moved))
        #expect(records.map { $0.binding.restore != nil } == [true])
        try world.observe(try newest(), .running)
        try settle()
        #expect(records.map(\.binding.restore) == [nil])
    }

    @Test mutating func aFirstWriteThatALostNodeReportsTooLateIsNamed() throws {
        try world.update(db) { $0.task.container.mounts = [] }
        let service = try world.stored(db)
        try world.task(of: service, on: nodes[0], .shutdown) { $0.desiredState = .shutdown }
        world.wait(.seconds(1))
        try world.task(of: service, on: nodes[1], .running) { $0.status.container = ContainerStatus(containerID: "c") }
        var anonymous = volume(first, name: "0a1b")
        anonymous.service = db.id
        anonymous.data?.target = "/data"
        try report(0, [anonymous])
        try settle()
        #expect(try world.stored(db).dataLosses.map { "\($0.hostname)/\($0.volume)" } == ["n1/0a1b"])
    }

    @Test mutating func anAnonymousVolumeThatItsRemovedNodeNeverReportedIsNamed() throws {
        try world.update(db) { $0.task.container.mounts = mounts("") }
        let service = try world.stored(db)
        try world.task(of: service, on: nodes[0], .running)
        try removeHome()
        let texts = try world.stored(db).recentLosses(at: world.now).map(\.text)
        #expect(texts.count == 1 && texts[0].contains("anonymous volume at /data"))
    }

    @Test mutating func writesSinceARestoreAreNotGivenUpForALateReport() throws {
        try startRecorded(.database)
        try restoreCluster()
        try report([0: volume(moved)])
        try end()
        try expect(.runs(0, moved))
        try world.observe(try newest(), .running)
        try settle()
        try report(1, [volume(moved.after(HandoverID(value: 50)))])
        try expect(.waits(.volumeMissing))
    }

    @Test mutating func `Nor are they if the backup is older than the slot's first binding`() throws {
        var restorer = Node(
            id: NodeID(value: 99), spec: NodeSpec(role: .manager),
            description: world.tables.nodes[nodes[0]]?.description,
            status: NodeStatus(state: .down, since: world.now))
        restorer.manager = ManagerStatus(raftID: 9, address: "192.0.2.99:2377")
        var cluster = try #require(world.tables.cluster)
        cluster.lineage = 9
        try world.apply([.create(.node(restorer)), .update(.cluster(cluster), bySpec: false)])
        world.wait(.seconds(1))
        try report([0: volume(moved)])
        try expect(.runs(0, moved))
        let task = try newest()
        let running = TaskStatus(state: .running, timestamp: world.now, container: ContainerStatus(containerID: "c"))
        try world.apply([.observeTask(task.id, running)])
        try report(1, [volume(moved.after(HandoverID(value: 50)))])
        try expect(.waits(.volumeMissing))
    }

    @Test mutating func ofTwoFirstVolumesOnlyThatOfTheOlderTaskIsBound() throws {
        let older = try world.task(of: db, on: nodes[0], .ready)
        world.wait(.seconds(1))
        let successor = try world.task(of: db, on: nodes[1], .ready) { $0.desiredState = .preparing }
        try report([0: volume(first, isWritten: false), 1: volume(foreign, isWritten: false)])
        try world.settle(.bindings)
        #expect(try world.stored(older).volumeBindings.map(\.identity) == [first])
        #expect(try !world.stored(successor).isActive)
    }

    @Test mutating func aPreparedTaskGetsLaterBindingsAndLosesAChoiceThatWasCarriedOut() throws {
        try start(on: volume(first))
        var chosen = try #require(try world.stored(db).volumeBindings.first)
        chosen.choice = VolumeBinding.Choice(source: "")
        let successor = try world.task(of: db, on: nodes[0], .ready) {
            ($0.desiredState, $0.volumeBindings) = (.preparing, [chosen])
        }
        var anonymous = volume(foreign, name: "0a1b")
        anonymous.service = db.id
        anonymous.data?.target = "/wal"
        try report(0, [volume(first), anonymous])
        try world.settle(.bindings)
        let bindings = try world.stored(successor).volumeBindings
        #expect(bindings.map(\.volume) == ["data", "0a1b"] && bindings.allSatisfy { $0.choice == nil })
    }

    @Test(arguments: [true, false]) mutating func `A job that runs without the data is named`(isMissing: Bool) throws {
        try startRecorded(.database)
        if isMissing { try report([:]) }
        let job = try world.service("dump", mode: .replicatedJob(completions: 2, concurrent: 2)) {
            $0.task.container.mounts = mounts("data")
        }
        #expect(world.tables.warnings(ofLostVolumesOf: job.spec).count == (isMissing ? 1 : 0))
        for slot: UInt64 in [1, 2] {
            try world.task(of: job, slot: slot, on: nodes[0], .assigned)
            try world.settle(.bindings)
        }
        let texts = try world.stored(job).recentLosses(at: world.now).map(\.text)
        #expect(texts == (isMissing ? ["dump has run without the data that volume data had on node n1"] : []))
    }

    @Test mutating func aLossIsNamedAfterOneFromAClockThatWasAhead() throws {
        try startRecorded(.nothing)
        var service = try world.stored(db)
        service.dataLosses = [DataLoss(slot: 1, volume: "data", hostname: "n0", time: world.now + .seconds(600))]
        try world.apply([.update(.service(service), bySpec: false)])
        try removeHome()
        #expect(try world.stored(db).dataLosses.count == 2)
    }

    @Test(arguments: ["/var/lib/postgresql/data", "/tmp"]) func aDeclaredDataFolderCountsBesideOtherMounts(path: String)
    {
        var container = ContainerSpec(image: "postgres")
        container.mounts = mounts("wal") + [Mount(source: .volume(name: "", copiesImageContent: true), target: path)]
        #expect(container.holdsUnnamedDatabase(at: "/var/lib/postgresql/data") == (path != "/tmp"))
    }

    @Test mutating func ofScatteredVolumesTheOneThatNoOtherServiceSharesNeedsAChoice() throws {
        try start(on: volume(first))
        let both = [TransferWorld.mount("logs")] + mounts("data")
        db = try world.service("export") { $0.task.container.mounts = both }
        var service = try world.stored(db)
        service.volumeBindings = [
            VolumeBinding(slot: 1, target: "/data", volume: "data", identity: first, node: nodes[0]),
            VolumeBinding(slot: 1, target: "/vlogs", volume: "logs", identity: foreign, node: nodes[1]),
        ]
        try world.apply([.update(.service(service), bySpec: false)])
        try report(1, [volume(foreign, name: "logs")])
        for mounts in [both, both.reversed()] {
            try world.update(db) { $0.task.container.mounts = mounts }
            let next = try world.stored(db).standIn(for: 1, at: world.now)
            #expect(world.tables.volumeWait(of: next)?.volume == "logs")
        }
    }

    @Test mutating func aChoiceForOneMountDoesNotEmptyAnotherThatHasNoBinding() throws {
        try world.update(db) { $0.task.container.mounts = [TransferWorld.mount("logs")] + mounts("data") }
        var service = try world.stored(db)
        var chosen = VolumeBinding(slot: 1, target: "/vlogs", volume: "logs", identity: foreign, node: nodes[1])
        chosen.choice = VolumeBinding.Choice(source: "")
        service.volumeBindings = [chosen]
        try world.apply([.update(.service(service), bySpec: false)])
        try report(0, [volume(first)])
        let next = try world.stored(db).standIn(for: 1, at: world.now)
        #expect(world.tables.volumeWait(of: next)?.volume == "data")
    }

    @Test mutating func `Choices on two nodes do not draw a shared volume away from its other service`() throws {
        func bind(_ name: String, on node: Int, isChosen: Bool = false) -> VolumeBinding {
            VolumeBinding(
                slot: 1, target: "/v\(name)", volume: name, identity: name == "data" ? first : foreign,
                node: nodes[node], choice: isChosen ? .init(source: "") : nil)
        }
        try report(0, [volume(first), volume(foreign, name: "wal")])
        let owner = [bind("data", on: 0), bind("wal", on: 0)]
        let export = [bind("a", on: 1, isChosen: true), bind("b", on: 0, isChosen: true), bind("data", on: 0)]
        for (name, bindings) in [("owner", owner), ("export", export)] {
            db = try world.service(name) { $0.task.container.mounts = bindings.map { TransferWorld.mount($0.volume) } }
            db.volumeBindings = bindings
            try world.apply([.update(.service(db), bySpec: false)])
        }
        #expect(world.tables.volumeWait(of: db.standIn(for: 1, at: world.now))?.volume == "a")
        let shared = try #require(SlotMount.all(of: try world.stored(db), in: world.tables).last)
        let outcome = try VolumeUse(shared, in: world.tables, now: world.now).choose(nil, id: HandoverID(value: 50))
        #expect(outcome.node.id == nodes[0] && outcome.openTargets == ["/va"])
    }

    @Test(arguments: [(branch, 1), (foreign.after(HandoverID(value: 20)), 0)])
    mutating func aSlotWithoutABindingFollowsASharersChoiceOfItsData(chosen: VolumeIdentity, node: Int) throws {
        try report([0: volume(moved), 1: aside(VolumeIdentity(lineage: chosen.lineage))])
        var export = try world.service("export") { $0.task.container.mounts = mounts("data") }
        export.volumeBindings = [
            VolumeBinding(
                slot: 1, target: "/data", volume: "data", identity: chosen, node: nodes[1],
                choice: .init(source: "data-aside"))
        ]
        try world.apply([.update(.service(export), bySpec: false)])
        try world.settle(.replicas, .scheduling)
        #expect(try newest().nodeID == nodes[node])
    }

    @Test mutating func aVolumeWithoutARecordIsAdoptedWithoutTouchingItsTask() throws {
        try world.update(db) { Self.protect(&$0, by: .standby) }
        try start(on: volume(first))
        let tasks = world.tables.tasks(of: db.id)
        // A state from before 0.6.0 has no records.
        try world.apply(records.map { .delete(.volume($0.id), version: nil) })
        try settle()
        #expect(records.map(\.policy?.labels) == [[Standby.label: "5s"]])
        #expect(world.tables.tasks(of: db.id) == tasks)
        try world.update(db) { Self.protect(&$0, by: .nothing) }
        try settle()
        #expect(records.map(\.isProtected) == [false])
    }
}
