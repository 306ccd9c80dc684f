import ClusterModel
import ClusterState
import Consensus
import Primitives
import Testing

@testable import Simulation

/// Gives each checker violations that it must detect.
@Suite struct CheckerTests {
    private let coverage = CoverageCounter()

    private func entry(_ index: LogIndex, _ term: Term, _ data: [UInt8] = []) -> LogEntry {
        LogEntry(index: index, term: term, kind: .normal, data: data)
    }

    @Test func differentEntriesAppliedAtOneIndexAreRefused() throws {
        var checker = RaftChecker()
        #expect(try checker.applied(entry(1, 1), by: 1, coverage))
        #expect(try !checker.applied(entry(1, 1), by: 2, coverage))
        #expect(throws: Violation.self) { try checker.applied(entry(1, 2), by: 3, coverage) }
        #expect(throws: Violation.self) { try checker.applied(entry(3, 2), by: 3, coverage) }
    }

    /// Returns the leader of a single-member cluster in term 1, whose log holds one entry of that term.
    private func leader(_ id: RaftID) throws -> RaftNode {
        var node = try RaftNode(id: id, restored: .founding(voters: [id]), random: SeededRandom(seed: id))
        node.campaign()
        while case let directives = node.ready(), !directives.isEmpty {
            for case .persist(let request) in directives { node.onPersisted(request.number) }
        }
        try #require(node.role == .leader && node.term == 1)
        return node
    }

    @Test func twoLeadersOfOneTermAreRefused() throws {
        var checker = RaftChecker()
        try checker.observeLeader(try leader(1), coverage)
        try checker.observeLeader(try leader(1), coverage)
        #expect(throws: Violation.self) { try checker.observeLeader(try leader(2), coverage) }
    }

    @Test func aLeaderThatLacksAnAppliedEntryIsRefused() throws {
        var holds = RaftChecker()
        _ = try holds.applied(entry(1, 1), by: 2, coverage)
        try holds.observeLeader(try leader(1), coverage)
        for applied in [[entry(1, 7)], [entry(1, 1), entry(2, 1)]] {
            var checker = RaftChecker()
            for entry in applied { _ = try checker.applied(entry, by: 2, coverage) }
            #expect(throws: Violation.self) { try checker.observeLeader(try leader(1), coverage) }
        }
    }

