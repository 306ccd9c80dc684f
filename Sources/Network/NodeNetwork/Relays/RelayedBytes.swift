import Primitives

/// The bytes that one side of a relayed connection has sent and the other has not received yet.
struct RelayedBytes {
    enum Step: Equatable {
        case read
        case write(ArraySlice<UInt8>)
        /// The sender has closed its side, so the receiver's socket has to be half-closed too.
        case end
    }

    private var waiting: ArraySlice<UInt8> = []
    private var hasEnded = false
    private(set) var isOver = false

    /// Nil if this direction is finished.
    var next: Step? {
        if !waiting.isEmpty { return .write(waiting) }
        return isOver ? nil : hasEnded ? .end : .read
    }

    /// Empty `bytes` mean end of stream.
    mutating func received(_ bytes: [UInt8]) {
        waiting = bytes[...]
        hasEnded = bytes.isEmpty
    }

    mutating func wrote(_ count: Int) {
        waiting = waiting.dropFirst(count)
        // Release the buffer's memory.
        if waiting.isEmpty { waiting = [] }
    }

    mutating func ended() { isOver = true }

    // MARK: Handover encoding

    func write(to writer: inout ByteWriter) {
        writer.writePrefixed(bytes: Array(waiting))
        writer.write(UInt8(hasEnded ? 1 : 0))
        writer.write(UInt8(isOver ? 1 : 0))
    }

    init() {}

    init(from reader: inout ByteReader) throws(DecodeError) {
        waiting = Array(try reader.readPrefixedBytes(maximum: RelayLimits.pieceBytes))[...]
        hasEnded = try reader.readUInt8() != 0
        isOver = try reader.readUInt8() != 0
    }
}
