public import ClusterModel
public import Consensus
public import Primitives

/// The first record of a snapshot.
public struct SnapshotHeader: StructMessage, Hashable {
    public var formatVersion: UInt32
    public var index: UInt64
    public var term: UInt64
    public var membership: Membership
    /// Raft index at which an object other than a task was last removed.
    public var lastRemoval: UInt64

    public init(formatVersion: UInt32, index: UInt64, term: UInt64, membership: Membership, lastRemoval: UInt64) {
        self.formatVersion = formatVersion
        self.index = index
        self.term = term
        self.membership = membership
        self.lastRemoval = lastRemoval
    }

    public static let blank = SnapshotHeader(
        formatVersion: 0, index: 0, term: 0, membership: Membership(), lastRemoval: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "format_version", &formatVersion)
        try coder.field(2, "index", &index)
        try coder.field(3, "term", &term)
        try coder.field(4, "membership", &membership)
        try coder.field(5, "last_removal", &lastRemoval)
    }
}

/// A length-prefixed snapshot record. The header comes first, then the objects sorted by kind and id, then the trailer.
private enum SnapshotRecord: ChoiceMessage {
    case header(SnapshotHeader)
    case objects([ClusterObject])
    /// A snapshot without a trailer is truncated.
    case trailer(objectCount: UInt64)

    func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .header(let header): coder.write(1, header)
        case .objects(let objects): coder.write(2, ListMessage(objects))
        case .trailer(let count): coder.write(3, ValueMessage(count))
        }
    }

    static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> SnapshotRecord? {
        switch number {
        case 1: return .header(try coder.next("header"))
        case 2:
            let objects: ListMessage<ClusterObject> = try coder.next("objects")
            return .objects(objects.elements)
        case 3:
            let count: ValueMessage<UInt64> = try coder.next("trailer")
            return .trailer(objectCount: count.value)
        default: return nil
        }
    }

    /// Size of the big-endian length prefix.
    static let lengthBytes = 4

    func append(to bytes: inout [UInt8]) {
        let start = bytes.count
        // Swap the buffer out and back, so that its existing bytes are not copied.
        var whole: [UInt8] = []
        swap(&whole, &bytes)
        whole.append(contentsOf: repeatElement(0, count: SnapshotRecord.lengthBytes))
        whole = serialized(after: consume whole)
        let length = UInt32(whole.count - start - SnapshotRecord.lengthBytes)
        for index in 0..<SnapshotRecord.lengthBytes {
            whole[start + index] = UInt8(truncatingIfNeeded: length >> (24 - 8 * UInt32(index)))
        }
        swap(&whole, &bytes)
    }
}

/// Encodes a snapshot of the store as a series of chunks, so that it is never in memory as a whole.
///
/// Call ``header(_:)``, ``append(_:)`` for each object in the order of kind and id, ``finish()``; each returns bytes to be written, possibly
/// none.
public struct SnapshotEncoder: Sendable {
    private var pending: [UInt8] = []
    private var objectCount: UInt64 = 0

    public init() {}

    public func header(_ header: SnapshotHeader) -> [UInt8] {
        var bytes: [UInt8] = []
        SnapshotRecord.header(header).append(to: &bytes)
        return bytes
    }

    public mutating func append(_ object: ClusterObject) -> [UInt8] {
        objectCount += 1
        // Leave room for the last object, which overshoots the batch size.
        if pending.isEmpty { pending.reserveCapacity(MessageLimits.snapshotBatchBytes * 5 / 4) }
        SnapshotRecord.objects([object]).append(to: &pending)
        return pending.count >= MessageLimits.snapshotBatchBytes ? flush() : []
    }

    public mutating func finish() -> [UInt8] {
        SnapshotRecord.trailer(objectCount: objectCount).append(to: &pending)
        return flush()
    }

    private mutating func flush() -> [UInt8] {
        defer { pending = [] }
        return pending
    }
}