    /// Figure 8 of the Raft paper, before the crash that loses the entry.
    @Test func anAppliedEntryWhoseRivalCouldStillBeElectedIsRefused() throws {
        func node(_ id: RaftID, _ terms: [Term]) throws -> RaftNode {
            var state = RestoredState.founding(voters: [1, 2, 3, 4, 5])
            state.hardState.term = 4
            state.entries = terms.enumerated().map { entry(LogIndex($0.offset + 1), $0.element) }
            return try RaftNode(id: id, restored: state, random: SeededRandom(seed: id))
        }
        let checker = RaftChecker()
        // (c): entry 2 of term 2 is on a majority, and 5 wrote another one in term 3.
        let early = try [node(1, [1, 2, 4]), node(2, [1, 2]), node(3, [1, 2]), node(4, [1]), node(5, [1, 3])]
        #expect(throws: Violation.self) {
            try checker.requireNoRival(without: entry(2, 2), among: early, coverage)
        }
        // (e): an entry of the leader's own term is on a majority too.
        let late = try [node(1, [1, 2, 4]), node(2, [1, 2, 4]), node(3, [1, 2, 4]), node(4, [1]), node(5, [1, 3])]
        try checker.requireNoRival(without: entry(3, 4), among: late, coverage)
        // A rival cannot get the votes that it needs while those managers are down.
        try checker.requireNoRival(without: entry(2, 2), among: [early[0], early[4], early[3]], coverage)
    }

    @Test func aValueOfTwoVersionsIsRefused() throws {
        var history = History(keys: 1)
        try history.saw(5, version: 1)
        try history.saw(5, version: 1)
        try history.saw(6, version: 2)
        #expect(throws: Violation.self) { try history.saw(5, version: 2) }
    }

    @Test func indexAndTermDetermineAnEntry() throws {
        var checker = RaftChecker()
        try checker.persists([entry(1, 1, [1]), entry(2, 1, [2])], by: 1, coverage)
        try checker.persists([entry(1, 1, [1]), entry(2, 2, [3])], by: 2, coverage)
        #expect(throws: Violation.self) { try checker.persists([entry(2, 1, [4])], by: 3, coverage) }
    }

    @Test func statesThatDifferAtOneIndexAreRefused() throws {
        var checker = RaftChecker()
        var tables = ClusterTables()
        tables.skip(to: 7)
        try checker.compare(tables, of: 1, coverage)
        try checker.compare(tables, of: 2, coverage)
        let other = ClusterTables(objects: [.config(Config(id: ConfigID(value: 1), name: "a", data: []))], index: 7)
        #expect(throws: Violation.self) { try checker.compare(other, of: 3, coverage) }
    }

    @Test func membershipsWhoseMajoritiesCanMissEachOtherAreRefused() throws {
        func follows(_ before: Membership, _ after: Membership) throws {
            var checker = MembershipChecker(founding: before)
            _ = try checker.applied(after, at: 1)
        }
        let three = Membership(voters: [1, 2, 3])
        let joint = Membership(voters: [1, 4, 5], outgoingVoters: [1, 2, 3])
        try follows(three, Membership(voters: [1, 2, 3, 4]))
        try follows(three, Membership(voters: [1, 2, 3], learners: [4, 5]))
        try follows(three, joint)
        try follows(joint, Membership(voters: [1, 4, 5]))
        #expect(throws: Violation.self) { try follows(three, Membership(voters: [1, 2, 4])) }
        #expect(throws: Violation.self) { try follows(three, Membership(voters: [1, 4, 5])) }
        #expect(throws: Violation.self) { try follows(joint, Membership(voters: [4, 5, 6])) }
    }

    private func task(_ number: UInt128, slot: UInt64 = 1, state: TaskState = .running) -> ClusterTask {
        ClusterTask(
            id: TaskID(value: number), serviceID: ServiceID(value: 1), slot: slot, nodeID: NodeID(value: 1), name: "t",
            serviceName: "s", serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "i")),
            networks: [NetworkAttachment(network: NetworkID(value: 3), address: IPv4Address(value: 0x0a00_0002))],
            status: TaskStatus(state: state))
    }

    private func check(_ changes: [StateChange], _ objects: [ClusterObject]) throws {
        let allocation = NetworkAllocation(
            vni: 4096, subnet: try #require(IPv4Network("10.0.0.0/24")), gateway: IPv4Address(value: 0x0a00_0001),
            mtu: 1398)
        let network = Network(id: NetworkID(value: 3), spec: NetworkSpec(name: "net"), allocation: allocation)
        let service = Service(
            id: ServiceID(value: 1),
            spec: ServiceSpec(name: "s", task: TaskSpec(container: ContainerSpec(image: "i"))))
        let tables = ClusterTables(objects: [.network(network), .service(service)] + objects, index: 1)
        var checker = ClusterChecker()
        try checker.check(changes, tables, coverage)
    }

    @Test func addressOfATaskThatMayStillRunHasOneOwner() throws {
        let network = StateChange(
            before: nil, after: .network(Network(id: NetworkID(value: 3), spec: .init(name: "net"))))
        try check([network], [.task(task(1)), .task(task(2, slot: 2, state: .failed))])
        #expect(throws: Violation.self) { try check([network], [.task(task(1)), .task(task(2, slot: 2))]) }
    }

    @Test func aCompletedJobSlotIsNotRunAgainInTheSameRun() throws {
        let node = Node(id: NodeID(value: 1), spec: NodeSpec(role: .worker), status: NodeStatus(state: .ready))
        let tables = ClusterTables(objects: [.node(node)], index: 100)
        func task(_ number: UInt128, run: UInt64 = 1, _ state: TaskState, _ desired: TaskState = .running)
            -> ClusterTask
        {
            var task = self.task(number, state: state)
            (task.isOfJob, task.serviceVersion, task.desiredState) = (true, run, desired)
            return task
        }
        var checker = JobChecker()
        func check(_ before: ClusterTask?, _ after: ClusterTask) throws {
            let change = StateChange(before: before.map(ClusterObject.task), after: .task(after))
            try checker.check(change, NodeHistory(), tables, coverage)
        }
        try check(nil, task(1, .new))
        try check(task(1, .running), task(1, .complete))
        try check(nil, task(2, .new, .ready))
        try check(nil, task(3, run: 2, .new))
        #expect(throws: Violation.self) { try check(nil, task(4, .new)) }
        #expect(throws: Violation.self) { try check(task(2, .ready, .ready), task(2, .ready)) }
        #expect(coverage.value[.jobSlotDone] == 1)
    }

    @Test func aTaskGoesWhereItsVolumeIs() throws {
        func node(_ number: UInt128) -> ClusterObject {
            .node(Node(id: NodeID(value: number), spec: NodeSpec(role: .worker)))
        }
        func task(_ number: UInt128, on node: UInt128?, hasContainer: Bool = false) -> ClusterObject {
            var task = self.task(number, state: node == nil ? .pending : .assigned)
            task.nodeID = node.map { NodeID(value: $0) }
            task.spec.container.mounts = [Mount(source: .volume(name: "v", copiesImageContent: true), target: "/v")]
            if hasContainer { task.status.container = ContainerStatus(containerID: "c") }
            return .task(task)
        }
        var checker = VolumeChecker()
        func check(_ index: UInt64, _ before: ClusterObject, _ after: ClusterObject?, nodes: [UInt128] = [1, 2]) throws
        {
            let tables = ClusterTables(objects: nodes.map(node), index: index)
            try checker.check(StateChange(before: before, after: after), tables, coverage)
        }
        try check(1, task(1, on: 1), task(1, on: 1, hasContainer: true))
        // The scheduler may not have known about the volume yet.
        try check(2, task(2, on: nil), task(2, on: 2))
        try check(100, task(3, on: nil), task(3, on: 1))
        #expect(throws: Violation.self) { try check(101, task(4, on: nil), task(4, on: 2)) }
        try check(102, node(1), nil, nodes: [2])
        try check(103, task(5, on: nil), task(5, on: 2), nodes: [2])
        #expect(coverage.value[.volumeFoundAgain] == 1)
    }

    /// A virtual IP differs from the addresses of tasks, the gateway and other services.
    @Test func aVirtualIPCollidesWithNoOtherAddress() throws {
        func service(_ number: UInt128, _ last: UInt32?) -> ClusterObject {
            .service(
                Service(
                    id: ServiceID(value: number),
                    spec: ServiceSpec(name: "v-\(number)", task: TaskSpec(container: ContainerSpec(image: "i"))),
                    virtualIPs: last.map {
                        [VirtualIP(network: NetworkID(value: 3), address: IPv4Address(value: 0x0a00_0000 + $0))]
                    } ?? []))
        }
        func check(_ last: UInt32) throws {
            let change = StateChange(before: service(5, nil), after: service(5, last))
            try self.check([change], [.task(task(1)), service(4, 3), service(5, last)])
        }
        try check(4)
        for taken in [1, 2, 3] as [UInt32] { #expect(throws: Violation.self) { try check(taken) } }
        #expect(coverage.value[.virtualIPGiven] == 4)
    }

    private func network(_ number: UInt128, vni: UInt32, _ subnet: String) throws -> ClusterObject {
        let subnet = try #require(IPv4Network(subnet))
        let allocation = NetworkAllocation(
            vni: vni, subnet: subnet, gateway: IPv4Address(value: subnet.address.value + 1), mtu: 1398)
        return .network(
            Network(id: NetworkID(value: number), spec: .init(name: "net-\(number)"), allocation: allocation))
    }

    @Test func networkIdentifierHasOneOwner() throws {
        let other = try network(4, vni: 4097, "10.0.1.0/24")
        try check([StateChange(before: nil, after: other)], [other])
        let double = try network(4, vni: 4096, "10.0.1.0/24")
        #expect(throws: Violation.self) { try check([StateChange(before: nil, after: double)], [double]) }
    }

    @Test func noNetworkIsDeletedWhileItsTasksRun() throws {
        func check(_ state: TaskState) throws {
            let gone = StateChange(before: try network(3, vni: 4096, "10.0.0.0/24"), after: nil)
            let tables = ClusterTables(objects: [.task(task(1, state: state))], index: 1)
            var checker = ClusterChecker()
            try checker.check([gone], tables, coverage)
        }
        try check(.complete)
        #expect(throws: Violation.self) { try check(.running) }
    }

    @Test func subnetsDoNotOverlap() throws {
        let inside = try network(4, vni: 4097, "10.0.0.128/25")
        #expect(throws: Violation.self) { try check([StateChange(before: nil, after: inside)], [inside]) }
    }

    private func service(_ number: UInt128, _ kind: PortProtocol = .tcp, port: UInt16) -> ClusterObject {
        var service = Service(
            id: ServiceID(value: number),
            spec: ServiceSpec(name: "s-\(number)", task: TaskSpec(container: ContainerSpec(image: "i"))))
        service.ports = [PortConfig(protocol: kind, targetPort: 80, publishedPort: port)]
        return .service(service)
    }

    @Test func publishedPortHasOneOwner() throws {
        let first = service(2, port: 30_000)
        func check(_ second: ClusterObject) throws {
            try self.check([StateChange(before: service(3, port: 0), after: second)], [first, second])
        }
        try check(service(3, port: 30_001))
        try check(service(3, .udp, port: 30_000))
        #expect(throws: Violation.self) { try check(service(3, port: 30_000)) }
    }

    @Test func publishedPortChangesItsOwnerOnceItsTasksHaveEnded() throws {
        let gained = StateChange(before: service(3, port: 0), after: service(3, port: 30_000))
        let node = Node(id: NodeID(value: 1), spec: NodeSpec(role: .worker), status: NodeStatus(state: .ready))
        func check(_ state: TaskState, _ node: Node) throws {
            var old = task(1, state: state)
            old.ports = [PortConfig(targetPort: 80, publishedPort: 30_000)]
            old.desiredState = .shutdown
            try self.check([gained], [.task(old), .node(node)])
        }
        try check(.shutdown, node)
        var lost = node
        lost.status.state = .down
        try check(.running, lost)
        #expect(throws: Violation.self) { try check(.running, node) }
    }

    /// Applies to start-first services.
    @Test func drainedNodeKeepsItsTaskUntilAnotherOneHasRun() throws {
        func check(_ order: UpdateOrder, _ successor: TaskState?) throws {
            var spec = ServiceSpec(name: "s", task: TaskSpec(container: ContainerSpec(image: "i")))
            spec.update.order = order
            let nodes = (1...2).map { number in
                Node(
                    id: NodeID(value: UInt128(number)),
                    spec: NodeSpec(role: .worker, availability: number == 1 ? .drain : .active),
                    status: NodeStatus(state: .ready))
            }
            var old = task(1)
            old.status.isServing = true
            var stopped = old
            stopped.desiredState = .shutdown
            var objects: [ClusterObject] = nodes.map(ClusterObject.node) + [.task(stopped)]
            objects.append(.service(Service(id: ServiceID(value: 1), spec: spec)))
            if let successor { objects.append(.task(task(2, state: successor))) }
            var checker = ClusterChecker()
            let tables = ClusterTables(objects: objects, index: 100)
            try checker.check([StateChange(before: .task(old), after: .task(stopped))], tables, coverage)
        }
        try check(.stopFirst, nil)
        try check(.startFirst, .running)
        #expect(coverage.value[.drainedTaskRelieved] == 1)
        #expect(throws: Violation.self) { try check(.startFirst, nil) }
        #expect(throws: Violation.self) { try check(.startFirst, .starting) }
    }

    @Test func reassignedVNIsAddressesAndPortsCountAsReused() throws {
        var checker = ClusterChecker()
        let objects = [
            try network(4, vni: 4097, "10.0.1.0/24"), service(3, port: 30_000),
            try network(5, vni: 4097, "10.0.1.0/24"), service(4, port: 30_000),
        ]
        let change = StateChange(before: nil, after: objects[0])
        let cases: [Interest] = [.vniReused, .addressReused, .portReused]
        for _ in 0..<2 {
            try checker.check([change], ClusterTables(objects: Array(objects[..<2]), index: 1), coverage)
            #expect(cases.map { coverage.value[$0] } == [0, 0, 0])
        }
        try checker.check([change], ClusterTables(objects: Array(objects[2...]), index: 2), coverage)
        #expect(cases.map { coverage.value[$0] } == [1, 1, 1])
    }

    @Test func slotHasOneTask() throws {
        let created = StateChange(before: nil, after: .task(task(2)))
        try check([created], [.task(task(2))])
        #expect(throws: Violation.self) { try check([created], [.task(task(1)), .task(task(2))]) }
    }

    @Test func historyThatExceedsTheSearchLimitIsRefused() throws {
        var history = History(keys: 1)
        for value in 0..<8 as Range<UInt64> {
            let call = history.call(0, 1, .compareAndSet(expected: value, new: value + 1), at: Int(value))
            history.finish(0, call, .set, at: Int(value) + 1)
        }
        try history.check(coverage)
        #expect(throws: Violation.self) { try history.check(coverage, limit: 3) }
    }

    @Test func tasksOnlyMoveForward() throws {
        var earlier = task(1, state: .starting)
        try check([StateChange(before: .task(earlier), after: .task(task(1)))], [])
        #expect(throws: Violation.self) { try check([StateChange(before: .task(task(1)), after: .task(earlier))], []) }
        earlier.nodeID = NodeID(value: 2)
        #expect(throws: Violation.self) { try check([StateChange(before: .task(earlier), after: .task(task(1)))], []) }
    }
}

