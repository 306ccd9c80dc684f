/// A value that can be encoded as a field of a message.
public protocol FieldValue: Sendable {
    static var wireType: WireType { get }
    /// The value of a missing field; nil if the field is required.
    static var absent: Self? { get }
    /// Whether a non-optional field with this value is omitted when encoding.
    var isAbsent: Bool { get }

    func write(to coder: inout MessageCoder)
    static func read(from coder: inout MessageCoder) throws(MessageError) -> Self
}

extension FieldValue where Self: FixedWidthInteger {
    @inlinable public static var wireType: WireType { .varint }
    @inlinable public static var absent: Self? { 0 }
    @inlinable public var isAbsent: Bool { self == 0 }
    /// A negative number takes ten bytes; ``ZigZag`` is more compact.
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(UInt64(truncatingIfNeeded: self)) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        let bits = try coder.varint()
        return isSigned ? try narrowed(Int64(bitPattern: bits)) : try narrowed(bits)
    }
}

extension FixedWidthInteger {
    @inlinable static func narrowed(_ value: some BinaryInteger) throws(MessageError) -> Self {
        guard let result = Self(exactly: value) else {
            throw MessageError("", "\(value) is outside of \(Self.min)...\(Self.max)")
        }
        return result
    }
}

extension UInt8: FieldValue {}
extension UInt16: FieldValue {}
extension UInt32: FieldValue {}
extension UInt64: FieldValue {}
extension Int32: FieldValue {}
extension Int64: FieldValue {}
extension Int: FieldValue {}

/// A signed number in the compact `sint64` encoding.
public struct ZigZag<Number: FixedWidthInteger & Sendable>: FieldValue {
    public var value: Number

    @inlinable public init(_ value: Number) { self.value = value }

    @inlinable public static var wireType: WireType { .varint }
    @inlinable public static var absent: Self? { Self(0) }
    @inlinable public var isAbsent: Bool { value == 0 }
    @inlinable public func write(to coder: inout MessageCoder) {
        let number = Int64(truncatingIfNeeded: value)
        coder.append(UInt64(bitPattern: number << 1 ^ number >> 63))
    }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        let bits = try coder.varint()
        return Self(try Number.narrowed(Int64(bitPattern: bits >> 1) ^ -Int64(bitPattern: bits & 1)))
    }
}

/// A number that uses all its bits, such as a random one, encoded as `fixed64`.
public struct Fixed64: FieldValue {
    public var value: UInt64

    @inlinable public init(_ value: UInt64) { self.value = value }

    @inlinable public static var wireType: WireType { .fixed64 }
    @inlinable public static var absent: Self? { Self(0) }
    @inlinable public var isAbsent: Bool { value == 0 }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(fixed: value) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        Self(try coder.fixed())
    }
}

extension Bool: FieldValue {
    @inlinable public static var wireType: WireType { .varint }
    @inlinable public static var absent: Self? { false }
    @inlinable public var isAbsent: Bool { !self }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(self ? 1 : 0) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Bool {
        try coder.varint() != 0
    }
}

extension Double: FieldValue {
    @inlinable public static var wireType: WireType { .fixed64 }
    @inlinable public static var absent: Self? { 0 }
    // Compare the bits, because -0 equals 0 but must be encoded.
    @inlinable public var isAbsent: Bool { bitPattern == 0 }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(fixed: bitPattern) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Double {
        Double(bitPattern: try coder.fixed())
    }
}

extension String: FieldValue {
    @inlinable public static var wireType: WireType { .bytes }
    @inlinable public static var absent: Self? { "" }
    @inlinable public var isAbsent: Bool { isEmpty }
    public func write(to coder: inout MessageCoder) {
        var text = self
        text.withUTF8 { coder.append($0) }
    }
    public static func read(from coder: inout MessageCoder) throws(MessageError) -> String { try coder.text() }
}

extension [UInt8]: FieldValue {
    @inlinable public static var wireType: WireType { .bytes }
    @inlinable public static var absent: Self? { [] }
    @inlinable public var isAbsent: Bool { isEmpty }
    public func write(to coder: inout MessageCoder) { coder.append(self) }
    public static func read(from coder: inout MessageCoder) throws(MessageError) -> [UInt8] {
        Array(coder.bytes[try coder.takeBytes()])
    }
}

