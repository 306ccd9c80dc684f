import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Placing tasks on the same nodes as other services' tasks, or on different ones.
@Suite struct AffinityTests {
    private static func labels(_ affinity: Affinity, _ names: String) -> [String: String] { [affinity.label: names] }

    @Test func aTaskWithAffinityIsPlacedOnTheOtherServicesNode() throws {
        var world = try World(nodes: 3)
        let web = try world.service("web") { $0.labels = Self.labels(.with, "db") }
        let task = try world.task(of: web, .pending)
        try world.settle(.scheduling)
        #expect(
            try world.stored(task).status.error
                == "no suitable node (affinity to other services not satisfied on 3 nodes); there is no service db")
        // Within a round, the task of `db` is scheduled first, although its service is newer.
        let db = try world.service("db")
        let other = try world.task(of: db, .pending)
        let second = try world.task(of: web, slot: 2, .pending)
        try world.run(.scheduling)
        let node = try #require(try world.stored(other).nodeID)
        #expect(try [task, second].map { try world.stored($0).nodeID } == [node, node])
    }

    @Test func affinityResolvesShortNamesWithinTheStack() throws {
        var world = try World(nodes: 2)
        let stack = [ClusterTask.stackLabel: "shop"]
        let foreign = try world.service("db")
        try world.task(of: foreign, on: world.nodeIDs[0], .running)
        let own = try world.service("shop_db") { $0.task.container.labels = stack }
        try world.task(of: own, on: world.nodeIDs[1], .running)
        let web = try world.service("shop_web") {
            $0.task.container.labels = stack
            $0.labels = Self.labels(.with, "db")
        }
        let task = try world.task(of: web, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(task).nodeID == world.nodeIDs[1])
    }

    @Test func antiAffinityAppliesToBothServices() throws {
        var world = try World(nodes: 2)
        let web = try world.service("web") { $0.labels = Self.labels(.without, "batch") }
        let batch = try world.service("batch")
        try world.task(of: web, on: world.nodeIDs[0], .running)
        let first = try world.task(of: batch, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(first).nodeID == world.nodeIDs[1])
        let second = try world.task(of: web, slot: 2, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(second).nodeID == world.nodeIDs[0])
        try world.update(try #require(world.tables.nodes[world.nodeIDs[0]])) { $0.spec.availability = .pause }
        let third = try world.task(of: web, slot: 3, .pending)
        try world.run(.scheduling)
        #expect(
            try world.stored(third).status.error
                == "no suitable node (1 node not available for new tasks; affinity to other services not satisfied on 1 node)"
        )
        // The task is reconsidered when the service's anti-affinity is removed.
        var loop = SchedulingLoop()
        _ = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        _ = loop.run(world.tables, changes: [], now: world.now, random: &world.random)
        var changed = try world.stored(web)
        changed.spec.labels = [:]
        let changes = try world.apply([.update(.service(changed), bySpec: true)])
        let output = loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
        for transaction in output.transactions { try world.apply(transaction.changes) }
        #expect(try world.stored(third).nodeID == world.nodeIDs[1])
    }

    @Test func preferencesDecideBetweenNodesThatAreEquallyGood() throws {
        var world = try World(nodes: 3)
        let cache = try world.service("cache")
        let batch = try world.service("batch")
        try world.task(of: batch, on: world.nodeIDs[0], .running)
        try world.task(of: cache, on: world.nodeIDs[2], .running)
        let web = try world.service("web") {
            $0.labels = [Affinity.preferWith.label: "cache", Affinity.preferWithout.label: "batch, search"]
        }
        var nodes: [NodeID?] = []
        for slot in 1...4 as ClosedRange<UInt64> {
            let task = try world.task(of: web, slot: slot, .pending)
            try world.run(.scheduling)
            nodes.append(try world.stored(task).nodeID)
        }
        // A preference never overrides spreading across nodes.
        #expect(nodes == [world.nodeIDs[2], world.nodeIDs[1], world.nodeIDs[0], world.nodeIDs[2]])
    }

    @Test func invalidAffinityLabelsAndCyclesAreRejected() throws {
        var world = try World(nodes: 1)
        func fault(_ change: (inout ServiceSpec) -> Void) -> String {
            var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "a")))
            change(&spec)
            do throws(Failure) {
                try ServiceValidation.validate(spec, in: world.tables)
                return ""
            } catch { return error.message }
        }
        #expect(fault { $0.labels = Self.labels(.with, "db, cache") } == "")
        #expect(
            fault { $0.labels = ["swarm.affinity.near": "db"] }.hasPrefix("the label swarm.affinity.near is not known"))
        #expect(
            fault { $0.labels = Self.labels(.without, " ,") } == "the label swarm.affinity.without names no service")
        #expect(fault { $0.labels = Self.labels(.without, "db,web") }.contains("names the service web itself"))
        #expect(fault { $0.task.container.labels = Self.labels(.with, "db") }.contains("has no effect on a container"))
        try world.service("db") { $0.labels = Self.labels(.with, "cache") }
        try world.service("cache") { $0.labels = Self.labels(.with, "web") }
        #expect(
            fault { $0.labels = Self.labels(.with, "db") }
                == "none of web, db, cache could be placed first: each is only to be where the next one is")
    }

    /// For any affinities, no task is placed in violation of them, and no task stays pending if a node fits.
    @Test(arguments: 0..<60 as Range<UInt64>) func randomAffinitiesAreNeverViolated(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var world = try World(nodes: Int.random(in: 1...6, using: &random))
        let count = Int.random(in: 2...5, using: &random)
        var services: [Service] = []
        for number in 0..<count {
            var labels: [String: String] = [:]
            for affinity in Affinity.allCases where Int.random(in: 0..<3, using: &random) == 0 {
                // Avoid cycles of required affinities.
                let others = (0..<count).filter { affinity == .with ? $0 < number : $0 != number }
                labels[affinity.label] = others.filter { _ in Bool.random(using: &random) }.map { "s\($0)" }
                    .joined(separator: ",")
            }
            services.append(try world.service("s\(number)") { $0.labels = labels })
        }
        for service in services.shuffled(using: &random) {
            for slot in 1...UInt64.random(in: 1...5, using: &random) {
                try world.task(of: service, slot: slot, .pending)
            }
            if Bool.random(using: &random) { try world.run(.scheduling) }
        }
        try world.settle(.scheduling)
        func names(_ affinity: Affinity, _ service: Service) -> Set<String> {
            Set(affinity.names(in: service.spec.labels))
        }
        for node in world.nodeIDs {
            let here = Set(world.tables.tasks(on: node).map(\.serviceName))
            for service in services where here.contains(service.spec.name) {
                #expect(names(.with, service).isSubset(of: here), "seed \(seed)")
                #expect(names(.without, service).isDisjoint(with: here), "seed \(seed)")
            }
        }
        let waiting = world.tables.tasks.sorted.filter { $0.status.state == .pending }
        let round = SchedulingRound(world.tables, for: waiting, now: world.now)
        for task in waiting { #expect(round.explanation(of: Demand(task), of: task.serviceID) != nil, "seed \(seed)") }
    }
}
