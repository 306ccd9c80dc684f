import AgentCore
import ClusterModel
import ClusterState
import Placing
import Primitives
import Testing

/// A leader, a source and two nodes for its standby copy, with clocks and links of their own.
private struct LeaseWorld {
    static let nodes = (1...3).map { NodeID(value: $0) }
    static let slot = VolumeTransfer.Slot(service: ServiceID(value: 9), number: 1)

    enum Link: Hashable {
        /// From a node to the leader, and from the source to a node.
        case leader(Int), peer(Int)
    }

    var random: SeededRandom
    var tables = ClusterTables()
    var keeper = LeaseKeeper()
    var holder = LeaseHolder()
    var grantors: [LeaseGrantor] = []
    var cut: Set<Link> = []
    /// Only the fence process renews, and there are no heartbeats.
    var isDaemonAway = false
    /// The fence process finds no container.
    var isIdle = false
    var hasSaidFarewell = false
    var hasMajority = true
    /// Node 1, which is the only manager, has said farewell.
    var isManagerEnding = false
    var longestDelay = 0
    private(set) var second = 0
    private var lastHeard = [0, 0, 0]
    private var answers: [Link: (due: Int, deliver: (inout LeaseWorld) -> Void)] = [:]

    init(seed: UInt64 = 1, labels: [String: String] = [:]) throws {
        random = SeededRandom(seed: seed)
        grantors = (0...2).map { LeaseGrantor(now: clock($0)) }
        var spec = ServiceSpec(name: "db", task: TaskSpec(container: ContainerSpec(image: "db")))
        let definition = VolumeDefinition(labels: [Standby.label: "1s"])
        spec.labels = labels
        spec.task.container.mounts = [
            Mount(source: .volume(name: "data", copiesImageContent: true, definition: definition), target: "/data")
        ]
        try apply(.create(.cluster(Cluster(id: ClusterID(value: 1), addressPools: []))))
        try apply(.create(.service(Service(id: Self.slot.service, spec: spec))))
        var copy = NodeVolume.blank
        copy.name = "data"
        copy.copy = VolumeCopy(transfer: TransferID(value: 1), stage: .consistent, dataTime: .zero)
        for (number, id) in Self.nodes.enumerated() {
            let description = NodeDescription(
                hostname: "n\(number)", resources: Resources(nanoCPUs: 1, memoryBytes: 1),
                engineVersion: EngineVersion.current.description, volumes: number == 1 ? [copy] : [])
            let status = NodeStatus(state: .ready, address: "192.0.2.\(number)")
            let role: NodeRole = number == 1 ? .manager : .worker
            var node = Node(id: id, spec: NodeSpec(role: role), description: description, status: status)
            if role == .manager { node.manager = ManagerStatus(raftID: 1, address: "192.0.2.1:2377") }
            try apply(.create(.node(node)))
        }
        try keepCopy(on: 1)
        try run(5)
    }

    var mayWrite: Bool { holder.expired(at: clock(0)).isEmpty }
    var fence: SourceFence { tables.fence(of: Self.nodes[0], slots: [Self.slot]) }

    /// The source's clock is the slowest, and the leader's, number 3, the fastest.
    func clock(_ number: Int) -> Instant {
        Instant(nanoseconds: 0) + .milliseconds((number + 1) * 1_000_000 + second * (996 + 3 * number))
    }

    mutating func apply(_ change: Change) throws {
        let index = tables.index + 1
        _ = try tables.apply(Transaction([change], time: .zero), at: index).get()
    }

    mutating func change(_ body: (inout Cluster, ClusterTables) -> Void) throws {
        var cluster = try #require(tables.cluster)
        body(&cluster, tables)
        try apply(.update(.cluster(cluster), bySpec: false))
    }

    mutating func keepCopy(on number: Int) throws {
        let transfer = VolumeTransfer(
            id: TransferID(value: 1), volumes: ["data"], source: Self.nodes[0], target: Self.nodes[number],
            phase: .standby, since: .zero, slots: [Self.slot])
        try change { cluster, _ in cluster.transfers = [transfer] }
    }

    /// - Returns: the seconds after which the source's tasks were killed, and after which the leader knew that.
    @discardableResult
    mutating func run(_ seconds: Int) throws -> (killed: Int?, stopped: Int?) {
        var times: (killed: Int?, stopped: Int?) = (nil, nil)
        for elapsed in 1...seconds {
            try step()
            let (mayWrite, isStopped) = (mayWrite, fence == .stopped)
            try #require(!(mayWrite && isStopped), "a copy may take over while the source writes")
            if !mayWrite { times.killed = times.killed ?? elapsed }
            if isStopped { times.stopped = times.stopped ?? elapsed }
        }
        return times
    }

