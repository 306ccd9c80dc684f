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
            take("\"") ? rest.popJSONString(allowsControls: true, loneSurrogate: nil) : nil
        }
    }
}
