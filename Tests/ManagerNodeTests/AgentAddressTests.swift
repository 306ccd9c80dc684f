import ClusterModel
import ManagerNode
import Primitives
import Testing

@Suite struct AgentAddressTests {
    @Test func theAgentAddressUsesTheNodesPortOrItsManagerAddress() {
        var node = Node(
            id: NodeID(value: 5), spec: NodeSpec(role: .worker),
            description: NodeDescription(hostname: "n5", resources: Resources()))
        #expect(node.agentAddress == nil)
        node.status.address = "192.0.2.5"
        #expect(node.agentAddress == "192.0.2.5:2377")
        node.description?.agentPort = 2378
        #expect(node.agentAddress == "192.0.2.5:2378")
        node.manager = ManagerStatus(raftID: 5, address: "n5.example:2379")
        #expect(node.agentAddress == "n5.example:2379")
    }
}
