import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct AllocationTests {
    private func network(_ world: inout World, _ name: String, change: (inout NetworkSpec) -> Void = { _ in }) throws
        -> NetworkID
    {
        world.wait(.milliseconds(1))
        var spec = NetworkSpec(name: name)
        change(&spec)
        let id = NetworkID(value: UInt128(500 + world.tables.networks.count))
        try world.create(.network(Network(id: id, spec: spec)))
        return id
    }

    @Test func r16NetworksGetSubnetsThatOverlapNothing() throws {
        let pool = try #require(IPv4Network("10.0.0.0/16"))
        var world = try World(pools: [pool])
        let fixed = try network(&world, "fixed") { $0.subnet = IPv4Network("10.0.1.0/24") }
        let ids = try (0..<4).map { try network(&world, "n\($0)") }
        var loop = AllocationLoop(
            hostRoutes: [try #require(IPv4Network("10.0.2.0/23")), try #require(IPv4Network("0.0.0.0/0"))], mtu: 1398)
        let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        for transaction in output.transactions { try world.apply(transaction.changes) }
        let subnets = ids.map { world.tables.networks[$0]?.allocation?.subnet.description }
        #expect(subnets == ["10.0.0.0/24", "10.0.4.0/24", "10.0.5.0/24", "10.0.6.0/24"])
        let allocation = try #require(world.tables.networks[fixed]?.allocation)
        #expect(allocation.subnet.description == "10.0.1.0/24")
        #expect(allocation.gateway.description == "10.0.1.1")
        #expect(allocation.mtu == 1398)
        let identifiers = (ids + [fixed]).compactMap { world.tables.networks[$0]?.allocation?.vni }
        #expect(Set(identifiers).count == 5 && identifiers.allSatisfy { $0 >= 4096 })
    }

    /// Containers would look for such addresses in their own network, and not reach the machines.
    @Test func noSubnetContainsANodesAddress() throws {
        var world = try World(pools: [try #require(IPv4Network("10.0.0.0/16"))])
        var node = Node(id: NodeID(value: 77), spec: NodeSpec(role: .worker))
        node.description = NodeDescription(
            hostname: "n7", resources: Resources(), overlayEndpoint: "10.0.1.7:4789")
        node.status.address = "10.0.0.7"
        try world.create(.node(node))
        let automatic = try network(&world, "automatic")
        try world.settle(.allocation)
        #expect(world.tables.networks[automatic]?.allocation?.subnet.description == "10.0.2.0/24")
        let plan = NetworkAllocator(world.tables, hostRoutes: [try #require(IPv4Network("10.0.8.0/21"))])
        func refusal(_ subnet: String, _ change: (inout NetworkSpec) -> Void = { _ in }) throws -> String? {
            var spec = NetworkSpec(name: "back")
            spec.subnet = IPv4Network(subnet)
            change(&spec)
            do throws(Failure) { try plan.checkNodes(spec, host: "n1") } catch { return error.message }
            return nil
        }
        #expect(
            try refusal("10.0.1.0/24") == """
                network "back": subnet 10.0.1.0/24 contains 10.0.1.7, the address of node n7. Containers could not reach the machines \
                there: choose a subnet that no node is in, such as 10.0.3.0/24
                """)
        #expect(try refusal("10.0.9.0/24")?.contains("overlaps 10.0.8.0/21, which node n1 is in") == true)
        #expect(try refusal("10.0.4.0/24") == nil)
        #expect(
            try refusal("169.254.57.0/24") == """
                network "back": subnet 169.254.57.0/24 overlaps 169.254.57.0/30, by which nodes reach their own containers: choose \
                another one, such as 10.0.3.0/24
                """)
        for subnet in ["0.1.0.0/16", "127.0.0.0/24", "224.0.0.0/24", "250.0.0.0/24"] {
            #expect(try refusal(subnet)?.contains("whose addresses no container can have") == true, "\(subnet)")
        }
        #expect(try refusal("10.0.0.0/24") { $0.configuration = "lan" } == nil, "a macvlan is in the nodes' LAN")
    }

    @Test func automaticSubnetsAvoidTheNodesOwnLinks() throws {
        var world = try World(pools: [try #require(IPv4Network("169.254.56.0/22"))])
        let ids = try ["a", "b"].map { try network(&world, $0) }
        // A network stored before such subnets were rejected keeps working.
        let stored = try network(&world, "stored") { $0.subnet = IPv4Network("224.0.0.0/24") }
        try world.settle(.allocation)
        let subnets = (ids + [stored]).map { world.tables.networks[$0]?.allocation?.subnet.description }
        #expect(subnets == ["169.254.56.0/24", "169.254.58.0/24", "224.0.0.0/24"])
    }

    @Test func aNetworkHasTheMTUThatIsAskedForOrTheUnderlays() throws {
        var world = try World()
        let plain = try network(&world, "plain")
        let small = try network(&world, "small") { $0.driverOptions = [NetworkSpec.mtuOption: "1200"] }
        // Older versions stored any text.
        let wrong = try network(&world, "wrong") { $0.driverOptions = [NetworkSpec.mtuOption: "many"] }
        var loop = AllocationLoop(mtu: NetworkAllocation.mtu(underlay: 1_460))
        let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        for transaction in output.transactions { try world.apply(transaction.changes) }
        #expect([plain, small, wrong].map { world.tables.networks[$0]?.allocation?.mtu } == [1_358, 1_200, 1_358])
        #expect(NetworkAllocation.mtu(underlay: 9_001) == 1_398)
        #expect(NetworkAllocation.mtu(underlay: 0) == 576)
    }

    /// The ingress network needs an address for each node.
    @Test(arguments: [("10.0.0.0/8", "10.0.0.0/20"), ("10.0.0.0/22", "10.0.0.0/24")])
    func theIngressNetworkIsLargeWhereThePoolIs(pool: String, subnet: String) throws {
        var world = try World(pools: [try #require(IPv4Network(pool))])
        let ingress = try network(&world, "ingress") { $0.isIngress = true }
        try world.settle(.allocation)
        #expect(world.tables.networks[ingress]?.allocation?.subnet.description == subnet)
    }

    @Test func anOverlappingSubnetIsReportedInTheTaskAndBlocksNoOtherNetwork() throws {
        var world = try World()
        let good = try network(&world, "good") { $0.subnet = IPv4Network("10.1.0.0/24") }
        let bad = try network(&world, "bad") { $0.subnet = IPv4Network("10.1.0.128/25") }
        let first = try world.service("first") { $0.task.networks = [NetworkAttachmentSpec(network: bad)] }
        let second = try world.service("second") { $0.task.networks = [NetworkAttachmentSpec(network: good)] }
        try world.settle(.replicas, .allocation)
        #expect(
            world.active(first).first?.status.error
                == "network \"bad\": subnet 10.1.0.128/25 overlaps 10.1.0.0/24 of network \"good\"")
        #expect(world.active(first).first?.status.state == .new)
        #expect(world.active(second).first?.networks.first?.address.description == "10.1.0.2")
    }

    @Test func r13AddressExhaustionIsReportedAndEndsWhenAnAddressIsFreed() throws {
        var world = try World(nodes: 1)
        let small = try network(&world, "small") { $0.subnet = IPv4Network("10.1.0.0/29") }
        let web = try world.service(mode: .replicated(6)) {
            $0.task.networks = [NetworkAttachmentSpec(network: small, aliases: ["w"])]
        }
        try world.settle(.replicas, .allocation, .scheduling)
        let placed = world.active(web).filter { $0.status.state == .assigned }
        #expect(placed.count == 5)
        #expect(placed.allSatisfy { $0.networks.first?.aliases == ["w"] })
        let waiting = try #require(world.active(web).first { $0.status.state == .new })
        #expect(
            waiting.status.error
                == "network \"small\" has no free address: all 6 of 10.1.0.0/29 are in use; remove tasks or use a "
                + "network with a larger subnet")
        #expect(try world.run(.allocation).transactions.isEmpty)
        try world.observe(placed[2], .complete)
        try world.run(.allocation)
        #expect(try world.stored(waiting).networks.first?.address == placed[2].networks.first?.address)
        #expect(try world.stored(waiting).status.error == "")
    }

    @Test func r15TheAddressOfATaskOnALostNodeIsNotReused() throws {
        var world = try World(nodes: 1)
        let small = try network(&world, "small") { $0.subnet = IPv4Network("10.1.0.0/30") }
        let web = try world.service { $0.task.networks = [NetworkAttachmentSpec(network: small)] }
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        try world.update(try #require(world.tables.nodes.sorted.first)) { $0.status.state = .down }
        try world.settle(.nodes, .replicas, .allocation)
        #expect(world.active(web).first?.status.error.contains("no free address") == true)
        try world.apply([.delete(.node(world.nodeIDs[0]), version: nil)])
        try world.settle(.nodes, .replicas, .allocation)
        #expect(world.active(web).first?.status.state == .pending)
    }

    /// The network's tasks use it until they exit.
    @Test func aRemovedNetworkIsDeletedAfterItsLastTaskEnds() throws {
        var world = try World(nodes: 1)
        let old = try network(&world, "net") { $0.subnet = IPv4Network("10.1.0.0/24") }
        let web = try world.service(mode: .replicated(2)) { $0.task.networks = [NetworkAttachmentSpec(network: old)] }
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        let tasks = world.active(web)
        try world.apply([.delete(.service(web.id), version: nil)])
        try world.apply([try #require(world.tables.networks[old]).removal])
        try world.settle(.allocation, .reaping)
        let held = try #require(world.tables.networks[old]?.allocation)
        #expect(world.tables.network(named: "net") == nil)

        let new = NetworkID(value: 600)
        try world.create(
            .network(Network(id: new, spec: NetworkSpec(name: "net", subnet: IPv4Network("10.1.0.0/24")))))
        let again = try world.service("again") { $0.task.networks = [NetworkAttachmentSpec(network: new)] }
        let late = try world.service("late") { $0.task.networks = [NetworkAttachmentSpec(network: old)] }
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(
            world.active(again).first?.status.error
                == "network \"net\": subnet 10.1.0.0/24 overlaps 10.1.0.0/24 of the removed network \"net\", whose tasks "
                + "still stop (one on a node that does not come back goes with `swarmctl node rm`)")
        #expect(world.active(late).first?.status.error == "network \(old) does not exist")

        try world.observe(tasks[0], .complete)
        try world.settle(.allocation, .reaping)
        #expect(world.tables.networks[old] != nil && world.tables.networks[new]?.allocation == nil)
        try world.observe(tasks[1], .complete)
        try world.settle(.allocation, .reaping, .scheduling)
        #expect(world.tables.networks[old] == nil)
        #expect(world.tables.networks[new]?.allocation == held)
        #expect(world.active(again).first?.networks.first?.network == new)
    }

    @Test func freedAddressesAreNotReusedImmediately() throws {
        var world = try World(nodes: 1)
        let net = try network(&world, "net")
        let web = try world.service { $0.task.networks = [NetworkAttachmentSpec(network: net)] }
        var loop = AllocationLoop(mtu: 1398)
        func run(_ world: inout World) throws {
            for _ in 0..<3 {
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                for transaction in output.transactions { try world.apply(transaction.changes) }
            }
        }
        var seen: Set<IPv4Address> = []
        for _ in 0..<20 {
            try world.run(.replicas)
            try run(&world)
            let task = try #require(world.active(web).first)
            #expect(seen.insert(try #require(task.networks.first?.address)).inserted)
            try world.apply([.delete(.task(task.id), version: nil)])
        }
    }

    @Test func everyNodeHasAnAddressOnTheIngressNetwork() throws {
        var world = try World(nodes: 3)
        let ingress = try network(&world, "ingress") { $0.isIngress = true }
        try world.settle(.allocation)
        let first = try #require(world.tables.networks[ingress]?.allocation?.nodeAddresses)
        #expect(first.count == 3 && Set(first.values).count == 3)
        try world.apply([.delete(.node(world.nodeIDs[0]), version: nil)])
        try world.node("n4")
        try world.settle(.allocation)
        let second = try #require(world.tables.networks[ingress]?.allocation?.nodeAddresses)
        #expect(Set(second.keys) == Set(world.nodeIDs))
        #expect(second[world.nodeIDs[0]] == first[world.nodeIDs[0]])
    }

    @Test func publishedPortsAreChosenKeptAndConflictsNamed() throws {
        var world = try World(nodes: 1)
        let ingress = try network(&world, "ingress") { $0.isIngress = true }
        let web = try world.service("web") {
            $0.ports = [PortConfig(targetPort: 80), PortConfig(targetPort: 443, publishedPort: 8443)]
        }
        try world.settle(.replicas, .allocation)
        #expect(try world.stored(web).ports.map(\.publishedPort) == [30_000, 8443])
        let task = try #require(world.active(web).first)
        #expect(task.ports.map(\.publishedPort) == [30_000, 8443])
        #expect(task.networks.map(\.network) == [ingress])
        world.wait(.seconds(1))
        let other = try world.service("other") { $0.ports = [PortConfig(targetPort: 1, publishedPort: 8443)] }
        let third = try world.service("third") { $0.ports = [PortConfig(targetPort: 1)] }
        try world.settle(.replicas, .allocation)
        #expect(try world.stored(third).ports.map(\.publishedPort) == [30_001])
        #expect(
            world.active(other).first?.status.error == "port '8443' is already in use by service 'web' (\(web.id))")
        try world.update(web) { $0.ports.removeLast() }
        try world.settle(.allocation)
        #expect(try world.stored(web).ports.map(\.publishedPort) == [30_000])
        let error = world.active(other).first?.status.error ?? ""
        #expect(error.contains("in use by service 'web'") && error.contains("still hold it"))
        #expect(world.active(other).first?.status.state == .new)
        try world.settle(.updates, .allocation)
        #expect(try world.stored(other).ports.map(\.publishedPort) == [8443])
        #expect(world.active(other).first?.status.state == .pending)
    }

    /// While a service has ports waiting for allocation, another service can claim the number allocated to it earlier.
    @Test func aChosenPortIsReplacedIfAnotherServiceHasAskedForItSince() throws {
        var world = try World(nodes: 1)
        let web = try world.service("web") { $0.ports = [PortConfig(targetPort: 80)] }
        try world.settle(.allocation)
        #expect(try world.stored(web).ports.map(\.publishedPort) == [30_000])
        try world.update(web) { $0.ports.append(PortConfig(targetPort: 81)) }
        let other = try world.service("other") { $0.ports = [PortConfig(targetPort: 1, publishedPort: 30_000)] }
        try world.settle(.allocation)
        #expect(try world.stored(web).ports.map(\.publishedPort) == [30_001, 30_002])
        #expect(try world.stored(other).ports.map(\.publishedPort) == [30_000])
    }

    /// Existing connections, and UDP clients that keep their source port, are routed to the task until it exits.
    @Test func aPortIsFreeOnceTheLastTaskThatHasItHasEnded() throws {
        var world = try World(nodes: 2)
        _ = try network(&world, "ingress") { $0.isIngress = true }
        let web = try world.service("web") { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        let old = try #require(world.active(web).first)
        try world.update(web) { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8081)] }
        // The old task stops once its successor is prepared.
        try world.settle(.replicas, .updates, .allocation, .scheduling)
        try world.playAgents()
        world.wait(.seconds(1))
        let other = try world.service("other") { $0.ports = [PortConfig(targetPort: 1, publishedPort: 8080)] }
        try world.settle(.replicas, .updates, .allocation)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(try world.stored(other).ports.isEmpty)
        let waiting = try #require(world.active(other).first)
        #expect(
            waiting.status.error
                == "port '8080' is already in use by service 'web' (\(web.id)), whose old tasks still hold it after "
                + "an update or removal")
        var loop = AllocationLoop(mtu: 1398)
        _ = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        // A lost task does not hold the port.
        let node = try #require(old.nodeID)
        let lost = try world.apply([.observeNode(node, NodeStatus(state: .down), nil)])
        let output = loop.run(world.tables, changes: lost, now: world.now, random: &world.random)
        for transaction in output.transactions { try world.apply(transaction.changes) }
        #expect(try world.stored(other).ports.map(\.publishedPort) == [8080])
    }

    @Test(arguments: [false, true]) func aStoppingTaskHoldsItsPortUntilItEnds(isRemoved: Bool) throws {
        var world = try World(nodes: 1)
        _ = try network(&world, "ingress") { $0.isIngress = true }
        let web = try world.service("web") { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        let old = try #require(world.active(web).first)
        let other = try world.service("other") { $0.ports = [PortConfig(targetPort: 1, publishedPort: 8080)] }
        if isRemoved {
            try world.apply([.delete(.service(web.id), version: nil)])
        } else {
            try world.update(web) { $0.ports = [] }
        }
        try world.settle(.replicas, .updates, .allocation, .reaping)
        #expect(try world.stored(other).ports.isEmpty)
        try world.observe(old, .shutdown)
        try world.settle(.allocation)
        #expect(try world.stored(other).ports.map(\.publishedPort) == [8080])
    }

    @Test func publishingWithoutAnIngressNetworkIsReported() throws {
        var world = try World()
        let web = try world.service { $0.ports = [PortConfig(targetPort: 80)] }
        try world.settle(.replicas, .allocation)
        #expect(world.active(web).first?.status.error.contains("there is no ingress network") == true)
    }

    @Test func allocationFailsWhenThePoolIsExhausted() throws {
        let pool = try #require(IPv4Network("10.0.0.0/23"))
        var world = try World(pools: [pool])
        for number in 0..<3 { _ = try network(&world, "n\(number)") }
        var plan = NetworkAllocator(world.tables, hostRoutes: [])
        _ = try plan.allocate(NetworkSpec(name: "a"), mtu: 1398)
        _ = try plan.allocate(NetworkSpec(name: "b"), mtu: 1398)
        #expect(throws: Failure.self) { try plan.allocate(NetworkSpec(name: "c"), mtu: 1398) }
    }
}

@Suite struct ServiceValidationTests {
    private func message(_ existing: Service? = nil, _ change: (inout ServiceSpec) -> Void) throws -> String {
        var world = try World()
        try world.create(
            .network(Network(id: NetworkID(value: 5), spec: NetworkSpec(name: "ingress", isIngress: true))))
        try world.service("taken") {
            $0.ports = [
                PortConfig(targetPort: 80, publishedPort: 80),
                PortConfig(targetPort: 90, publishedPort: 90, mode: .host),
            ]
        }
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox")))
        change(&spec)
        do throws(Failure) {
            try ServiceValidation.validate(spec, existing: existing, in: world.tables)
            return ""
        } catch {
            return error.message
        }
    }

    @Test func anOversizedSpecIsRejected() throws {
        let text = String(repeating: "x", count: 1 << 17)
        #expect(try message { $0.task.container.environment = ["A=\(text)"] } == "")
        #expect(
            try message { $0.task.container.environment = ["A=\(text)", "B=\(text)"] }
                .contains("the limit is 262144: use configs for large data"))
    }

    @Test func aPlainServiceIsFine() throws {
        #expect(try message { $0.ports = [PortConfig(targetPort: 80, publishedPort: 81)] } == "")
        #expect(try message { $0.name = "shop_web" } == "")
        #expect(try message { $0.ports = [PortConfig(targetPort: 1, publishedPort: 90, mode: .host)] } == "")
    }

    @Test(arguments: ["net.//.kernel.core_pattern", "net..x", "net./.x", ""])
    func aSysctlNameWithPathTraversalOrEmptyPartsIsRejected(name: String) throws {
        #expect(
            try message { $0.task.container.sysctls = [name: "1"] }
                == "ContainerSpec: \"\(name)\" is not the name of a kernel parameter")
        #expect(try message { $0.task.container.sysctls = ["net.ipv4.conf.eth0/1.forwarding": "1"] } == "")
    }

    @Test func validationMessagesMatchDockers() throws {
        #expect(try message { $0.name = "" } == "meta: name must be provided")
        #expect(try message { $0.name = "-web" } == "name must be valid as a DNS name component")
        #expect(try message { $0.name = "we b" } == "name must be valid as a DNS name component")
        #expect(
            try message { $0.name = String(repeating: "a", count: 64) } == "name must be 63 characters or fewer")
        #expect(
            try message { $0.task.limits.memoryBytes = 4095 << 10 }
                == "invalid memory value 4193280: Must be at least 4MiB")
        #expect(
            try message { $0.task.limits.nanoCPUs = 500_000 } == "invalid cpu value 0.0005: Must be at least 0.001")
        #expect(try message { $0.task.container.image = "" } == "ContainerSpec: image reference must be provided")
        #expect(
            try message {
                let mount = Mount(source: .tmpfs(sizeBytes: 0, mode: 0o1777), target: "/data")
                $0.task.container.mounts = [mount, mount]
            } == "ContainerSpec: duplicate mount point: /data")
        #expect(
            try message { $0.update.maxFailureRatio = 1.5 }
                == "TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1")
        #expect(try message { $0.update.delay = .seconds(-1) } == "TaskSpec: update-delay cannot be negative")
        #expect(try message { $0.task.restart.window = .seconds(-1) } == "TaskSpec: restart-window cannot be negative")
    }

    @Test func portsConflictsNameTheOwner() throws {
        let owner = ServiceID(value: 1000)
        #expect(
            try message { $0.ports = [PortConfig(targetPort: 1, publishedPort: 80)] }
                == "port '80' is already in use by service 'taken' (\(owner))")
        #expect(
            try message { $0.ports = [PortConfig(targetPort: 1, publishedPort: 90)] }
                == "port '90' is already in use by service 'taken' (\(owner)) as a host-published port")
        #expect(
            try message {
                $0.ports = [PortConfig(targetPort: 1, publishedPort: 7), PortConfig(targetPort: 2, publishedPort: 7)]
            } == "EndpointSpec: duplicate published ports provided: 7")
    }

    @Test(arguments: [PublishMode.ingress, .host])
    func anInvalidHostAddressIsRejectedUnlessAlreadyStored(mode: PublishMode) throws {
        func port(_ address: String) -> PortConfig {
            PortConfig(targetPort: 1, publishedPort: 81, mode: mode, hostAddress: address)
        }
        for address in ["fe80::1%eth0", "localhost", "127.0.0.1.1"] {
            let text = "EndpointSpec: port 1 cannot be published on \"\(address)\": "
            #expect(try message { $0.ports = [port(address)] }.hasPrefix(text))
        }
        #expect(try message { $0.ports = [port("127.0.0.1")] } == "" && message { $0.ports = [port("::1")] } == "")
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox")))
        spec.ports = [port("localhost")]
        let old = Service(id: ServiceID(value: 3), spec: spec)
        #expect(try message(old) { $0.ports = [port("localhost")] } == "")
        #expect(try message(old) { $0.ports = [port("otherhost")] } != "")
    }

    @Test func theClientAddressLabelIsValidatedUnlessAlreadyStored() throws {
        let label = "swarm.ports.client-address"
        #expect(try message { $0.labels = [label: "keep"] } == "")
        #expect(
            try message { $0.labels = [label: "kept"] }
                == "the label \(label) is \"kept\": it may be \"keep\", or left out")
        #expect(try message { $0.task.container.labels = [label: "keep"] }.contains("give it to the service"))
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox")))
        (spec.labels, spec.task.container.labels) = ([label: "kept"], [label: "keep"])
        let old = Service(id: ServiceID(value: 3), spec: spec)
        #expect(try message(old) { ($0.labels, $0.task.container.labels) = (spec.labels, [label: "keep"]) } == "")
        #expect(try message(old) { $0.labels = [label: ""] } != "")
    }

    @Test func missingReferencesAreListed() throws {
        #expect(
            try message {
                $0.task.container.secrets = [
                    FileReference(id: SecretID(value: 1), name: "a", target: "a"),
                    FileReference(id: SecretID(value: 2), name: "b", target: "b"),
                ]
            } == "secrets not found: a, b")
        #expect(
            try message {
                $0.task.container.configs = [FileReference(id: ConfigID(value: 1), name: "c", target: "/c")]
            } == "config not found: c")
    }

    /// The value would inject a line into the containers' resolv.conf.
    @Test func anInvalidNameServerIsRejectedUnlessAlreadyStored() throws {
        let dns = DNSConfig(nameservers: ["9.9.9.9\nnameserver 10.0.0.9"])
        let text = #"ContainerSpec: DNS server "9.9.9.9\nnameserver 10.0.0.9" is not an IP address"#
        #expect(try message { $0.task.container.dns = dns } == text)
        var container = ContainerSpec(image: "busybox")
        container.dns = dns
        let old = Service(
            id: ServiceID(value: 3), spec: ServiceSpec(name: "web", task: TaskSpec(container: container)))
        #expect(try message(old) { $0.task.container.dns = dns } == "")
        #expect(try message { $0.task.container.hosts = ["10.0.0.1 a\n10.0.0.2 b"] } != "")
    }

    /// Older versions accepted any driver. Their services keep working, and only new values are rejected.
    @Test func anUnsupportedLogDriverIsRejectedUnlessAlreadyStored() throws {
        let splunk = LogDriver(name: "splunk", options: ["splunk-url": "https://10.0.0.9"])
        let text =
            "TaskTemplate.LogDriver: the log driver \"splunk\" is not supported: json-file, local, journald, syslog, "
            + "gelf, fluentd and none are"
        #expect(try message { $0.task.logDriver = splunk } == text)
        var task = TaskSpec(container: ContainerSpec(image: "busybox"))
        task.logDriver = splunk
        let old = Service(id: ServiceID(value: 3), spec: ServiceSpec(name: "web", task: task))
        #expect(
            try message(old) {
                $0.task.logDriver = splunk
                $0.task.container.image = "busybox:2"
            } == "")
        #expect(try message(old) { $0.task.logDriver = LogDriver(name: "splunk") } == text)
        #expect(try message(old) { $0.task.logDriver = nil } == "")
    }

    @Test(arguments: [
        (["max-size": "10m", "max-file": "3"], ""),
        (["max-size": "ten"], "the log option max-size \"ten\" is not a size such as 10m"),
        (["max-file": "0"], "the log option max-file \"0\" is not a number from 1 to 100"),
        (["tag": "a", "compress": "true"], ""),
    ])
    func anInvalidLogOptionIsRefused(options: [String: String], fault: String) throws {
        let text = try message { $0.task.logDriver = LogDriver(name: "json-file", options: options) }
        #expect(text == (fault.isEmpty ? "" : "TaskTemplate.LogDriver: \(fault)"))
    }

    @Test func nameAndModeAreImmutable() throws {
        let old = Service(
            id: ServiceID(value: 3),
            spec: ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox"))))
        #expect(try message(old) { $0.name = "www" } == "renaming services is not supported")
        #expect(try message(old) { $0.mode = .global } == "service mode change is not allowed")
    }
}
