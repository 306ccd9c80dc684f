/// A value that is stored or sent as a length-delimited Protocol Buffers message.
public protocol MessageValue: FieldValue {
    func writeFields(to coder: inout MessageCoder)

    /// Reads up to the end of the message that `coder` has entered.
    static func readFields(from coder: inout MessageCoder) throws(MessageError) -> Self
}

extension MessageValue {
    @inlinable public static var wireType: WireType { .bytes }
    /// A message is required unless its field is optional.
    @inlinable public static var absent: Self? { nil }
    @inlinable public var isAbsent: Bool { false }

    @inlinable public func write(to coder: inout MessageCoder) {
        let start = coder.begin()
        writeFields(to: &coder)
        coder.end(start)
    }

    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        let outer = try coder.enter()
        let value = try readFields(from: &coder)
        coder.leave(to: outer)
        return value
    }

    /// - Parameters:
    ///   - prefix: bytes that precede the message, such as a format version.
    ///   - context: see ``MessageCoder/context``.
    @inlinable public func serialized(after prefix: consuming [UInt8] = [], context: AnyObject? = nil) -> [UInt8] {
        var coder = MessageCoder(writingAfter: consume prefix)
        coder.context = context
        writeFields(to: &coder)
        return coder.finish()
    }

    /// - Parameters:
    ///   - start: the offset of the message in `bytes`.
    ///   - name: names the message in errors that concern none of its fields.
    ///   - context: see ``MessageCoder/context``.
    /// - Throws: ``MessageError`` for corrupt data or an invalid field.
    @inlinable public init(
        serialized bytes: [UInt8], from start: Int = 0, name: String = "message", context: AnyObject? = nil
    ) throws(MessageError) {
        var coder = MessageCoder(reading: bytes, from: start)
        coder.context = context
        do throws(MessageError) { self = try Self.readFields(from: &coder) } catch {
            throw error.field.isEmpty ? MessageError(name, error.problem) : error
        }
    }
}

/// A message whose fields are properties.
///
/// ``fields(_:)`` names each once, for writing and reading:
///
///     extension Ulimit: StructMessage {
///         public static let blank = Ulimit(name: "", soft: 0, hard: 0)
///
///         public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
///             try coder.field(1, "name", &name)
///             try coder.signed(2, "soft", &soft)
///             try coder.signed(3, "hard", &hard)
///         }
///     }
///
/// The files in `Protocols/` describe the same messages for readers and other languages; a test compares both.
public protocol StructMessage: MessageValue {
    /// The initial value for decoding, which overwrites each field.
    static var blank: Self { get }

    /// Writes or reads all fields, in ascending order of their numbers.
    mutating func fields(_ coder: inout MessageCoder) throws(MessageError)
}

extension StructMessage {
    @inlinable public func writeFields(to coder: inout MessageCoder) {
        var copy = self
        do throws(MessageError) { try copy.fields(&coder) } catch {
            preconditionFailure("writing \(Self.self) fails: \(error)")
        }
    }

    @inlinable public static func readFields(from coder: inout MessageCoder) throws(MessageError) -> Self {
        try coder.readFields()
    }
}

/// A Protocol Buffers `oneof`: one of several cases, each with its own field.
public protocol Choice: Sendable {
    /// Writes the field of the current case.
    func writeCase(to coder: inout MessageCoder)

    /// Reads the next field.
    ///
    /// - Parameter number: the field number.
    /// - Returns: nil for an unknown field, which is then skipped.
    static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self?
}

/// A message that consists of one choice.
public protocol ChoiceMessage: Choice, MessageValue {}

extension ChoiceMessage {
    @inlinable public func writeFields(to coder: inout MessageCoder) { writeCase(to: &coder) }

    @inlinable public static func readFields(from coder: inout MessageCoder) throws(MessageError) -> Self {
        guard let value = try coder.readCases(of: Self.self) else {
            throw MessageError("", "missing or of an unknown kind")
        }
        return value
    }
}

/// Wraps a list element so that readers can skip cases added by later versions.
public struct IfKnown<Value: ChoiceMessage>: MessageValue {
    public var value: Value?

    @inlinable public init(_ value: Value?) { self.value = value }

    @inlinable public func writeFields(to coder: inout MessageCoder) { value?.writeCase(to: &coder) }
    @inlinable public static func readFields(from coder: inout MessageCoder) throws(MessageError) -> Self {
        Self(try coder.readCases(of: Value.self))
    }
}

/// A message without fields; only its presence matters.
public struct EmptyMessage: StructMessage, Hashable {
    public static let blank = EmptyMessage()

    public init() {}

    public mutating func fields(_ coder: inout MessageCoder) {}
}

/// A message with a single field, number 1.
public struct ValueMessage<Value: FieldValue>: MessageValue {
    public var value: Value

    @inlinable public init(_ value: Value) { self.value = value }

    @inlinable public func writeFields(to coder: inout MessageCoder) { if !value.isAbsent { coder.write(1, value) } }
    @inlinable public static func readFields(from coder: inout MessageCoder) throws(MessageError) -> Self {
        try coder.advance()
        return Self(try coder.read(1, ""))
    }
}

/// A message with a single repeated field, number 1.
public struct ListMessage<Element: FieldValue>: StructMessage {
    public var elements: [Element]

    @inlinable public init(_ elements: [Element]) { self.elements = elements }

    public static var blank: Self { Self([]) }

    @inlinable public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "", &elements)
    }
}

/// A value that is encoded as another type. The conversion back may fail validation.
public protocol StoredAs: FieldValue {
    associatedtype Stored: FieldValue

    var stored: Stored { get }
    init(stored: Stored) throws(MessageError)
}

extension StoredAs {
    @inlinable public static var wireType: WireType { Stored.wireType }
    @inlinable public static var absent: Self? { Stored.absent.flatMap { try? Self(stored: $0) } }
    @inlinable public var isAbsent: Bool { stored.isAbsent }
    @inlinable public func write(to coder: inout MessageCoder) { stored.write(to: &coder) }
    @inlinable public static func read(from coder: inout MessageCoder) throws(MessageError) -> Self {
        try Self(stored: try Stored.read(from: &coder))
    }
}