/// An enum that is encoded as its raw value. The default case is 0, and is omitted.
public protocol FieldEnum: FieldValue, RawRepresentable where RawValue: FixedWidthInteger & Sendable {}

extension FieldEnum {
    @inlinable public static var wireType: WireType { .varint }
    @inlinable public static var absent: Self? { Self(rawValue: 0) }
    @inlinable public var isAbsent: Bool { rawValue == 0 }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(UInt64(truncatingIfNeeded: rawValue)) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        let number = try coder.varint()
        guard let raw = RawValue(exactly: number), let value = Self(rawValue: raw) else {
            throw MessageError("", "\(number) is not a known \(Self.self)")
        }
        return value
    }
}

extension Shared: FieldValue where Value: StructMessage {
    @inlinable public static var wireType: WireType { Value.wireType }
    @inlinable public static var absent: Self? { nil }
    @inlinable public var isAbsent: Bool { false }
    @inlinable public func write(to coder: inout MessageCoder) {
        guard let encoding = box.encoding else { return value.write(to: &coder) }
        coder.append(encoding.bytes)
        if encoding.hasNewFields { coder.hasNewFields = true }
    }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        Self(try Value.read(from: &coder))
    }

    /// An equal value that keeps its encoding, so that writing it only copies bytes. The encoding must not depend on
    /// ``MessageCoder/context``.
    public var preEncoded: Self {
        if box.encoding != nil { return self }
        var coder = MessageCoder()
        box.value.writeFields(to: &coder)
        var copy = self
        copy.box = Box(box.value, Encoding(bytes: coder.bytes, hasNewFields: coder.hasNewFields))
        return copy
    }
}

// MARK: Times, ids and addresses

extension Timestamp: FieldValue {
    @inlinable public static var wireType: WireType { .fixed64 }
    @inlinable public static var absent: Self? { .zero }
    @inlinable public var isAbsent: Bool { nanoseconds == 0 }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(fixed: nanoseconds) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Timestamp {
        Timestamp(nanoseconds: try coder.fixed())
    }
}

extension Duration: FieldValue {
    @inlinable public static var wireType: WireType { .varint }
    @inlinable public static var absent: Self? { .zero }
    @inlinable public var isAbsent: Bool { wholeNanoseconds == 0 }
    public func write(to coder: inout MessageCoder) { wholeNanoseconds.write(to: &coder) }
    public static func read(from coder: inout MessageCoder) throws(MessageError) -> Duration {
        .nanoseconds(try Int64.read(from: &coder))
    }
}

/// An ``Identifier`` of any entity type.
public protocol ObjectID: FieldValue {
    init(value: UInt128)
}

extension Identifier: ObjectID {
    @inlinable public static var wireType: WireType { .bytes }
    @inlinable public static var absent: Self? { nil }
    @inlinable public var isAbsent: Bool { false }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(id: value) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        Self(value: try coder.id())
    }
}

extension IPv4Address: FieldValue {
    @inlinable public static var wireType: WireType { .fixed32 }
    @inlinable public static var absent: Self? { IPv4Address(value: 0) }
    @inlinable public var isAbsent: Bool { value == 0 }
    @inlinable public func write(to coder: inout MessageCoder) { coder.append(fixed: value) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> IPv4Address {
        IPv4Address(value: try coder.fixed())
    }
}

extension IPv4Network: StoredAs {
    public struct Stored: StructMessage {
        var address: IPv4Address
        var prefixLength: UInt32

        public static let blank = Stored(address: IPv4Address(value: 0), prefixLength: 0)

        public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "address", &address)
            try coder.field(2, "prefix_length", &prefixLength)
        }
    }

    public var stored: Stored { Stored(address: address, prefixLength: UInt32(prefixLength)) }

    public init(stored: Stored) throws(MessageError) {
        guard let length = UInt8(exactly: stored.prefixLength),
            let network = IPv4Network(address: stored.address, prefixLength: length)
        else { throw MessageError("prefix_length", "\(stored.prefixLength) is above 32") }
        guard network.address == stored.address else {
            throw MessageError("address", "\(stored.address) is not the first of \(network)")
        }
        self = network
    }
}