    private mutating func step() throws {
        second += 1
        for number in 0...2 {
            if hasMajority { try askLeader(number) } else { lastHeard[number] = second }
            askGrantor(number)
            for link in [Link.leader(number), .peer(number)] where answers[link]?.due ?? .max <= second {
                let answer = answers.removeValue(forKey: link)
                answer?.deliver(&self)
            }
        }
        let now = clock(3)
        if hasMajority, let cluster = keeper.review(tables, now: now, random: &random) {
            try apply(.update(.cluster(cluster), bySpec: false))
        }
    }

    private mutating func askLeader(_ number: Int) throws {
        let (id, link, isAway) = (Self.nodes[number], Link.leader(number), number == 0 && isDaemonAway)
        guard var status = tables.nodes[id]?.status else { return }
        if !cut.contains(link), !isAway { lastHeard[number] = second }
        let isDown = second - lastHeard[number] >= 15
        status.state = isDown ? .down : .ready
        status.cause = isDown && !hasSaidFarewell ? .heartbeatFailure : nil
        if number == 1, isManagerEnding { (status.state, status.cause) = (.down, nil) }
        try apply(.observeNode(id, status, nil))
        guard !cut.contains(link), answers[link] == nil else { return }
        let (sentAt, now) = (clock(number), clock(3))
        let request = LeaseRequest(held: holder.orders.map(\.lease.id), ended: grantors[number].ended(at: sentAt))
        let ofFence = LeaseRequest(idle: isIdle ? request.held : [])
        let orders = keeper.onRequest(isAway ? ofFence : request, from: id, tables, now: now)
        answer(link) { world in
            if isAway { return world.holder.onRenewal(by: orders, sentAt: sentAt) }
            if number == 0 { world.holder.onAnswer(orders, on: id, sentAt: sentAt) }
            world.grantors[number].onAnswer(orders, on: id)
        }
    }

    private mutating func askGrantor(_ number: Int) {
        guard !cut.contains(.peer(number)), answers[.peer(number)] == nil else { return }
        let (sentAt, now) = (clock(0), clock(number))
        let ids = grantors[number].renew(for: Self.nodes[0], now: now)
        answer(.peer(number)) { $0.holder.onRenewal(of: ids, by: Self.nodes[number], sentAt: sentAt) }
    }

    private mutating func answer(_ link: Link, _ deliver: @escaping (inout LeaseWorld) -> Void) {
        let delay = Int.random(in: 0...longestDelay, using: &random)
        answers[link] = (second + delay, deliver)
    }
}

@Suite struct WriterLeaseTests {
    @Test func noOrderOfFaultsLetsACopyTakeOverFromAWriter() throws {
        var stops = 0
        for seed in 1...200 as ClosedRange<UInt64> {
            var world = try LeaseWorld(seed: seed)
            var random = SeededRandom(seed: seed)
            for _ in 0..<60 {
                let number = Int.random(in: 1...2, using: &random)
                switch Int.random(in: 0..<9, using: &random) {
                case 0: world.cut.formSymmetricDifference([.leader(0)])
                case 1: world.cut.formSymmetricDifference([.leader(number)])
                case 2: world.cut.formSymmetricDifference([.peer(number)])
                case 3: world.keeper = LeaseKeeper()
                case 4:
                    world.grantors[number] = LeaseGrantor(
                        orders: world.grantors[number].orders, now: world.clock(number))
                case 5: try world.keepCopy(on: number)
                case 6: world.isDaemonAway.toggle()
                case 7: world.isManagerEnding = seed % 4 == 0 && !world.isManagerEnding
                default: world.longestDelay = Int.random(in: 0...12, using: &random)
                }
                if try world.run(Int.random(in: 1...12, using: &random)).stopped != nil { stops += 1 }
            }
            (world.cut, world.isDaemonAway, world.longestDelay) = ([], false, 0)
            world.isManagerEnding = false
            try world.run(20)
            #expect(world.mayWrite && world.tables.cluster?.leases.count == 1, "seed \(seed)")
        }
        #expect(stops > 200)
    }

