import ClusterModel
import Consensus
import Synchronization

/// Tracks the links on which other managers propose. Only each manager's newest link is valid, and only in the term in
/// which it was opened.
///
/// Otherwise an old connection could deliver a proposal late and apply it again, after its retry on another link was
/// applied and a later change undid it.
final class ProposalLinks: Sendable {
    struct Link: Hashable, Sendable {
        fileprivate let node: NodeID
        fileprivate let number: UInt64
        fileprivate let term: Term
    }

    private let newest = Mutex<[NodeID: UInt64]>([:])

    func begin(from node: NodeID, in term: Term) -> Link {
        newest.withLock { newest in
            let number = newest[node, default: 0] + 1
            newest[node] = number
            return Link(node: node, number: number, term: term)
        }
    }

    func counts(_ link: Link, in term: Term) -> Bool {
        term == link.term && newest.withLock { $0[link.node] == link.number }
    }
}
