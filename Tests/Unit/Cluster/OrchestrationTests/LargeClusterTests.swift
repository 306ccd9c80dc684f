import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// The shortcuts that loops take in a large cluster lead to the decisions of a full scan.
@Suite struct LargeClusterTests {
    /// Creates running tasks in the first slots of a service.
    private func fill(_ world: inout World, _ service: Service, slots: Int, on node: NodeID) throws {
        var changes: [[Change]] = []
        for slot in 1...UInt64(slots) {
            var task = TaskFactory.task(of: service, slot: .number(slot), now: world.now, random: &world.random)
            task.nodeID = node
            task.status = TaskStatus(state: .running, timestamp: world.now, isServing: true)
            changes.append([.create(.task(task))])
        }
        for transaction in TransactionPacker.transactions(of: changes, at: world.now) {
            try world.apply(transaction.changes)
        }
    }

    private func services(in output: LoopOutput) -> Set<ServiceID> {
        Set(
            output.transactions.flatMap(\.changes).compactMap { change -> ServiceID? in
                switch change {
                case .create(.task(let task)), .update(.task(let task), _): task.serviceID
                default: nil
                }
            })
    }

    @Test func aNewLeaderScalesAtOnceAndChecksTheOtherServicesLater() throws {
        var world = try World(nodes: 1)
        let node = world.nodeIDs[0]
        let scaled = try world.service("scaled")
        // Its number of tasks is right, but they share a slot.
        let twins = try world.service("twins", mode: .replicated(2))
        for _ in 0..<2 { try world.task(of: twins, on: node, .running) }
        let count = OrchestrationLimits.rescannedTasksPerRun
        let large = try world.service("large", mode: .replicated(UInt64(count)))
        try fill(&world, large, slots: count, on: node)

        var loop = ReplicasLoop()
        let first = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        #expect(services(in: first) == [scaled.id] && first.wakeAt == .zero)
        let changes = try world.apply(first.transactions.flatMap(\.changes))
        let second = loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
        #expect(services(in: second) == [twins.id] && second.wakeAt == nil)
    }

    @Test func repeatedRescansReachTheLastKey() {
        var backlog = Backlog<Int>()
        var taken: [Int] = []
        for _ in 0..<4 {
            backlog.add([1, 2, 3])
            taken += backlog.take { _ in OrchestrationLimits.rescannedTasksPerRun }
        }
        #expect(taken == [1, 2, 3, 1])
    }

    /// Each placement also checks, as an invariant, that no node is better than the chosen one.
    @Test(arguments: 0..<4 as Range<UInt64>) func aLongLivedSchedulerPlacesLikeAFreshOne(seed: UInt64) throws {
        var world = try World()
        var random = SeededRandom(seed: seed)
        for number in 0..<20 {
            try world.node("n\(number)", labels: ["zone": "z\(number % 3)"], cpus: .random(in: 1...8, using: &random))
        }
        let zone = try Constraint(parsing: "node.labels.zone==z1")
        let all = [
            try world.service("plain"),
            try world.service("reserving") { $0.task.reservations.nanoCPUs = 500_000_000 },
            try world.service("constrained") { $0.task.placement.constraints = [zone] },
            try world.service("spread") { $0.task.placement.spread = ["node.labels.zone"] },
            try world.service("limited") { $0.task.placement.maxReplicasPerNode = 2 },
        ]
        var loop = SchedulingLoop()
        var changes: [StateChange]?
        var slot: UInt64 = 0
        for _ in 0..<8 {
            var steps: [Change] = []
            for task in world.tables.tasks.sorted where !task.isUnassigned && task.takesResources {
                guard Int.random(in: 0..<8, using: &random) == 0 else { continue }
                let state: TaskState = Bool.random(using: &random) ? .failed : .complete
                steps.append(.observeTask(task.id, TaskStatus(state: state, timestamp: world.now)))
            }
            for service in all {
                for _ in 0..<Int.random(in: 1...15, using: &random) {
                    slot += 1
                    let task = TaskFactory.task(of: service, slot: .number(slot), now: world.now, random: &random)
                    steps.append(.create(.task(task)))
                }
            }
            let applied = try world.apply(steps)
            changes?.append(contentsOf: applied)
            var fresh = SchedulingLoop()
            let expected = fresh.run(world.tables, changes: nil, now: world.now, random: &random)
            let output = loop.run(world.tables, changes: changes, now: world.now, random: &random)
            #expect(output == expected && !output.transactions.isEmpty)
            #expect(loop.contradiction(to: world.tables) == nil)
            changes = try output.transactions.flatMap { try world.apply($0.changes) }
        }
    }

    /// A leader's state may be ahead of the changes that its loops have seen.
    @Test func aLateReleaseDoesNotFreeTheAddressOfTheNextTask() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        let place = NetworkAttachment(network: NetworkID(value: 9), address: IPv4Address(value: 0x0a00_0002))
        let ended = try world.task(of: web, .running) { $0.networks = [place] }
        try world.observe(ended, .failed)
        let next = try world.task(of: web, slot: 2, .running) { $0.networks = [place] }
        var holdings = TaskHoldings(world.tables)
        holdings.follow(ended, try world.stored(ended))
        #expect(holdings.contradiction(to: world.tables) == nil)
        holdings.follow(next, nil)
        #expect(holdings.addresses.isEmpty && holdings.contradiction(to: world.tables) != nil)
    }

    /// The first nodes are asked first, and here all of them are at their limit.
    @Test(arguments: [0, 1]) func startFirstFindsRoomBeyondTheSampledNodes(free: Int) throws {
        let count = 3 * OrchestrationLimits.sampledNodes
        var world = try World(nodes: count + free)
        let web = try world.service(mode: .replicated(UInt64(count))) {
            ($0.task.placement.maxReplicasPerNode, $0.update.order) = (1, .startFirst)
        }
        for (index, node) in world.nodeIDs.prefix(count).enumerated() {
            try world.task(of: web, slot: UInt64(index + 1), on: node, .running)
        }
        try world.update(web) { $0.task.container.image = "v2" }
        try world.settle(.updates)
        let new = world.active(web).filter { $0.spec.container.image == "v2" }
        #expect(new.map(\.desiredState) == [free == 0 ? .preparing : .running])
    }

    @Test func anUpdateCountsItsOwnWritesBeforeTheirChangesArrive() throws {
        var world = try World(nodes: 1)
        let web = try world.service(mode: .replicated(2)) { $0.update.parallelism = 1 }
        try fill(&world, web, slots: 2, on: world.nodeIDs[0])
        try world.update(web) { $0.task.container.image = "v2" }
        var loop = UpdatesLoop()
        for run in 0..<4 {
            let output = loop.run(world.tables, changes: run == 0 ? nil : [], now: world.now, random: &world.random)
            for transaction in output.transactions { try world.apply(transaction.changes) }
        }
        #expect(world.active(web).count { $0.spec.container.image == "v2" } == 1)
    }
}
