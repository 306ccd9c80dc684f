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
        private var tables = ClusterTables()
        private var decoder = SnapshotDecoder()
        /// The total size of the pieces so far.
        public private(set) var bytes = 0

        public init() {}

        /// - Throws: `MessageError` if the bytes are corrupt or from a newer version.
        public mutating func append(_ piece: [UInt8]) throws {
            bytes += piece.count
            for element in try decoder.append(piece) {
                switch element {
                case .header(let header):
                    tables.restore(
                        index: header.index, lastRemoval: header.lastRemoval,
                        format: UInt8(clamping: header.formatVersion))
                case .object(let object): tables.restore(object)
                }
            }
        }

        /// - Throws: `MessageError` if the snapshot is truncated.
        public func finish() throws -> ClusterTables {
            try decoder.finish()
            return tables
        }
    }
}
