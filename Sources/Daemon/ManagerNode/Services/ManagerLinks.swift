import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import Consensus
import GRPCCore
import ManagerCore
import Primitives

/// Handles links from other managers: their Raft messages and, on the leader, their forwarded proposals.
struct ManagerLinks: LinkService {
    let slot: ManagerSlot

    func open(_ hello: LinkHello, from peer: PeerIdentity, _ bell: LinkBell) throws -> LinkUse {
        let manager = try slot.require()
        switch hello.lane {
        case .messages, .heartbeats, .introduction: return try openRaft(hello, peer, manager)
        case .proposals: return openProposals(peer, manager, bell)
        case .unspecified:
            throw Failure(.invalidArgument, "a link that does not say what it is for")
        }
    }

    private func openRaft(_ hello: LinkHello, _ peer: PeerIdentity, _ manager: Manager) throws -> LinkUse {
        let announcement = PeerAnnouncement(hello)
        let isHeard = try announcement.map { try manager.hear($0, from: peer.node) } ?? false
        return LinkUse(
            receive: { frame in
                guard manager.failure == nil else { throw ManagerLinks.stopped }
                guard case .messages(let messages) = try LinkContent(frame) else { throw ManagerLinks.unexpected }
                for message in messages {
                    try manager.require(message, from: peer.node)
                    manager.receive(.message(message))
                }
            },
            end: { if isHeard, let announcement { manager.endLink(of: announcement) } })
    }

    private func openProposals(_ peer: PeerIdentity, _ manager: Manager, _ bell: LinkBell) -> LinkUse {
        let outbox = OutcomeOutbox(bell)
        let link = manager.proposalLinks.begin(from: peer.node, in: manager.view.status.term)
        return LinkUse(
            next: { outbox.next() },
            receive: { frame in
                guard manager.failure == nil else { throw ManagerLinks.stopped }
                guard case .proposals(let proposals) = try LinkContent(frame) else { throw ManagerLinks.unexpected }
                guard manager.proposalLinks.counts(link, in: manager.view.status.term) else { throw ManagerLinks.late }
                let refusal = ManagerLinks.refusal(of: peer.node, manager.view)
                for proposal in proposals {
                    if let refusal {
                        outbox.push(proposal.number, refusal)
                    } else {
                        manager.take(proposal, outbox)
                    }
                }
            })
    }

    /// The answer for a node that is not allowed to write; nil if it is allowed.
    static func refusal(of node: NodeID, _ view: Replica.View) -> ForwardedOutcome.Result? {
        if view.roster.nodes[node]?.manager != nil { return nil }
        // A manager that is not an up-to-date leader, as after a restart, may not know the sender yet. `notLeader`
        // makes the sender retry, whereas a refusal would reach its client.
        return view.leadsUpToDate ? .refused(noManager) : .notLeader
    }

    private static let unexpected = Failure(.invalidArgument, "a frame that does not belong on this link")
    /// Ends a link, so that the peer's next one reaches the manager that resumes under the same Raft id.
    private static let stopped = Failure(.unavailable, "this manager has stopped")
    private static let late = Failure(.unavailable, "proposals of an earlier term or link")
    private static let noManager = Failure(
        .permissionDenied, "only managers write, and this node is none any more")
}

extension Manager {
    /// Proposes on behalf of another manager and queues the outcome in its outbox.
    fileprivate func take(_ proposal: ForwardedProposal, _ outbox: OutcomeOutbox) {
        let number = proposal.number
        guard isLeader else { return outbox.push(number, .notLeader) }
        do throws(MessageError) {
            let data = proposal.transaction
            submit(Proposal(transaction: try Transaction(encoded: data), data: data)) { [self] result in
                switch result {
                case .success(let index): outbox.push(number, .applied(index))
                case .failure(let failure):
                    // If this manager has stopped, report `unknown`: another manager may know the outcome.
                    let told = self.failure == nil ? failure : Failure(.unknown, failure.description)
                    outbox.push(number, .refused(told))
                }
            }
        } catch {
            let failure = Failure(.invalidArgument, "a transaction that cannot be read: \(error)")
            outbox.push(number, .refused(failure))
        }
    }
}
