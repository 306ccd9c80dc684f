public import Consensus
public import DurableLog

/// A member's operations on its log directory. Every call returns only once its effect is durable.
public protocol MemberStorage: ~Copyable {
    /// Performs the requests in order.
    mutating func persist(_ requests: [PersistRequest]) throws
    /// Renames a snapshot's temporary file into place, replacing the previous snapshot.
    mutating func adoptSnapshot(_ metadata: SnapshotMetadata) throws
    /// Removes the temporary file of a snapshot that is outdated.
    mutating func discardSnapshot(_ metadata: SnapshotMetadata) throws
    /// Allows entries through `index` to be removed.
    mutating func compact(through index: LogIndex) throws
}

extension SegmentedStorage: MemberStorage {}