@Suite struct SimulatedDiskTests {
    private func disk(_ seed: UInt64) -> SimulatedDisk {
        SimulatedDisk(syncMicroseconds: 100, chance: Chance(seed: seed), coverage: CoverageCounter())
    }

    @Test func syncedFileInASyncedFolderSurvivesAPowerCut() throws {
        for seed in 0..<50 as Range<UInt64> {
            let disk = disk(seed)
            try disk.create("a", bytes: 4)
            try disk.write("a", [1, 2, 3], at: 0)
            try disk.sync("a")
            try disk.syncFolder()
            disk.cutPower()
            #expect(try disk.read("a") == [1, 2, 3, 0])
        }
    }

    @Test func nameWithoutAFolderSyncMayBeGone() throws {
        var outcomes: Set<Bool> = []
        for seed in 0..<50 as Range<UInt64> {
            let disk = disk(seed)
            try disk.create("a", bytes: 4)
            try disk.sync("a")
            disk.cutPower()
            outcomes.insert(try disk.list().isEmpty)
        }
        #expect(outcomes == [true, false])
    }

    /// Each sector is written atomically.
    @Test func writeWithoutASyncMayBeThereInPart() throws {
        var outcomes: Set<Int> = []
        for seed in 0..<200 as Range<UInt64> {
            let disk = disk(seed)
            try disk.create("a", bytes: 0)
            try disk.sync("a")
            try disk.syncFolder()
            try disk.write("a", [UInt8](repeating: 1, count: 3 * 512), at: 0)
            disk.cutPower()
            outcomes.insert(try disk.read("a").count { $0 == 1 })
        }
        #expect(outcomes == [0, 512, 1024, 1536])
    }

