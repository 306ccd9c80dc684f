import ClusterModel
import Consensus

/// A machine that is a manager whenever its node's spec says so. Each promotion makes it a new Raft member.
final class ManagerMachine {
    let node: NodeID
    private(set) var manager: SimulatedManager?
    /// The raft id lost with the disk, until the node has a new one.
    var lost: RaftID?
    /// Whether the machine was a manager before.
    var wasDemoted = false
    /// The index of the state that has promoted it. Nodes read their role linearizably, so no older state demotes it.
    var promotedAt: LogIndex = 0
    private var members: [RaftID] = []

    init(_ node: NodeID, manager: SimulatedManager?) {
        self.node = node
        if let manager { begin(manager) }
    }

    func begin(_ manager: SimulatedManager) {
        self.manager = manager
        members.append(manager.id)
    }

    /// Discards the machine's log.
    func wipe() { manager = nil }

    /// Whether this machine has never used the raft id. Only a new id may start with an empty log.
    func isNew(_ member: RaftID) -> Bool { !members.contains(member) }
}
