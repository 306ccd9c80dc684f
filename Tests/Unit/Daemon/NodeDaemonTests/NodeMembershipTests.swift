import Primitives
import Testing

@testable import NodeDaemon

@Suite struct NodeMembershipTests {
    /// The format of existing files on disk.
    private static let text = """
        listen=0.0.0.0:2377
        advertise=10.0.0.1:2377
        data-path=10.0.0.1
        data-path-port=4789
        raft-id=7
        managers=10.0.0.1:2377,10.0.0.2:2377
        peers=8@10.0.0.2:2377
        interface=eth0
        lineage=5

        """

    @Test func theFileFormatIsUnchanged() throws {
        #expect(NodeMembership.manager.text == NodeMembershipTests.text)
        let read = try NodeMembership(parsing: NodeMembershipTests.text)
        #expect(read.text == NodeMembershipTests.text)
        #expect(read.host == "10.0.0.1" && read.peers == [8: "10.0.0.2:2377"] && read.lineage == 5)
    }

    @Test func anOlderFileIsReadWithoutTheNewerFields() throws {
        let lines = NodeMembershipTests.text.split(separator: "\n")
        let read = try NodeMembership(parsing: lines.prefix(6).joined(separator: "\n"))
        #expect(read.raftID == 7 && read.managers.count == 2)
        #expect(read.peers.isEmpty && read.interface.isEmpty && read.lineage == nil)
    }

    @Test func theAgentPortIsSetOnlyIfItIsNotTheDefault() {
        var membership = NodeMembership.manager
        #expect(membership.agentPort == nil)
        membership.advertiseAddress = "[2001:db8::1]:2378"
        #expect(membership.agentPort == 2378)
    }

    @Test func aWorkersFileHasNoRaftState() throws {
        var worker = NodeMembership.manager
        (worker.raftID, worker.managers, worker.peers, worker.lineage) = (0, [], [:], nil)
        let read = try NodeMembership(parsing: worker.text)
        #expect(read.raftID == 0 && read.managers.isEmpty && read.peers.isEmpty && read.lineage == nil)
    }

    @Test(arguments: ["listen", "advertise", "data-path", "data-path-port", "raft-id", "managers"])
    func aMissingRequiredLineIsReportedAsDataLoss(_ name: String) throws {
        let rest = NodeMembershipTests.text.split(separator: "\n").filter { !$0.hasPrefix(name + "=") }
        let refusal = #expect(throws: Failure.self) { try NodeMembership(parsing: rest.joined(separator: "\n")) }
        #expect(refusal?.code == .dataLoss)
    }
}
