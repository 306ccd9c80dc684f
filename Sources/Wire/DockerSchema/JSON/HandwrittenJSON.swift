import Primitives

/// Builds JSON by hand, for frequently sent responses. The caller must produce valid JSON with members sorted by name,
/// as ``DockerJSON/encode(_:pretty:)`` does.
public struct HandwrittenJSON: Sendable {
    public private(set) var bytes: [UInt8] = []

    public init(reserving count: Int) { bytes.reserveCapacity(count) }

    /// Appends the text verbatim.
    public mutating func add(_ json: StaticString) { json.withUTF8Buffer { bytes.append(contentsOf: $0) } }

    /// - Parameter json: written verbatim before the number.
    public mutating func add(_ json: StaticString, _ number: UInt64) {
        add(json)
        JSONSpelling.write(number, to: &bytes)
    }

    /// - Parameter json: written verbatim before the text, which is quoted and escaped.
    public mutating func add(_ json: StaticString, _ text: String) {
        add(json)
        JSONSpelling.write(text, to: &bytes)
    }
}

/// Writes JSON numbers and strings.
enum JSONSpelling {
    static func write(_ number: UInt64, to bytes: inout [UInt8]) { bytes.append(decimal: number) }

    static func write(_ text: String, to bytes: inout [UInt8]) {
        bytes.append(UInt8(ascii: "\""))
        var text = text
        text.withUTF8 { text in
            // Nearly always there is nothing to escape.
            let isPlain = text.allSatisfy { $0 >= 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            if isPlain { bytes.append(contentsOf: text) } else { writeEscaped(text, to: &bytes) }
        }
        bytes.append(UInt8(ascii: "\""))
    }

    private static func writeEscaped(_ text: UnsafeBufferPointer<UInt8>, to bytes: inout [UInt8]) {
        for byte in text {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): bytes += [UInt8(ascii: "\\"), byte]
            case 0x20...: bytes.append(byte)
            case 0x08: bytes += "\\b".utf8
            case 0x09: bytes += "\\t".utf8
            case 0x0a: bytes += "\\n".utf8
            case 0x0c: bytes += "\\f".utf8
            case 0x0d: bytes += "\\r".utf8
            default: bytes += "\\u00\(Hexadecimal.text(of: [byte]))".utf8
            }
        }
    }
}
