import ClusterState
import ManagerCore
import Synchronization

/// Passes changes from the Raft thread to the leader's loops, and wakes them.
final class ChangeMailbox: Sendable {
    private let backlog = Mutex(ChangeBacklog())
    let bell = Bell()

    func push(_ all: [StateChange]) {
        let changes = ChangeBacklog.relevant(all)
        if changes.isEmpty { return }
        backlog.withLock { $0.add(changes) }
        bell.ring()
    }

    func knock() { bell.ring() }

    /// Removes and returns the changes; nil if the loops must rescan everything.
    func take() -> [StateChange]? { backlog.withLock { $0.take() } }
}
