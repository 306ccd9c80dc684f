// The methods that messages call for their fields. `name` is the field's name in the protocol files, used in errors.
extension MessageCoder {
    /// A field that is omitted if it has its type's default value.
    @inlinable public mutating func field<Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ value: inout Value
    ) throws(MessageError) {
        if isReading { value = try read(number, name) } else if !value.isAbsent { write(number, value) }
    }

    /// An optional field, which is encoded whenever it is not nil.
    @inlinable public mutating func field<Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ value: inout Value?
    ) throws(MessageError) {
        if !isReading {
            if let value { write(number, value) }
            return
        }
        value = nil
        while try isNext(number) { value = try next(name) }
    }

    /// A repeated field, with one tag per value.
    @inlinable public mutating func list<Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ values: inout [Value]
    ) throws(MessageError) {
        if !isReading {
            for value in values { write(number, value) }
            return
        }
        values = []
        while try isNext(number) {
            if place.type == .bytes, Value.wireType != .bytes {
                try readPacked(name, &values)
            } else {
                do throws(MessageError) { values.append(try next()) } catch {
                    throw error.inside("[\(values.count)]").inside("\(name)")
                }
            }
        }
    }

    /// A packed repeated field of numbers.
    @inlinable public mutating func packed<Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ values: inout [Value]
    ) throws(MessageError) {
        if isReading { return try list(number, name, &values) }
        if values.isEmpty { return }
        appendTag(number, .bytes)
        let start = begin()
        for value in values { value.write(to: &self) }
        end(start)
    }

    @inlinable mutating func readPacked<Value: FieldValue>(
        _ name: StaticString, _ values: inout [Value]
    ) throws(MessageError) {
        do throws(MessageError) {
            let outer = try enter()
            while place.position < place.end { values.append(try Value.read(from: &self)) }
            leave(to: outer)
        } catch { throw error.inside("\(name)") }
        try advance()
    }

    /// Ids concatenated in one field, which is faster to decode than one list element per id.
    public mutating func ids<Entity>(
        _ number: Int, _ name: StaticString, _ ids: inout [Identifier<Entity>]
    ) throws(MessageError) {
        let size = MessageCoder.idBytes
        if !isReading {
            if ids.isEmpty { return }
            appendTag(number, .bytes)
            append(UInt64(ids.count * size))
            for id in ids { withUnsafeBytes(of: id.value.bigEndian) { bytes.append(contentsOf: $0) } }
            return
        }
        ids = []
        while try isNext(number) {
            do throws(MessageError) {
                let range = try takeBytes()
                guard range.count % size == 0 else {
                    throw MessageError("", "ids of \(range.count) bytes, which is no multiple of \(size)")
                }
                ids = stride(from: range.lowerBound, to: range.upperBound, by: size).map {
                    Identifier(value: id(at: $0))
                }
            } catch { throw error.inside("\(name)") }
            try advance()
        }
    }

    /// A signed number, encoded as `sint64`.
    @inlinable public mutating func signed<Number: FixedWidthInteger & Sendable>(
        _ number: Int, _ name: StaticString, _ value: inout Number
    ) throws(MessageError) {
        var wrapped = ZigZag(value)
        try field(number, name, &wrapped)
        value = wrapped.value
    }

    @inlinable public mutating func signed<Number: FixedWidthInteger & Sendable>(
        _ number: Int, _ name: StaticString, _ value: inout Number?
    ) throws(MessageError) {
        var wrapped = value.map { ZigZag($0) }
        try field(number, name, &wrapped)
        value = wrapped?.value
    }

    /// A number that uses all its bits, encoded as `fixed64`.
    public mutating func fixed(_ number: Int, _ name: StaticString, _ value: inout UInt64) throws(MessageError) {
        var wrapped = Fixed64(value)
        try field(number, name, &wrapped)
        value = wrapped.value
    }

    public mutating func fixed(_ number: Int, _ name: StaticString, _ value: inout UInt64?) throws(MessageError) {
        var wrapped = value.map { Fixed64($0) }
        try field(number, name, &wrapped)
        value = wrapped?.value
    }

    /// A required `oneof` among other fields.
    ///
    /// - Parameter numbers: the field numbers of the cases.
    @inlinable public mutating func choice<C: Choice>(
        _ numbers: ClosedRange<Int>, _ name: StaticString, _ value: inout C
    ) throws(MessageError) {
        var found = isReading ? nil : value
        try choice(numbers, &found)
        guard let found else { throw MessageError("\(name)", "missing or of an unknown kind") }
        value = found
    }

    /// An optional `oneof`.
    @inlinable public mutating func choice<C: Choice>(
        _ numbers: ClosedRange<Int>, _ value: inout C?
    ) throws(MessageError) {
        if !isReading {
            value?.writeCase(to: &self)
            return
        }
        _ = try isNext(numbers.lowerBound)
        while numbers.contains(place.number) {
            if let found = try C.readCase(place.number, from: &self) { value = found } else { try skipField() }
        }
    }

    // MARK: Dictionaries

    /// A map field, sorted by the keys' UTF-8 bytes. `String` ordering is avoided, because it depends on Unicode tables
    /// that may differ between managers of different builds.
    @inlinable public mutating func map<Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ map: inout [String: Value]
    ) throws(MessageError) {
        if isReading { return try read(number, name, &map) }
        if map.isEmpty { return }
        write(number, map.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) })
    }

    /// A map field, sorted by key.
    @inlinable public mutating func map<Key: FieldValue & Hashable & Comparable, Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ map: inout [Key: Value]
    ) throws(MessageError) {
        if isReading { return try read(number, name, &map) }
        if map.isEmpty { return }
        write(number, map.sorted { $0.key < $1.key })
    }

    @inlinable mutating func write<Key: FieldValue, Value: FieldValue>(
        _ number: Int, _ entries: [(key: Key, value: Value)]
    ) {
        for entry in entries { write(number, entry.key, entry.value) }
    }

    @inlinable mutating func read<Key: FieldValue & Hashable, Value: FieldValue>(
        _ number: Int, _ name: StaticString, _ map: inout [Key: Value]
    ) throws(MessageError) {
        map = [:]
        while try isNext(number) {
            let (key, value): (Key, Value) = try next(name, "key", "value")
            guard map.updateValue(value, forKey: key) == nil else {
                throw MessageError("\(name)", "key \"\(key)\" twice")
            }
        }
    }

    // MARK: Messages of two fields

    /// Writes a message whose fields are 1 and 2.
    @inlinable public mutating func write(_ number: Int, _ first: some FieldValue, _ second: some FieldValue) {
        appendTag(number, .bytes)
        let start = begin()
        if !first.isAbsent { write(1, first) }
        if !second.isAbsent { write(2, second) }
        end(start)
    }

    /// Reads the next field, as written by ``write(_:_:_:)``.
    @inlinable public mutating func next<First: FieldValue, Second: FieldValue>(
        _ name: StaticString, _ firstName: StaticString, _ secondName: StaticString
    ) throws(MessageError) -> (First, Second) {
        do throws(MessageError) {
            let outer = try enter()
            try advance()
            let first: First = try read(1, firstName)
            let second: Second = try read(2, secondName)
            leave(to: outer)
            try advance()
            return (first, second)
        } catch { throw error.inside("\(name)") }
    }

    // MARK: Building blocks

    /// Writes a field, even if it has the default value.
    @inlinable public mutating func write(_ number: Int, _ value: some FieldValue) {
        appendTag(number, type(of: value).wireType)
        value.write(to: &self)
    }

    @inlinable mutating func appendTag(_ number: Int, _ type: WireType) {
        append(UInt64(number) << 3 | UInt64(type.rawValue))
    }

    /// Whether the field comes next. Skips fields with lower numbers, which are unknown.
    @inlinable mutating func isNext(_ number: Int) throws(MessageError) -> Bool {
        while place.number < number { try skipField() }
        return place.number == number
    }

    /// Returns the last value of a field, or the default if the field is missing.
    @inlinable mutating func read<Value: FieldValue>(
        _ number: Int, _ name: StaticString
    ) throws(MessageError) -> Value {
        guard try isNext(number) else {
            guard let absent = Value.absent else { throw MessageError("\(name)", "missing") }
            return absent
        }
        var value: Value = try next(name)
        while try isNext(number) { value = try next(name) }
        return value
    }

    /// Reads the value of the next field. A ``Choice`` calls this for its case.
    @inlinable public mutating func next<Value: FieldValue>(_ name: StaticString) throws(MessageError) -> Value {
        do throws(MessageError) { return try next() } catch { throw error.inside("\(name)") }
    }

    @inlinable mutating func next<Value: FieldValue>() throws(MessageError) -> Value {
        guard place.type == Value.wireType else {
            throw MessageError("", "encoded as \(place.type), not as \(Value.wireType)")
        }
        let value = try Value.read(from: &self)
        try advance()
        return value
    }

    /// Size of an encoded id, which is big-endian.
    private static let idBytes = 16

    @usableFromInline mutating func append(id: UInt128) { withUnsafeBytes(of: id.bigEndian) { append($0) } }

    @usableFromInline mutating func id() throws(MessageError) -> UInt128 {
        let range = try takeBytes()
        guard range.count == MessageCoder.idBytes else {
            throw MessageError("", "an id of \(range.count) bytes, not \(MessageCoder.idBytes)")
        }
        return id(at: range.lowerBound)
    }

    private func id(at position: Int) -> UInt128 {
        UInt128(bigEndian: bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: position, as: UInt128.self) })
    }

    mutating func text() throws(MessageError) -> String {
        let range = try takeBytes()
        let text: String? = bytes.withUnsafeBufferPointer { all in
            let part = UnsafeBufferPointer(rebasing: all[range])
            // The validating initializer is not specialized, and takes several times as long.
            if part.reduce(0, |) < 0x80 { return String(decoding: part, as: UTF8.self) }
            return String(validating: part, as: UTF8.self)
        }
        guard let text else { throw MessageError("", "not valid UTF-8") }
        return text
    }
}
