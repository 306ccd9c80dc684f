import ClusterModel
import ClusterState
import Orchestration
import Primitives
import Testing

/// Plain containers in the cluster's attachable networks.
@Suite struct ContainerAttachmentTests {
    private var world: World

    init() throws { world = try World(nodes: 2) }

    private mutating func network(_ name: String, _ subnet: String, isAttachable: Bool = true) throws -> NetworkID {
        let id = NetworkID(value: UInt128(500 + world.tables.networks.count))
        let spec = NetworkSpec(name: name, subnet: IPv4Network(subnet), isAttachable: isAttachable)
        try world.create(.network(Network(id: id, spec: spec)))
        return id
    }

    /// Requests attachments for a node's containers, and returns the outcomes by container.
    @discardableResult
    private mutating func want(
        _ wishes: [(container: Int, network: NetworkID, asked: IPv4Address?)], on number: Int = 0
    ) throws -> [Int: ContainerAttachment.Outcome] {
        var node = try #require(world.tables.nodes[world.nodeIDs[number]])
        node.want(
            wishes.map {
                ContainerAttachment(
                    container: TaskID(value: UInt128($0.container)), network: $0.network, names: ["c\($0.container)"],
                    asked: $0.asked)
            })
        try world.apply([.update(.node(node), bySpec: false)])
        try world.settle(.allocation)
        let given = try #require(world.tables.nodes[node.id]).attachments
        return Dictionary(given.map { (Int($0.container.value), $0.outcome) }) { first, _ in first }
    }

    @Test mutating func r44ThousandsOfShortLivedContainersLeakNoAddress() throws {
        let open = try network("open", "10.1.0.0/24")
        func given(_ outcomes: [Int: ContainerAttachment.Outcome]) -> Int {
            outcomes.values.count { if case .given = $0 { true } else { false } }
        }
        for round in 0..<200 {
            let outcomes = try want((0..<50).map { (round * 50 + $0, open, nil) }, on: round % 2)
            #expect(given(outcomes) == 50, "round \(round)")
        }
        for node in 0..<2 { try want([], on: node) }
        #expect(given(try want((0..<253).map { (100_000 + $0, open, nil) })) == 253)
    }

    @Test mutating func invalidAttachmentsAreRejectedAndValidOnesGetAddresses() throws {
        let open = try network("open", "10.1.0.0/29")
        let closed = try network("closed", "10.2.0.0/24", isAttachable: false)
        let fifth = try #require(IPv4Address("10.1.0.5"))
        #expect(try want([(1, open, fifth)]) == [1: .given(fifth)])
        let others = try want(
            [(2, open, nil), (3, open, fifth), (4, closed, nil), (5, open, IPv4Address("10.9.0.1"))], on: 1)
        #expect(others[2] == .given(try #require(IPv4Address("10.1.0.2"))))
        #expect(others[3] == .refused("Address already in use: 10.1.0.5 in network open"))
        #expect(
            others[4]
                == .refused(
                    "Could not attach to network closed: network closed not manually attachable: create it with --attachable"
                ))
        #expect(
            others[5] == .refused("no configured subnet contains IP address 10.9.0.1: network open has 10.1.0.0/29"))
        // A container that asks again keeps its address. The other one gets the address once it is released.
        #expect(try want([(1, open, nil)]) == [1: .given(fifth)])
        try want([])
        #expect(try want([(3, open, fifth)], on: 1) == [3: .given(fifth)])
    }

    @Test mutating func aRemovedNetworkIsDeletedWithItsLastContainerOrThatContainersNode() throws {
        let open = try network("open", "10.1.0.0/24")
        try want([(1, open, nil)])
        try want([(2, open, nil)], on: 1)
        try world.apply([try #require(world.tables.networks[open]).removal])
        try want([], on: 1)
        #expect(world.tables.networks[open] != nil)
        #expect(try want([(3, open, nil)], on: 1) == [3: .refused("network \(open) not found")])
        try world.apply([.delete(.node(world.nodeIDs[0]), version: nil)])
        try world.settle(.allocation)
        #expect(world.tables.networks[open] == nil)
    }

    /// Holds for any sequence of created and removed tasks and containers.
    @Test(arguments: 1...20 as ClosedRange<UInt64>) mutating func noAddressIsGivenTwice(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let open = try network("open", "10.1.0.0/27")
        let web = try world.service(mode: .replicated(5)) { $0.task.networks = [NetworkAttachmentSpec(network: open)] }
        var held: [TaskID: IPv4Address] = [:]
        for _ in 0..<40 {
            let node = Int.random(in: 0...1, using: &random)
            let wishes = (1...8).filter { _ in Bool.random(using: &random) }.map { number in
                let asked = IPv4Address(10, 1, 0, UInt8.random(in: 2...30, using: &random))
                return (node * 10 + number, open, Bool.random(using: &random) ? asked : nil)
            }
            try want(wishes, on: node)
            if let task = world.active(web).randomElement(using: &random), task.status.state >= .assigned {
                try world.observe(task, .complete)
            }
            try world.settle(.replicas, .allocation, .scheduling)
            let places = world.tables.nodes.sorted.flatMap(\.attachments)
            let tasks = world.tables.tasks.sorted.filter { !$0.status.state.isTerminal }
            let all = places.compactMap(\.address) + tasks.flatMap { $0.networks.map(\.address) }
            #expect(Set(all).count == all.count)
            #expect(places.allSatisfy { $0.outcome != .waiting })
            for place in places {
                guard let address = place.address else { continue }
                // An allocated address stays unless the container requests a specific one.
                if let former = held[place.container], place.asked == nil { #expect(former == address) }
            }
            held = Dictionary(places.compactMap { place in place.address.map { (place.container, $0) } }) { $1 }
        }
    }
}
