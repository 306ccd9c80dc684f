public import Primitives

/// A value with one positional encoding per protocol version: integers are big-endian, strings and lists are
/// length-prefixed.
public protocol LaunchCodable {
    /// The version in which the value is written. For a message or a record it is the oldest that can express it, so
    /// that older supervisors reject only features that they lack.
    var version: UInt16 { get }
    /// Writes a field only if the writer's version is at least the one that introduced it.
    func write(to writer: inout ByteWriter)
    /// The inverse of ``write(to:)``. Fields that the reader's version lacks get their defaults.
    init(from reader: inout ByteReader) throws(DecodeError)
}

extension LaunchCodable {
    public var version: UInt16 { LaunchLimits.protocolVersions.lowerBound }

    /// The version number followed by the encoding.
    public var versionedBytes: [UInt8] {
        var writer = ByteWriter()
        writer.version = version
        writer.write(version)
        write(to: &writer)
        return writer.bytes
    }

    /// Decodes a complete value. Rejects an unsupported version, naming it, and trailing bytes.
    public init(
        versionedBytes bytes: [UInt8], of versions: ClosedRange<UInt16> = LaunchLimits.protocolVersions
    ) throws(DecodeError) {
        var reader = ByteReader(bytes)
        reader.version = try reader.readUInt16()
        guard versions.contains(reader.version) else {
            throw DecodeError(
                "launch protocol version \(reader.version), this program speaks \(versions.upperBound)", offset: 0)
        }
        try self.init(from: &reader)
        guard reader.isAtEnd else { throw DecodeError("\(reader.remaining) bytes too many", offset: reader.offset) }
    }
}

extension ByteWriter {
    mutating func write(_ flag: Bool) { write(UInt8(flag ? 1 : 0)) }
    mutating func write(_ number: Int32) { write(UInt32(bitPattern: number)) }
    mutating func write(_ number: Int64) { write(UInt64(bitPattern: number)) }
    mutating func write(_ text: String) { writePrefixed(string: text) }

    mutating func write(_ texts: [String]) {
        write(UInt32(texts.count))
        for text in texts { writePrefixed(string: text) }
    }

    mutating func write(_ values: [some LaunchCodable]) {
        write(UInt32(values.count))
        for value in values { value.write(to: &self) }
    }

    mutating func write(_ text: String?) {
        write(text != nil)
        if let text { write(text) }
    }

    mutating func write(_ value: (some LaunchCodable)?) {
        write(value != nil)
        value?.write(to: &self)
    }
}

extension ByteReader {
    mutating func readBool() throws(DecodeError) -> Bool {
        let start = offset
        switch try readUInt8() {
        case 0: return false
        case 1: return true
        case let other: throw DecodeError("\(other) where yes or no was expected", offset: start)
        }
    }

    mutating func readInt32() throws(DecodeError) -> Int32 { Int32(bitPattern: try readUInt32()) }
    mutating func readInt64() throws(DecodeError) -> Int64 { Int64(bitPattern: try readUInt64()) }
    mutating func readText() throws(DecodeError) -> String {
        try readPrefixedString(maximum: LaunchLimits.textBytesMax)
    }
    mutating func readOptionalText() throws(DecodeError) -> String? { try readBool() ? try readText() : nil }

    mutating func readOptional<Value: LaunchCodable>(_: Value.Type = Value.self) throws(DecodeError) -> Value? {
        try readBool() ? try Value(from: &self) : nil
    }

    private mutating func readCount() throws(DecodeError) -> Int {
        let start = offset
        let count = Int(try readUInt32())
        // Each entry takes at least one byte, so a count beyond the input is rejected before allocating.
        guard count <= LaunchLimits.listCountMax, count <= remaining else {
            throw DecodeError("a list of \(count) entries in \(remaining) bytes", offset: start)
        }
        return count
    }

    mutating func readTexts() throws(DecodeError) -> [String] {
        var texts: [String] = []
        for _ in 0..<(try readCount()) { texts.append(try readText()) }
        return texts
    }

    mutating func readList<Value: LaunchCodable>(_: Value.Type = Value.self) throws(DecodeError) -> [Value] {
        var values: [Value] = []
        for _ in 0..<(try readCount()) { values.append(try Value(from: &self)) }
        return values
    }

    /// Reads an enum case from one byte.
    mutating func readCase<Value: RawRepresentable<UInt8>>(_: Value.Type = Value.self) throws(DecodeError) -> Value {
        let start = offset
        let number = try readUInt8()
        guard let value = Value(rawValue: number) else {
            throw DecodeError("unknown \(Value.self) \(number)", offset: start)
        }
        return value
    }
}
