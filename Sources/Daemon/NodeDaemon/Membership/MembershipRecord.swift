import ClusterModel
import ClusterState
import ClusterWire
import ManagerNode
import Primitives
import Synchronization

/// The node's current membership, in memory and on disk.
final class MembershipRecord: Sendable {
    private let folder: StateFolder
    private let held: Mutex<NodeMembership>
    /// Locked during a write. It is separate from `held`, so that readers do not wait for the disk.
    private let written: Mutex<NodeMembership>

    init(_ membership: NodeMembership, folder: StateFolder) {
        self.folder = folder
        held = Mutex(membership)
        written = Mutex(membership)
    }

    var value: NodeMembership { held.withLock { $0 } }

    /// The lineage of the local manager's state, or the last recorded one if its log is unreadable. Nil on a worker.
    func lineage(_ slot: ManagerSlot) -> UInt64? { slot.manager?.roster.cluster?.lineage ?? value.lineage }

    func keepLineage(_ slot: ManagerSlot) throws {
        let present = lineage(slot)
        if present != value.lineage { try update { $0.lineage = present } }
    }

    /// The change is durable on return.
    func update(_ change: (inout NodeMembership) -> Void) throws {
        try update(change) { try folder.write($0.text, to: "identity/node.conf") }
    }

    /// Writes the certificate first, so that after a crash between the two writes the node requests its certificate
    /// again.
    func update(with credentials: Credentials, _ change: (inout NodeMembership) -> Void) throws {
        try update(change) { try folder.save($0, credentials) }
    }

    private func update(_ change: (inout NodeMembership) -> Void, _ write: (NodeMembership) throws -> Void) throws {
        try written.withLock { membership in
            var changed = membership
            change(&changed)
            try write(changed)
            membership = changed
            held.withLock { $0 = changed }
        }
    }
}
