/// An object whose members are the fields of a type.
struct JSONFields<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let reader: JSONReader
    let members: [JSONText.Member]

    var codingPath: [any CodingKey] { reader.codingPath }
    /// Only the keys that match a field's name exactly.
    var allKeys: [Key] { members.compactMap { Key(stringValue: $0.name) } }

    /// The member for a field, with its name as spelled in the input; nil if it is missing.
    private func member(_ key: Key) -> JSONText.Member? {
        let name = FieldName(key.stringValue)
        var found: JSONText.Member?
        var earlier: [JSONText] = []
        for index in members.indices where name.matches(members[index]) {
            let member = members[index]
            // A member whose name exactly matches another field belongs to that field.
            guard member.name == name.text || !isField(member.name) else { continue }
            reader.noteKnown(index)
            if let found { earlier.append(found.value) }
            found = member
        }
        guard let found, !earlier.isEmpty else { return found }
        return JSONText.Member(name: found.name, value: .merged(earlier + [found.value]))
    }

    /// Inlined, this would look up the metadata of `Key?` for every field that is read.
    @inline(never) private func isField(_ name: String) -> Bool { Key(stringValue: name) != nil }

    private func required(_ key: Key) throws -> JSONReader {
        guard let member = member(key) else {
            if reader.fillsGaps { return reader.child(.null, PathStep(key.stringValue)) }
            throw DecodingError.keyNotFound(
                key, DecodingError.Context(codingPath: codingPath, debugDescription: "it is missing"))
        }
        return reader.child(member.value, PathStep(member.name))
    }

    func contains(_ key: Key) -> Bool { member(key) != nil }
    func decodeNil(forKey key: Key) throws -> Bool { member(key)?.value.isNull ?? true }
    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value { try required(key).read(type) }

    func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
        guard let member = member(key), !member.value.isNull else { return nil }
        return try reader.child(member.value, PathStep(member.name)).read(type)
    }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        try required(key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try required(key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { reader }
    func superDecoder(forKey key: Key) throws -> any Decoder { try required(key) }
}

/// An object whose members are the entries of a map. For repeated keys the last one wins.
struct JSONMap<Key: CodingKey>: KeyedDecodingContainerProtocol {
    private let reader: JSONReader
    private let values: [String: JSONText]
    let allKeys: [Key]

    init(reader: JSONReader, _ members: [JSONText.Member]) {
        self.reader = reader
        values = Dictionary(members.map { ($0.name, $0.value) }, uniquingKeysWith: { _, last in last })
        // Keep the input order, so that the first of several errors is reported.
        allKeys = members.compactMap { Key(stringValue: $0.name) }
    }

    var codingPath: [any CodingKey] { reader.codingPath }

    private func value(_ key: Key) throws -> JSONReader {
        guard let value = values[key.stringValue] else {
            throw DecodingError.keyNotFound(
                key, DecodingError.Context(codingPath: codingPath, debugDescription: "it is missing"))
        }
        return reader.child(value, PathStep(key.stringValue))
    }

    func contains(_ key: Key) -> Bool { values[key.stringValue] != nil }
    func decodeNil(forKey key: Key) throws -> Bool { try value(key).decodeNil() }
    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value { try value(key).read(type) }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        try value(key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try value(key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { reader }
    func superDecoder(forKey key: Key) throws -> any Decoder { try value(key) }
}

struct JSONItems: UnkeyedDecodingContainer {
    let reader: JSONReader
    let items: [JSONText]
    private(set) var currentIndex = 0

    init(reader: JSONReader, items: [JSONText]) {
        self.reader = reader
        self.items = items
    }

    var codingPath: [any CodingKey] { reader.codingPath }
    var count: Int? { items.count }
    var isAtEnd: Bool { currentIndex == items.count }

    private mutating func next() throws -> JSONReader {
        guard !isAtEnd else {
            throw DecodingError.valueNotFound(
                Any.self, DecodingError.Context(codingPath: codingPath, debugDescription: "the list is at its end"))
        }
        defer { currentIndex += 1 }
        return reader.child(items[currentIndex], PathStep(intValue: currentIndex))
    }

    mutating func decodeNil() throws -> Bool {
        guard !isAtEnd, items[currentIndex].isNull else { return false }
        currentIndex += 1
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try next().read(type) }

    mutating func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type
    ) throws -> KeyedDecodingContainer<Nested> {
        try next().container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer { try next().unkeyedContainer() }
    mutating func superDecoder() throws -> any Decoder { try next() }
}
