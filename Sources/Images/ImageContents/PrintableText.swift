import Primitives

/// Text that is safe to print on a terminal: it cannot move the cursor, change colors or reverse the text direction, as
/// file names otherwise could.
///
/// Such characters are escaped as `\x1b` or `\u{202e}`. A backslash is doubled, so that different names stay different.
public struct PrintableText: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByStringLiteral {
    public let text: String

    /// Escapes a name or any other raw text.
    public init(escaping text: String) { self.init(text, keepsBackslashes: false) }

    /// Escapes the bytes of a name. Invalid UTF-8 is written as hexadecimal escapes.
    public init(escaping bytes: some Collection<UInt8>) {
        if let text = String(validating: bytes, as: UTF8.self) {
            self.init(escaping: text)
        } else {
            self.init(
                joined: bytes.reduce(into: "") { text, byte in
                    text +=
                        byte < 0x80 ? PrintableText.escaped(Unicode.Scalar(byte), false) : PrintableText.number(byte)
                })
        }
    }

    /// Takes text that its sender has already escaped. The sender is not trusted, so control characters are still
    /// escaped.
    public init(escaped text: String) { self.init(text, keepsBackslashes: true) }

    public init(stringLiteral text: StaticString) { self.text = text.description }

    private init(_ text: String, keepsBackslashes: Bool) {
        let isPlain = text.utf8.allSatisfy { (0x20..<0x7f).contains($0) && (keepsBackslashes || $0 != 0x5c) }
        self.text =
            isPlain
            ? text
            : text.unicodeScalars.reduce(into: "") { $0 += PrintableText.escaped($1, keepsBackslashes) }
    }

    private static func escaped(_ scalar: Unicode.Scalar, _ keepsBackslashes: Bool) -> String {
        if scalar == "\\" { return keepsBackslashes ? "\\" : "\\\\" }
        switch scalar.properties.generalCategory {
        case .control where scalar.value < 0x80: return number(UInt8(scalar.value))
        case .control, .format, .lineSeparator, .paragraphSeparator, .surrogate:
            return "\\u{" + String(scalar.value, radix: 16) + "}"
        default: return String(scalar)
        }
    }

    private static func number(_ byte: UInt8) -> String {
        "\\x" + Hexadecimal.text(of: [byte])
    }

    public var description: String { text }

    public static func < (a: Self, b: Self) -> Bool { a.text < b.text }

    public static func + (a: Self, b: Self) -> Self { Self(joined: a.text + b.text) }

    /// For text joined from parts that are already printable.
    private init(joined text: String) { self.text = text }

    // MARK: Layout

    /// The display width in terminal columns.
    public var columns: Int {
        text.utf8.count == text.unicodeScalars.count
            ? text.utf8.count : text.unicodeScalars.reduce(0) { $0 + PrintableText.columns(of: $1) }
    }

    /// Truncates the text to this width, ending it with an ellipsis.
    public func cut(to columns: Int) -> PrintableText {
        guard self.columns > columns else { return self }
        guard columns > 0 else { return "" }
        var (rest, cut) = (columns - 1, "")
        for scalar in text.unicodeScalars {
            rest -= PrintableText.columns(of: scalar)
            if rest < 0 { break }
            cut.unicodeScalars.append(scalar)
        }
        return PrintableText(joined: cut + "…")
    }

    /// East Asian characters and emoji are wide (Unicode Standard Annex 11); combining marks have zero width.
    private static func columns(of scalar: Unicode.Scalar) -> Int {
        if scalar.value < 0x300 { return 1 }
        switch scalar.properties.generalCategory {
        case .nonspacingMark, .enclosingMark: return 0
        default: break
        }
        let isWide =
            switch scalar.value {
            case 0x1100...0x115f, 0x2e80...0xa4cf, 0xac00...0xd7a3, 0xf900...0xfaff, 0xfe30...0xfe6f, 0xff00...0xff60,
                0xffe0...0xffe6, 0x1f300...0x1faff, 0x20000...0x3fffd:
                true
            default: false
            }
        return isWide ? 2 : 1
    }
}
