import Primitives

/// Cleans values that users copy from terminals, chats and files with CRLF line ends.
package enum Pasted {
    /// Quotes, a shell's line continuation, the byte order mark and the zero-width space. No token or key has them.
    private static let decoration = Set("'\"`\u{2018}\u{2019}\u{201C}\u{201D}\\\u{FEFF}\u{200B}")

    /// The `transform` of an argument that names a service or stack.
    package static func name(_ text: String) -> String { String(text.stripped) }

    /// Splits at white space, and drops quotes.
    package static func words(_ text: String) -> [String] {
        let plain: String = text.filter { !decoration.contains($0) }
        return plain.split(whereSeparator: \.isWhitespace).map { String($0) }
    }

    /// A `SWMKEY-` key without quotes and white space. Other texts are unchanged.
    package static func key(_ text: String) -> String {
        let key = words(text).joined()
        return key.hasPrefix("SWMKEY-") ? key : text
    }
}
