import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Networks whose containers are on the LAN of their nodes.
@Suite struct MacvlanTests {
    private var world: World
    private let lan = NetworkID(value: 500)
    private let back = NetworkID(value: 501)
    private let subnet: IPv4Network

    init() throws {
        world = try World()
        subnet = try #require(IPv4Network("192.0.2.0/24"))
        var spec = NetworkSpec(name: "lan", subnet: subnet, range: IPv4Network("192.0.2.128/25"))
        spec.configuration = "office"
        try world.create(.network(Network(id: lan, spec: spec)))
        let other = NetworkSpec(name: "back", subnet: IPv4Network("10.1.0.0/24"))
        try world.create(.network(Network(id: back, spec: other)))
        try world.node("n1")
    }

    /// An overlay with that subnet would hide hosts that the nodes can reach.
    @Test mutating func aMacvlanSubnetMayOverlapAHostRoute() throws {
        var loop = AllocationLoop(hostRoutes: [subnet], mtu: 1398)
        for transaction in loop.run(world.tables, changes: nil, now: world.now, random: &world.random).transactions {
            try world.apply(transaction.changes)
        }
        #expect(world.tables.networks[lan]?.allocation?.subnet == subnet)
    }

    @Test mutating func aMacvlanNetworkAllocatesTaskAddressesButNoVirtualIP() throws {
        let networks = [lan, back].map { NetworkAttachmentSpec(network: $0) }
        let web = try world.service("web") { spec in
            spec.endpointMode = .vip
            spec.task.networks = networks
        }
        try world.settle(.replicas, .allocation)
        let stored = try world.stored(web)
        #expect(stored.virtualIPs.map(\.network) == [back])
        #expect(AllocationLoop.networksWithoutRoom(for: stored, in: world.tables).isEmpty)
        #expect(world.active(web).first?.networks.first?.address == IPv4Address(192, 0, 2, 128))
    }

    private func fault(_ networks: [NetworkID], _ change: (inout ServiceSpec) -> Void) -> String {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox")))
        spec.task.networks = networks.map { NetworkAttachmentSpec(network: $0) }
        change(&spec)
        do throws(Failure) {
            try ServiceValidation.validate(spec, in: world.tables)
            return ""
        } catch { return error.message }
    }

    @Test func hostPortsOnMacvlanAloneAndClientAddressPreservationAreRejected() {
        func publish(_ spec: inout ServiceSpec) {
            spec.ports = [PortConfig(targetPort: 80, publishedPort: 81, mode: .host)]
        }
        #expect(fault([lan], publish).contains("port 80 in mode host cannot lead to the macvlan network lan"))
        #expect(fault([lan, back], publish) == "" && fault([lan, PredefinedNetwork.bridge.id], publish) == "")
        func keep(_ spec: inout ServiceSpec) { spec.labels = [ClientAddress.label: ClientAddress.keep] }
        #expect(fault([back, lan], keep).contains("cannot be used in the macvlan network lan"))
    }
}
