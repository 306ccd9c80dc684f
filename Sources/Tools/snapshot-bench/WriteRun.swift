import ClusterModel
import ClusterState
import Consensus
import DurableLog
import Foundation
import LinuxSystem
import ManagerNode
import Primitives
import Synchronization

/// Sends 1 KiB writes to a manager's Raft thread that holds all the tasks, until it has taken a snapshot by its normal
/// policy.
struct WriteRun {
    private let options: SnapshotBench.Options

    private static let member: RaftID = 1
    private static let valueBytes = 1 << 10
    /// Deadline for the writes and the snapshot.
    private static let patience = Duration.seconds(300)
    private static let seed: UInt64 = 1

    init(_ options: SnapshotBench.Options) { self.options = options }

    func perform() throws {
        let tables = SyntheticState(tasks: options.tasks).tables
        let alone = try writeAlone(tables)
        let (storage, restored, _) = try SegmentedStorage.open(
            try options.files(), founders: [], sealing: try options.sealing())
        let progress = SnapshotProgress()
        let member = try SingleVoterMember(
            WriteRun.member, storage: WatchedStorage(storage, progress), restored: restored, tables: tables,
            seed: WriteRun.seed, warn: { FileHandle.standardError.write(Data("\($0)\n".utf8)) })
        let end = Clock.now + WriteRun.patience
        try member.waitUntilLeading(until: end)
        var writer = Writer(member, end, valueBytes: WriteRun.valueBytes)
        try writer.create()
        let before = try writer.writes { progress.state == .none }
        let memory = ProcessMemory.now
        try ProcessMemory.forgetPeak()
        let beside = try writer.writes { progress.state == .writing }
        let peak = ProcessMemory.now.peak
        try member.end(until: end)
        guard case .written(let bytes, let seconds) = progress.state else {
            throw Failure(.internal, "the snapshot was not written: \(progress.state)")
        }
        JSONLine([
            ("tasks", "\(options.tasks)"), ("snapshot_mb", "\(bytes >> 20)"), ("alone_s", rounded(alone)),
            ("beside_writes_s", rounded(seconds)), ("resident_mb", "\(memory.resident >> 20)"),
            ("peak_above_resident_mb", "\((peak - memory.resident) >> 20)"), ("log_mb", "\(beside.bytes >> 20)"),
            ("writes_before", before.json), ("writes_beside", beside.json),
        ]).print()
    }

    /// Writes the directory's first snapshot as `recover` and `restore` do: without concurrent writes and without
    /// pauses.
    private func writeAlone(_ tables: ClusterTables) throws -> Double {
        let started = Clock.now
        var stored = try StoredState(try options.files(), sealing: try options.sealing())
        try stored.replace(with: tables, voter: WriteRun.member)
        stored.close()
        return (Clock.now - started).seconds
    }
}

/// Updates the same config repeatedly. The state does not grow, so any memory growth is due to the snapshot.
private struct Writer {
    private let member: SingleVoterMember
    private let end: Instant
    private var config: Config

    struct Times {
        var microseconds: [UInt32] = []
        var seconds = 0.0
        var bytes = 0
        /// When the slowest write started, in seconds after the first.
        var longestAt = 0.0

        mutating func add(_ duration: Duration, at second: Double) {
            let time = UInt32(clamping: Int(duration.seconds * 1e6))
            if time > longest {
                longest = time
                longestAt = second
            }
            microseconds.append(time)
        }

        private var longest: UInt32 = 0

        var json: String {
            let ordered = microseconds.sorted()
            func milliseconds(_ share: Double) -> String {
                ordered.isEmpty
                    ? "null"
                    : rounded(Double(ordered[min(ordered.count - 1, Int(share * Double(ordered.count)))]) / 1000)
            }
            return "{\"count\":\(ordered.count),\"per_s\":\(Int(Double(ordered.count) / max(seconds, 0.001))),"
                + "\"p50_ms\":\(milliseconds(0.5)),\"p99_ms\":\(milliseconds(0.99)),\"longest_ms\":\(milliseconds(1)),"
                + "\"longest_at_s\":\(rounded(longestAt))}"
        }
    }

    init(_ member: SingleVoterMember, _ end: Instant, valueBytes: Int) {
        self.member = member
        self.end = end
        config = Config(
            id: ConfigID(value: 1), name: "written", data: (0..<valueBytes).map { UInt8(truncatingIfNeeded: $0 &* 167) }
        )
    }

    mutating func create() throws { try write(.create(.config(config))) }

    mutating func writes(while isDue: () -> Bool) throws -> Times {
        let started = Clock.now
        var times = Times()
        while isDue() {
            let began = Clock.now
            try write(.update(.config(config), bySpec: true))
            times.add(Clock.now - began, at: (began - started).seconds)
            times.bytes += config.data.count
        }
        times.seconds = (Clock.now - started).seconds
        return times
    }

    private mutating func write(_ change: Change) throws {
        let index = try member.write(Transaction([change], time: Clock.wallTime), until: end)
        config.meta.version = index
        config.data[0] &+= 1
    }
}

/// The progress of the manager's snapshot.
final class SnapshotProgress: Sendable {
    enum State: Equatable {
        case none
        case writing
        /// The snapshot has replaced the previous one.
        case written(bytes: Int, seconds: Double)
    }

    private struct Watch {
        var state = State.none
        var began = Clock.now
        var result = (bytes: 0, seconds: 0.0)
    }

    private let watch = Mutex(Watch())

    var state: State { watch.withLock { $0.state } }

    func begins() {
        watch.withLock {
            $0.state = .writing
            $0.began = Clock.now
        }
    }

    func isDurable(_ bytes: Int) { watch.withLock { $0.result = (bytes, (Clock.now - $0.began).seconds) } }
    func isAdopted() { watch.withLock { $0.state = .written(bytes: $0.result.bytes, seconds: $0.result.seconds) } }
}

/// Wraps a manager's real storage, and reports the progress of snapshots.
private struct WatchedStorage: RaftStorage, Sendable {
    private var storage: SegmentedStorage<PosixLogFiles>
    private let progress: SnapshotProgress

    init(_ storage: consuming SegmentedStorage<PosixLogFiles>, _ progress: SnapshotProgress) {
        self.storage = storage
        self.progress = progress
    }

    mutating func persist(_ requests: [PersistRequest]) throws { try storage.persist(requests) }
    mutating func snapshotWriter(_ metadata: SnapshotMetadata) -> @Sendable (any Sequence<[UInt8]>) throws -> Int {
        let write = storage.snapshotWriter(metadata)
        return { [progress] pieces in
            progress.begins()
            let bytes = try write(pieces)
            progress.isDurable(bytes)
            return bytes
        }
    }

    mutating func adoptSnapshot(_ metadata: SnapshotMetadata) throws {
        try storage.adoptSnapshot(metadata)
        progress.isAdopted()
    }

    mutating func discardSnapshot(_ metadata: SnapshotMetadata) throws { try storage.discardSnapshot(metadata) }
    mutating func readSnapshot() throws -> (any SnapshotSource)? { try storage.readSnapshot() }
    mutating func compact(through index: LogIndex) throws { try storage.compact(through: index) }
    mutating func close() { storage.close() }
}
