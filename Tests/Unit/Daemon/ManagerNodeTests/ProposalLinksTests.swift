import ClusterModel
import Primitives
import Testing

@testable import ManagerNode

@Suite struct ProposalLinksTests {
    private let links = ProposalLinks()
    private let one = NodeID(value: 1)
    private let other = NodeID(value: 2)

    /// A late proposal from an older link was abandoned by its sender, and may since have been retried and undone.
    @Test func onlyAManagersNewestLinkIsValidAndOnlyInItsTerm() {
        let first = links.begin(from: one, in: 4)
        let another = links.begin(from: other, in: 4)
        #expect(links.counts(first, in: 4) && !links.counts(first, in: 5))
        let second = links.begin(from: one, in: 4)
        #expect(!links.counts(first, in: 4) && links.counts(second, in: 4) && links.counts(another, in: 4))
    }
}
