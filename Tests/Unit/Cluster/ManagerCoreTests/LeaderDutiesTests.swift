import ClusterModel
import ClusterState
import Placing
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
            duties.newSession(), node: node, marks: SessionMarks(), description: description,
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

    @Test mutating func conditionsAreWrittenOnceAlsoAcrossLeaders() throws {
        let (session, began) = (SessionID(value: 1), Timestamp(nanoseconds: 7))
        let reported = ["future", "disk", "disk"].map { NodeCondition(kind: .init(name: $0)) }
        _ = register(node)
        _ = try store()
        _ = duties.onConditions(session, reported, tables, wallClock: began)
        let changes = try store()
        #expect(changes.map { tables.nodesAffected(by: $0) } == [.nobody])
        let stored = ["disk", "future"].map { NodeCondition(kind: .init(name: $0), since: began) }
        #expect(tables.nodes[node]?.conditions == stored)

        duties = LeaderDuties(hostRoutes: [], mtu: 1398)
        _ = duties.begin(tables, now: start)
        _ = register(node)
        _ = try store()
        #expect(tables.nodes[node]?.conditions == stored)
        _ = duties.onConditions(session, reported, tables, wallClock: began + .seconds(9))
        #expect(duties.takeReports(at: .zero) == nil)
        _ = duties.onConditions(session, [], tables, wallClock: began)
        _ = try store()
        #expect(tables.nodes[node]?.conditions == [])
    }

    @Test mutating func theHighestCountOfACopyIsStored() throws {
        var volume = NodeVolume(
            name: "a", usedAt: .zero, copy: VolumeCopy(transfer: TransferID(value: 1), stage: .consistent),
            data: VolumeData(identity: VolumeIdentity(lineage: LineageID(value: 1))))
        _ = register(node)
        let steps: [(reported: UInt64, expected: [UInt64])] = [(9, [9, 0]), (4, [4, 9]), (5, [5, 9]), (9, [9, 0])]
        for (reported, expected) in steps {
            volume.copy?.refreshes = reported
            _ = duties.onVolumes(SessionID(value: 1), [volume], tables)
            _ = try store()
            let stored = try #require(tables.nodes[node]?.description?.volumes?.first)
            #expect([stored.copy?.refreshes, stored.copy?.revertedFrom] == expected.map(Optional.some))
            #expect(stored.data == volume.data)
        }
    }

    @Test mutating func newFieldsAreReportedAgainOnceTheFormatIsRaised() throws {
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, nodeID: node, name: "t", serviceName: "web",
            serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "v1")),
            status: TaskStatus(state: .assigned))
        tables = ClusterTables(
            objects: Array(tables.objects) + [.task(task)], index: 1, format: StateFormat.lastRelease)
        _ = duties.begin(tables, now: start)
        var copy = NodeVolume(
            name: "a", usedAt: .zero, data: VolumeData(identity: VolumeIdentity(lineage: LineageID(value: 1))))
        copy.data?.expiresAt = .zero
        var status = TaskStatus(state: .running, container: ContainerStatus(containerID: "c"))
        status.container?.writtenBinds = ["/data"]
        let isEnd = { (directive: LeaderDuties.Directive) in if case .end = directive { true } else { false } }
        for (session, expected) in [(1, 0), (2, 1)] as [(UInt64, Int)] {
            _ = register(node, NodeDescription(hostname: "n", resources: Resources(), volumes: [copy]))
            _ = duties.onStatuses(
                SessionID(value: session), [(task: task.id, status: status)], tables, wallClock: .zero)
            _ = try store()
            #expect(tables.nodes[node]?.oldCopies.count == expected && tables.nodes[node]?.description?.volumes == [])
            #expect(tables.tasks[task.id]?.status.state == .running)
            #expect(tables.tasks[task.id]?.status.writtenBinds.count == expected)
            var raising = Transaction(time: .zero)
            raising.raisesFormatTo = StateFormat.current
            _ = try tables.apply(raising, at: tables.index + 1).get()
            let directives = duties.beginPass([], tables, now: start, wallClock: .zero)
            #expect(count(directives, isEnd) == 1 - expected)
        }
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

    @Test mutating func aNodesVolumesAreWrittenOnlyIfTheyChange() throws {
        let volumes = [NodeVolume(name: "data", usedAt: .zero, usedBy: "db.1")]
        _ = register(node, NodeDescription(hostname: "n", resources: Resources(), volumes: volumes))
        _ = try store()
        #expect(tables.nodes[node]?.description?.volumes == volumes)
        let unchanged = duties.onVolumes(SessionID(value: 1), volumes, tables)
        #expect(unchanged.isEmpty)
        let more = volumes + [NodeVolume(name: "more", usedAt: .zero)]
        _ = duties.onVolumes(SessionID(value: 1), more, tables)
        _ = try store()
        #expect(tables.nodes[node]?.description?.volumes == more)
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
