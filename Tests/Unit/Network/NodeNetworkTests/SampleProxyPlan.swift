import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import DoorProxy

extension ProxyPlan {
    static let sampleNodes = (1...3).map { NodeID(value: $0) }

    /// - Parameters:
    ///   - tasks: the number of each serving task's node, which is also its address's last byte.
    ///   - canaries: the ids of those that are canaries, by that number.
    static func sample(
        _ labels: [String: String] = [:], tasks: [Int] = [2, 3], canaries: [Int: Int] = [:], isMeasured: Bool = false,
        isEntry: Bool = true, unreachable: Set<NodeID> = [], settings: FrontDoor = FrontDoor(), others: [SiteOrder] = []
    ) throws -> ProxyPlan {
        let nodes = sampleNodes
        let subnet = try #require(IPv4Network("10.0.0.0/20"))
        let addresses = Dictionary(uniqueKeysWithValues: nodes.map { ($0, IPv4Address(10, 0, 0, UInt8($0.value) + 1)) })
        let ingress = Network(
            id: NetworkID(value: 1), spec: NetworkSpec(name: "ingress", isIngress: true),
            allocation: NetworkAllocation(
                vni: 1, subnet: subnet, gateway: IPv4Address(10, 0, 0, 1), mtu: 1400, nodeAddresses: addresses))
        let endpoints = tasks.map { number in
            NetworkEndpoint(
                network: ingress.id, task: TaskID(value: UInt128(canaries[number] ?? number)), node: nodes[number - 1],
                address: IPv4Address(10, 0, 1, UInt8(number)), serviceName: "web", taskName: "", aliases: [],
                isServing: true, ports: [], httpPorts: [HTTPRoute.exposedPort: 80], isCanary: canaries[number] != nil)
        }
        let orders: [HTTPOrder] = [
            .door(DoorOrder(settings: settings, isEntry: isEntry, entries: Array(nodes.dropFirst()))),
            .site(
                SiteOrder(
                    name: "web", labels: labels.merging(["swarm.http": "a.test"]) { $1 }, isMeasured: isMeasured,
                    isAsleep: isMeasured && tasks.isEmpty)),
        ]
        let view = NetworkView(networks: [ingress], endpoints: endpoints, peers: [])
        return try #require(
            try ProxyPlan(orders + others.map { .site($0) }, view, node: nodes[0], unreachable: unreachable))
    }
}
