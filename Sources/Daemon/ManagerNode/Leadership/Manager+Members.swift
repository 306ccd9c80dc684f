import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import Consensus
import LinuxSystem
import ManagerCore
import Orchestration
import Primitives

/// Raft membership changes for managers that join or rejoin.
extension Manager {
    /// Adds the member as a learner. Waits for other membership changes first, since only one can be in flight.
    func addLearner(_ id: RaftID) async throws {
        try await change { $0.membership.contains(id) ? nil : .addLearner(id) }
    }

    /// Throws unless the managers reach a worker at the address that it would have as a manager. Other nodes would call
    /// it only there, and a voter that only the leader reaches is lost with that leader.
    func testAddress(_ address: String, of node: Node) async throws {
        let managers = roster.managers
        guard node.needsAddressTest(by: managers) else { return }
        let others = managers.filter { $0.status.state == .ready }.compactMap(\.manager)
            .filter { $0.raftID != settings.raftID }
        try await connections.run(AddressTest(node: node.id, address: address), alsoOn: others.map(\.address))
    }

    /// Removes the Raft member of a manager that lost its log, and gives the node a new raft id. It must not vote under
    /// the old id, whose promises it has forgotten.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if the other managers have no quorum without it.
    func replaceMember(of node: Node, address: String) async throws {
        guard let lost = node.manager?.raftID else { return }
        // Otherwise the role plan would re-add the lost member while the node still has its raft id.
        let pause = pauseRoles()
        defer { pause() }
        try await remove(lost)
        var random = SystemRandomNumberGenerator()
        var changed = node
        changed.manager = ManagerStatus(raftID: RaftID.random(in: 1 ... .max, using: &random), address: address)
        try await update(changed)
    }

    /// Deletes a node that was admitted but never completed its join.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if it was admitted as a manager and the others have no quorum without
    ///   it.
    func forget(_ id: NodeID) async throws {
        // Otherwise the role plan would re-add the member while the node is still a manager.
        let pause = pauseRoles()
        defer { pause() }
        if let member = roster.nodes[id]?.manager?.raftID { try await remove(member) }
        do {
            _ = try await proposeHere(Transaction([.delete(.node(id), version: nil)], time: Clock.wallTime))
        } catch let failure as Failure where failure.code == .notFound { return }
    }

    private func remove(_ member: RaftID) async throws {
        try await change { plan throws(Failure) in
            if let refusal = plan.refusal(without: member) { throw self.isLeader ? refusal : .noLongerLeading }
            return plan.membership.contains(member) ? .remove(member) : nil
        }
    }

    /// Stores a manager's new address, if it differs from the stored one.
    func move(_ node: Node, to address: String) async throws {
        guard let known = node.manager, known.address != address, !address.isEmpty else { return }
        var moved = node
        moved.manager?.address = address
        try await update(moved)
    }

    private func update(_ node: Node) async throws {
        do {
            _ = try await proposeHere(Transaction([.update(.node(node), bySpec: false)], time: Clock.wallTime))
        } catch let failure as Failure where failure.code == .conflict {
            throw Failure(.unavailable, "node \(node.id) has just been changed: ask again")
        }
    }

    /// - Parameter next: returns the change to make, given the current plan; nil if there is nothing to do.
    private func change(_ next: (RolePlan) throws(Failure) -> MembershipChange?) async throws {
        let deadline = Clock.now + ManagerLimits.proposeTimeout
        while true {
            let plan = rolePlan
            guard let change = try next(plan) else { return }
            do {
                _ = try await changeMembership([change], from: plan.membership)
                return
            } catch let failure as Failure where failure.code == .alreadyExists {
                return
            } catch let failure as Failure where failure.code == .unavailable && Clock.now < deadline {
                try await Clock.sleep(for: ManagerLimits.proposeRetry)
            }
        }
    }
}