    @Test func eachLossHasItsTimes() throws {
        typealias Row = (
            name: String, killed: ClosedRange<Int>?, stopped: ClosedRange<Int>?, (inout LeaseWorld) -> Void
        )
        let rows: [Row] = [
            ("majority", nil, nil, { $0.hasMajority = false }),
            ("majority and swarmd", nil, nil, { ($0.hasMajority, $0.isDaemonAway) = (false, true) }),
            ("standby", nil, nil, { $0.cut = [.leader(1), .peer(1)] }),
            ("standby and swarmd", nil, nil, { ($0.cut, $0.isDaemonAway) = ([.leader(1), .peer(1)], true) }),
            ("source with standby", nil, nil, { $0.cut = [.leader(0), .leader(1)] }),
            ("majority and standby", 17...18, nil, { ($0.hasMajority, $0.cut) = (false, [.peer(1)]) }),
            ("source", 17...18, 19...21, { $0.cut = [.leader(0), .peer(1)] }),
            ("link to the managers", 32...35, 34...37, { $0.cut = [.leader(0)] }),
            ("swarmd", nil, nil, { $0.isDaemonAway = true }),
            ("swarmd and the task", 48...53, 50...56, { ($0.isDaemonAway, $0.isIdle) = (true, true) }),
        ]
        for (name, killed, stopped, lose) in rows {
            var world = try LeaseWorld()
            lose(&world)
            let times = try world.run(120)
            for (time, range) in [(times.killed, killed), (times.stopped, stopped)] {
                let fits = time.map { range?.contains($0) == true } ?? (range == nil)
                #expect(fits, "\(name): \(times)")
            }
        }
    }

    @Test func aDaemonThatReturnsAfterTheRevocationKeepsItsTasks() throws {
        var world = try LeaseWorld(labels: [Disconnect.replaceAfter.label: "31s"])
        world.isDaemonAway = true
        try world.run(45)
        #expect(world.tables.cluster?.leases.first?.phase == .revoked)
        world.isDaemonAway = false
        let times = try world.run(60)
        #expect(times.killed == nil)
    }

    @Test(arguments: [true, false]) func aStoppedNodeThatStillRenewsYieldsToItsLastRefresh(isRefreshed: Bool) throws {
        var world = try LeaseWorld()
        (world.isDaemonAway, world.hasSaidFarewell) = (true, true)
        try world.change { cluster, _ in cluster.transfers[0].sender = SenderStatus(run: 1, hasEnded: true) }
        var target = try #require(world.tables.nodes[LeaseWorld.nodes[1]])
        if isRefreshed { target.description?.volumes?[0].copy?.lastOfRun = 1 }
        try world.apply(.observeNode(target.id, target.status, target.description))
        try world.run(60)
        #expect(world.fence == (isRefreshed ? .stopped : .pending))
    }

    enum Doubt: CaseIterable { case none, notRefreshed, laterRun, unstartedTask, returned }