    @Test func fullDiskFailsWritesAndCreates() throws {
        let disk = disk(1)
        try disk.create("a", bytes: 0)
        disk.isFull = true
        #expect(throws: Failure.self) { try disk.write("a", [1, 2, 3], at: 0) }
        #expect(disk.trouble == .full)
        #expect(throws: Failure.self) { try disk.create("b", bytes: 1) }
    }

    @Test func faultsAreCountedOnlyWhenAnOperationHitsThem() throws {
        let coverage = CoverageCounter()
        let disk = SimulatedDisk(syncMicroseconds: 100, chance: Chance(seed: 1), coverage: coverage)
        try disk.create("a", bytes: 0)
        disk.isFull = true
        disk.syncMicroseconds = 1_000
        #expect(coverage.value[.diskFull] == 0 && coverage.value[.slowSync] == 0)
        #expect(throws: Failure.self) { try disk.write("a", [1], at: 0) }
        try disk.sync("a")
        #expect(coverage.value[.diskFull] == 1 && coverage.value[.slowSync] == 1)
        disk.syncMicroseconds = 100
        try disk.sync("a")
        #expect(coverage.value[.slowSync] == 1)
    }

    @Test func fullDiskMayAcceptWritesToPreallocatedSpace() throws {
        let disk = disk(1)
        try disk.create("a", bytes: 3)
        disk.isFull = true
        disk.keepsReserved = true
        try disk.write("a", [1, 2], at: 1)
        #expect(throws: Failure.self) { try disk.write("a", [3, 4], at: 2) }
        #expect(try disk.read("a").prefix(3) == [0, 1, 3])
    }

    @Test func postponedOperationsTakeEffectOneByOne() throws {
        let disk = disk(1)
        let operations = try disk.postpone { () throws(Failure) in
            try disk.create("a", bytes: 0)
            try disk.write("a", [1, 2], at: 0)
            try disk.sync("a")
        }
        #expect(try disk.list().isEmpty && operations.count == 3)
        for operation in operations.prefix(2) { #expect(try disk.perform(operation) > 0) }
        #expect(try disk.read("a") == [1, 2] && disk.spent == 0)
    }
}

@Suite struct ChanceTests {
    /// Adding an option does not change the runs in which it is 0.
    @Test func optionsAreNotDrawnFromTheRunsStream() {
        let run = Simulation(seed: 7).chance.seed()
        #expect(run == Chance(runOf: 7).seed())
        #expect(run != Chance(seed: 7).seed())
    }
}
