import ClusterModel
import ClusterState
import LinuxSystem
import Primitives
import Synchronization
import Telemetry

/// Metrics that the Raft thread records and other threads read.
final class ManagerFigures: Sendable {
    let transactions = Histogram(.latency)
    let syncs = Histogram(.latency)
    let snapshots = Histogram(.latency)
    let failedSnapshots = Counter()
    let commitIndex = Counter()
    let startDelays = Histogram(.transfer)
    private let ended = Mutex(EndedTasks())

    var endedTasks: EndedTasks { ended.withLock { $0 } }

    /// Records ended tasks and start delays. Few changes end a task, so the lock is usually not taken.
    func note(_ changes: [StateChange]) {
        if EndedTasks.concerns(changes) { ended.withLock { $0.take(changes) } }
        for change in changes {
            guard case .task(let after)? = change.after, after.status.state == .running,
                case .task(let before)? = change.before, before.status.state < .running
            else { continue }
            // Both times come from managers' clocks; the agent's clock may differ.
            startDelays.note(Clock.wallTime - after.meta.createdAt)
        }
    }

    /// Wraps a snapshot writer to record its duration.
    func timing(
        _ write: @escaping @Sendable (any Sequence<[UInt8]>) throws -> Int
    ) -> @Sendable (any Sequence<[UInt8]>) throws -> Int {
        { [snapshots] pieces in
            let begun = Clock.now
            let bytes = try write(pieces)
            snapshots.note(Clock.now - begun)
            return bytes
        }
    }
}
