import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import Consensus
import GRPCCore
import LinuxSystem
import Logging
import ManagerCore
import Primitives

/// The raft id and address that a manager announces on each link it opens.
///
/// It is trusted if the state maps the raft id to the node in the link's certificate.
struct PeerAnnouncement: Hashable {
    var member: RaftID
    /// `HOST:PORT`.
    var address: String

    /// 253 for a DNS name, plus room for `:PORT`.
    private static let addressBytes = 260

    init(member: RaftID, address: String) {
        self.member = member
        self.address = address
    }

    /// Nil if the hello has no valid raft id and address.
    init?(_ hello: LinkHello) {
        guard hello.member != 0, hello.address.utf8.count <= Self.addressBytes,
            (try? HostPort.split(hello.address)) != nil
        else { return nil }
        self.init(member: hello.member, address: hello.address)
    }

    func hello(_ lane: LinkLane) -> LinkHello {
        LinkHello(lane: lane, member: member, address: address)
    }
}

extension Manager {
    /// Registers a new link from a manager, which is reached at the announced address from now on.
    ///
    /// - Returns: whether the caller must call ``endLink(of:)`` later.
    /// - Throws: `RPCError` while another machine with the same identity has a link here.
    func hear(_ announcement: PeerAnnouncement, from node: NodeID) throws -> Bool {
        let roster = roster
        // A manager that the local state does not know yet is reached through the addresses from the join token.
        guard announcement.member != settings.raftID, let stored = roster.node(ofMember: announcement.member),
            stored.id == node
        else { return false }
        guard peers.beginLink(announcement.member, at: announcement.address) else {
            throw RPCError(
                code: .alreadyExists,
                message: "another machine shows the identity of node \(node) and is alive: the one at "
                    + "\(announcement.address) is a copy, or its former self has not been given up yet")
        }
        if peers.announce(announcement.member, at: announcement.address, stored: stored.manager?.address) {
            log.info("node \(node) is at \(announcement.address) now")
        }
        return true
    }

    func endLink(of announcement: PeerAnnouncement) {
        peers.endLink(announcement.member, at: announcement.address)
    }

    /// A manager, possibly this one, whose current address differs from the stored one.
    private var moved: (node: Node, address: String)? {
        let roster = roster
        for member in membership.voters + membership.learners {
            guard let node = roster.node(ofMember: member), let stored = node.manager?.address else { continue }
            let address = member == settings.raftID ? settings.address : address(of: member)
            if let address, address != stored { return (node, address) }
        }
        return nil
    }

    /// Rejects a change of a manager's address if the leader hears that manager at another address, since the change
    /// then comes from a clone. Nil if the transaction is acceptable.
    func refusalOfMoves(in transaction: Transaction) -> Failure? {
        for case .update(.node(let node), bySpec: false) in transaction.changes {
            guard let stored = roster.nodes[node.id]?.manager, let new = node.manager, new.raftID == stored.raftID,
                new.address != stored.address
            else { continue }
            let isElsewhere =
                new.raftID == settings.raftID
                ? new.address != settings.address : peers.speaks(new.raftID, elsewhereThan: new.address)
            if isElsewhere {
                return Failure(
                    .failedPrecondition,
                    "node \(node.id) is alive at another address than \(new.address): the machine there is a copy of it"
                )
            }
        }
        return nil
    }

    /// Keeps the managers' stored addresses up to date; agents, joiners and other managers rely on them.
    ///
    /// Also runs on followers, which may have heard from a manager that the leader has not.
    func keepAddresses() async {
        while !Task.isCancelled {
            if leaderID != nil, let (moved, address) = moved {
                var node = moved
                node.manager?.address = address
                do {
                    _ = try await propose(Transaction([.update(.node(node), bySpec: false)], time: Clock.wallTime))
                    log.info("node \(node.id) has the address \(address)")
                } catch {
                    if Task.isCancelled { return }
                    if (error as? Failure)?.code == .failedPrecondition, let member = node.manager?.raftID {
                        log.warning("\(error)")
                        peers.forget(member)
                    }
                    log.debug("the address of node \(node.id) is not written yet: \(error)")
                }
            }
            try? await PollTimer.wait(isLeader && moved != nil ? LeaderLimits.tick : ManagerLimits.introductionPeriod)
        }
    }

    /// Contacts the managers named in the settings, so that they learn this manager's address and can respond.
    ///
    /// Each is contacted at least once, and repeatedly while there is no leader, since any of them may have moved too.
    func callOnNamedManagers() async {
        var reached: Set<String> = []
        while !Task.isCancelled, !settings.namedManagers.isEmpty {
            for address in settings.namedManagers where leaderID == nil || !reached.contains(address) {
                do {
                    try await introduce(to: address)
                    reached.insert(address)
                } catch {
                    if Task.isCancelled { return }
                    log.debug("no manager at \(address) yet: \(error)")
                }
            }
            try? await Clock.sleep(for: ManagerLimits.introductionPeriod)
        }
    }
}
