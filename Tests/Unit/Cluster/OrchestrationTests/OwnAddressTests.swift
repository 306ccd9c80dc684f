import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// User-specified addresses of single-task services and of networks.
@Suite struct OwnAddressTests {
    private var world: World
    private let back = NetworkID(value: 500)
    private let address = IPv4Address(10, 1, 0, 2)

    init() throws {
        world = try World(nodes: 2)
        let spec = NetworkSpec(name: "back", subnet: IPv4Network("10.1.0.0/29"))
        try world.create(.network(Network(id: back, spec: spec)))
        try world.settle(.allocation)
    }

    private mutating func service(_ name: String, replicas: UInt64 = 1, at address: IPv4Address?) throws -> Service {
        world.wait(.milliseconds(1))
        return try world.service(name, mode: .replicated(replicas)) {
            $0.task.networks = [NetworkAttachmentSpec(network: back, address: address)]
        }
    }

    private mutating func settle() throws {
        try world.settle(.nodes, .replicas, .updates, .restarts, .allocation, .scheduling)
    }

    private func addresses(_ service: Service) -> [IPv4Address] {
        world.active(service).flatMap { $0.networks.map(\.address) }
    }

    private func fault(
        _ existing: Service? = nil, at address: IPv4Address, _ change: (inout ServiceSpec) -> Void = { _ in }
    ) -> String {
        var spec = ServiceSpec(name: "new", task: TaskSpec(container: ContainerSpec(image: "busybox")))
        spec.task.networks = [NetworkAttachmentSpec(network: back, address: address)]
        change(&spec)
        do throws(Failure) {
            try ServiceValidation.validate(spec, existing: existing, in: world.tables)
            return ""
        } catch { return error.message }
    }

    @Test mutating func aStaticAddressStaysReservedWhileTheTaskIsReplaced() throws {
        let database = try service("db", at: address)
        let others = try service("web", replicas: 5, at: nil)
        try settle()
        #expect(addresses(database) == [address])
        #expect(addresses(others).count == 4 && !addresses(others).contains(address))
        try world.playAgents()
        let first = try #require(world.active(database).first)
        try world.update(database) { $0.task.container.image = "v2" }
        try settle()
        // The old task still holds the address.
        let second = try #require(world.active(database).first { $0.id != first.id })
        #expect(second.status.state == .new && second.status.error.hasPrefix("Address already in use: 10.1.0.2 in"))
        try world.observe(first, .shutdown)
        try settle()
        #expect(try world.stored(second).networks.map(\.address) == [address])
        #expect(try world.stored(second).status.error == "")
        #expect(addresses(others).count == 4)
    }

    /// Otherwise the address would be unavailable for 24 hours.
    @Test mutating func aStaticAddressMovesFromALostTaskToItsSuccessor() throws {
        let database = try service("db", at: address)
        try settle()
        try world.playAgents()
        let first = try #require(world.active(database).first)
        let node = try #require(first.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(node) { $0.status.state = .down }
        try settle()
        let second = try #require(world.active(database).first)
        #expect(second.id != first.id && second.nodeID != first.nodeID && second.status.state == .assigned)
        #expect(addresses(database) == [address])
        #expect(try world.stored(first).networks == [])
    }

    @Test mutating func aStaticAddressMarkedFreeIsReportedAsInconsistent() throws {
        _ = try service("web", at: address)
        var book = AddressBook(world.tables, cursors: [:])
        #expect(book.contradiction == nil)
        book.release(address, of: back)
        #expect(book.contradiction?.hasSuffix("is a service's own, and free for others") == true)
    }

    /// Docker's `--ip-range` and `--aux-address`.
    @Test mutating func addressesComeFromTheRangeAndSkipReservedOnes() throws {
        let ranged = NetworkID(value: 501)
        let spec = NetworkSpec(
            name: "ranged", subnet: IPv4Network("10.2.0.0/24"), range: IPv4Network("10.2.0.64/30"),
            reserved: ["printer": IPv4Address(10, 2, 0, 65), "router": IPv4Address(10, 2, 0, 1)])
        try world.create(.network(Network(id: ranged, spec: spec)))
        let web = try world.service(mode: .replicated(4)) {
            $0.task.networks = [NetworkAttachmentSpec(network: ranged)]
        }
        try world.settle(.replicas, .allocation)
        #expect(world.tables.networks[ranged]?.allocation?.gateway == IPv4Address(10, 2, 0, 2))
        let given = world.active(web).compactMap { $0.networks.first?.address.description }
        #expect(given.sorted() == ["10.2.0.64", "10.2.0.66", "10.2.0.67"])
        let waiting = try #require(world.active(web).first { $0.status.state == .new })
        #expect(waiting.status.error.contains("no free address: all 4 of 10.2.0.64/30 are in use"))
        // An explicitly requested address may lie outside the range.
        var book = AddressBook(world.tables, cursors: [:])
        #expect(try book.take(IPv4Address(10, 2, 0, 9), from: ranged) == IPv4Address(10, 2, 0, 9))
        #expect(throws: Failure.self) { try book.take(IPv4Address(10, 2, 0, 1), from: ranged) }
    }

