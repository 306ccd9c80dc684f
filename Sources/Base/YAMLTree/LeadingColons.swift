/// Hides from libyaml the colon that begins a text, as in `[--address, :9001]`. YAML 1.2 allows it, but within brackets
/// libyaml takes it for the end of a key.
///
/// Every scalar gets its colons back, so it does no harm to hide one within quotes.
struct LeadingColons {
    /// A character for private use. It takes one column, like the colon.
    private static let standIn: Unicode.Scalar = "\u{10FFFD}"
    private static let standInBytes = Array(String(standIn).utf8)

    private let offsets: [Int]
    /// The text for libyaml.
    let bytes: [UInt8]

    init(_ text: String) {
        let original = Array(text.utf8)
        let found = Self.find(in: original)
        var hidden: [UInt8] = []
        var start = 0
        for offset in found {
            hidden += original[start..<offset]
            hidden += Self.standInBytes
            start = offset + 1
        }
        hidden += original[start...]
        offsets = found
        bytes = hidden
    }

    func restored(_ text: String) -> String {
        guard !offsets.isEmpty else { return text }
        var result = ""
        for scalar in text.unicodeScalars { result.unicodeScalars.append(scalar == Self.standIn ? ":" : scalar) }
        return result
    }

    /// The place in the original text of an offset in ``bytes``.
    func original(offset: Int) -> Int {
        var result = offset
        for colon in offsets where colon < result { result -= Self.standInBytes.count - 1 }
        return result
    }

    /// Finds none in a text that may have the stand-in itself.
    private static func find(in bytes: [UInt8]) -> [Int] {
        let (colon, backslash, lead) = (UInt8(ascii: ":"), UInt8(ascii: "\\"), standInBytes[0])
        var found: [Int] = []
        var index = 0
        while index + 1 < bytes.count {
            let byte = bytes[index]
            if byte == lead || (byte == backslash && bytes[index...].starts(with: "\\U001".utf8)) { return [] }
            if byte == colon, bytes[index + 1] > 0x20, beginsText(at: index, of: bytes) { found.append(index) }
            index += 1
        }
        return found
    }

    private static func beginsText(at index: Int, of bytes: [UInt8]) -> Bool {
        guard !",[]{}".utf8.contains(bytes[index + 1]), let last = bytes[..<index].lastIndex(where: { $0 > 0x20 })
        else { return false }
        if "[{,".utf8.contains(bytes[last]) { return true }
        if bytes[last] == UInt8(ascii: ":") { return last < index - 1 }
        // A comment may end the line before. After a key in JSON's style, a colon needs no space.
        return bytes[last..<index].contains(UInt8(ascii: "\n")) && !"\"']}".utf8.contains(bytes[last])
    }
}
