import ClusterState
import Consensus
import LinuxSystem
import ManagerCore
import Primitives
import Synchronization

/// Encodes and writes a snapshot on a separate thread while the Raft thread continues.
///
/// The thread pauses regularly: a busy thread was measured to keep waiting threads off its CPU for 40 ms (Linux 6.18,
/// CONFIG_PREEMPT_NONE), and each write needs the CPU several times.
final class SnapshotJob: Sendable {
    /// The snapshot's size once it is durable, or the error.
    private let result = Mutex<Result<Int, any Error>?>(nil)
    private let isGivenUp = Atomic(false)
    private let wake = ThreadSignal()
    private let hasEnded = ThreadSignal()

    var outcome: Result<Int, any Error>? { result.withLock { $0 } }

    /// Cancels the job and waits until it has stopped writing, since another member may use the directory next.
    func end() {
        isGivenUp.store(true, ordering: .relaxed)
        wake.set()
        while outcome == nil { hasEnded.wait(until: Clock.now + .seconds(1)) }
    }

    static func start(
        _ metadata: SnapshotMetadata, _ tables: ClusterTables,
        write: @escaping @Sendable (any Sequence<[UInt8]>) throws -> Int
    ) throws -> SnapshotJob {
        let job = SnapshotJob()
        do {
            try SystemThread.start(name: "snapshot") {
                // A cancelled snapshot is incomplete, but is never adopted.
                let pieces = Snapshot.pieces(tables, metadata).lazy.prefix { _ in
                    job.wake.wait(until: Clock.now + ManagerLimits.snapshotChunkPause)
                    return !job.isGivenUp.load(ordering: .relaxed)
                }
                let outcome = Result { try write(pieces) }
                job.result.withLock { $0 = outcome }
                job.hasEnded.set()
            }
        } catch { throw Failure(.resourceExhausted, "no thread for a snapshot: \(error)") }
        return job
    }
}
