/// A JSON text as it was written: members in their order and spelling, also repeated ones, and numbers as text.
public enum JSONText: Hashable, Sendable {
    public struct Member: Hashable, Sendable {
        public let name: String
        let shape: FieldName.Shape
        public let value: JSONText

        init(name: String, value: JSONText) {
            self.name = name
            shape = FieldName.Shape(name)
            self.value = value
        }
    }

    case null
    case bool(Bool)
    case number(String)
    case string(String)
    case array([JSONText])
    case object([Member])

    /// - Throws: `DecodingError.dataCorrupted` with the problem and its position, and with nothing of the text.
    public init(parsing bytes: [UInt8]) throws {
        self = try JSONParser.parse(bytes)
    }

    var isNull: Bool { if case .null = self { true } else { false } }
    private var isObject: Bool { if case .object = self { true } else { false } }

    /// The path of the first string or member name that contains a zero byte.
    var pathOfZeroByte: [any CodingKey]? {
        switch self {
        case .null, .bool, .number: return nil
        case .string(let text): return text.utf8.contains(0) ? [] : nil
        case .array(let items):
            for (index, item) in items.enumerated() {
                if let rest = item.pathOfZeroByte { return [PathStep(intValue: index)] + rest }
            }
        case .object(let members):
            for member in members {
                if member.name.utf8.contains(0) { return [] }
                if let rest = member.value.pathOfZeroByte { return [PathStep(member.name)] + rest }
            }
        }
        return nil
    }

    /// The value of a field that occurs several times. As in Go, an object is merged into a preceding object; any other
    /// value replaces the earlier ones.
    static func merged(_ values: [JSONText]) -> JSONText {
        var members: [Member] = []
        for value in values.reversed().prefix(while: \.isObject).reversed() {
            if case .object(let more) = value { members += more }
        }
        if let last = values.last, !last.isObject { return last }
        return .object(members)
    }

    /// Parses an integer, also from `2.0` or `2e3`; nil if the type cannot hold the number exactly.
    static func integer<Value: FixedWidthInteger>(_ number: String, as type: Value.Type = Value.self) -> Value? {
        if let value = Value(number) { return value }
        return isWhole(number) ? nil : Double(number).flatMap { Value(exactly: $0) }
    }

    /// Whether the number is written without a fraction or an exponent.
    static func isWhole(_ number: String) -> Bool {
        !number.utf8.contains { [UInt8(ascii: "."), UInt8(ascii: "e"), UInt8(ascii: "E")].contains($0) }
    }
}

extension JSONValue {
    /// For repeated members the last one wins.
    init(_ text: JSONText) {
        switch text {
        case .null: self = .null
        case .bool(let value): self = .bool(value)
        case .number(let number):
            self = JSONText.integer(number).map(JSONValue.integer) ?? .number(Double(number) ?? 0)
        case .string(let value): self = .string(value)
        case .array(let items): self = .array(items.map(JSONValue.init))
        case .object(let members):
            self = .object(
                Dictionary(members.map { ($0.name, JSONValue($0.value)) }, uniquingKeysWith: { _, last in last }))
        }
    }
}
