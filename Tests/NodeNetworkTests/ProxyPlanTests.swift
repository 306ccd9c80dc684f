import ClusterModel
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct ProxyPlanTests {
    private let nodes = (1...3).map { NodeID(value: $0) }

    /// - Parameter tasks: the number of each serving task's node, which is also its address's last byte.
    private func plan(
        _ labels: [String: String] = [:], tasks: [Int] = [2, 3], isEntry: Bool = true, unreachable: Set<NodeID> = []
    ) throws -> ProxyPlan {
        let subnet = try #require(IPv4Network("10.0.0.0/20"))
        let addresses = Dictionary(uniqueKeysWithValues: nodes.map { ($0, IPv4Address(10, 0, 0, UInt8($0.value) + 1)) })
        let ingress = Network(
            id: NetworkID(value: 1), spec: NetworkSpec(name: "ingress", isIngress: true),
            allocation: NetworkAllocation(
                vni: 1, subnet: subnet, gateway: IPv4Address(10, 0, 0, 1), mtu: 1400, nodeAddresses: addresses))
        let endpoints = tasks.map { number in
            NetworkEndpoint(
                network: ingress.id, task: TaskID(value: UInt128(number)), node: nodes[number - 1],
                address: IPv4Address(10, 0, 1, UInt8(number)), serviceName: "web", taskName: "", aliases: [],
                isServing: true, ports: [], httpPorts: [HTTPRoute.exposedPort: 80])
        }
        let orders: [HTTPOrder] = [
            .door(DoorOrder(settings: FrontDoor(), isEntry: isEntry, entries: Array(nodes.dropFirst()))),
            .site(SiteOrder(name: "web", labels: labels.merging(["swarm.http": "a.test"]) { $1 })),
        ]
        let view = NetworkView(networks: [ingress], endpoints: endpoints, peers: [])
        return try #require(try ProxyPlan(orders, view, node: nodes[0], unreachable: unreachable))
    }

    @Test func unreachableNodesAreAvoidedUnlessAllAre() throws {
        func servers(_ plan: ProxyPlan, _ backend: String) -> [String]? { plan.servers[backend]?.map(\.description) }
        #expect(servers(try plan(unreachable: [nodes[1]]), "web.1") == ["10.0.1.3:80"])
        #expect(servers(try plan(unreachable: Set(nodes)), "web.1") == ["10.0.1.2:80", "10.0.1.3:80"])
        #expect(servers(try plan(isEntry: false, unreachable: [nodes[1]]), "relay:443") == ["10.0.0.4:443"])
    }

    @Test func otherTasksNeedNoReload() throws {
        let (before, after) = (
            ProxyConfiguration(try plan(), name: ""), ProxyConfiguration(try plan(tasks: [1]), name: "")
        )
        #expect(before.text() != after.text())
        #expect(before.text(withServers: false) == after.text(withServers: false) && before.files == after.files)
    }

    @Test func aLoginWithoutItsSecretRefusesEverybody() throws {
        let plan = try plan(["swarm.http.auth": "gone"])
        #expect(ProxyConfiguration(plan, name: "").text().contains("\n    http-request deny deny_status 503\n"))
        #expect(plan.faults == ["a.test refuses all requests: the secret gone is no password file"])
    }

    @Test func serversAreAddedBeforeOthersAreDisabled() throws {
        let state = """
            1
            # be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state
            3 web.1 1 hold - 2 0
            3 web.1 2 10.0.1.1:80 10.0.1.1 2 0
            3 web.1 3 10.0.1.2:80 10.0.1.2 0 1
            3 web.1 4 10.0.1.9:80 10.0.1.9 0 1
            """
        let (needed, tidying) = ProxyCommands.changes(from: state, to: try plan().servers)
        #expect(
            needed == [
                "enable server web.1/10.0.1.2:80", "add server web.1/10.0.1.3:80 10.0.1.3:80 ",
                "enable server web.1/10.0.1.3:80", "disable server web.1/10.0.1.1:80",
            ])
        #expect(tidying == ["del server web.1/10.0.1.1:80", "del server web.1/10.0.1.9:80"])
    }
}
