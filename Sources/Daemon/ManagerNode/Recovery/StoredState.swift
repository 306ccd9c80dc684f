import ClusterMessages
import ClusterModel
public import ClusterState
public import Consensus
public import DurableLog
import LinuxSystem
import ManagerCore
import Primitives

/// The whole log of a stopped manager, for reading it or replacing it with a new state.
public struct StoredState<Files: SharedLogFiles> {
    private var storage: SegmentedStorage<Files>
    private let restored: RestoredState
    /// The state after all entries in the log. This includes entries not known to be committed, since the other
    /// managers may have committed them.
    public let tables: ClusterTables

    public init(_ files: consuming Files, sealing: LogSealing) throws {
        let snapshot: SnapshotReader<Files>?
        (storage, restored, snapshot) = try SegmentedStorage.open(files, founders: [], sealing: sealing)
        var tables = try Snapshot.load(snapshot).tables
        let snapshotIndex = restored.snapshot.index
        try tables.apply(restored.entries.filter { $0.index > snapshotIndex })
        self.tables = tables
    }

    /// Atomically replaces the log with this state, with `member` as the only voter.
    public mutating func replace(with tables: ClusterTables, voter member: RaftID) throws {
        let term = max(restored.hardState.term, restored.entries.last?.term ?? 0, restored.snapshot.term) + 1
        let metadata = SnapshotMetadata(
            index: tables.index, term: term, membership: Membership(voters: [member]))
        try storage.replaceLog(with: metadata, Snapshot.pieces(tables, metadata))
    }

    public mutating func close() { storage.close() }
}

extension Manager {
    /// The state that ``StoredState`` would read from this manager's log.
    public func wholeState() async throws -> ClusterTables {
        let holdings = try await onRaft(until: Clock.now + ManagerLimits.proposeTimeout, orElse: readLate) {
            .holdings($0)
        }
        var tables = holdings.tables
        try tables.apply(holdings.entries)
        return tables
    }
}

extension ClusterTables {
    /// Applies log entries that follow this state.
    fileprivate mutating func apply(_ entries: [LogEntry]) throws {
        for entry in entries {
            if entry.kind == .normal {
                _ = apply(try Transaction(encoded: entry.data), at: entry.index)
            } else {
                skip(to: entry.index)
            }
        }
    }
}
