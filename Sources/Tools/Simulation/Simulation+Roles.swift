import ClusterModel
import ClusterState
import Consensus
import Orchestration
import Primitives

/// An operator's change of the managers. One is in progress at a time, and it may cover several nodes.
struct RoleChange {
    /// The roles to write to the nodes' specs.
    var wanted: [(machine: ManagerMachine, role: NodeRole)] = []
    /// Whether demotions wait until the promoted managers have started.
    var isCareful = false
    /// A machine whose disk is lost.
    var lost: ManagerMachine?
}

/// Role changes through the nodes' specs, in runs without other membership changes. Operators change specs and disks
/// are lost; `RolePlan` on the leader and the nodes themselves do the rest.
extension Simulation {
    private static let interval: Microseconds = 50_000
    /// Nodes from this number on are managers' machines; they run no tasks.
    private static let firstMachine = 10_000

    func planRoles() {
        guard options.replacements > 0 else { return }
        let others = [SimulatedManager?](repeating: nil, count: options.spareMachines)
        machines = (managers.map(Optional.some) + others).enumerated().map { number, manager in
            ManagerMachine(Self.machineID(number), manager: manager)
        }
        lookAtRoles()
    }

    func isMachine(_ id: NodeID) -> Bool { id >= Self.nodeID(Self.firstMachine) }

    private func lookAtRoles() {
        scheduler.after(Self.interval) { [self] in
            if let leader, let roles = leader.roles, leader.pausedUntil <= now, foundNodes(through: leader) {
                for machine in machines { try follow(machine, leader) }
                advance(roles, leader)
                try operate()
            }
            lookAtRoles()
        }
    }

    /// Creates the machines' nodes as drained and down, so that the loops ignore them. Returns whether all exist.
    private func foundNodes(through leader: ManagerProcess) -> Bool {
        let missing = machines.filter { leader.tables.nodes[$0.node] == nil }
        if missing.isEmpty { return true }
        propose(
            missing.map { .create(.node(Self.machineNode($0.node, member: $0.manager?.id))) }, through: leader)
        return false
    }

    static func machineID(_ number: Int) -> NodeID { nodeID(firstMachine + number) }

    static func machineNode(_ id: NodeID, member: RaftID?) -> Node {
        Node(
            id: id, spec: NodeSpec(role: member == nil ? .worker : .manager, availability: .drain),
            description: NodeDescription(
                hostname: "", resources: Resources(), engineVersion: EngineVersion.simulated.description),
            status: NodeStatus(state: .down), manager: member.map(status))
    }

    private static func status(of member: RaftID) -> ManagerStatus {
        ManagerStatus(raftID: member, address: "192.0.2.\(member):2377")
    }

    // MARK: The nodes

    /// Moves a machine towards its node's desired role, as `MembershipKeeper` and `IdentityService` do.
    private func follow(_ machine: ManagerMachine, _ leader: ManagerProcess) throws {
        guard let node = leader.tables.nodes[machine.node] else { return }
        if let lost = machine.lost {
            leader.roles?.isPaused = node.manager?.raftID == lost
            if node.manager?.raftID == lost { replaceMember(lost, of: node, leader) } else { machine.lost = nil }
        } else if node.spec.role == .manager {
            guard machine.manager == nil || machine.manager?.id != node.manager?.raftID else { return }
            guard let member = node.manager?.raftID else { return become(newManagerID(), node, leader) }
            guard leader.node.membership.contains(member) else {
                return leader.push(.changeMembership([.addLearner(member)], from: leader.node.membership))
            }
            guard machine.isNew(member) else { return }
            if let former = machine.manager {
                // The node was promoted again before it noticed its removal from Raft. It notices after a random delay.
                guard isCalm || chance.percent(20) else { return }
                coverage.note(.promotedAgainAtOnce)
                machine.wipe()
                retire(former)
            }
            trace("node \(machine.node.value) is a manager now: \(member)")
            machine.promotedAt = leader.tables.index
            machine.begin(try addManager(member, founders: []))
        } else if node.manager == nil, let manager = machine.manager, isCalm || chance.percent(20) {
            // A demoted manager may keep running as a removed member for a while before it notices.
            guard leader.tables.index >= machine.promotedAt else { return }
            trace("manager \(manager.id) is a worker now")
            machine.wipe()
            retire(manager)
        }
    }

    private func replaceMember(_ lost: RaftID, of node: Node, _ leader: ManagerProcess) {
        let plan = leader.rolePlan()
        if plan.membership.contains(lost) {
            guard plan.refusal(without: lost) == nil else { return }
            leader.push(.changeMembership([.remove(lost)], from: plan.membership))
        } else if node.spec.role == .manager {
            become(newManagerID(), node, leader)
        }
    }

    private func become(_ member: RaftID, _ node: Node, _ leader: ManagerProcess) {
        var node = node
        node.manager = Self.status(of: member)
        propose([.update(.node(node), bySpec: false)], through: leader)
    }

    // MARK: Operators

