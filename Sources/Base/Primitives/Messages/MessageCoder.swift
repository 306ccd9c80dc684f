/// How a field's value is encoded, as its tag says (protobuf.dev, "Encoding").
public enum WireType: UInt8, Sendable {
    case varint = 0
    case fixed64 = 1
    case bytes = 2
    case fixed32 = 5
}

/// Encodes or decodes Protocol Buffers messages. A ``StructMessage`` calls the same methods for both directions.
public struct MessageCoder {
    /// Reading position within the innermost message.
    @usableFromInline struct Place {
        @usableFromInline var position: Int
        @usableFromInline var end: Int
        /// Number of the field whose value is at `position`; `Int.max` after the last one.
        @usableFromInline var number = 0
        @usableFromInline var type = WireType.varint

        @usableFromInline init(_ range: Range<Int>) { (position, end) = (range.lowerBound, range.upperBound) }
    }

    public let isReading: Bool
    /// State shared by nested messages, such as values that are written once for all of them.
    public var context: AnyObject?
    /// Set by a message that writes a field which the last release cannot read. It is never stored.
    public var hasNewFields: Bool = false
    @usableFromInline var bytes: [UInt8]
    @usableFromInline var place: Place

    /// - Parameter prefix: existing bytes to append to; their buffer is reused.
    public init(writingAfter prefix: consuming [UInt8] = []) {
        isReading = false
        bytes = prefix
        place = Place(0..<0)
    }

    public init(reading bytes: [UInt8], from start: Int = 0) {
        isReading = true
        place = Place(min(start, bytes.count)..<bytes.count)
        self.bytes = bytes
    }

    /// Returns the encoded bytes.
    public consuming func finish() -> [UInt8] { bytes }

    // MARK: Writing

    /// Begins a length-delimited value whose length is not known yet.
    public mutating func begin() -> Int {
        bytes.append(0)
        return bytes.count
    }

    /// - Parameter start: the result of ``begin()``.
    public mutating func end(_ start: Int) {
        let length = bytes.count - start
        if length < 0x80 {
            bytes[start - 1] = UInt8(length)
            return
        }
        // One length byte is reserved already. Shift the content to make room for the others.
        let more = (UInt64.bitWidth - UInt64(length).leadingZeroBitCount - 1) / 7
        bytes.insert(contentsOf: repeatElement(0, count: more), at: start)
        for index in 0...more {
            bytes[start - 1 + index] = UInt8(length >> (7 * index) & 0x7f) | (index < more ? 0x80 : 0)
        }
    }

    @inlinable public mutating func append(_ varint: UInt64) {
        var rest = varint
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }

    @inlinable public mutating func append(fixed value: some FixedWidthInteger) {
        withUnsafeBytes(of: value.littleEndian) { append(raw: $0) }
    }

    /// Appends the length, then the bytes.
    @inlinable public mutating func append(_ value: some Collection<UInt8>) {
        append(UInt64(value.count))
        let isDone: Void? = value.withContiguousStorageIfAvailable { append(raw: UnsafeRawBufferPointer($0)) }
        if isDone == nil { bytes.append(contentsOf: value) }
    }

    @usableFromInline mutating func append(raw: UnsafeRawBufferPointer) {
        raw.withMemoryRebound(to: UInt8.self) { bytes.append(contentsOf: $0) }
    }

    // MARK: Reading

    /// Reads the next tag, which moves the position to that field's value.
    @usableFromInline mutating func advance() throws(MessageError) {
        guard place.position < place.end else {
            place.number = .max
            return
        }
        let tag = try varint()
        let number = Int(truncatingIfNeeded: tag >> 3)
        guard let type = WireType(rawValue: UInt8(tag & 7)), number > 0, number < 1 << 29 else {
            throw MessageError("", "damaged at byte \(place.position): no field has the tag \(tag)")
        }
        // All released versions write fields in ascending order. Accepting any order would let a small hostile message
        // cause a disproportionate amount of work.
        guard number >= place.number else {
            throw MessageError("", "field \(number) after field \(place.number): fields stand in ascending order")
        }
        place.number = number
        place.type = type
    }

    /// Skips the next field.
    @usableFromInline mutating func skipField() throws(MessageError) {
        try skipValue()
        try advance()
    }

    private mutating func skipValue() throws(MessageError) {
        switch place.type {
        case .varint: _ = try varint()
        case .fixed64: _ = try take(8)
        case .fixed32: _ = try take(4)
        case .bytes: _ = try takeBytes()
        }
    }

    @usableFromInline mutating func take(_ count: Int) throws(MessageError) -> Range<Int> {
        guard count <= place.end - place.position else {
            throw MessageError("", "damaged: cut short at byte \(place.position)")
        }
        defer { place.position += count }
        return place.position..<place.position + count
    }

    /// Consumes a length-delimited value and returns its range.
    @usableFromInline mutating func takeBytes() throws(MessageError) -> Range<Int> {
        guard place.type == .bytes else { throw MessageError("", "encoded as \(place.type), not as bytes") }
        return try take(Int(clamping: try varint()))
    }

    @inlinable mutating func fixed<Number: FixedWidthInteger>() throws(MessageError) -> Number {
        let start = try take(Number.bitWidth / 8).lowerBound
        return Number(littleEndian: bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: start, as: Number.self) })
    }

    @usableFromInline mutating func varint() throws(MessageError) -> UInt64 {
        if place.position < place.end, case let byte = bytes[place.position], byte < 0x80 {
            place.position += 1
            return UInt64(byte)
        }
        return try longVarint()
    }

    private mutating func longVarint() throws(MessageError) -> UInt64 {
        var value: UInt64 = 0
        for shift in stride(from: UInt64(0), to: 70, by: 7) {
            guard place.position < place.end else {
                throw MessageError("", "damaged: cut short at byte \(place.position)")
            }
            let byte = bytes[place.position]
            place.position += 1
            value |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return value }
        }
        throw MessageError("", "damaged: a number of more than ten bytes before byte \(place.position)")
    }

    // MARK: Reading messages

    /// Enters the length-delimited message at the current position.
    ///
    /// - Returns: the position after the message, for ``leave(to:)``.
    @usableFromInline mutating func enter() throws(MessageError) -> Place {
        let range = try takeBytes()
        defer { place = Place(range) }
        return place
    }

    @usableFromInline mutating func leave(to outer: Place) { place = outer }

    /// Reads ahead in the current message, then restores the position.
    @inlinable public mutating func ahead(
        _ body: (inout MessageCoder) throws(MessageError) -> Void
    ) throws(MessageError) {
        let here = place
        try body(&self)
        place = here
    }

    /// Reads fields up to the end of the current message.
    @inlinable mutating func readFields<M: StructMessage>() throws(MessageError) -> M {
        var value = M.blank
        try advance()
        try value.fields(&self)
        while place.number != .max { try skipField() }
        return value
    }

    /// Returns the last known case in the message; nil if there is none.
    @inlinable mutating func readCases<C: Choice>(of type: C.Type) throws(MessageError) -> C? {
        try advance()
        var value: C?
        while place.number != .max {
            if let found = try C.readCase(place.number, from: &self) { value = found } else { try skipField() }
        }
        return value
    }
}
