public import Consensus
public import DurableLog
public import ManagerCore

/// A member's log storage. Used only from the Raft thread.
public protocol RaftStorage: MemberStorage, ~Copyable {
    /// Returns a closure that durably writes a snapshot to a temporary file, on another thread while the log is in use.
    /// The closure is called at most once and returns the snapshot's size.
    mutating func snapshotWriter(_ metadata: SnapshotMetadata) -> @Sendable (any Sequence<[UInt8]>) throws -> Int
    /// The last snapshot that was saved.
    mutating func readSnapshot() throws -> (any SnapshotSource)?
    /// Call when the member has stopped; nothing is written afterwards.
    mutating func close()
}

/// A stored snapshot that is read piece by piece, on any thread.
public protocol SnapshotSource: Sendable {
    /// The next piece; nil after the last.
    mutating func next() throws -> [UInt8]?
}

extension SnapshotReader: SnapshotSource where Files: SharedLogFiles {}

extension SegmentedStorage: RaftStorage where Files: SharedLogFiles {
    public mutating func snapshotWriter(
        _ metadata: SnapshotMetadata
    ) -> @Sendable (any Sequence<[UInt8]>) throws -> Int {
        let aside = asideSnapshot(metadata)
        return { pieces in
            var aside = aside
            defer { aside.close() }
            return try aside.write(pieces)
        }
    }

    public mutating func readSnapshot() throws -> (any SnapshotSource)? { try snapshotReader() }
}
