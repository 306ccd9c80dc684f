/// Decodes text files.
public enum FileText {
    /// Decodes UTF-8, or UTF-16 with a byte-order mark as Windows editors and shells write it. The mark is removed.
    ///
    /// - Returns: nil if the encoding is invalid.
    public static func decoded(_ bytes: [UInt8]) -> String? {
        if bytes.starts(with: [0xff, 0xfe]) { return utf16(bytes) { UInt16($0) | UInt16($1) << 8 } }
        if bytes.starts(with: [0xfe, 0xff]) { return utf16(bytes) { UInt16($0) << 8 | UInt16($1) } }
        return String(validating: bytes.dropFirst(bytes.starts(with: [0xef, 0xbb, 0xbf]) ? 3 : 0), as: UTF8.self)
    }

    /// Also accepts comment lines in another encoding, as Compose does.
    static func decoded(envFile bytes: [UInt8]) -> String? {
        if let text = decoded(bytes) { return text }
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        let areValid = lines.allSatisfy {
            $0.first == UInt8(ascii: "#") || String(validating: $0, as: UTF8.self) != nil
        }
        return areValid ? decoded(Array(String(decoding: bytes, as: UTF8.self).utf8)) : nil
    }

    private static func utf16(_ bytes: [UInt8], _ unit: (UInt8, UInt8) -> UInt16) -> String? {
        guard bytes.count.isMultiple(of: 2) else { return nil }
        let units = stride(from: 2, to: bytes.count, by: 2).map { unit(bytes[$0], bytes[$0 + 1]) }
        return String(validating: units, as: UTF16.self)
    }
}
