import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

@Suite struct SchedulingTests {
    private func pending(_ world: inout World, _ service: Service, _ count: Int) throws {
        for slot in 1...count { try world.task(of: service, slot: UInt64(slot), .pending) }
    }

    private func perNode(_ world: World) -> [Int] {
        world.nodeIDs.map { id in world.tables.tasks(on: id).count }
    }

    @Test func aRemovedServicesTaskGetsNoNode() throws {
        var world = try World(nodes: 1)
        let service = try world.service()
        let task = try world.task(of: service, .pending)
        try world.apply([.delete(.service(service.id), version: nil)])
        try world.settle(.scheduling)
        #expect(try world.stored(task).nodeID == nil)
    }

    @Test func tasksSpreadOverNodes() throws {
        var world = try World(nodes: 3)
        let web = try world.service()
        try pending(&world, web, 7)
        try world.run(.scheduling)
        #expect(perNode(world) == [3, 2, 2])
        #expect(world.active(web).allSatisfy { $0.status.state == .assigned })
        #expect(try world.run(.scheduling).transactions.isEmpty)
    }

    @Test func theServicesTaskCountOutranksTheNodesTotalTaskCount() throws {
        var world = try World(nodes: 2)
        let web = try world.service("web")
        let other = try world.service("other")
        for slot in 1...3 { try world.task(of: other, slot: UInt64(slot), on: world.nodeIDs[0], .running) }
        try world.task(of: web, slot: 1, on: world.nodeIDs[1], .running)
        let task = try world.task(of: web, slot: 2, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(task).nodeID == world.nodeIDs[0])
    }

    @Test func aNodeWithRecentFailuresIsTheLastChoice() throws {
        var world = try World(nodes: 2)
        let web = try world.service()
        for _ in 0..<5 {
            try world.task(of: web, on: world.nodeIDs[0], .failed) { $0.desiredState = .shutdown }
        }
        try world.task(of: web, slot: 2, on: world.nodeIDs[1], .running)
        let task = try world.task(of: web, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(task).nodeID == world.nodeIDs[1])
        world.wait(.seconds(301))
        let later = try world.task(of: web, slot: 3, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(later).nodeID == world.nodeIDs[0])
    }

    @Test func aNodeThatRefusedATaskIsTheLastChoiceAtOnce() throws {
        var world = try World(nodes: 2)
        let web = try world.service()
        try world.task(of: web, on: world.nodeIDs[0], .rejected) { $0.desiredState = .shutdown }
        let task = try world.task(of: web, .pending)
        try world.run(.scheduling)
        #expect(try world.stored(task).nodeID == world.nodeIDs[1])
    }