    /// Otherwise the address would be accepted but never allocated.
    @Test mutating func aStaticAddressIsValidatedBeforeTheNetworkIsAllocated() throws {
        let network = NetworkID(value: 501)
        let spec = NetworkSpec(
            name: "new", subnet: IPv4Network("10.3.0.0/24"), reserved: ["router": IPv4Address(10, 3, 0, 1)])
        try world.create(.network(Network(id: network, spec: spec)))
        _ = try world.service("first") {
            $0.task.networks = [NetworkAttachmentSpec(network: network, address: IPv4Address(10, 3, 0, 9))]
        }
        func fault(_ last: UInt8) -> String {
            self.fault(at: IPv4Address(10, 3, 0, last)) { $0.task.networks[0].network = network }
        }
        #expect(fault(5) == "")
        // A reserved address, the future gateway, and another service's address.
        for last in [1, 2, 9] as [UInt8] {
            #expect(fault(last) == "Address already in use: 10.3.0.\(last) in network new")
        }
        #expect(fault(255).hasPrefix("no configured subnet contains IP address 10.3.0.255"))
        try world.settle(.allocation)
        #expect(world.tables.networks[network]?.allocation?.gateway == IPv4Address(10, 3, 0, 2))
    }

    @Test mutating func aStaticAddressIsRejectedIfTakenOutsideTheSubnetOrForSeveralTasks() throws {
        _ = try service("web", replicas: 1, at: nil)
        try settle()
        let free = IPv4Address(10, 1, 0, 5)
        #expect(fault(at: free) == "")
        #expect(fault(at: address) == "Address already in use: 10.1.0.2 in network back")
        #expect(fault(at: IPv4Address(10, 1, 0, 1)) == "Address already in use: 10.1.0.1 in network back")
        #expect(fault(at: IPv4Address(10, 2, 0, 1)).hasPrefix("no configured subnet contains IP address 10.2.0.1"))
        for (change, part) in [
            ({ $0.mode = .replicated(2) }, "2 replicas"), ({ $0.mode = .global }, "a task on every node"),
            ({ $0.rollback.order = .startFirst }, "the order start-first"),
        ] as [((inout ServiceSpec) -> Void, String)] {
            #expect(
                fault(at: free, change).hasPrefix("the address 10.1.0.5 in the network back is for one task at a time"))
            #expect(fault(at: free, change).contains(part))
        }
        let database = try service("new", at: free)
        #expect(fault(database, at: free) == "")
        #expect(fault(at: free) { $0.name = "other" } == "Address already in use: 10.1.0.5 in network back")
    }

    /// Creates a service with the static address, whose task serves.
    private mutating func serving() throws -> (Service, ClusterTask, Node) {
        let database = try service("db", at: address)
        try settle()
        try world.playAgents()
        let task = try #require(world.active(database).first)
        return (database, task, try #require(task.nodeID.flatMap { world.tables.nodes[$0] }))
    }

    @Test mutating func aDrainHandsAStaticAddressOverWithoutWaiting() throws {
        let (database, old, node) = try serving()
        try world.update(node) { $0.spec.availability = .drain }
        try settle()
        #expect(try world.stored(old).desiredState == .shutdown)
        for _ in 0..<3 {
            try world.playAgents()
            try settle()
        }
        let new = try #require(world.active(database).first)
        #expect(new.status.isServing && new.nodeID != node.id && addresses(database) == [address])
    }

    @Test mutating func aRebalanceHandsAStaticAddressOver() throws {
        let (database, old, node) = try serving()
        try world.task(of: try world.service("noisy"), on: node.id, .running)
        try world.update(database) { $0.labels[Affinity.without.label] = "noisy" }
        var moving = try world.stored(database)
        world.wait(.seconds(60))
        moving.rebalance = Rebalance(startedAt: world.now, message: "")
        try world.apply([.update(.service(moving), bySpec: false)])
        try world.settle(.rebalance, .allocation, .scheduling)
        #expect(try world.stored(old).desiredState == .shutdown)
    }

    @Test mutating func aSuccessorWithAStaticAddressNamesTheMissingResource() throws {
        let (database, old, _) = try serving()
        try world.update(database) { $0.task.reservations.memoryBytes = 64 << 30 }
        try settle()
        #expect(
            world.active(database).first { $0.id != old.id }?.status.error
                == "no suitable node (insufficient resources on 2 nodes: 64 GiB of memory asked, at most 8 GiB free); "
                + "the old task runs on")
        #expect(try world.stored(old).isActive)
        #expect(try world.run(.updates).wakeAt == world.now + OrchestrationLimits.addressHandoverInterval)
        try world.node("large", memoryMiB: 128 << 10)
        try settle()
        #expect(try !world.stored(old).isActive)
    }

    /// Creates a cluster whose service has the static address and a volume on the first node.
    private func withVolume() throws -> (TransferWorld, Service) {
        var test = try TransferWorld()
        let spec = NetworkSpec(name: "back", subnet: IPv4Network("10.1.0.0/29"))
        try test.apply([.create(.network(Network(id: back, spec: spec)))])
        let database = try test.deploy { $0.task.networks = [NetworkAttachmentSpec(network: back, address: address)] }
        try #require(test.places(database) == [0])
        return (test, database)
    }

    @Test(arguments: [true, false]) func aTaskWithAStaticAddressFollowsItsVolume(isDrain: Bool) throws {
        var (test, database) = try withVolume()
        if isDrain { try test.set(0, .drain) } else { try test.move(from: 0, to: 1) }
        try test.play(for: 15)
        #expect(test.places(database) == [1] && test.originals() == [1] && test.created == ["n1/data"])
    }

    @Test func aTaskWithAStaticAddressRunsOnIfOnlyNodesWithoutItsVolumeHaveRoom() throws {
        var (test, database) = try withVolume()
        let old = try #require(test.world.active(database).first)
        try test.update(database) { $0.task.placement.constraints = [Constraint(key: .hostname, .notEqual("n1"))] }
        try test.play(for: 15)
        #expect(try test.world.stored(old).isActive)
        #expect(test.world.active(database).contains { $0.status.error.hasPrefix("its volumes are on node n1, which") })
    }
}
