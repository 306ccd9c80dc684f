import ClusterModel
import ManagerNode
import Primitives
import Testing

@Suite struct AgentAddressTests {
    private func node(binding endpoint: String, seenAt address: String) -> Node {
        Node(
            id: NodeID(value: 5), spec: NodeSpec(role: .worker),
            description: NodeDescription(hostname: "n5", resources: Resources(), overlayEndpoint: endpoint),
            status: NodeStatus(address: address))
    }

    @Test(arguments: ["10.0.0.5", "127.0.0.1", "2001:db8::5"])
    func aNodeThatNoRouterTranslatesHasOneAddress(observed: String) {
        let node = node(binding: "10.0.0.5:4789", seenAt: observed)
        #expect(node.contact?.isBehindNAT == false)
        #expect(node.overlayEndpoints == ["10.0.0.5:4789"])
    }

    @Test func aSeparateDataPathIsNoNAT() {
        var node = node(binding: "10.0.0.5:4789", seenAt: "192.0.2.5")
        #expect(node.needsAddressTest(by: []))
        node.description?.otherAddresses = ["192.0.2.5"]
        #expect(node.contact == NodeContact(node: node.id, address: "192.0.2.5:2377"))
        #expect(!node.needsAddressTest(by: []))
        node.manager = ManagerStatus(raftID: 5, address: "192.0.2.5:2377")
        #expect(node.overlayEndpoints == ["10.0.0.5:4789"])
    }

    @Test func aWorkerBehindNATHasItsOwnAddressAndTheObservedOne() {
        let node = node(binding: "[fd00::5]:4789", seenAt: "2001:db8::5")
        #expect(node.contact?.address == "[2001:db8::5]:2377")
        #expect(node.contact?.privateAddress == "[fd00::5]:2377")
        #expect(node.overlayEndpoints == ["[fd00::5]:4789", "[2001:db8::5]:4789"])
    }

    @Test(arguments: ["10.0.0.5", "192.0.2.5"]) func aManagerBehindNATIsReachedWhereItAdvertises(observed: String) {
        var node = node(binding: "10.0.0.5:4789", seenAt: observed)
        node.manager = ManagerStatus(raftID: 5, address: "192.0.2.5:2377")
        #expect(node.contact == NodeContact(node: node.id, address: "192.0.2.5:2377"))
        #expect(node.overlayEndpoints == ["10.0.0.5:4789", "192.0.2.5:4789"])
    }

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
