import ClusterState
import Consensus
import DurableLog
import ManagerCore
import Primitives

/// One manager's machine: the state that survives process restarts.
final class SimulatedManager {
    let id: RaftID
    /// The initial voters; set only on the managers that found the cluster.
    let founders: [RaftID]
    let disk: SimulatedDisk
    private let key: LogKey
    private var salts: SeededRandom
    var process: ManagerProcess?
    /// The clock's speed; 1000 is exact.
    let clockPerMille: Int
    var wallOffset: Microseconds = 0
    /// The total time the machine was suspended, during which its monotonic clock stopped.
    var suspended: Microseconds = 0
    /// Whether the disk is permanently gone.
    private(set) var isRetired = false
    /// Whether to corrupt the disk before the next start.
    var isCorruptionDue = false

    /// - Parameter secrets: the source of the log's key and salts.
    init(id: RaftID, founders: [RaftID], disk: SimulatedDisk, secrets: SeededRandom, clockPerMille: Int) {
        self.id = id
        self.founders = founders
        self.disk = disk
        salts = secrets
        key = LogKey(using: &salts)
        self.clockPerMille = clockPerMille
    }

    /// Writes a restored state to the empty disk, with this manager as the only voter.
    func install(_ state: ClusterTables) throws {
        var storage = try SegmentedStorage.open(
            disk, founders: [], sealing: sealing(), sizes: LogSizes(segmentBytes: 4 << 10, snapshotChunkBytes: 512)
        ).storage
        let metadata = SnapshotMetadata(index: state.index, term: 1, membership: Membership(voters: [id]))
        try storage.replaceLog(with: metadata, Snapshot.pieces(state, metadata))
    }

    func retire() { isRetired = true }

    /// The key and a fresh salt for one opening of the log.
    func sealing() -> LogSealing { LogSealing(key: key, salt: .random(in: .min ... .max, using: &salts)) }

    func clock(at now: Microseconds) -> ClockReading {
        func instant(_ time: Microseconds) -> Instant {
            Instant(nanoseconds: UInt64(1_000_000_000_000 + time * clockPerMille))
        }
        return ClockReading(monotonic: instant(now - suspended), boottime: instant(now))
    }
}