    /// The previous task was rejected. Its successor stays pending, visible to users, and shows the time of the next
    /// attempt.
    @Test func theSuccessorOfARejectedTaskStaysPendingUntilItsRetryTime() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        let old = try world.task(of: web, on: world.nodeIDs[0], .rejected) {
            $0.status.error = "no such image"
            $0.desiredState = .shutdown
        }
        let time = world.now + .seconds(40)
        world.wait(.seconds(1))
        let next = try world.task(of: web, .pending) {
            $0.desiredState = .ready
            $0.notBefore = time
        }
        var loop = SchedulingLoop()
        func run(_ changes: [StateChange]?) -> LoopOutput {
            loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
        }
        let first = run(nil)
        #expect(first.wakeAt == time)
        let changes = try world.apply(first.transactions.flatMap(\.changes))
        #expect(
            try world.stored(next).status.error == "next attempt at 00:17:20 UTC; the last one failed: no such image")
        #expect(run(changes) == LoopOutput(wakeAt: time))
        world.now = time
        let second = run([])
        try world.apply(second.transactions.flatMap(\.changes))
        #expect(
            try world.stored(next).status
                == TaskStatus(
                    state: .assigned, timestamp: time, message: "scheduler assigned task to node"))
        #expect(try world.stored(old).status.state == .rejected)
    }

    /// The task is prepared while it waits, so that it starts on time.
    @Test func theSuccessorOfAFailedTaskIsAssignedImmediately() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        try world.task(of: web, on: world.nodeIDs[0], .failed) { $0.desiredState = .shutdown }
        world.wait(.seconds(1))
        let start = world.now + .seconds(40)
        let next = try world.task(of: web, .pending) {
            $0.desiredState = .ready
            $0.notBefore = start
        }
        try world.run(.scheduling)
        #expect(try world.stored(next).status.state == .assigned)
    }

    @Test func reservationsFillNodesAndTheRestIsExplainedOnce() throws {
        var world = try World(nodes: 2)
        let web = try world.service { $0.task.reservations.memoryBytes = 4096 << 20 }
        try pending(&world, web, 5)
        try world.run(.scheduling)
        #expect(perNode(world) == [2, 2])
        let waiting = try #require(world.active(web).first { $0.nodeID == nil })
        #expect(
            waiting.status.error
                == "no suitable node (insufficient resources on 2 nodes: 4 GiB of memory asked, at most 0 MiB free)")
        #expect(try world.run(.scheduling).transactions.isEmpty)
        try world.observe(try #require(world.tables.tasks(on: world.nodeIDs[1]).first), .complete)
        try world.run(.scheduling)
        #expect(try world.stored(waiting).nodeID == world.nodeIDs[1])
        #expect(try world.stored(waiting).status.error == "")
    }

    /// An overflow would crash each leader in turn.
    @Test func aMaximalReservationStaysPendingWithoutOverflow() throws {
        var world = try World(nodes: 1)
        let web = try world.service { $0.task.reservations.memoryBytes = 4 << 20 }
        try pending(&world, web, 1)
        try world.run(.scheduling)
        let greedy = try world.service("greedy") {
            $0.task.reservations = Resources(nanoCPUs: .max, memoryBytes: .max)
        }
        try pending(&world, greedy, 2)
        try world.run(.scheduling)
        #expect(world.active(greedy).allSatisfy { $0.nodeID == nil })
        #expect(world.active(web).allSatisfy { $0.nodeID != nil })
        // Simulates tasks placed by a manager without this check.
        var load = NodeLoad(try #require(world.tables.nodes[world.nodeIDs[0]]))
        for task in world.active(greedy) { load.add(task) }
        #expect(load.shortage(of: Resources(memoryBytes: 1)) == .memory(reserved: 1, free: 0))
    }

    @Test func theExplanationCountsEveryReason() throws {
        var world = try World(nodes: 2)
        try world.node("small", cpus: 1)
        try world.node("tiny", cpus: 1)
        let drained = try world.node("drained")
        try world.update(drained) { $0.spec.availability = .drain }
        let constraint = try Constraint(parsing: "node.hostname==nowhere")
        let web = try world.service {
            $0.task.reservations.nanoCPUs = 2_000_000_000
            $0.task.placement.constraints = [constraint]
        }
        try world.node("third")
        try pending(&world, web, 1)
        try world.run(.scheduling)
        #expect(
            world.active(web).first?.status.error
                == "no suitable node (scheduling constraints not satisfied on 3 nodes; insufficient resources on 2 "
                + "nodes: 2 processors asked, at most 1 free; 1 node not available for new tasks)")
    }

    @Test func withoutNodesTheExplanationIsShort() throws {
        var world = try World()
        let web = try world.service()
        try pending(&world, web, 1)
        try world.run(.scheduling)
        #expect(world.active(web).first?.status.error == "no suitable node")
    }

    @Test func aConfinedTaskSaysThatManagersAreNoPlaceForIt() throws {
        var world = try World()
        let web = try world.service { $0.task.placement.avoidsManagers = true }
        try pending(&world, web, 1)
        try world.run(.scheduling)
        #expect(world.active(web).first?.status.error == "no suitable node; confined tasks do not run on managers")
    }

    @Test func hostPortsAndReplicaLimitsAreOnePerNode() throws {
        var world = try World(nodes: 2)
        let ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
        let web = try world.service("web") { $0.ports = ports }
        for slot in 1...3 { try world.task(of: web, slot: UInt64(slot), .pending) { $0.ports = ports } }
        let few = try world.service("few") { $0.task.placement.maxReplicasPerNode = 1 }
        try pending(&world, few, 3)
        try world.run(.scheduling)
        #expect(
            Set(world.active(web).map(\.status.error))
                == ["", "no suitable node (host-mode port already in use on 2 nodes)"])
        #expect(
            Set(world.active(few).map(\.status.error))
                == ["", "no suitable node (max replicas per node limit exceed)"])
        #expect(perNode(world) == [2, 2])
    }

    @Test func hostPortsOfDifferentAddressesShareANode() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        for (slot, address) in ["192.0.2.1", "192.0.2.2", nil].enumerated() {
            let port = PortConfig(targetPort: 80, publishedPort: 80, mode: .host, hostAddress: address)
            try world.task(of: web, slot: UInt64(slot + 1), .pending) { $0.ports = [port] }
        }
        // A version has one set of ports, so each task gets its own version here.
        for (number, task) in world.active(web).enumerated() {
            var task = task
            task.serviceVersion = UInt64(100 + number)
            try world.apply([.update(.task(task), bySpec: false)])
        }
        try world.run(.scheduling)
        #expect(world.active(web).map { $0.nodeID != nil } == [true, true, false])
    }

    /// Public stack files use these keys too.
    @Test func nodeIDHostnameAndRoleAreSpreadKeys() throws {
        var node = Node(id: NodeID(value: 7), spec: NodeSpec(role: .manager))
        node.description = NodeDescription(hostname: "n7", resources: Resources())
        let values = ["node.id", "node.hostname", "node.role"].map { node.value(of: $0) }
        #expect(values == ["\(node.id)", "n7", "manager"])
    }

    /// The nodes come back one after the other. Neither should get both tasks of one service.
    @Test func servicesShareScarceRoom() throws {
        var world = try World()
        let nodes = try ["n1", "n2"].map { try world.node($0, memoryMiB: 900) }
        try world.update(nodes[1]) { $0.status.state = .down }
        let services = try ["a", "b"].map { try world.service($0) { $0.task.reservations.memoryBytes = 400 << 20 } }
        for service in services { try pending(&world, service, 2) }
        try world.run(.scheduling)
        try world.update(nodes[1]) { $0.status.state = .ready }
        try world.run(.scheduling)
        for service in services {
            #expect(Set(world.active(service).compactMap(\.nodeID)) == Set(nodes.map(\.id)), "\(service.spec.name)")
        }
    }

    @Test(arguments: [0, 1]) func aServiceWithoutAnyTaskComesFirst(idle: Int) throws {
        var world = try World()
        let node = try world.node("n1", memoryMiB: 900)
        let services = try ["a", "b"].map { try world.service($0) { $0.task.reservations.memoryBytes = 400 << 20 } }
        try world.task(of: services[1 - idle], slot: 1, on: node.id, .running)
        try world.task(of: services[1 - idle], slot: 2, .pending)
        let only = try world.task(of: services[idle], .pending)
        try world.run(.scheduling)
        #expect(try world.stored(only).nodeID == node.id)
    }

    @Test func spreadPreferencesBalanceBranchesNotNodes() throws {
        var world = try World()
        try world.node("a1", labels: ["zone": "a", "rack": "1"])
        try world.node("a2", labels: ["zone": "a", "rack": "1"])
        try world.node("a3", labels: ["zone": "a", "rack": "2"])
        try world.node("b1", labels: ["zone": "b", "rack": "1"])
        let web = try world.service { $0.task.placement.spread = ["node.labels.zone", "node.labels.rack"] }
        try pending(&world, web, 8)
        try world.run(.scheduling)
        #expect(perNode(world) == [1, 1, 2, 4])
    }

    @Test func aGlobalTaskIsCheckedAgainstItsOwnNode() throws {
        var world = try World(nodes: 2)
        let agent = try world.service("agent", mode: .global) { $0.task.reservations.memoryBytes = 6000 << 20 }
        let web = try world.service("web") { $0.task.reservations.memoryBytes = 6000 << 20 }
        try world.task(of: web, on: world.nodeIDs[1], .running)
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(world.active(agent).filter { $0.nodeID == world.nodeIDs[0] }.map(\.status.state) == [.assigned])
        #expect(
            world.active(agent).filter { $0.nodeID == world.nodeIDs[1] }.map(\.status.error)
                == [
                    "no suitable node (insufficient resources on 1 node: 5.8 GiB of memory asked, at most 2.1 GiB free)"
                ])
    }

    @Test func aThousandTasksOnAHundredNodesAreScheduledEvenlyInOnePass() throws {
        var world = try World(nodes: 100)
        let web = try world.service {
            $0.task.reservations.nanoCPUs = 100_000_000
            $0.task.placement.spread = ["node.labels.zone"]
        }
        try pending(&world, web, 1000)
        var loop = SchedulingLoop()
        let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        #expect(output.transactions.reduce(0) { $0 + $1.changes.count } == 1000)
        for transaction in output.transactions { try world.apply(transaction.changes) }
        #expect(perNode(world) == [Int](repeating: 10, count: 100))
    }
}
