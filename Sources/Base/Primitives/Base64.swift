/// RFC 4648 §4 and §5: the standard alphabet or the one for URLs, padded or not.
public enum Base64 {
    private static let alphabet: [UInt8] = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    /// The value of each character; above 63 for invalid ones.
    private static let values: [UInt8] = {
        var values = [UInt8](repeating: 0xff, count: 256)
        for (value, character) in alphabet.enumerated() { values[Int(character)] = UInt8(value) }
        values[Int(UInt8(ascii: "-"))] = 62
        values[Int(UInt8(ascii: "_"))] = 63
        return values
    }()

    /// Writes the standard alphabet, with padding.
    public static func encode(_ bytes: [UInt8]) -> String {
        let digits: [UInt8] = alphabet
        let padding: UInt8 = UInt8(ascii: "=")
        return String(unsafeUninitializedCapacity: (bytes.count + 2) / 3 * 4) { text in
            var length: Int = 0
            for start in stride(from: 0, to: bytes.count, by: 3) {
                let count: Int = bytes.count - start
                var bits: Int = Int(bytes[start]) << 16
                if count > 1 { bits |= Int(bytes[start + 1]) << 8 }
                if count > 2 { bits |= Int(bytes[start + 2]) }
                text[length] = digits[bits >> 18]
                text[length + 1] = digits[bits >> 12 & 63]
                text[length + 2] = count > 1 ? digits[bits >> 6 & 63] : padding
                text[length + 3] = count > 2 ? digits[bits & 63] : padding
                length += 4
            }
            return length
        }
    }

    /// nil for invalid input.
    public static func decode(_ text: String) -> [UInt8]? {
        var text: String = text
        return text.withUTF8 { decode($0) }
    }

    /// nil for invalid input.
    public static func decode(_ characters: UnsafeBufferPointer<UInt8>) -> [UInt8]? {
        let padding = characters.suffix(2).count { $0 == UInt8(ascii: "=") }
        let count = characters.count - padding
        // A single trailing character holds only six bits, and complete groups take no padding.
        guard count % 4 != 1, padding == 0 || count % 4 != 0 else { return nil }
        var isValid = true
        let bytes = [UInt8](unsafeUninitializedCapacity: (count / 4 + 1) * 3) { bytes, length in
            values.withUnsafeBufferPointer { values in
                var position = 0
                while position + 4 <= count {
                    let (a, b) = (values[Int(characters[position])], values[Int(characters[position + 1])])
                    let (c, d) = (values[Int(characters[position + 2])], values[Int(characters[position + 3])])
                    if a | b | c | d > 63 { isValid = false }
                    bytes[length] = a << 2 | b >> 4
                    bytes[length + 1] = b << 4 | c >> 2
                    bytes[length + 2] = c << 6 | d
                    position += 4
                    length += 3
                }
                let rest = (position..<count).map { values[Int(characters[$0])] }
                if rest.contains(where: { $0 > 63 }) { isValid = false }
                if rest.count > 1 {
                    bytes[length] = rest[0] << 2 | rest[1] >> 4
                    length += 1
                }
                if rest.count > 2 {
                    bytes[length] = rest[1] << 4 | rest[2] >> 2
                    length += 1
                }
            }
        }
        return isValid ? bytes : nil
    }
}