    @Test(arguments: Doubt.allCases) func aLastRefreshEndsTheWaitForTheLease(_ doubt: Doubt) throws {
        var world = try LeaseWorld()
        let (source, target) = (LeaseWorld.nodes[0], LeaseWorld.nodes[1])
        var original = NodeVolume(name: "data", usedAt: .zero)
        original.sender = SenderStatus(run: doubt == .laterRun ? 2 : 1)
        var (own, other) = (world.tables.nodes[source]?.description, world.tables.nodes[target]?.description)
        own?.volumes = [original]
        if doubt != .notRefreshed { other?.volumes?[0].copy?.lastOfRun = 1 }
        try world.apply(.observeNode(source, NodeStatus(state: .down), own))
        try world.apply(.observeNode(target, NodeStatus(state: .ready), other))
        try world.change { cluster, _ in cluster.transfers[0].sender = SenderStatus(run: 1, hasEnded: true) }
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: LeaseWorld.slot.service, slot: 1, nodeID: source, name: "db.1",
            serviceName: "db", serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "db")),
            status: TaskStatus(state: doubt == .unstartedTask ? .ready : .running))
        try world.apply(.create(.task(task)))
        let (tables, now) = (world.tables, world.clock(3) + .seconds(1))
        if let cluster = world.keeper.review(tables, now: now, random: &world.random) {
            try world.apply(.update(.cluster(cluster), bySpec: false))
        }
        if doubt == .returned { try world.apply(.observeNode(source, NodeStatus(state: .ready), nil)) }
        #expect(world.fence == (doubt == .none ? .stopped : .pending))
    }

    @Test(arguments: [200, 400]) func aCopyAgesWhileItsSourceRunsWithoutSwarmd(seconds: Int) throws {
        var world = try LeaseWorld()
        try world.change { cluster, _ in cluster.transfers[0].sender = SenderStatus(run: 1) }
        world.isDaemonAway = true
        let times = try world.run(seconds)
        world.cut = [.leader(0), .peer(1)]
        try world.run(400)
        #expect(times.killed == nil && world.fence == .stopped)
        #expect(world.tables.shortfall(of: world.tables.transfers[0]) == (seconds == 400 ? .tooOld : nil))
    }

    /// The second service's lease is the later one, and the fence process does not renew it.
    @Test func aCopyAgesWhileAnyOfItsServicesWrites() throws {
        var world = try LeaseWorld()
        world.isDaemonAway = true
        try world.run(16)
        try world.change { cluster, _ in
            var other = cluster.leases[0]
            (other.id, other.phase) = (LeaseID(value: 77), .ended)
            other.slot = VolumeTransfer.Slot(service: ServiceID(value: 10), number: 1)
            cluster.leases.append(other)
            cluster.transfers[0].slots.append(other.slot)
            cluster.transfers[0].sender = SenderStatus(run: 1)
        }
        try world.run(400)
        #expect(world.tables.shortfall(of: world.tables.transfers[0]) == .tooOld)
    }

    @Test(arguments: ["data", "other"]) func aServiceFromAfterATakeoverWaitsForTheFormerLease(volume: String) throws {
        var world = try LeaseWorld()
        world.cut = [.leader(0), .peer(1)]
        try world.run(16)
        try world.change { cluster, _ in cluster.transfers[0].phase = .takenOver }
        var task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 10), slot: 1, nodeID: LeaseWorld.nodes[1], name: "new.1",
            serviceName: "new", serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "db")),
            status: TaskStatus(state: .ready))
        task.volumeBindings = [
            VolumeBinding(slot: 1, target: "/data", volume: volume, identity: .blank, node: LeaseWorld.nodes[1])
        ]
        #expect(world.tables.awaitsLease(task) == (volume == "data"))
        try world.run(30)
        #expect(!world.tables.awaitsLease(task))
    }

    @Test(arguments: [true, false]) func aLeaseLastsThroughTheRebootOfTheOnlyManager(isSourceLost: Bool) throws {
        var world = try LeaseWorld()
        #expect(world.tables.slotsStopped(byRebootOf: LeaseWorld.nodes[1]) == ["db.1"])
        world.isManagerEnding = true
        try world.run(4)
        #expect(world.tables.slotsStopped(byRebootOf: LeaseWorld.nodes[1]) == [])
        (world.hasMajority, world.cut) = (false, [.peer(1)])
        let reboot = try world.run(300)
        #expect(reboot.killed == nil)
        (world.hasMajority, world.isManagerEnding, world.keeper) = (true, false, LeaseKeeper())
        world.grantors[1] = LeaseGrantor(orders: world.grantors[1].orders, now: world.clock(1))
        world.cut = isSourceLost ? [.leader(0), .peer(1)] : []
        let times = try world.run(650)
        #expect((times.killed != nil) == isSourceLost && (times.stopped != nil) == isSourceLost)
        if !isSourceLost { #expect(world.tables.cluster?.leases.map(\.duration) == [LeaseLimits.duration]) }
    }

    @Test func anExplicitStopAfterNeedsTheManagers() throws {
        var world = try LeaseWorld(labels: [Disconnect.stopAfter.label: "30s"])
        world.hasMajority = false
        let times = try world.run(60)
        #expect(times.killed == 41)
    }

    @Test func aSuccessorWaitsForALostGrantorUntilAUserOverrulesIt() throws {
        var world = try LeaseWorld()
        let successor = ClusterTask(
            id: TaskID(value: 1), serviceID: LeaseWorld.slot.service, slot: 1, nodeID: LeaseWorld.nodes[2],
            name: "db.1",
            serviceName: "db", serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "db")),
            status: TaskStatus(state: .ready))
        world.cut = [.leader(0), .leader(1), .peer(1)]
        try world.run(120)
        #expect(world.fence == .unreachable(LeaseWorld.nodes[1]) && world.tables.awaitsLease(successor))
        #expect(world.tables.leaseWait(of: successor)?.contains("`swarmctl node rm n1`") == true)
        try world.change { $0.overruleLeases(of: LeaseWorld.nodes[0], in: $1) }
        try world.run(20)
        #expect(world.tables.awaitsLease(successor))
        try world.run(5)
        #expect(!world.tables.awaitsLease(successor) && world.tables.leaseWait(of: successor) == nil)
        try world.change { cluster, _ in cluster.reopenLeases() }
        #expect(world.tables.awaitsLease(successor))
    }
}
