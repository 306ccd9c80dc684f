import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

/// Which tasks are isolated. The scenario `Enforcement` runs the rules.
@Suite struct IngressIsolationTests {
    private let node = NodeID(value: 1)

    private func view(isolates: Bool) throws -> NetworkView {
        let allocation = NetworkAllocation(
            vni: 1, subnet: try #require(IPv4Network("10.0.0.0/20")), gateway: IPv4Address(10, 0, 0, 1), mtu: 1400,
            nodeAddresses: [node: IPv4Address(10, 0, 0, 2)])
        let ingress = Network(
            id: NetworkID(value: 1), spec: NetworkSpec(name: "ingress", isIngress: true), allocation: allocation)
        var view = NetworkView(networks: [ingress], endpoints: [], peers: [])
        view.isolatesIngress = isolates
        return view
    }

    private func task(_ number: UInt8, network: UInt128 = 1, isConfined: Bool = false) -> (TaskID, LocalTask) {
        var spec = TaskSpec(container: ContainerSpec(image: "a"))
        spec.isConfined = isConfined
        var task = ClusterTask(
            id: TaskID(value: UInt128(number)), serviceID: ServiceID(value: 1), slot: 1, name: "", serviceName: "",
            serviceVersion: 0, spec: spec, ports: [])
        task.networks = [NetworkAttachment(network: NetworkID(value: network), address: IPv4Address(10, 0, 1, number))]
        return (task.id, LocalTask(task: task))
    }

    private func isolated(_ tasks: [(TaskID, LocalTask)], isolates: Bool) throws -> IngressIsolation {
        IngressIsolation(try view(isolates: isolates), node: node, tasks: Dictionary(uniqueKeysWithValues: tasks))
    }

    @Test func confinedTasksAreIsolatedWhateverTheSetting() throws {
        let tasks = [task(1), task(2, isConfined: true), task(3, network: 2, isConfined: true)]
        #expect(try isolated(tasks, isolates: false).ports.map(\.task.value) == [2])
        #expect(try isolated(tasks, isolates: true).ports.map(\.task.value) == [1, 2])
        #expect(try isolated([task(1)], isolates: false).ruleset == nil)
    }

    @Test(arguments: [false, true])
    func theStoredViewKeepsTheSetting(isolates: Bool) throws {
        #expect(try StoredView.decode(StoredView.encode(try view(isolates: isolates))).isolatesIngress == isolates)
    }
}
