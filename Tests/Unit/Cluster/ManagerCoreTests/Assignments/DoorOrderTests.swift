import ClusterModel
import ClusterState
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
}
