import Primitives

// A batch is a header and whole records, each beginning with a tag. The header has the version (2 bytes), the kind of
// stream (1), the number of roots (4), a random id of the stream (8), and the batch's position in it (8). The tag 0
// ends the stream.

enum BatchStream: UInt8 {
    case pass = 1
    case inventory = 2

    static let version: UInt16 = 1
    static let endTag: UInt8 = 0
}

protocol BatchRecord {
    static var stream: BatchStream { get }
    init(tag: UInt8, from reader: inout ByteReader) throws(DecodeError)
    /// Writes the tag, too.
    func write(to writer: inout ByteWriter)
}

extension ByteWriter {
    mutating func write(tag: UInt8, _ name: EntryName? = nil) {
        write(tag)
        name?.write(to: &self)
    }
}

/// Packs the records of one stream into batches.
struct BatchEncoder<Record: BatchRecord> {
    private let rootCount: Int
    private let id: UInt64
    private var position: UInt64 = 0
    private var writer = ByteWriter()

    init(rootCount: Int, id: UInt64) {
        self.rootCount = rootCount
        self.id = id
        writeHeader()
    }

    /// Returns a batch if the record has filled one.
    mutating func add(_ record: Record) -> [UInt8]? {
        record.write(to: &writer)
        guard writer.bytes.count >= TreeSyncLimits.batchBytes else { return nil }
        let batch = writer.bytes
        position += 1
        writer = ByteWriter(reserving: TreeSyncLimits.batchBytesMax)
        writeHeader()
        return batch
    }

    /// Returns the last batch.
    mutating func finish() -> [UInt8] {
        writer.write(BatchStream.endTag)
        return writer.bytes
    }

    private mutating func writeHeader() {
        writer.write(BatchStream.version)
        writer.write(Record.stream.rawValue)
        writer.write(UInt32(rootCount))
        writer.write(id)
        writer.write(position)
    }
}

/// Unpacks batches, and checks that none is missing. The first batch of a stream is accepted at any time.
struct BatchDecoder<Record: BatchRecord> {
    private enum State: Equatable {
        case idle
        case expecting(id: UInt64, position: UInt64)
        case complete
    }

    private let rootCount: Int
    private var state = State.idle

    init(rootCount: Int) { self.rootCount = rootCount }

    /// Whether the last batch has ended a stream without gaps.
    var isComplete: Bool { state == .complete }

    /// Refuses all further batches of the current stream.
    mutating func reset() { state = .idle }

    /// Call ``reset()`` if the records cannot be applied.
    mutating func decode(_ batch: [UInt8]) throws(Failure) -> (isFirst: Bool, records: [Record]) {
        do throws(DecodeError) {
            return try read(batch)
        } catch {
            state = .idle
            throw Failure(.invalidArgument, "cannot use a batch of the \(Record.stream) of a copy", cause: error)
        }
    }

    private mutating func read(_ batch: [UInt8]) throws(DecodeError) -> (isFirst: Bool, records: [Record]) {
        var reader = ByteReader(batch)
        func refusal(_ what: String) -> DecodeError { DecodeError(what, offset: reader.offset) }
        guard batch.count <= TreeSyncLimits.batchBytesMax else {
            throw refusal("\(batch.count) bytes, above the limit of \(TreeSyncLimits.batchBytesMax)")
        }
        let version = try reader.readUInt16()
        guard version == BatchStream.version else {
            throw refusal("version \(version), but this node reads version \(BatchStream.version) (upgrade it)")
        }
        guard try reader.readUInt8() == Record.stream.rawValue else { throw refusal("another kind of stream") }
        let roots = try reader.readUInt32()
        guard roots == rootCount else { throw refusal("\(roots) directories instead of \(rootCount)") }
        let id = try reader.readUInt64()
        let position = try reader.readUInt64()
        guard position == 0 || state == .expecting(id: id, position: position) else {
            throw refusal("batch \(position) without its predecessor")
        }
        state = .expecting(id: id, position: position + 1)
        var records: [Record] = []
        while !reader.isAtEnd {
            let tag = try reader.readUInt8()
            if tag == BatchStream.endTag {
                guard reader.isAtEnd else { throw refusal("data after the end") }
                state = .complete
            } else {
                records.append(try Record(tag: tag, from: &reader))
            }
        }
        return (position == 0, records)
    }
}
