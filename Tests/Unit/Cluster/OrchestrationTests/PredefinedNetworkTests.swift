import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Services in Docker's predefined networks.
@Suite struct PredefinedNetworkTests {
    private var world: World
    private let back = NetworkID(value: 500)

    init() throws {
        world = try World(nodes: 1)
        let spec = NetworkSpec(name: "back", subnet: IPv4Network("10.1.0.0/24"), isInternal: true)
        try world.create(.network(Network(id: back, spec: spec)))
        let ingress = NetworkSpec(name: "ingress", isIngress: true)
        try world.create(.network(Network(id: NetworkID(value: 501), spec: ingress)))
    }

    private func spec(_ networks: [NetworkID], _ change: (inout ServiceSpec) -> Void = { _ in }) -> ServiceSpec {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "busybox")))
        spec.task.networks = networks.map { NetworkAttachmentSpec(network: $0) }
        change(&spec)
        return spec
    }

    private func fault(_ networks: [NetworkID], _ change: (inout ServiceSpec) -> Void = { _ in }) -> String {
        do throws(Failure) {
            try ServiceValidation.validate(spec(networks, change), in: world.tables)
            return ""
        } catch { return error.message }
    }

    @Test func predefinedNetworksAreDistinguishedFromClusterNetworks() {
        #expect(Set(PredefinedNetwork.allCases.map(\.id)).count == 3)
        for network in PredefinedNetwork.allCases { #expect(PredefinedNetwork(network.id) == network) }
        #expect(PredefinedNetwork(back) == nil)
        #expect(spec([back]).task.predefinedNetwork == nil && spec([back]).task.hasInterfaces)
        #expect(!spec([PredefinedNetwork.host.id]).task.hasInterfaces)
    }

    @Test(arguments: PredefinedNetwork.allCases)
    func aServiceCanJoinAPredefinedNetworkOnceAndWithoutAliases(network: PredefinedNetwork) {
        #expect(fault([network.id]) == "")
        #expect(fault([network.id, network.id]) != "")
        #expect(fault([network.id]) { $0.task.networks[0].aliases = ["w"] }.contains("user-defined networks only"))
    }

    @Test(arguments: [PredefinedNetwork.host, .loopback])
    func settingsIncompatibleWithHostOrNoneNetworkingAreRejected(network: PredefinedNetwork) {
        let name = network.rawValue
        #expect(
            fault([back, network.id]).hasPrefix("service \"web\" cannot be in the network \(name) and in others: "))
        #expect(fault([network.id, PredefinedNetwork.bridge.id]) != "")
        let refusal = "EndpointSpec: port 80 cannot be published in \(name) network mode: "
        let ingress = [PortConfig(targetPort: 80, publishedPort: 81)]
        #expect(fault([network.id]) { $0.ports = ingress }.hasPrefix(refusal))
        let onHost = [PortConfig(targetPort: 80, publishedPort: 81, mode: .host)]
        #expect(fault([network.id]) { $0.ports = onHost }.hasPrefix(refusal) == (network == .loopback))
        let parameter = fault([network.id]) { $0.task.container.sysctls = ["net.core.somaxconn": "9"] }
        #expect(parameter.contains("net.core.somaxconn") == (network == .host))
    }

    /// Docker also accepts such ports without publishing them.
    @Test mutating func portsAreNotPublishedInTheHostNetwork() throws {
        let task = spec([PredefinedNetwork.host.id]).task
        let web = try world.service(mode: .replicated(2)) {
            $0.task = task
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 81, mode: .host)]
        }
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(world.active(web).map(\.status.state) == [.assigned, .assigned])
        #expect(world.active(web).allSatisfy { $0.ports.isEmpty })
        // The unpublished ports do not make a task outdated.
        try world.update(web) { $0.task.container.image = "v2" }
        try world.update(web) { $0.task.container.image = task.container.image }
        let service = try world.stored(web)
        #expect(world.active(web).allSatisfy { !service.isOutdated($0, on: nil) })
    }

    @Test func theBridgeNetworkAllowsOtherNetworksAndHostPorts() {
        #expect(fault([back, PredefinedNetwork.bridge.id]) == "")
        #expect(
            fault([PredefinedNetwork.bridge.id]) {
                $0.ports = [PortConfig(targetPort: 80, publishedPort: 81, mode: .host)]
            } == "")
    }

    @Test mutating func onlyTheClustersNetworksGiveAddresses() throws {
        let tasks = [spec([PredefinedNetwork.host.id]).task, spec([PredefinedNetwork.bridge.id, back]).task]
        let host = try world.service("host") { $0.task = tasks[0] }
        let both = try world.service("both") { $0.task = tasks[1] }
        for service in [host, both] { try world.update(service) { $0.endpointMode = .vip } }
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(world.active(host).map(\.status.state) == [.assigned])
        #expect(world.active(host).map(\.networks) == [[]])
        #expect(world.active(both).map { $0.networks.map(\.network) } == [[back]])
        #expect(try world.stored(host).virtualIPs == [])
    }
}
