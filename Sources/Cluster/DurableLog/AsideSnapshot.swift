public import Primitives
import Sealing

/// A snapshot that is written to a temporary file, possibly on another thread.
/// ``SegmentedLog/adoptSnapshot(index:term:)`` renames it into place.
public struct AsideSnapshot<Files: LogFiles> {
    private var files: Files
    private let header: SnapshotFileHeader
    private let key: SecretBytes
    private let metadata: [UInt8]

    /// - Parameter files: a separate handle on the log's directory.
    init(_ files: consuming Files, header: SnapshotFileHeader, key: SecretBytes, metadata: [UInt8]) {
        self.files = files
        self.header = header
        self.key = key
        self.metadata = metadata
    }

    static func name(index: UInt64, term: UInt64) -> String {
        SnapshotFileHeader.name(index: index, term: term) + ".aside.tmp"
    }

    /// Writes the pieces in order and returns once they are durable. Call only once: a second call would reuse nonces.
    ///
    /// Holds at most one piece and one chunk in memory.
    ///
    /// - Returns: the total size of the pieces.
    @discardableResult
    public mutating func write(_ pieces: some Sequence<[UInt8]>) throws(Failure) -> Int {
        let name = AsideSnapshot.name(index: header.index, term: header.term)
        var stream = SnapshotStream(key: key)
        try files.create(name, bytes: 0)
        let start = header.encoded + stream.seal(metadata, isLast: false)
        try files.write(name, start, at: 0)
        var offset = start.count
        var count = 0
        var synced = offset
        var sealer = ChunkSealer(stream: stream, chunkBytes: header.chunkBytes)
        for piece in pieces {
            count += piece.count
            let sealed = sealer.append(piece)
            if sealed.isEmpty { continue }
            try files.write(name, sealed, at: offset)
            offset += sealed.count
            // A single large sync at the end would block the log's writes for its whole duration.
            if offset - synced >= LogLimits.snapshotSyncBytes {
                try files.sync(name)
                synced = offset
            }
        }
        try files.write(name, sealer.finish(), at: offset)
        if !isMutant("SNAPSHOT_FSYNC_DROPPED") { try files.sync(name) }
        return count
    }

    public mutating func close() { files.close() }
}

extension AsideSnapshot: Sendable where Files: Sendable {}
