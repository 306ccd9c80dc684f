import ClusterModel
import Consensus
import Primitives
import Testing

@testable import ManagerNode

struct ManagerLinksTests {
    /// A manager that has just started knows no peers yet, so it lets the caller retry.
    @Test func onlyAnUpToDateLeaderRejectsAnUnknownPeerPermanently() {
        let node = NodeID(value: 1)
        guard case .notLeader? = ManagerLinks.refusal(of: node, Replica.View()) else {
            Issue.record("a manager that may know less than others sends one away for good")
            return
        }
        guard case .refused(let failure)? = ManagerLinks.refusal(of: node, Replica.View(leadsUpToDate: true)) else {
            Issue.record("a node that is no manager may write")
            return
        }
        #expect(failure.code == .permissionDenied)
    }

    @Test func votersLinkToEachOtherWhileThereIsALeader() {
        let membership = Membership(voters: [1, 2, 3], learners: [4])
        let led = Replica.View(status: RaftStatus(role: .follower, term: 2, leader: 1), membership: membership)
        #expect(led.otherVoters(than: 2) == [1, 3])
        #expect(led.otherVoters(than: 4).isEmpty)
        #expect(Replica.View(membership: membership).otherVoters(than: 2).isEmpty)
    }
}
