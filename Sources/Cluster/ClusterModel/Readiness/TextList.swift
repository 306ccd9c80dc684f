import Primitives

/// Encodes a list of strings in a single string, as a JSON array.
public enum TextList {
    public static func text(of list: [String]) -> String { "[" + list.map(quoted).joined(separator: ",") + "]" }

    private static func quoted(_ text: String) -> String {
        var result = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": result += "\\" + String(scalar)
            case "\n": result += "\\n"
            case _ where scalar.value < 0x20:
                result += "\\u00" + Hexadecimal.text(of: [UInt8(scalar.value)])
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }

    /// - Returns: nil for anything other than an array of strings.
    public static func read(_ text: String) -> [String]? {
        var reader = Reader(rest: text.unicodeScalars[...])
        return reader.list()
    }

    private struct Reader {
        var rest: Substring.UnicodeScalarView

        mutating func list() -> [String]? {
            guard take("[") else { return nil }
            var list: [String] = []
            if !take("]") {
                repeat {
                    guard let text = string() else { return nil }
                    list.append(text)
                } while take(",")
                guard take("]") else { return nil }
            }
            skipBlanks()
            return rest.isEmpty ? list : nil
        }

        private mutating func skipBlanks() {
            while let first = rest.first, [" ", "\t", "\n", "\r"].contains(first) { rest.removeFirst() }
        }

        /// Skips whitespace, then consumes `wanted` if it is next.
        private mutating func take(_ wanted: Unicode.Scalar) -> Bool {
            skipBlanks()
            guard rest.first == wanted else { return false }
            rest.removeFirst()
            return true
        }

        private mutating func string() -> String? {
            guard take("\"") else { return nil }
            var text = String.UnicodeScalarView()
            while let scalar = rest.popFirst() {
                switch scalar {
                case "\"": return String(text)
                case "\\":
                    guard let escaped = escaped() else { return nil }
                    text.append(escaped)
                default: text.append(scalar)
                }
            }
            return nil
        }

        private mutating func escaped() -> Unicode.Scalar? {
            guard let scalar = rest.popFirst() else { return nil }
            return switch scalar {
            case "\"": "\""
            case "\\": "\\"
            case "/": "/"
            case "b": "\u{8}"
            case "f": "\u{c}"
            case "n": "\n"
            case "r": "\r"
            case "t": "\t"
            case "u": numbered()
            default: nil
            }
        }

        /// Parses the rest of a `\u` escape: `00e9`, or a surrogate pair such as `d83d\udc0b`.
        private mutating func numbered() -> Unicode.Scalar? {
            guard let first = number() else { return nil }
            guard (0xd800..<0xdc00).contains(first) else { return Unicode.Scalar(first) }
            guard rest.popFirst() == "\\", rest.popFirst() == "u", let second = number(),
                (0xdc00..<0xe000).contains(second)
            else { return nil }
            return Unicode.Scalar(0x10000 + (first - 0xd800) << 10 + (second - 0xdc00))
        }

        private mutating func number() -> UInt32? {
            let digits = rest.prefix(4)
            guard digits.count == 4, digits.allSatisfy(\.properties.isASCIIHexDigit) else { return nil }
            rest = rest.dropFirst(4)
            return UInt32(String(String.UnicodeScalarView(digits)), radix: 16)
        }
    }
}
