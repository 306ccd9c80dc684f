import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct LeaderDutiesTests {
    private let node = NodeID(value: 5)
    private let start = Instant(nanoseconds: 1_000_000_000)
    private var tables = ClusterTables()
    private var duties = LeaderDuties(hostRoutes: [], mtu: 1398)

    init() throws {
        let nodes = [node, NodeID(value: 6)].map { Change.create(.node(Node(id: $0, spec: NodeSpec(role: .worker)))) }
        _ = try tables.apply(Transaction(nodes, time: .zero), at: 1).get()
        _ = duties.begin(tables, now: start)
    }

    private mutating func register(
        _ node: NodeID, _ description: NodeDescription = NodeDescription(hostname: "n", resources: Resources())
    ) -> [LeaderDuties.Directive] {
        duties.onRegister(
            duties.newSession(), node: node, marks: SessionMarks(), answers: false, description: description,
            address: "192.0.2.5", tables, now: start, wallClock: .zero)
    }

    private func count(_ directives: [LeaderDuties.Directive], _ isMeant: (LeaderDuties.Directive) -> Bool) -> Int {
        directives.count(where: isMeant)
    }

    @Test mutating func anIdleLeaderTicksOnlyForADeadlineOrAfterAChange() throws {
        let cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        _ = try tables.apply(Transaction([.create(.cluster(cluster))], time: .zero), at: 2).get()
        #expect(nextTick(afterMilliseconds: 0) == LeaderLimits.tick)
        // The loops have not run yet.
        #expect(nextTick(afterMilliseconds: 5_000) == LeaderLimits.tick)
        _ = duties.lendSchedule()
        #expect(nextTick(afterMilliseconds: 5_000) == nil)
        // The nodes are down after 15 s.
        #expect(nextTick(afterMilliseconds: 14_700) == .milliseconds(300))
        let joined = Node(id: NodeID(value: 7), spec: NodeSpec(role: .worker))
        _ = try tables.apply(Transaction([.create(.node(joined))], time: .zero), at: 3).get()
        #expect(nextTick(afterMilliseconds: 14_700) == LeaderLimits.tick)
    }

    private mutating func nextTick(afterMilliseconds time: Int) -> Duration? {
        duties.nextTick(tables, now: start + .milliseconds(time), wallClock: .zero)
    }

    /// The writer takes batches until none is left. Two concurrent writers would write the same reports.
    @Test mutating func reportsAreWrittenOneBatchAtATime() {
        let isCall = { (directive: LeaderDuties.Directive) in
            if case .writeReports = directive { true } else { false }
        }
        #expect(count(register(node), isCall) == 1)
        #expect(count(register(NodeID(value: 6)), isCall) == 0)
        #expect(duties.takeReports(at: .zero)?.changes.count == 2)
        guard case .comesAgain = duties.onReportsRefused(Failure(.unavailable, "no leader")) else {
            return #expect(Bool(false), "they are lost")
        }
        #expect(duties.takeReports(at: .zero)?.changes.count == 2)
        duties.onReportsWritten()
        #expect(duties.takeReports(at: .zero) == nil)
        #expect(count(register(node), isCall) == 1)
    }

    /// An unwritable report must not block the others.
    @Test mutating func anUnwritableReportIsDroppedWithoutBlockingOthers() {
        for node in [node, NodeID(value: 6)] { _ = register(node) }
        var lost: [Change] = []
        var written: [Change] = []
        while let transaction = duties.takeReports(at: .zero) {
            let isBad = transaction.changes.contains { change in
                if case .observeNode(node, _, _) = change { true } else { false }
            }
            guard isBad else {
                written += transaction.changes
                duties.onReportsWritten()
                continue
            }
            if case .givenUp(let change) = duties.onReportsRefused(Failure(.invalidArgument, "too large")) {
                lost.append(change)
            }
        }
        #expect(lost.count == 1 && written.count == 1)
    }

    @Test mutating func assignmentChangesAreBatchedIntoOneFlush() throws {
        _ = register(node)
        let isFlush = { (directive: LeaderDuties.Directive) in if case .flush = directive { true } else { false } }
        let manager = Node(
            id: NodeID(value: 7), spec: NodeSpec(role: .manager), manager: ManagerStatus(raftID: 7, address: "a:1"))
        let changes = try tables.apply(Transaction([.create(.node(manager))], time: .zero), at: 2).get()
        #expect(count(duties.onChanges(changes, tables), isFlush) == 1)
        #expect(count(duties.onChanges(nil, tables), isFlush) == 0)
        let told = duties.flush(tables, now: start)
        #expect(count(told) { if case .send = $0 { true } else { false } } == 1)
        #expect(duties.onChanges([], tables).isEmpty)
    }

    @Test(arguments: [false, true]) mutating func aFlushOfManyMessagesDelaysTheNext(isWriting: Bool) throws {
        let nodes = (100..<1_100).map { Node(id: NodeID(value: $0), spec: NodeSpec(role: .worker)) }
        for (index, node) in nodes.enumerated() {
            _ = try tables.apply(Transaction([.create(.node(node))], time: .zero), at: UInt64(2 + index)).get()
        }
        for node in nodes { _ = register(node.id) }
        while !isWriting, duties.takeReports(at: .zero) != nil { duties.onReportsWritten() }
        func outcome(_ directives: [LeaderDuties.Directive]) -> (sent: Int, flushes: Int) {
            (
                directives.count { if case .send = $0 { true } else { false } },
                directives.count { if case .flush = $0 { true } else { false } }
            )
        }
        // Every node is told of a new manager.
        func addManager(_ number: UInt64) throws -> [LeaderDuties.Directive] {
            let status = ManagerStatus(raftID: number, address: "a:\(number)")
            let manager = Node(id: NodeID(value: UInt128(number)), spec: NodeSpec(role: .manager), manager: status)
            let changes = tables.apply(Transaction([.create(.node(manager))], time: .zero), at: 2_000 + number)
            return duties.onChanges(try changes.get(), tables)
        }
        #expect(try outcome(addManager(7)) == (0, 1))
        #expect(outcome(duties.flush(tables, now: start)) == (nodes.count, 0))
        #expect(try outcome(addManager(8)) == (0, 1))
        let each = isWriting ? LeaderLimits.pausePerMessageWhileWriting : LeaderLimits.pausePerMessage
        #expect(outcome(duties.flush(tables, now: start + each * (nodes.count - 1))) == (0, 1))
        #expect(outcome(duties.onChanges([], tables)) == (0, 0))
        #expect(outcome(duties.flush(tables, now: start + each * nodes.count)) == (nodes.count, 0))
    }

    @Test mutating func aRegistrationThatChangesNothingIsNotWritten() throws {
        _ = register(node)
        let reports = duties.takeReports(at: .zero)
        _ = try tables.apply(try #require(reports), at: 2).get()
        duties.onReportsWritten()
        _ = register(node)
        #expect(duties.takeReports(at: .zero) == nil)
        _ = register(node, NodeDescription(hostname: "renamed", resources: Resources()))
        #expect(duties.takeReports(at: .zero)?.changes.count == 1)
    }

    @Test mutating func aFormerLeaderEndsAllSessionsAndWritesNoReports() {
        _ = register(node)
        guard case .endAll? = duties.end().last else { return #expect(Bool(false), "the agents stay") }
        #expect(duties.hasEnded && duties.takeReports(at: .zero) == nil)
    }

    /// Applies the pending reports, and returns their changes.
    private mutating func store() throws -> [StateChange] {
        var changes: [StateChange] = []
        while let reports = duties.takeReports(at: .zero) {
            changes += try tables.apply(reports, at: tables.index + 1).get()
            duties.onReportsWritten()
        }
        return changes
    }

    @Test mutating func conditionsWaitForOlderNodesAndAreWrittenOnceAlsoAcrossLeaders() throws {
        let version = StoredFeature.nodeCondition.since.description
        let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
        let (session, began) = (SessionID(value: 1), Timestamp(nanoseconds: 7))
        let reported = ["future", "disk", "disk"].map { NodeCondition(kind: .init(name: $0)) }
        _ = register(node, told)
        _ = duties.onConditions(session, reported, tables, wallClock: began)
        _ = register(NodeID(value: 6), told)
        let upgrades = try store()
        #expect(tables.nodes[node]?.conditions == [])
        _ = duties.beginPass(upgrades, tables, now: start, wallClock: began)
        let changes = try store()
        #expect(changes.map { tables.nodesAffected(by: $0) } == [.nobody])
        let stored = ["disk", "future"].map { NodeCondition(kind: .init(name: $0), since: began) }
        #expect(tables.nodes[node]?.conditions == stored)

        duties = LeaderDuties(hostRoutes: [], mtu: 1398)
        _ = duties.begin(tables, now: start)
        _ = register(node, told)
        _ = try store()
        #expect(tables.nodes[node]?.conditions == stored)
        _ = duties.onConditions(session, reported, tables, wallClock: began + .seconds(9))
        #expect(duties.takeReports(at: .zero) == nil)
        _ = duties.onConditions(session, [], tables, wallClock: began)
        _ = try store()
        #expect(tables.nodes[node]?.conditions == [])
    }

    @Test(arguments: [StoredFeature.nodeCondition, .diskUser])
    mutating func aDisksUsersAreStoredOnlyIfEveryNodeReadsThem(newest: StoredFeature) throws {
        let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: newest.since.description)
        var condition = NodeCondition(kind: .disk)
        condition.diskUsers = [DiskUser(name: "data", bytes: 1, inodes: 1)]
        _ = register(node, told)
        _ = register(NodeID(value: 6), told)
        _ = try store()
        _ = duties.onConditions(SessionID(value: 1), [condition], tables, wallClock: .zero)
        _ = try store()
        #expect(tables.nodes[node]?.conditions.map(\.diskUsers.count) == [newest == .diskUser ? 1 : 0])
    }

    /// Older managers would drop the port, and their state would diverge.
    @Test mutating func aNodesPortIsStoredOnceEveryNodeReadsIt() throws {
        let version = StoredFeature.agentPort.since.description
        let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version, agentPort: 2378)
        func storedPort(_ transaction: Transaction?) -> UInt16? {
            guard case .observeNode(_, _, let description)? = transaction?.changes.first else { return nil }
            return description?.agentPort
        }
        let isEnd = { (directive: LeaderDuties.Directive) in if case .end = directive { true } else { false } }
        _ = register(node, told)
        let reports = duties.takeReports(at: .zero)
        let first = try #require(reports)
        #expect(storedPort(first) == nil)
        duties.onReportsWritten()
        var changes = try tables.apply(first, at: 2).get()
        #expect(count(duties.beginPass(changes, tables, now: start, wallClock: .zero), isEnd) == 0)
        // The other node is upgraded.
        let other = NodeDescription(hostname: "o", resources: Resources(), engineVersion: version)
        let upgrade = Change.observeNode(NodeID(value: 6), NodeStatus(state: .ready), other)
        changes = try tables.apply(Transaction([upgrade], time: .zero), at: 3).get()
        #expect(count(duties.beginPass(changes, tables, now: start, wallClock: .zero), isEnd) == 1)
        _ = register(node, told)
        let second = duties.takeReports(at: .zero)
        #expect(storedPort(second) == 2378)
    }

    @Test mutating func listeningPortsAreReportedAgainOnceEveryNodeReadsThem() throws {
        var withheld = WithheldFacts()
        let session = SessionID(value: 1)
        var status = TaskStatus(state: .running, container: ContainerStatus(containerID: "c"))
        status.container?.listeningPorts = [80]
        for (version, isRead) in [("0.4.0", false), ("0.5.0", true)] {
            let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
            let upgrades = tables.nodes.sorted.map { Change.observeNode($0.id, $0.status, told) }
            _ = try tables.apply(Transaction(upgrades, time: .zero), at: tables.index + 1).get()
            let stored = withheld.readable([(task: TaskID(value: 1), status: status)], in: session, tables)
            let due = withheld.takeDue(tables)
            #expect(stored.first?.status.container?.listeningPorts == (isRead ? [80] : []))
            #expect(due == (isRead ? [session] : []))
        }
    }

    @Test mutating func identitiesAreStoredOnceEveryNodeReadsThem() throws {
        var withheld = WithheldFacts()
        let identity = VolumeIdentity(lineage: LineageID(value: 1))
        let full = WithheldFacts.Volumes(
            present: [NodeVolume(name: "a", usedAt: .zero, data: VolumeData(identity: identity))], removed: [identity])
        let older = WithheldFacts.Volumes(present: [NodeVolume(name: "a", usedAt: .zero)], removed: [])
        let steps: [(String, [WithheldFacts.Volumes])] = [
            ("0.2.0", []), ("0.3.0", [older]), ("0.4.0", []), ("0.5.0", [full]), ("0.5.1", []),
        ]
        for (version, expected) in steps {
            let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
            let upgrades = tables.nodes.sorted.map { Change.observeNode($0.id, $0.status, told) }
            _ = try tables.apply(Transaction(upgrades, time: .zero), at: tables.index + 1).get()
            if version == "0.2.0" { _ = withheld.readable(full, of: NodeID(value: 1), tables) }
            let due = withheld.takeVolumes(tables).map(\.volumes)
            #expect(due == expected, "\(version)")
        }
    }

    @Test(arguments: ["0.5.0", "0.6.0"]) mutating func longFreezesAreStoredIfEveryNodeReadsThem(version: String) throws
    {
        let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
        let reports = tables.nodes.sorted.map { Change.observeNode($0.id, $0.status, told) }
        _ = try tables.apply(Transaction(reports, time: .zero), at: tables.index + 1).get()
        var (withheld, volume) = (WithheldFacts(), NodeVolume(name: "a", usedAt: .zero))
        volume.freezeCost = FreezeCost(duration: .seconds(2), readsWholeFiles: true)
        let stored = withheld.readable(.init(present: [volume], removed: []), of: tables.nodes.sorted[0].id, tables)
        #expect(stored?.present.map { $0.freezeCost != nil } == [version == "0.6.0"])
    }

    @Test mutating func theHighestCountOfACopyIsStoredOnceEveryNodeReadsIt() throws {
        var withheld = WithheldFacts()
        let node = try #require(tables.nodes.sorted.first).id
        var volume = NodeVolume(
            name: "a", usedAt: .zero, copy: VolumeCopy(transfer: TransferID(value: 1), stage: .consistent),
            data: VolumeData(identity: VolumeIdentity(lineage: LineageID(value: 1))))
        var stored: [NodeVolume] = []
        let steps: [(version: String, reported: UInt64, expected: [UInt64])] = [
            ("0.5.0", 8, [0, 0]), ("0.6.0", 9, [9, 0]), ("0.6.0", 4, [4, 9]), ("0.6.0", 5, [5, 9]),
            ("0.6.0", 9, [9, 0]),
        ]
        for (version, reported, expected) in steps {
            var told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
            told.volumes = stored
            let reports = tables.nodes.sorted.map { Change.observeNode($0.id, $0.status, told) }
            _ = try tables.apply(Transaction(reports, time: .zero), at: tables.index + 1).get()
            #expect(Transaction(reports.forOlderNodes, time: .zero).features(above: 5).isEmpty)
            volume.copy?.refreshes = reported
            stored = withheld.readable(.init(present: [volume], removed: []), of: node, tables)?.present ?? []
            let copy = try #require(stored.first?.copy)
            #expect([copy.refreshes, copy.revertedFrom] == expected && stored.first?.data == volume.data)
        }
        #expect(tables.format == 6)
    }

    /// A volume that a database has had mounted for a year has an old `usedAt`.
    @Test func serviceVolumesTakePriorityAtTheVolumeLimit() {
        let other = (0..<1_000).map {
            NodeVolume(name: "x\($0)", usedAt: Timestamp(nanoseconds: Int64($0) + 2))
        }
        let volumes = (other + [NodeVolume(name: "data", usedAt: Timestamp(nanoseconds: 1), usedBy: "db.1")]).bounded
        #expect(volumes.count == 1_000)
        #expect(volumes.contains { $0.name == "data" } && !volumes.contains { $0.name == "x0" })
    }

    @Test mutating func aNodesVolumesAreStoredOnceEveryNodeReadsThem() throws {
        let version = StoredFeature.nodeVolume.since.description
        let volumes = [NodeVolume(name: "data", usedAt: .zero, usedBy: "db.1")]
        let told = NodeDescription(hostname: "n", resources: Resources(), engineVersion: version, volumes: volumes)
        func stored(_ transaction: Transaction?) -> [NodeVolume]? {
            guard case .observeNode(_, _, let description)? = transaction?.changes.first else { return nil }
            return description?.volumes
        }
        let session = duties.newSession()
        _ = duties.onRegister(
            session, node: node, marks: SessionMarks(), answers: false, description: told, address: "192.0.2.5", tables,
            now: start, wallClock: .zero)
        var reports = duties.takeReports(at: .zero)
        let first = try #require(reports)
        #expect(stored(first) == nil)
        duties.onReportsWritten()
        _ = try tables.apply(first, at: 2).get()
        let more = volumes + [NodeVolume(name: "more", usedAt: .zero)]
        #expect(duties.onVolumes(session, more, tables).isEmpty && duties.takeReports(at: .zero) == nil)
        let other = NodeDescription(hostname: "o", resources: Resources(), engineVersion: version)
        let upgrade = Change.observeNode(NodeID(value: 6), NodeStatus(state: .ready), other)
        let changes = try tables.apply(Transaction([upgrade], time: .zero), at: 3).get()
        _ = duties.beginPass(changes, tables, now: start, wallClock: .zero)
        reports = duties.takeReports(at: .zero)
        #expect(stored(reports) == more)
        duties.onReportsWritten()
        #expect(duties.onVolumes(session, more, tables).isEmpty)
        _ = duties.onVolumes(session, volumes, tables)
        reports = duties.takeReports(at: .zero)
        #expect(stored(reports) == volumes)
    }

    @Test func aBacklogOverflowRequestsAFullRescan() {
        let change = StateChange(before: nil, after: .node(Node(id: node, spec: NodeSpec(role: .worker))))
        var backlog = ChangeBacklog()
        backlog.add([change])
        #expect(backlog.take() == [change] && backlog.take() == [])
        backlog.add([StateChange](repeating: change, count: LeaderLimits.pendingChanges + 1))
        backlog.add([change])
        #expect(backlog.take() == nil && backlog.take() == [])
        backlog.add([StateChange(before: nil, after: nil)])
        #expect(backlog.take() == nil)
        let config = ClusterObject.config(Config(id: ConfigID(value: 1), name: "c", data: []))
        #expect(ChangeBacklog.relevant([StateChange(before: nil, after: config), change]) == [change])
    }
}
