import Primitives

/// Encodes bytes as a JSON string the way Docker's json-file driver does.
///
/// Programs may write large amounts of binary data, such as a tar file, so bytes go into a preallocated buffer instead
/// of being appended one by one.
enum JSONEscaping {
    /// The longest encoding of one byte: `\u001b`, `\ufffd`.
    private static let longest = 6
    private static let replacement = Array("\\ufffd".utf8)

    /// The encoding of each ASCII byte.
    private static let characters: [[UInt8]] = (UInt8(0)..<0x80).map { byte in
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"): [UInt8(ascii: "\\"), byte]
        case UInt8(ascii: "\n"): Array("\\n".utf8)
        case UInt8(ascii: "\r"): Array("\\r".utf8)
        case UInt8(ascii: "\t"): Array("\\t".utf8)
        case 0..<0x20, UInt8(ascii: "<"), UInt8(ascii: ">"), UInt8(ascii: "&"), 0x7f:
            Array("\\u00".utf8) + Array(Hexadecimal.text(of: [byte]).utf8)
        default: [byte]
        }
    }

    /// Whether a byte needs no escaping.
    private static let isPlain: [Bool] = characters.map { $0.count == 1 } + [Bool](repeating: false, count: 0x80)

    /// Appends the string without its quotes. Bytes that are not UTF-8 become `\ufffd`, one for each.
    static func append(_ bytes: ArraySlice<UInt8>, to output: inout [UInt8]) {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: bytes.count * longest) { room in
            let count = bytes.withUnsafeBufferPointer { write($0, to: room) }
            output += UnsafeBufferPointer(rebasing: room[..<count])
        }
    }

    /// Returns how many bytes it wrote.
    private static func write(_ bytes: UnsafeBufferPointer<UInt8>, to room: UnsafeMutableBufferPointer<UInt8>) -> Int {
        let isPlain = isPlain
        let replacement = replacement
        var count = 0
        func add(_ other: [UInt8]) {
            for byte in other {
                room[count] = byte
                count += 1
            }
        }
        var index = 0
        while index < bytes.count {
            let byte = bytes[index]
            if isPlain[Int(byte)] {
                room[count] = byte
                count += 1
                index += 1
            } else if byte < 0x80 {
                add(characters[Int(byte)])
                index += 1
            } else if let length = characterLength(bytes, at: index) {
                if length == 3, byte == 0xe2, bytes[index + 1] == 0x80, bytes[index + 2] & 0xfe == 0xa8 {
                    // U+2028 and U+2029 are escaped, because they end a line in JavaScript.
                    add(Array((bytes[index + 2] == 0xa8 ? "\\u2028" : "\\u2029").utf8))
                } else {
                    for offset in 0..<length { room[count + offset] = bytes[index + offset] }
                    count += length
                }
                index += length
            } else {
                add(replacement)
                index += 1
            }
        }
        return count
    }

    /// The length of the well-formed character at an index (Unicode 15, table 3-7); nil when there is none.
    private static func characterLength(_ bytes: UnsafeBufferPointer<UInt8>, at index: Int) -> Int? {
        let length: Int
        var second: ClosedRange<UInt8> = 0x80...0xbf
        switch bytes[index] {
        case 0xc2...0xdf: length = 2
        case 0xe0:
            length = 3
            second = 0xa0...0xbf
        case 0xed:
            length = 3
            second = 0x80...0x9f
        case 0xe1...0xef: length = 3
        case 0xf0:
            length = 4
            second = 0x90...0xbf
        case 0xf1...0xf3: length = 4
        case 0xf4:
            length = 4
            second = 0x80...0x8f
        default: return nil
        }
        guard index + length <= bytes.count, second.contains(bytes[index + 1]) else { return nil }
        for offset in 2..<max(2, length) where bytes[index + offset] & 0xc0 != 0x80 { return nil }
        return length
    }
}
