import Primitives
import Sealing

/// The unencrypted header of a snapshot file. The file's key is derived from the whole header, so any change to it
/// makes the file unreadable.
struct SnapshotFileHeader: Hashable {
    private static let magic: [UInt8] = Array("SWRMSNP\n".utf8)
    static let bytes = 10 + 8 + 8 + 16 + 8 + 4 + 4 + LogLimits.fingerprintBytes + 4

    /// File names sort by index.
    static func name(index: UInt64, term: UInt64) -> String { "snapshot-\(hex(index))-\(hex(term))" }

    var index: UInt64
    var term: UInt64
    /// The salt of the log opening that wrote the file, and the snapshot's number within it. They make each file's key
    /// unique.
    var salt: UInt128
    var number: UInt64
    var metadataBytes: Int
    var chunkBytes: Int
    var fingerprint: [UInt8]

    var encoded: [UInt8] {
        var writer = ByteWriter(reserving: SnapshotFileHeader.bytes)
        writer.write(bytes: SnapshotFileHeader.magic)
        writer.write(LogLimits.formatVersion)
        writer.write(index)
        writer.write(term)
        writer.write(salt)
        writer.write(number)
        writer.write(UInt32(metadataBytes))
        writer.write(UInt32(chunkBytes))
        writer.write(bytes: fingerprint)
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    init(
        index: UInt64, term: UInt64, salt: UInt128, number: UInt64, metadataBytes: Int, chunkBytes: Int,
        fingerprint: [UInt8]
    ) {
        self.index = index
        self.term = term
        self.salt = salt
        self.number = number
        self.metadataBytes = metadataBytes
        self.chunkBytes = chunkBytes
        self.fingerprint = fingerprint
    }

    /// - Throws: ``Failure`` naming the file, if it is corrupt, of another version or sealed with another key.
    init(_ bytes: [UInt8], fingerprint: [UInt8], path: String) throws(Failure) {
        if bytes.count >= 10, bytes.starts(with: SnapshotFileHeader.magic) {
            try requireVersion(UInt16(bytes[8]) << 8 | UInt16(bytes[9]), path: path)
        }
        guard bytes.count == SnapshotFileHeader.bytes, bytes.starts(with: SnapshotFileHeader.magic),
            hasOwnChecksum(bytes)
        else {
            throw damage(path, 0)
        }
        do throws(DecodeError) {
            var reader = ByteReader(bytes.dropFirst(10))
            index = try reader.readUInt64()
            term = try reader.readUInt64()
            salt = try reader.readUInt128()
            number = try reader.readUInt64()
            metadataBytes = Int(try reader.readUInt32())
            chunkBytes = Int(try reader.readUInt32())
            self.fingerprint = Array(try reader.readBytes(LogLimits.fingerprintBytes))
        } catch { throw damage(path, 0) }
        try requireKey(fingerprint, self.fingerprint, path: path)
        guard metadataBytes <= LogLimits.snapshotMetadataBytes,
            (1...LogLimits.largestSnapshotChunkBytes).contains(chunkBytes)
        else { throw damage(path, 0) }
    }

    func key(of key: LogKey) -> SecretBytes { key.derived(for: "swarm log snapshot", encoded) }
}

/// The chunks of one snapshot, each sealed with its number and a last-chunk flag (STREAM), so that missing, reordered
/// or truncated chunks are detected. A chunk is its ciphertext, its tag, and the CRC-32C of both.
struct SnapshotStream {
    static let overhead = Seal.tagBytes + 4

    private let key: SecretBytes
    private var number: UInt64 = 0

    init(key: SecretBytes) {
        self.key = key
    }

    private mutating func nextNonce(isLast: Bool) -> [UInt8] {
        var writer = ByteWriter(reserving: Seal.nonceBytes)
        writer.write(bytes: repeatElement(0, count: Seal.nonceBytes - 9))
        writer.write(number)
        writer.write(isLast ? 1 : 0 as UInt8)
        number += 1
        return writer.bytes
    }

    /// Seals in place; `chunk` should have spare capacity for ``overhead``.
    mutating func seal(_ chunk: consuming [UInt8], isLast: Bool) -> [UInt8] {
        let text = 0..<chunk.count
        chunk += repeatElement(0, count: SnapshotStream.overhead - 4)
        Seal.seal(&chunk, text: text, nonce: nextNonce(isLast: isLast), authenticating: [], with: key)
        var checksum = ByteWriter()
        checksum.write(CRC32C.checksum(chunk))
        chunk += checksum.bytes
        return chunk
    }

    enum Opened {
        case chunk([UInt8])
        case damaged, foreign
    }

    mutating func open(_ bytes: consuming [UInt8], isLast: Bool) -> Opened {
        guard bytes.count >= SnapshotStream.overhead, hasOwnChecksum(bytes) else { return .damaged }
        let text = 0..<bytes.count - SnapshotStream.overhead
        guard Seal.open(&bytes, text: text, nonce: nextNonce(isLast: isLast), authenticating: [], with: key) else {
            return .foreign
        }
        bytes.removeLast(SnapshotStream.overhead)
        return .chunk(bytes)
    }
}

/// Turns pieces of any size into sealed chunks. Holds at most one piece and one chunk in memory.
struct ChunkSealer {
    private var stream: SnapshotStream
    private let chunkBytes: Int
    private var pending: [UInt8]

    init(stream: SnapshotStream, chunkBytes: Int) {
        self.stream = stream
        self.chunkBytes = chunkBytes
        pending = ChunkSealer.empty(chunkBytes)
    }

    private static func empty(_ chunkBytes: Int) -> [UInt8] {
        var chunk: [UInt8] = []
        chunk.reserveCapacity(chunkBytes + SnapshotStream.overhead)
        return chunk
    }

    /// Returns the sealed chunks that `piece` completes; possibly none.
    mutating func append(_ piece: [UInt8]) -> [UInt8] {
        var sealed: [UInt8] = []
        var rest = piece[...]
        // The last chunk is sealed with a flag, so a full chunk waits until more data follows.
        while pending.count + rest.count > chunkBytes {
            let room = chunkBytes - pending.count
            pending += rest.prefix(room)
            rest = rest.dropFirst(room)
            var chunk = ChunkSealer.empty(chunkBytes)
            swap(&chunk, &pending)
            chunk = stream.seal(consume chunk, isLast: false)
            if sealed.isEmpty { sealed = chunk } else { sealed += chunk }
        }
        pending += rest
        return sealed
    }

    mutating func finish() -> [UInt8] { stream.seal(pending, isLast: true) }
}
