import ClusterModel
import ClusterState
import Orchestration
import Primitives
import Testing

/// All allocations are recorded in the cluster state, so a new leader knows them as well as the previous one.
@Suite struct LeaderMemoryTests {
    private var world: World
    private let net = NetworkID(value: 500)
    private let ingress = NetworkID(value: 501)

    init() throws {
        world = try World(nodes: 3)
        try world.create(.network(Network(id: net, spec: NetworkSpec(name: "net"))))
        try world.create(.network(Network(id: ingress, spec: NetworkSpec(name: "ingress", isIngress: true))))
    }

    /// All allocated addresses: of gateways, nodes, tasks and services.
    private var addresses: [String] {
        let networks = world.tables.networks.sorted.flatMap { network -> [String] in
            guard let allocation = network.allocation else { return [] }
            return ([allocation.gateway] + allocation.nodeAddresses.values).map { "\(network.id) \($0)" }
        }
        let tasks = world.tables.tasks.sorted.flatMap { $0.networks.map { "\($0.network) \($0.address)" } }
        let services = world.tables.services.sorted.flatMap { $0.virtualIPs.map { "\($0.network) \($0.address)" } }
        return networks + tasks + services
    }

    @Test mutating func r14NoAddressIsGivenTwiceAfterAChangeOfLeaders() throws {
        for number in 0..<20 {
            world.wait(.milliseconds(1))
            let former = Set(addresses)
            let web = try world.service("s\(number)", mode: .replicated(3)) { [net] in
                // Some services set no endpoint mode, as with older clients.
                if number % 3 > 0 { $0.endpointMode = number % 3 == 1 ? .vip : .dnsrr }
                $0.task.networks = [NetworkAttachmentSpec(network: net)]
            }
            // Each run uses a fresh loop.
            try world.settle(.replicas, .allocation, .scheduling)
            #expect(world.active(web).allSatisfy { $0.networks.count == 1 })
            #expect(
                Set(addresses).count == addresses.count && Set(addresses).isSuperset(of: former), "service \(number)")
        }
        #expect(addresses.count > 66)
    }

    @Test mutating func r17NoPublishedPortIsGivenTwiceAfterAllManagersRestarted() throws {
        var given: [ServiceID: [UInt16]] = [:]
        for number in 0..<20 {
            world.wait(.milliseconds(1))
            let web = try world.service("s\(number)") {
                $0.ports = [
                    PortConfig(targetPort: 80), PortConfig(targetPort: 53, publishedPort: UInt16(30_001 + 2 * number)),
                ]
            }
            try world.settle(.replicas, .allocation)
            let ports = try world.stored(web).ports.map(\.publishedPort)
            #expect(ports.count == 2 && !ports.contains(0))
            given[web.id] = ports
            for (id, ports) in given {
                #expect(world.tables.services[id]?.ports.map(\.publishedPort) == ports, "service \(number)")
            }
            let all = given.values.joined()
            #expect(Set(all).count == all.count, "service \(number): \(all.sorted())")
        }
    }
}
