/// Keeps text from files, labels, commands and errors from controlling the terminal. ``Console`` and ``TextTable``
/// apply it to all that they print.
///
/// Control characters are spelt out: `\n`, `\x1b`, `\u202e`. Backslashes stay, so that escaping twice changes nothing.
/// The characters that JSON may contain unescaped get JSON's own notation.
package enum TerminalText {
    /// Text for a table's cell, or for a line that must remain one line.
    package static func line(_ text: String) -> String { escaped(text, keepsLayout: false) }

    /// Text that keeps its line breaks and tabs.
    package static func lines(_ text: String) -> String { escaped(text, keepsLayout: true) }

    /// Removes the sequences that set colors, for quoting a program's output.
    package static func withoutColors(_ text: String) -> String {
        text.utf8.contains(0x1b) ? text.replacing(/\x{1b}\[[0-9;]*m/, with: "") : text
    }

    private static func escaped(_ text: String, keepsLayout: Bool) -> String {
        if isPlain(text, keepsLayout: keepsLayout) { return text }
        var result = ""
        for scalar in text.unicodeScalars {
            switch scalar.value {
            case 0x0a: result += keepsLayout ? "\n" : "\\n"
            case 0x09: result += keepsLayout ? "\t" : "\\t"
            case 0x0d: result += "\\r"
            case ..<0x20: result += "\\x" + digits(scalar, count: 2)
            // DEL, the C1 controls, line separators, and the characters that override the direction of text.
            case 0x7f...0x9f, 0x2028...0x202e, 0x2066...0x2069: result += "\\u" + digits(scalar, count: 4)
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }

    /// The fast path for printable ASCII.
    private static func isPlain(_ text: String, keepsLayout: Bool) -> Bool {
        var text = text
        return text.withUTF8 { bytes in
            guard var next = bytes.baseAddress else { return true }
            let end = next + bytes.count
            while next != end {
                let byte = next.pointee
                if byte >= 0x7f || byte < 0x20 && !(keepsLayout && byte == 0x0a) { return false }
                next += 1
            }
            return true
        }
    }

    private static func digits(_ scalar: Unicode.Scalar, count: Int) -> String {
        let digits = String(scalar.value, radix: 16)
        return String(repeating: "0", count: count - digits.count) + digits
    }
}
