import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

@Suite struct VirtualIPTests {
    private var world: World
    private let front = NetworkID(value: 500)
    private let back = NetworkID(value: 501)

    init() throws {
        world = try World()
        for (id, name, subnet) in [(front, "front", "10.1.0.0/24"), (back, "back", "10.2.0.0/29")] {
            try world.create(.network(Network(id: id, spec: NetworkSpec(name: name, subnet: IPv4Network(subnet)))))
        }
    }

    private mutating func service(
        _ name: String, in networks: [NetworkID], change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> Service {
        world.wait(.milliseconds(1))
        return try world.service(name) { spec in
            spec.endpointMode = .vip
            spec.task.networks = networks.map { NetworkAttachmentSpec(network: $0) }
            change(&spec)
        }
    }

    private func addresses(_ service: Service) -> [String] {
        (world.tables.services[service.id]?.virtualIPs ?? []).map {
            "\($0.network == front ? "front" : "back") \($0.address)"
        }
    }

    @Test mutating func aVIPServiceHasOneVirtualIPPerAttachedNetwork() throws {
        try world.node("n1")
        let web = try service("web", in: [front, back])
        let plain = try service("plain", in: [front]) { $0.endpointMode = .dnsrr }
        try world.settle(.replicas, .allocation)
        #expect(addresses(web) == ["front 10.1.0.2", "back 10.2.0.2"])
        #expect(addresses(plain) == [])
        #expect(world.active(web).first?.networks.first?.address == IPv4Address(10, 1, 0, 3))

        // An update of other fields keeps the virtual IPs, even if it is rolled back.
        try world.update(web) { $0.task.container.image = "v2" }
        try world.settle(.replicas, .allocation)
        #expect(addresses(web) == ["front 10.1.0.2", "back 10.2.0.2"])
        try world.update(web) { $0.task.networks.removeFirst() }
        try world.settle(.allocation)
        #expect(addresses(web) == ["back 10.2.0.2"])
        try world.update(web) { $0.endpointMode = .dnsrr }
        try world.update(plain) { $0.endpointMode = .vip }
        try world.settle(.allocation)
        #expect(addresses(web) == [] && addresses(plain).count == 1)
    }

    @Test mutating func aPublishedServiceAlsoHasAVirtualIPInTheIngressNetwork() throws {
        let ingress = NetworkID(value: 502)
        let subnet = IPv4Network("10.3.0.0/24")
        try world.create(
            .network(Network(id: ingress, spec: NetworkSpec(name: "ingress", subnet: subnet, isIngress: true))))
        let web = try service("web", in: [front]) { $0.ports = [PortConfig(targetPort: 80)] }
        let host = try service("host", in: []) { $0.ports = [PortConfig(targetPort: 80, mode: .host)] }
        let stable = try service("stable", in: [front]) { spec in
            spec.ports = [PortConfig(targetPort: 81)]
            spec.hasStableNames = true
        }
        try world.settle(.allocation)
        #expect(world.tables.services[stable.id]?.virtualIPs.map(\.network) == [front, front], "nobody asks for names")
        #expect(world.tables.services[web.id]?.virtualIPs.map(\.network) == [ingress, front])
        #expect(world.tables.services[host.id]?.virtualIPs == [])
    }

    /// Without a virtual IP, a name resolves to the tasks; without an address, a task never starts.
    @Test mutating func tasksTakePriorityOverVirtualIPsWhenAddressesAreScarce() throws {
        let services = try (0..<3).map { try service("s\($0)", in: [back]) }
        try world.settle(.allocation)
        try world.settle(.replicas, .allocation)
        #expect(services.map { addresses($0).count } == [1, 0, 0])
        #expect(services.flatMap { world.active($0) }.count { $0.status.state == .pending } == 3)

        // A service keeps its virtual IP, and the waiting task's error says how the addresses are used.
        try world.update(services[0]) { $0.mode = .replicated(3) }
        try world.settle(.replicas, .allocation)
        #expect(services.map { addresses($0).count } == [1, 0, 0])
        let waiting = world.active(services[0]).filter { $0.status.state == .new }
        #expect(
            waiting.map(\.status.error) == [
                "network \"back\" has no free address: all 6 of 10.2.0.0/29 are in use, 1 as virtual IPs (services "
                    + "with endpoint mode dnsrr need none); remove tasks or use a network with a larger subnet"
            ])
        try world.update(services[0]) { $0.endpointMode = .dnsrr }
        try world.settle(.replicas, .allocation)
        #expect(world.active(services[0]).allSatisfy { $0.status.state == .pending })
    }

    /// A scheduled job runs again, and its tasks then need the addresses again.
    @Test(arguments: [false, true]) mutating func onlyScheduledJobsReserveAddressesWhenIdle(hasSchedule: Bool) throws {
        try world.node("n1")
        let job = try world.service("job", mode: .replicatedJob(completions: 4, concurrent: 4)) { [back] in
            $0.task.networks = [NetworkAttachmentSpec(network: back)]
            if hasSchedule { $0.labels = [JobSchedule.Label.times.rawValue: "@yearly"] }
        }
        try world.settle(.jobs, .allocation)
        #expect(world.active(job).count == (hasSchedule ? 0 : 4))
        let web = try service("web", in: [back]) { $0.mode = .replicated(0) }
        try world.settle(.allocation)
        #expect(addresses(web).isEmpty)
        for task in world.active(job) { try world.observe(task, .complete) }
        try world.settle(.jobs, .allocation)
        #expect(addresses(web).count == (hasSchedule ? 0 : 1))
    }

    @Test mutating func aStableNameGetsTwoVirtualIPsIfTheSubnetHasRoom() throws {
        try world.node("n1")
        let web = try service("web", in: [front, back]) { $0.hasStableNames = true }
        try world.settle(.replicas, .allocation)
        let given = ["front 10.1.0.2", "front 10.1.0.3", "back 10.2.0.2"]
        #expect(addresses(web) == given, "more than half of the small subnet stays for tasks")

        try world.update(web) { $0.task.container.image = "v2" }
        try world.settle(.replicas, .allocation)
        #expect(addresses(web) == given)
        // A service keeps its first address when it switches to a single virtual IP, and when it switches back.
        try world.update(web) { $0.endpointMode = .vip }
        try world.settle(.allocation)
        #expect(addresses(web) == ["front 10.1.0.2", "back 10.2.0.2"])
        try world.update(web) { $0.hasStableNames = true }
        try world.settle(.allocation)
        #expect(addresses(web).count == 3 && addresses(web).first == "front 10.1.0.2")
        let version = try world.stored(web).taskVersion
        try world.update(web) { $0.hasStableNames = false }
        try world.settle(.allocation)
        #expect(addresses(web) == [])
        #expect(try world.stored(web).taskVersion == version, "no task is replaced for names")
    }

    @Test mutating func aServiceGetsItsVirtualIPOnceThereIsRoom() throws {
        let first = try (0..<5).map { try service("s\($0)", in: [back]) { $0.mode = .replicated(0) } }
        try world.settle(.allocation)
        #expect(first.map { addresses($0).count } == [1, 1, 1, 1, 0])
        let late = try world.stored(first[4])
        #expect(AllocationLoop.networksWithoutRoom(for: late, in: world.tables).map(\.id) == [back])
        #expect(AllocationLoop.networksWithoutRoom(for: try world.stored(first[0]), in: world.tables).isEmpty)
        try world.apply([.delete(.service(first[2].id), version: nil)])
        try world.settle(.allocation)
        #expect(addresses(late).count == 1)
    }
}