    private func operate() throws {
        guard roleChange == nil else { return }
        if isCalm {
            guard calmRoleChanges > 0 else { return }
            calmRoleChanges -= 1
            changeSpecs()
        } else if chance.perMinute(options.replacements, every: Self.interval) {
            if chance.percent(40), let manager = chance.pick(managers) {
                try loseDisk(of: manager)
            } else {
                changeSpecs()
            }
        }
    }

    /// Returns false and does nothing if the loss could cost committed entries or the quorum.
    @discardableResult
    func loseDisk(of manager: SimulatedManager) throws -> Bool {
        guard roleChange == nil, let leader, isSettled(leader), leader.node.membership.voters.count >= 3,
            let machine = machines.first(where: { $0.manager === manager })
        else { return false }
        // A member that has not learned of a new voter still uses the old membership, whose quorum may need the lost
        // member.
        let heirs = managers.filter { $0 !== manager && $0.process?.node.membership == leader.node.membership }
        guard MembershipChecker.decides(Set(heirs.map(\.id)), in: leader.node.membership) else { return false }
        trace("manager \(manager.id) loses its disk")
        coverage.note(.diskLost)
        roleChange = RoleChange(lost: machine)
        machine.lost = manager.id
        machine.wipe()
        retire(manager)
        return true
    }

    /// Picks managers to demote and workers to promote.
    private func changeSpecs() {
        guard let leader, isSettled(leader) else { return }
        let managers = machines.filter { $0.manager != nil }.shuffled(using: &chance.random)
        let workers = machines.filter { $0.manager == nil }.shuffled(using: &chance.random)
        let going = managers.prefix(chance.pick(0...min(2, managers.count - 1)))
        let coming = workers.prefix(chance.pick(0...min(2, workers.count)))
        guard !going.isEmpty || !coming.isEmpty else { return }
        trace("to be workers: \(going.map(\.node.value)), to be managers: \(coming.map(\.node.value))")
        roleChange = RoleChange(
            wanted: coming.map { ($0, NodeRole.manager) } + going.map { ($0, NodeRole.worker) },
            isCareful: chance.percent(50))
    }

    /// Proposes each spec change in turn until it is stored, since a proposal may be refused or lost.
    private func advance(_ roles: RoleKeeper, _ leader: ManagerProcess) {
        takeDemotionsBack(leader)
        guard let change = roleChange else { return }
        let open = change.wanted.filter { leader.tables.nodes[$0.machine.node]?.spec.role != $0.role }
        if open.isEmpty {
            if isSettled(leader) { end(change) }
            return
        }
        let haveBegun = change.wanted.allSatisfy { $0.role == .worker || $0.machine.manager != nil }
        guard let next = open.first(where: { $0.role == .manager || haveBegun || !change.isCareful }),
            var node = leader.tables.nodes[next.machine.node]
        else { return }
        node.spec.role = next.role
        let transaction = Transaction([.update(.node(node), bySpec: true)], time: wallClock(of: leader.id))
        let isRefused = roles.propose(transaction) { [self] in
            // The next change follows immediately, as with several nodes in one command.
            scheduler.after(chance.pick(100...20_000)) { [self] in
                if self.leader === leader, leader.roles === roles { advance(roles, leader) }
            }
        }
        // An operator whose change keeps being refused eventually gives up.
        if isRefused, chance.percent(20) { roleChange?.wanted.removeAll { $0.machine === next.machine } }
    }

    /// Randomly reverts demotions, possibly after Raft has removed the manager and before its node knows.
    private func takeDemotionsBack(_ leader: ManagerProcess) {
        for (index, wish) in (roleChange?.wanted ?? []).enumerated() where wish.role == .worker {
            guard let node = leader.tables.nodes[wish.machine.node], node.spec.role == .worker,
                wish.machine.manager != nil, chance.percent(5)
            else { continue }
            trace("node \(node.id.value) is to be a manager after all")
            if !leader.node.membership.isVoter(node.manager?.raftID ?? 0) { coverage.note(.removalTakenBack) }
            roleChange?.wanted[index].role = .manager
        }
    }

    private func end(_ change: RoleChange) {
        trace("the managers are as they are to be")
        roleChange = nil
        if change.lost != nil { coverage.note(.lostManagerReplaced) }
        for (machine, role) in change.wanted {
            if role == .manager, machine.wasDemoted { coverage.note(.managerDemotedAndPromoted) }
            if role == .worker { machine.wasDemoted = true }
        }
    }

    /// Whether all role changes are finished.
    var rolesAreSettled: Bool {
        guard !machines.isEmpty else { return true }
        return calmRoleChanges == 0 && roleChange == nil && leader.map(isSettled) ?? false
    }

    /// Whether Raft's members, the machines and the specs agree.
    func isSettled(_ leader: ManagerProcess) -> Bool {
        let membership = leader.node.membership
        guard membership == self.membership, !membership.isJoint, membership.learners.isEmpty else { return false }
        var members: Set<RaftID> = []
        for machine in machines {
            guard let node = leader.tables.nodes[machine.node], node.manager?.raftID == machine.manager?.id,
                machine.lost == nil, (node.spec.role == .manager) == (machine.manager != nil)
            else { return false }
            if let manager = machine.manager { members.insert(manager.id) }
        }
        return members == Set(membership.voters)
    }
}
