import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import ManagerCore

@Suite struct DoorOrderTests {
    @Test func sitesNameTheirStackIfItIsConfined() {
        let node = Node(id: NodeID(value: 1), spec: NodeSpec(role: .manager), status: NodeStatus(state: .ready))
        var objects: [ClusterObject] = [.cluster(Cluster(id: ClusterID(value: 1), addressPools: [])), .node(node)]
        for (stack, name, isConfined) in [("shop", "web", true), ("shop", "api", false), ("blog", "cms", false)] {
            var spec = ServiceSpec(
                name: name, labels: [ClusterTask.stackLabel: stack, HTTPRoute.label: name + ".test"],
                task: TaskSpec(container: ContainerSpec(image: "a")))
            (spec.task.httpPorts, spec.task.isConfined) = ([HTTPRoute.exposedPort], isConfined)
            objects.append(.service(Service(id: ServiceID(value: UInt128(objects.count)), spec: spec)))
        }
        var stacks: [String: String] = [:]
        for case .site(let site) in DoorOrders(ClusterTables(objects: objects, index: 1)).orders(of: node.id) {
            stacks[site.name] = site.labels[ClusterTask.stackLabel] ?? "none"
        }
        #expect(stacks == ["web": "shop", "api": "shop", "cms": "none"])
    }

    @Test func onlyEntryNodesGetTheDashboardsSecretsAndItsManagersThatAreUp() throws {
        var (cluster, dashboard) = (Cluster(id: ClusterID(value: 1), addressPools: []), ServedDashboard())
        (dashboard.host, dashboard.key, dashboard.proof) = ("swarm.test", "the key", "the proof")
        cluster.frontDoor.dashboard = dashboard
        var nodes = (1...4).map { (number: UInt128) in
            Node(id: NodeID(value: number), spec: NodeSpec(role: .manager), status: NodeStatus(state: .ready))
        }
        (nodes[0].status.state, nodes[3].spec.role) = (.down, .worker)
        nodes[1].meta.createdAt = Timestamp(nanoseconds: 5)
        let orders = DoorOrders(ClusterTables(objects: [.cluster(cluster)] + nodes.map { .node($0) }, index: 1))
        let relay = FrontDoor()
        let entries = nodes.prefix(3).map(\.id)
        #expect(orders.orders(of: nodes[3].id) == [.door(DoorOrder(settings: relay, isEntry: false, entries: entries))])
        guard case .site(let site)? = orders.orders(of: nodes[1].id).last else { throw Failure(.notFound, "no site") }
        #expect(site.managers == [nodes[2].id, nodes[1].id])
        #expect(try HTTPRoute.all(in: site.labels).flatMap(\.requestHeaders).map(\.value) == ["the proof"])
    }
}
