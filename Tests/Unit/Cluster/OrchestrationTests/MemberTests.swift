import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Replicas with data of their own keep their addresses, and a majority in drains.
@Suite struct MemberTests {
    private var world: World
    private let network = NetworkID(value: 77)
    /// One loop for the whole test, because it remembers when a delay began.
    private var nodesLoop = NodesLoop()

    init() throws {
        world = try World(nodes: 3)
        var spec = NetworkSpec(name: "back")
        spec.subnet = IPv4Network("10.9.0.0/28")
        try world.create(.network(Network(id: network, spec: spec)))
    }

    private mutating func settle(playsAgents: Bool = true) throws {
        for _ in 0..<12 {
            for transaction in nodesLoop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                .transactions
            {
                try world.apply(transaction.changes)
            }
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling, .reaping)
            guard playsAgents else { continue }
            try world.playAgents()
            for task in world.tables.tasks.sorted where task.status.state == .running && task.status.container == nil {
                var status = task.status
                status.container = ContainerStatus(containerID: "c")
                try world.apply([.observeTask(task.id, status)])
            }
        }
    }

    private mutating func members(_ name: String = "db", _ change: (inout ServiceSpec) -> Void = { _ in }) throws
        -> Service
    {
        let network = network
        let service = try world.service(name, mode: .replicated(3)) {
            $0.labels = [SlotHomes.label: "true"]
            $0.endpointMode = .dnsrr
            $0.update.monitor = .zero
            $0.task.networks = [NetworkAttachmentSpec(network: network)]
            change(&$0)
        }
        try settle()
        return service
    }

    private func addresses(_ service: Service) -> [IPv4Address] {
        world.active(service).flatMap(\.networks).map(\.address)
    }

    private func serving(_ service: Service) -> Int { world.active(service).count(where: \.status.isServing) }

    private mutating func set(_ nodes: [Int], _ availability: NodeAvailability) throws {
        for node in nodes { try world.update(world.tables.nodes.sorted[node]) { $0.spec.availability = availability } }
    }

    // MARK: Addresses

    @Test mutating func `A successor is prepared with its slot's address, which the old task still uses`() throws {
        let db = try members()
        let (before, old) = (addresses(db), world.active(db))
        try world.update(db) { ($0.task.forceUpdate, $0.update.parallelism) = (1, 0) }
        try settle(playsAgents: false)
        let prepared = world.active(db).filter(\.awaitsPredecessor)
        #expect(prepared.flatMap(\.networks).map(\.address) == before && serving(db) == 3)
        #expect(prepared.allSatisfy { $0.nodeID != nil && $0.usedNetworks.isEmpty })
        try settle()
        #expect(world.active(db).flatMap(\.usedNetworks).map(\.address) == before)
        #expect(Set(world.active(db).map(\.id)).isDisjoint(with: old.map(\.id)))
    }

    @Test mutating func `A successor that has started since a backup shares no address after the restore`() throws {
        let db = try members()
        let before = addresses(db)
        try world.update(db) { $0.task.forceUpdate = 1 }
        try settle(playsAgents: false)
        let next = try #require(world.active(db).first { $0.awaitsPredecessor })
        try world.apply(world.tables.reportsOutdated(byRestoreAt: world.now))
        try world.observe(next, .running)
        #expect(world.tables.tasks(in: TaskSlot(of: next)).flatMap(\.usedNetworks).count == 1)
        try settle()
        #expect(addresses(db) == before && world.active(db).allSatisfy { $0.spec.forceUpdate == 1 })
    }

    @Test mutating func `A successor waits for the address on a node that has just returned`() throws {
        let db = try members()
        let (before, old) = (addresses(db), world.active(db)[0])
        let node = try #require(old.nodeID)
        try world.apply([
            .observeNode(node, NodeStatus(state: .down, since: world.now), nil), .update(old.desiring(.shutdown)),
        ])
        try world.run(.replicas)
        let next = try #require(world.active(db).first { $0.slot == old.slot })
        try world.apply([
            .update(next.desiring(.running)), .observeNode(node, NodeStatus(state: .ready, since: world.now), nil),
        ])
        try world.run(.allocation)
        #expect(try world.stored(next).networks.isEmpty)
        try settle()
        #expect(addresses(db) == before)
    }

    @Test mutating func `Slots without tasks keep their addresses until the network has no others`() throws {
        let db = try members()
        let before = addresses(db)
        try world.update(db) { $0.mode = .replicated(0) }
        try settle()
        for task in world.tables.tasks(of: db.id) { try world.apply([.delete(.task(task.id), version: nil)]) }
        let web = try members("web") { $0.labels = [:] }
        try world.update(db) { $0.mode = .replicated(3) }
        try settle()
        #expect(addresses(db) == before)
        try world.update(db) { $0.mode = .replicated(0) }
        try world.update(web) { $0.mode = .replicated(13) }
        try settle()
        #expect(Set(addresses(web)).count == 13)
    }

    @Test mutating func `A task on a down node gives its address up when its successor starts`() throws {
        let db = try members()
        try world.update(db) { $0.task.forceUpdate = 1 }
        try settle(playsAgents: false)
        var next = try #require(world.active(db).first { $0.awaitsPredecessor })
        let running = world.active(db).filter { $0.slot == next.slot && $0.id != next.id }
        let old = try #require(running.first)
        // As in a takeover, the successor is on another node.
        try world.apply([.delete(.task(next.id), version: nil), .update(old.desiring(.shutdown))])
        (next.id, next.nodeID) = (TaskID(using: &world.random), world.nodeIDs.first { $0 != old.nodeID })
        next.status.state = .ready
        try world.create(.task(next))
        let node = try #require(old.nodeID)
        // A container would tie the slot to its node, which a takeover ends by leading the volumes elsewhere.
        var status = old.status
        status.container = nil
        try world.apply([.observeTask(old.id, status)])
        try world.apply([.observeNode(node, NodeStatus(state: .down, since: world.now), nil)])
        #expect(!world.tables.hasPredecessor(in: [try world.stored(old)], now: world.now))
        #expect(next.networks.map(\.isInherited) == [true])
        try world.run(.restarts)
        #expect(try world.stored(next).usedNetworks.map(\.address) == old.networks.map(\.address))
        #expect(try world.stored(old).networks.isEmpty)
    }

    @Test mutating func `A slot's host name has its address, unless the name depends on the task`() throws {
        let db = try members { $0.task.container.hostname = "m{{.Task.Slot}}" }
        let names = try world.stored(db).slotNames(in: network)
        #expect(names.map(\.name) == ["m1", "m2", "m3"] && names.map(\.address) == addresses(db))
        try world.update(db) { $0.task.container.hostname = "m{{.Task.Slot}}-{{.Task.ID}}" }
        #expect(try world.stored(db).slotNames(in: network).isEmpty)
    }

    @Test mutating func `Two tasks that run at once have different addresses`() throws {
        let db = try members { $0.update.order = .startFirst }
        try world.update(db) { $0.task.forceUpdate = 1 }
        try settle(playsAgents: false)
        #expect(Set(addresses(db)).count == 4 && addresses(db).count == 4)
    }

    @Test mutating func `The two virtual IPs of a service differ only in their last bit`() throws {
        _ = try members()
        let web = try world.service("web", mode: .replicated(0)) { [network] in
            $0.hasStableNames = true
            $0.task.networks = [NetworkAttachmentSpec(network: network)]
        }
        try settle()
        #expect(try world.stored(web).virtualIPs.map(\.address.description) == ["10.9.0.6", "10.9.0.7"])
    }

    @Test mutating func `A further or a removed alias replaces no task`() throws {
        let db = try members { $0.task.networks[0].aliases = ["db"] }
        let before = world.active(db).map(\.id)
        try world.update(db) { $0.task.networks[0].aliases = ["db", "shop-db"] }
        try settle()
        #expect(world.active(db).map(\.id) == before)
        try world.update(db) { $0.task.networks[0].aliases = ["shop-db"] }
        try settle()
        #expect(world.active(db).map(\.id) == before)
    }

    // MARK: Drains

    @Test(arguments: [(1, 2), (2, 1), (0, 0)] as [(UInt64, Int)])
    mutating func `A drain stops as many replicas as an update, and the others after its delay`(
        parallelism: UInt64, left: Int
    ) throws {
        let db = try members { $0.update.parallelism = parallelism }
        try set([0, 1, 2], .drain)
        try settle()
        world.wait(DrainDelay.timeout - .seconds(1))
        try settle()
        #expect(serving(db) == left)
        world.wait(.seconds(1))
        try settle()
        #expect(serving(db) == 0)
    }

    @Test(arguments: [true, false])
    mutating func `A drain waits longer for a replica that is starting`(becomesReady: Bool) throws {
        let db = try members()
        let starting = try #require(world.active(db).first { $0.nodeID == world.nodeIDs[0] })
        try world.observe(starting, .running, isServing: false)
        try set([1], .drain)
        try settle(playsAgents: false)
        world.wait(DrainDelay.startTimeout - .seconds(1))
        try settle(playsAgents: false)
        #expect(serving(db) == 2)
        if becomesReady { try world.observe(starting, .running) } else { world.wait(.seconds(1)) }
        try settle(playsAgents: false)
        #expect(!world.active(db).contains { $0.nodeID == world.nodeIDs[1] })
    }

    @Test mutating func `A drain lets an update's prepared replica go first`() throws {
        let db = try members()
        try world.update(db) { $0.task.forceUpdate = 1 }
        try settle(playsAgents: false)
        let prepared = try #require(world.active(db).first { $0.awaitsPredecessor })
        let other = try #require(world.nodeIDs.firstIndex { $0 != prepared.nodeID })
        try set([other], .drain)
        try settle(playsAgents: false)
        #expect(serving(db) == 3)
    }

    @Test mutating func `A replica that is released after a long wait takes no other one along`() throws {
        let db = try members()
        let starting = try #require(world.active(db).first { $0.nodeID == world.nodeIDs[0] })
        try world.observe(starting, .running, isServing: false)
        try set([1, 2], .drain)
        let waiting = world.active(db).filter { $0.id != starting.id }
        var budget = DrainBudget()
        let before = waiting.map { budget.delays($0, world.tables, now: world.now) }
        world.wait(DrainDelay.timeout + .seconds(1))
        try world.observe(starting, .running)
        let after = waiting.map { budget.delays($0, world.tables, now: world.now) }
        #expect(before == [true, true] && after == [false, true])
    }

    @Test mutating func `A group's update waits for an absent member, and then pauses`() throws {
        let db = try members { $0.labels[MemberGroup.label] = "db" }
        try set([0], .drain)
        try settle()
        try world.update(db) { $0.task.forceUpdate = 1 }
        try settle()
        #expect(try world.stored(db).update?.message.contains("waiting for the other members") == true)
        world.wait(DrainDelay.startTimeout)
        try settle()
        #expect(try world.stored(db).update?.state == .paused)
        #expect(world.active(db).filter(\.status.isServing).map(\.spec.forceUpdate) == [0, 0])
    }

    @Test(arguments: [true, false])
    mutating func `A member on a removed node is absent before its task is ended`(isRemoved: Bool) throws {
        let db = try members { $0.labels[MemberGroup.label] = "db" }
        try world.update(db) { $0.task.forceUpdate = 1 }
        try settle(playsAgents: false)
        let next = try #require(world.active(db).first { $0.awaitsPredecessor })
        let other = try #require(world.active(db).first { $0.nodeID != next.nodeID && $0.slot != next.slot }?.nodeID)
        try world.observe(next, .ready)
        if isRemoved { try world.apply([.delete(.node(other), version: nil)]) }
        try world.run(.updates)
        #expect(world.active(db).contains { $0.slot == next.slot && $0.status.isServing } == isRemoved)
    }

    @Test mutating func `Updates leave the members on drained nodes to the drain`() throws {
        var group: [Service] = []
        for name in ["a", "b"] {
            group.append(try members(name) { ($0.labels, $0.mode) = ([MemberGroup.label: "db"], .replicated(1)) })
        }
        for service in group { try world.update(service) { $0.task.forceUpdate = 1 } }
        try settle(playsAgents: false)
        let prepared = world.tables.tasks.sorted.filter(\.awaitsPredecessor)
        for task in prepared { try world.observe(task, .ready) }
        try set([0, 1, 2], .drain)
        try world.settle(.updates)
        #expect(prepared.count == 2 && serving(group[0]) + serving(group[1]) == 2)
    }

    @Test mutating func `Replicas without data of their own leave together`() throws {
        let web = try members("web") { $0.labels = [:] }
        try set([1, 2], .drain)
        try settle(playsAgents: false)
        for task in world.active(web) where task.awaitsPredecessor { try world.observe(task, .ready) }
        try settle(playsAgents: false)
        #expect(serving(web) == 1)
    }
}
