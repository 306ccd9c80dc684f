/// Decodes JSON like Go's encoding/json, which Docker clients are written for: field names match case-insensitively,
/// and a repeated field is merged into its earlier value. Map keys match exactly.
final class JSONReader: Decoder {
    private let text: JSONText
    private let parent: JSONReader?
    private let step: PathStep?
    private let unknown: UnknownFields?
    /// Whether missing and null values are read as empty ones, as in Go.
    let fillsGaps: Bool
    /// For each member of an object, whether the type has read it. Empty until the type requests a container, or if
    /// unknown fields are not collected.
    private var isKnown: [Bool] = []
    let userInfo: [CodingUserInfoKey: Any] = [:]

    private init(_ text: JSONText, parent: JSONReader?, step: PathStep?, unknown: UnknownFields?, fillsGaps: Bool) {
        self.text = text
        self.parent = parent
        self.step = step
        self.unknown = unknown
        self.fillsGaps = fillsGaps
    }

    /// - Parameter unknown: collects the members that the type does not have.
    static func read<Value: Decodable>(
        _ type: Value.Type, from text: JSONText, unknown: UnknownFields? = nil, fillsGaps: Bool = false
    ) throws -> Value {
        try JSONReader(text, parent: nil, step: nil, unknown: unknown, fillsGaps: fillsGaps).read(type)
    }

    var codingPath: [any CodingKey] {
        var steps: [any CodingKey] = []
        var reader: JSONReader? = self
        while let current = reader {
            if let step = current.step { steps.append(step) }
            reader = current.parent
        }
        return steps.reversed()
    }

    func child(_ text: JSONText, _ step: PathStep) -> JSONReader {
        JSONReader(text, parent: self, step: step, unknown: unknown, fillsGaps: fillsGaps)
    }

    private var isGap: Bool { fillsGaps && text.isNull }

    /// Decodes this reader's value, and records its unknown members.
    func read<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let value = try type.init(from: self)
        if let unknown, case .object(let members) = text {
            for (index, member) in members.enumerated() where isKnown.isEmpty || !isKnown[index] {
                unknown.add(member, at: codingPath)
            }
        }
        return value
    }

    /// The raw JSON, for a type that accepts any value. Marks all members as known.
    func anything() -> JSONText {
        if case .object(let members) = text { expect(members.count, areKnown: true) }
        return text
    }

    func noteKnown(_ index: Int) {
        if unknown != nil { isKnown[index] = true }
    }

    private func expect(_ count: Int, areKnown: Bool) {
        if unknown != nil, isKnown.isEmpty || areKnown { isKnown = Array(repeating: areKnown, count: count) }
    }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard case .object(let members) = isGap ? .object([]) : text else { throw mismatch([String: Any].self) }
        // Fields have fixed names, so a key type that accepts any string belongs to a map.
        let isMap = Key(stringValue: "") != nil
        expect(members.count, areKnown: isMap)
        return isMap
            ? KeyedDecodingContainer(JSONMap(reader: self, members))
            : KeyedDecodingContainer(JSONFields(reader: self, members: members))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard case .array(let items) = isGap ? .array([]) : text else { throw mismatch([Any].self) }
        return JSONItems(reader: self, items: items)
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }
}

extension JSONReader: SingleValueDecodingContainer {
    func decodeNil() -> Bool { text.isNull }

    func decode(_ type: Bool.Type) throws -> Bool {
        if isGap { return false }
        guard case .bool(let value) = text else { throw mismatch(type) }
        return value
    }

    func decode(_ type: String.Type) throws -> String {
        if isGap { return "" }
        guard case .string(let value) = text else { throw mismatch(type) }
        return value
    }

    func decode(_ type: Double.Type) throws -> Double {
        if isGap { return 0 }
        guard case .number(let number) = text else { throw mismatch(type) }
        guard let value = Double(number), value.isFinite else { throw outOfRange() }
        return value
    }

    func decode(_ type: Float.Type) throws -> Float { Float(try decode(Double.self)) }

    func decode<Value: FixedWidthInteger & Decodable>(_ type: Value.Type) throws -> Value {
        if isGap { return 0 }
        guard case .number(let number) = text else { throw mismatch(type) }
        if let value = JSONText.integer(number, as: type) { return value }
        throw JSONText.isWhole(number) ? outOfRange() : mismatch(type)
    }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try type.init(from: self) }

    private func mismatch(_ type: any Any.Type) -> DecodingError {
        let context = DecodingError.Context(codingPath: codingPath, debugDescription: "it is of another type")
        return text.isNull ? .valueNotFound(type, context) : .typeMismatch(type, context)
    }

    private func outOfRange() -> DecodingError {
        .dataCorrupted(DecodingError.Context(codingPath: codingPath, debugDescription: "the number is out of range"))
    }
}

/// Collects the JSON members that the decoded type does not have.
final class UnknownFields {
    /// Paths such as `EndpointSpec.Ports[0].HostIP`, spelled as in the input.
    private(set) var paths: [String] = []

    /// Ignores empty values, which request nothing.
    func add(_ member: JSONText.Member, at path: [any CodingKey]) {
        if !JSONValue(member.value).isEmpty { paths.append((path + [PathStep(member.name)]).joined) }
    }
}
