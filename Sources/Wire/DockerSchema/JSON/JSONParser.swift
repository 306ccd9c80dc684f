/// Parses JSON (RFC 8259).
struct JSONParser {
    private let bytes: [UInt8]
    private var position = 0
    private var depth = 0

    private init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// - Throws: `DecodingError.dataCorrupted` with the problem and its position.
    static func parse(_ bytes: some Sequence<UInt8>) throws -> JSONText {
        var parser = JSONParser(Array(bytes))
        // Skip a byte order mark, which some editors write.
        if parser.bytes.starts(with: [0xef, 0xbb, 0xbf]) { parser.position = 3 }
        let value = try parser.value()
        guard parser.next() == nil else { throw parser.unexpected("the end") }
        return value
    }

    /// Skips white space and returns the next byte without consuming it.
    private mutating func next() -> UInt8? {
        while position < bytes.count {
            switch bytes[position] {
            case 0x20, 0x0a, 0x0d, 0x09: position += 1
            case let byte: return byte
            }
        }
        return nil
    }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard next() == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    private mutating func value() throws -> JSONText {
        switch next() ?? 0 {
        case UInt8(ascii: "\""): return .string(try string())
        case UInt8(ascii: "{"): return try nested { parser in .object(try parser.members()) }
        case UInt8(ascii: "["): return try nested { parser in .array(try parser.items()) }
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): return .number(try number())
        case UInt8(ascii: "t"): return try word("true", .bool(true))
        case UInt8(ascii: "f"): return try word("false", .bool(false))
        case UInt8(ascii: "n"): return try word("null", .null)
        default: throw unexpected("a value")
        }
    }

    private mutating func nested(_ read: (inout JSONParser) throws -> JSONText) throws -> JSONText {
        guard depth < SchemaLimits.jsonDepth else {
            throw error("lists and objects are nested more than \(SchemaLimits.jsonDepth) deep")
        }
        position += 1
        depth += 1
        defer { depth -= 1 }
        return try read(&self)
    }

    private mutating func members() throws -> [JSONText.Member] {
        var members: [JSONText.Member] = []
        if take("}") { return members }
        repeat {
            guard next() == UInt8(ascii: "\"") else { throw unexpected("a name in quotes") }
            let name = try string()
            guard take(":") else { throw unexpected(":") }
            members.append(JSONText.Member(name: name, value: try value()))
        } while take(",")
        guard take("}") else { throw unexpected(", or }") }
        return members
    }

    private mutating func items() throws -> [JSONText] {
        var items: [JSONText] = []
        if take("]") { return items }
        repeat { items.append(try value()) } while take(",")
        guard take("]") else { throw unexpected(", or ]") }
        return items
    }

    private mutating func word(_ word: StaticString, _ value: JSONText) throws -> JSONText {
        let text = word.description.utf8
        guard bytes[position...].starts(with: text) else { throw unexpected("a value") }
        position += text.count
        return value
    }

    // MARK: Numbers

    private mutating func number() throws -> String {
        let start = position
        if bytes[position] == UInt8(ascii: "-") { position += 1 }
        // No other digits follow a leading zero.
        if position < bytes.count, bytes[position] == UInt8(ascii: "0") { position += 1 } else { try digits() }
        if position < bytes.count, bytes[position] == UInt8(ascii: ".") {
            position += 1
            try digits()
        }
        if position < bytes.count, bytes[position] | 0x20 == UInt8(ascii: "e") {
            position += 1
            if position < bytes.count, [UInt8(ascii: "+"), UInt8(ascii: "-")].contains(bytes[position]) {
                position += 1
            }
            try digits()
        }
        return String(decoding: bytes[start..<position], as: UTF8.self)
    }

    private mutating func digits() throws {
        let start = position
        while position < bytes.count, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(bytes[position]) {
            position += 1
        }
        guard position > start else { throw unexpected("a digit") }
    }

    // MARK: Strings

    private mutating func string() throws -> String {
        position += 1
        let start = position
        // The decoded bytes up to the last escape; empty for nearly all strings.
        var unescaped: [UInt8] = []
        var pieceStart = start
        var isASCII = true
        while position < bytes.count {
            switch bytes[position] {
            case UInt8(ascii: "\""):
                let piece = bytes[pieceStart..<position]
                // `String(validating:)` is not specialized, and several times slower.
                let text =
                    isASCII && pieceStart == start
                    ? String(decoding: piece, as: UTF8.self) : String(validating: unescaped + piece, as: UTF8.self)
                guard let text else { throw error("the string at byte \(start - 1) is not UTF-8") }
                position += 1
                return text
            case UInt8(ascii: "\\"):
                unescaped += bytes[pieceStart..<position]
                unescaped += String(try escaped()).utf8
                pieceStart = position
            case 0..<0x20: throw error("the string at byte \(start - 1) has a control character that is not escaped")
            case 0x80...:
                isASCII = false
                position += 1
            default: position += 1
            }
        }
        throw error("the string at byte \(start - 1) does not end")
    }

    private mutating func escaped() throws -> Unicode.Scalar {
        let start = position
        position += 2
        switch start + 1 < bytes.count ? bytes[start + 1] : 0 {
        case UInt8(ascii: "\""): return "\""
        case UInt8(ascii: "\\"): return "\\"
        case UInt8(ascii: "/"): return "/"
        case UInt8(ascii: "b"): return "\u{08}"
        case UInt8(ascii: "f"): return "\u{0c}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"):
            if let first = hexadecimal() {
                if let scalar = Unicode.Scalar(first) { return scalar }
                // Code points above 0xffff take two escapes, a high and a low surrogate.
                if bytes[position...].starts(with: "\\u".utf8) {
                    position += 2
                    if let second = hexadecimal(), UTF16.isLeadSurrogate(first), UTF16.isTrailSurrogate(second),
                        let scalar = Unicode.Scalar(0x10000 + (UInt32(first & 0x3ff) << 10 | UInt32(second & 0x3ff)))
                    {
                        return scalar
                    }
                }
            }
        default: break
        }
        throw error("the escape at byte \(start) is not valid")
    }

    private mutating func hexadecimal() -> UInt16? {
        let digits = bytes[position...].prefix(4)
        guard digits.count == 4, digits.allSatisfy({ Character(Unicode.Scalar($0)).isHexDigit }) else { return nil }
        position += 4
        return UInt16(String(decoding: digits, as: UTF8.self), radix: 16)
    }

    // MARK: Errors

    private mutating func unexpected(_ expected: String) -> DecodingError {
        guard next() != nil else { return error("it ends where \(expected) is expected") }
        return error("\(expected) is expected at byte \(position)")
    }

    private func error(_ text: String) -> DecodingError {
        .dataCorrupted(DecodingError.Context(codingPath: [], debugDescription: text))
    }
}