/// The chunks of a snapshot, encoded lazily so that only one is in memory at a time.
public struct SnapshotPieces<Objects: Sequence<ClusterObject>>: Sequence {
    private let header: SnapshotHeader
    private let objects: Objects

    /// - Parameter objects: sorted by kind and id.
    public init(_ header: SnapshotHeader, objects: Objects) {
        self.header = header
        self.objects = objects
    }

    public func makeIterator() -> Iterator { Iterator(header, objects.makeIterator()) }

    public struct Iterator: IteratorProtocol {
        private var header: SnapshotHeader?
        private var objects: Objects.Iterator
        private var encoder: SnapshotEncoder? = SnapshotEncoder()

        init(_ header: SnapshotHeader, _ objects: Objects.Iterator) {
            self.header = header
            self.objects = objects
        }

        public mutating func next() -> [UInt8]? {
            if let header = header.take() { return encoder?.header(header) }
            while let object = objects.next() {
                if let piece = encoder?.append(object), !piece.isEmpty { return piece }
            }
            var encoder = encoder.take()
            return encoder?.finish()
        }
    }
}

extension SnapshotPieces: Sendable where Objects: Sendable {}

/// Reads what ``SnapshotEncoder`` writes, from chunks of any size.
public struct SnapshotDecoder: Sendable {
    public enum Element: Hashable, Sendable {
        case header(SnapshotHeader)
        case object(ClusterObject)
    }

    private enum Phase { case header, objects, ended }

    private var phase = Phase.header
    private var specs = SpecCache()
    private var pending: [UInt8] = []
    private var objectCount: UInt64 = 0

    public init() {}

    /// Consumes the bytes and returns the elements that they complete, in order.
    ///
    /// - Throws: ``MessageError`` for a newer format (naming both versions), corrupt data, or bytes after the trailer.
    public mutating func append(_ bytes: some Sequence<UInt8>) throws(MessageError) -> [Element] {
        pending.append(contentsOf: bytes)
        var elements: [Element] = []
        var consumed = 0
        while let record = try nextRecord(at: &consumed) {
            let decoded = try SnapshotRecord(serialized: record, name: "snapshot", specs: &specs)
            try on(decoded, appendingTo: &elements)
        }
        pending.removeFirst(consumed)
        return elements
    }

    /// Call after the last chunk.
    ///
    /// - Throws: ``MessageError`` if the snapshot is truncated.
    public func finish() throws(MessageError) {
        guard phase == .ended, pending.isEmpty else {
            throw MessageError("snapshot", "cut short after \(objectCount) objects")
        }
    }

    private func nextRecord(at position: inout Int) throws(MessageError) -> [UInt8]? {
        let prefixBytes = SnapshotRecord.lengthBytes
        guard pending.count - position >= prefixBytes else { return nil }
        let length = pending[position..<position + prefixBytes].reduce(0) { $0 << 8 | Int($1) }
        guard length <= MessageLimits.snapshotRecordBytes else {
            throw MessageError(
                "snapshot", "a record of \(length) bytes is above the limit of \(MessageLimits.snapshotRecordBytes)")
        }
        guard pending.count - position - prefixBytes >= length else { return nil }
        let start = position + prefixBytes
        position = start + length
        return Array(pending[start..<position])
    }

    private mutating func on(_ record: SnapshotRecord, appendingTo elements: inout [Element]) throws(MessageError) {
        switch (phase, record) {
        case (.header, .header(let header)):
            try checkVersion(header.formatVersion, newest: UInt32(StateFormat.current), what: "snapshot")
            phase = .objects
            elements.append(.header(header))
        case (.objects, .objects(let objects)):
            objectCount += UInt64(objects.count)
            for object in objects { elements.append(.object(object)) }
        case (.objects, .trailer(let count)):
            guard count == objectCount else {
                throw MessageError("snapshot", "\(objectCount) objects, but \(count) were written")
            }
            phase = .ended
        case (.ended, _): throw MessageError("snapshot", "a record after the end")
        default: throw MessageError("snapshot", "a record out of its place")
        }
    }
}
