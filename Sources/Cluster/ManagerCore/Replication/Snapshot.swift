public import ClusterMessages
import ClusterModel
public import ClusterState
public import Consensus

/// Encodes and decodes the state, for log compaction and for members that lag far behind.
public enum Snapshot {
    /// Pieces are encoded lazily, so only one is in memory besides the tables.
    public static func pieces(_ tables: ClusterTables, _ metadata: SnapshotMetadata) -> SnapshotPieces<ObjectsInOrder> {
        let header = SnapshotHeader(
            formatVersion: UInt32(tables.format), index: metadata.index, term: metadata.term,
            membership: metadata.membership, lastRemoval: tables.lastRemoval)
        return SnapshotPieces(header, objects: tables.objects)
    }

    /// Builds the tables incrementally from snapshot pieces of any size.
    public struct Loader: Sendable {
        private var decoder = SnapshotDecoder()
        private var builder = Builder()
        /// The total size of the pieces so far.
        public private(set) var bytes = 0

        public init() {}

        /// - Throws: `MessageError` if the bytes are corrupt or from a newer version.
        public mutating func append(_ piece: [UInt8]) throws {
            bytes += piece.count
            builder.append(try decoder.append(piece))
        }

        /// - Throws: `MessageError` if the snapshot is truncated.
        public mutating func finish() throws -> ClusterTables {
            try decoder.finish()
            return builder.finish()
        }
    }

    /// Builds the tables from what a `SnapshotDecoder` returns.
    public struct Builder: Sendable {
        private var tables = ClusterTables()
        private var pending = PendingIndexEntries()

        public init() {}

        public mutating func append(_ elements: consuming [SnapshotDecoder.Element]) {
            // The tables keep a copy of each task. Releasing the original at once lets the next copy reuse its memory.
            elements.reverse()
            while let element = elements.popLast() {
                switch element {
                case .header(let header):
                    tables.restore(
                        index: header.index, lastRemoval: header.lastRemoval,
                        format: UInt8(clamping: header.formatVersion))
                case .object(let object): tables.restore(object, deferring: &pending)
                }
            }
        }

        public mutating func finish() -> ClusterTables {
            tables.completeIndexes(with: &pending)
            return tables
        }
    }
}
