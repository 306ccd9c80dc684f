import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import Consensus
import GRPCCore
import LinuxSystem
import Logging
import Placing
import Primitives
import X509

/// Admits machines that have a join token and renews members' certificates, including expired ones if the member
/// presents a token.
struct IdentityService: RegistrableRPCService {
    let slot: ManagerSlot

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.answer(NodeCalls.join) { request, caller in try await join(request, caller) }
        router.answer(NodeCalls.renew) { request, caller in try await renew(request, caller) }
        router.answer(NodeCalls.testAddress) { test, _ in
            try await slot.require().connections.run(test)
            return EmptyMessage()
        }
    }

    private func join(_ request: AdmissionRequest, _ caller: Caller) async throws -> AdmissionAnswer {
        let manager = try slot.require()
        // Only a leader that has applied all earlier terms knows the current members and their roles.
        guard manager.leader != nil else { return .notLeader(leader: manager.leaderAddress ?? "") }
        if let peer = caller.peer { return .admission(try await readmit(peer, request, caller, manager)) }
        return .admission(try await admit(request, caller, manager))
    }

    private func renew(_ request: RenewalRequest, _ caller: Caller) async throws -> AdmissionAnswer {
        let manager = try slot.require()
        guard manager.leader != nil else { return .notLeader(leader: manager.leaderAddress ?? "") }
        guard let peer = caller.peer, let key = caller.certificate?.publicKey,
            let node = manager.roster.nodes[peer.node]
        else { throw Failure(.unavailable, "this manager does not know the node yet") }
        if let lineage = request.lineage, manager.parts(from: lineage) {
            throw Failure(
                .failedPrecondition, "the node is a manager of another state of this cluster, and keeps its own")
        }
        // Renewals that change the role or the raft id are never rate-limited.
        let isSame = node.spec.role == peer.role && (node.spec.role == .worker || node.manager != nil)
        if isSame, !slot.renewals.take(at: Clock.now) {
            throw Failure(.unavailable, "many nodes renew their certificates at this moment")
        }
        return .admission(try await renewed(node, key, request.advertisedAddress, manager))
    }

    private func admit(
        _ request: AdmissionRequest, _ caller: Caller, _ manager: Manager
    ) async throws -> Admission {
        guard let cluster = manager.roster.cluster, let joiner = caller.certificate else {
            throw Failure(.unavailable, "this manager is not ready to admit nodes yet")
        }
        let role = try cluster.tokens.role(of: request.tokenSecret, at: Clock.wallTime)
        var description = request.machine?.value
        if let refusal = manager.refusal(of: description) { throw refusal }
        var random = SystemRandomNumberGenerator()
        let now = Clock.wallTime
        let id = NodeID(using: &random)
        let raftID: RaftID? = role == .manager ? RaftID.random(in: 1 ... .max, using: &random) : nil
        let certificate = try IdentityService.certificate(for: joiner.publicKey, id, role, cluster)
        description?.certificate = try cluster.authority.issuer()
        let digest = try joiner.keyDigest()
        description?.certificate?.keyDigest = digest
        // The node's first session reports these, with their bounds and checks.
        description?.routes = nil
        description?.otherAddresses = []
        let labels = manager.roster.labels(ofLost: description?.hostname ?? "", at: now).merging(request.labels) { $1 }
        let node = Node(
            id: id, spec: NodeSpec(labels: labels, role: role, availability: request.availability),
            description: description,
            status: NodeStatus(state: .unknown, message: "joined, not heard from yet", since: now),
            manager: raftID.map { ManagerStatus(raftID: $0, address: request.advertisedAddress) })
        if let leftover = manager.roster.leftover(ofKey: digest) {
            manager.log.notice("a machine joins again, whose node \(leftover) never did: node \(id) takes its place")
            try await manager.forget(leftover)
        }
        _ = try await manager.proposeHere(Transaction([.create(.node(node))], time: now))
        if let raftID { try await manager.addLearner(raftID) }
        return IdentityService.admission(certificate, raftID, cluster, manager)
    }

    /// Readmits an existing node with its stored role, whether or not its certificate has expired. The token shows that
    /// an operator wants this.
    private func readmit(
        _ peer: PeerIdentity, _ request: AdmissionRequest, _ caller: Caller, _ manager: Manager
    ) async throws -> Admission {
        guard let cluster = manager.roster.cluster, let key = caller.certificate?.publicKey else {
            throw Failure(.unavailable, "this manager is not ready to admit nodes yet")
        }
        let role = try cluster.tokens.role(of: request.tokenSecret, at: Clock.wallTime)
        guard let node = manager.roster.nodes[peer.node] else {
            throw Failure(
                .unauthenticated,
                "node \(peer.node) is not a member any more: \(Remedy.forceLeave) on it, then join again")
        }
        guard node.spec.role == .worker || role == .manager else {
            throw Failure(
                .permissionDenied,
                "node \(node.id) is a manager: it comes back with the token that \(Remedy.showToken("manager")) prints")
        }
        log(manager, node, request)
        if request.hasLostLog {
            try await manager.replaceMember(of: node, address: request.advertisedAddress)
        } else {
            try await manager.move(node, to: request.advertisedAddress)
        }
        guard let node = manager.roster.nodes[peer.node] else {
            throw Failure(.unavailable, "node \(peer.node) has just been changed: ask again")
        }
        return try await renewed(node, key, request.advertisedAddress, manager)
    }

    private func log(_ manager: Manager, _ node: Node, _ request: AdmissionRequest) {
        let loss = request.hasLostLog ? " without its log" : ""
        manager.log.notice("node \(node.id) comes back with a join token\(loss)")
    }

    /// Issues a certificate for the stored role, never for a role that the node requests.
    private func renewed(
        _ known: Node, _ key: Certificate.PublicKey, _ address: String, _ manager: Manager
    ) async throws -> Admission {
        // Read linearizably: a deposed leader could return a raft id that was removed. The node would start with an
        // empty log under that id and vote a second time, for a former leader.
        let tables = try await manager.freshTables()
        guard let cluster = tables.cluster, let node = tables.nodes[known.id] else {
            throw Failure(.unavailable, "node \(known.id) has just been changed: ask again")
        }
        if node.spec.role == .worker {
            guard node.manager == nil else {
                throw Failure(.unavailable, "node \(node.id) still takes part in Raft: it is about to be taken out")
            }
            let certificate = try IdentityService.certificate(for: key, node.id, .worker, cluster)
            return IdentityService.admission(certificate, nil, cluster, manager)
        }
        let raftID = try await member(for: node, address, manager)
        if !manager.membership.contains(raftID) { try await manager.addLearner(raftID) }
        let certificate = try IdentityService.certificate(for: key, node.id, .manager, cluster)
        return IdentityService.admission(certificate, raftID, cluster, manager)
    }

    /// The manager's existing raft id, or a new one.
    private func member(for node: Node, _ address: String, _ manager: Manager) async throws -> RaftID {
        if let known = node.manager?.raftID { return known }
        try await manager.testAddress(address, of: node)
        var random = SystemRandomNumberGenerator()
        let raftID = RaftID.random(in: 1 ... .max, using: &random)
        var promoted = node
        promoted.manager = ManagerStatus(raftID: raftID, address: address)
        do {
            _ = try await manager.proposeHere(
                Transaction([.update(.node(promoted), bySpec: false)], time: Clock.wallTime))
        } catch let failure as Failure where failure.code == .conflict {
            throw Failure(.unavailable, "node \(node.id) has just been changed: ask again")
        }
        return raftID
    }

    private static func certificate(
        for key: Certificate.PublicKey, _ node: NodeID, _ role: NodeRole, _ cluster: Cluster
    ) throws -> String {
        let identity = PeerIdentity(node: node, role: role, cluster: cluster.id)
        return try cluster.issue(key, to: identity, at: Clock.wallTime).pem()
    }

    private static func admission(
        _ certificate: String, _ raftID: RaftID?, _ cluster: Cluster, _ manager: Manager
    ) -> Admission {
        Admission(
            certificate: certificate, rootCertificates: cluster.authority.trusted,
            managers: manager.roster.managers.sorted { $0.id < $1.id }.compactMap(\.manager).filter {
                $0.raftID != raftID
            },
            raftID: raftID ?? 0, dataPathPort: cluster.dataPathPort)
    }
}
