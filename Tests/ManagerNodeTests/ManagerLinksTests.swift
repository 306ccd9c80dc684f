import ClusterModel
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
}
