public import Primitives

/// Reads a snapshot chunk by chunk through its own handle, so it keeps working after a newer snapshot replaces the
/// file.
public struct SnapshotReader<Files: LogFiles> {
    public let index: UInt64
    public let term: UInt64
    /// The metadata that the writer stored with the snapshot.
    public let metadata: [UInt8]

    private var files: Files
    private let name: String
    private let chunkBytes: Int
    private var stream: SnapshotStream
    private var offset: Int
    private var isAtEnd = false

    private var path: String { files.path(of: name) }

    /// - Throws: ``Failure`` naming the file, if its header is corrupt, of another version or sealed with another key.
    init(_ files: consuming Files, name: String, key: LogKey, fingerprint: [UInt8]) throws(Failure) {
        self.files = files
        self.name = name
        let path = self.files.path(of: name)
        let header = try SnapshotFileHeader(
            self.files.read(name, at: 0, count: SnapshotFileHeader.bytes), fingerprint: fingerprint, path: path)
        guard SnapshotFileHeader.name(index: header.index, term: header.term) == name else { throw damage(path, 0) }
        index = header.index
        term = header.term
        chunkBytes = header.chunkBytes
        stream = SnapshotStream(key: header.key(of: key))
        let sealed = try self.files.read(
            name, at: SnapshotFileHeader.bytes, count: header.metadataBytes + SnapshotStream.overhead)
        metadata = try opened(stream.open(sealed, isLast: false), path, SnapshotFileHeader.bytes)
        offset = SnapshotFileHeader.bytes + sealed.count
    }

    /// The next chunk; nil after the last. A chunk may be used immediately, but truncation is detected only at the end.
    ///
    /// - Throws: ``Failure`` naming file and offset, if a chunk is corrupt or not the one that was written there.
    public mutating func next() throws(Failure) -> [UInt8]? {
        if isAtEnd { return nil }
        let whole = chunkBytes + SnapshotStream.overhead
        // Read one extra byte to learn whether another chunk follows.
        var sealed = try files.read(name, at: offset, count: whole + 1)
        isAtEnd = sealed.count <= whole
        if !isAtEnd { sealed.removeLast() }
        let count = sealed.count
        let chunk = try opened(stream.open(consume sealed, isLast: isAtEnd), path, offset)
        offset += count
        if isAtEnd { files.close() }
        return chunk
    }

    /// Reads all remaining chunks into one array.
    public mutating func readAll() throws(Failure) -> [UInt8] {
        var bytes: [UInt8] = []
        while let chunk = try next() { bytes += chunk }
        return bytes
    }
}

extension SnapshotReader: Sendable where Files: Sendable {}

private func opened(_ outcome: SnapshotStream.Opened, _ path: String, _ offset: Int) throws(Failure) -> [UInt8] {
    switch outcome {
    case .chunk(let bytes): return bytes
    case .damaged: throw damage(path, offset)
    case .foreign: throw notSealedHere(path, offset)
    }
}
