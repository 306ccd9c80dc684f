import Primitives

extension Element {
    /// The value as a YAML document that parses to the same value. Dollar signs are doubled to protect them from
    /// interpolation.
    var yaml: String {
        var lines: [String] = []
        write(to: &lines, indent: "", prefix: "", path: [])
        return lines.map { $0 + "\n" }.joined()
    }

    /// - Parameter path: the keys that lead here; list items use the path of their list.
    private func write(to lines: inout [String], indent: String, prefix: String, path: [String]) {
        switch content {
        case .list(let items) where !items.isEmpty:
            if !prefix.isEmpty { lines.append(prefix) }
            for item in items { item.write(to: &lines, indent: indent + "  ", item: indent + "-", path: path) }
        case .map(let entries) where !entries.isEmpty:
            if !prefix.isEmpty { lines.append(prefix) }
            for entry in entries {
                let inner = entry.value.isMap ? indent + "  " : indent
                entry.value.write(
                    to: &lines, indent: inner, prefix: indent + Element.key(entry.key) + ":", path: path + [entry.key])
            }
        default:
            let text = inlineText(at: path)
            lines.append(prefix.isEmpty ? text : prefix + " " + text)
        }
    }

    /// Writes a list item, with its first key on the line of the dash.
    private func write(to lines: inout [String], indent: String, item dash: String, path: [String]) {
        guard case .map(let entries) = content, !entries.isEmpty else {
            write(to: &lines, indent: indent, prefix: dash, path: path)
            return
        }
        var inner: [String] = []
        write(to: &inner, indent: indent, prefix: "", path: path)
        if let first = inner.first { inner[0] = dash + " " + first.dropFirst(indent.count) }
        lines += inner
    }

    private func inlineText(at path: [String]) -> String {
        switch content {
        case .null: "null"
        case .list: "[]"
        case .map: "{}"
        case .scalar(let scalar): PrintedValue.text(of: scalar, at: path) ?? Element.quoted(scalar.text)
        }
    }

    /// Whether `text` has neither YAML syntax nor variables.
    static func isSafe(_ text: String) -> Bool {
        let isWord = text.utf8.allSatisfy { $0.isLetterOrDigit || "._/+-".utf8.contains($0) }
        guard isWord, let first = text.utf8.first else { return false }
        return first != UInt8(ascii: "-") || (text.count > 1 && Int(text) != nil)
    }

    private static func key(_ key: String) -> String {
        isSafe(key) && !PrintedValue.needsQuotesAsString(key) ? key : quotedKey(key)
    }

    private static func quoted(_ text: String) -> String { quotedKey(text.replacing("$", with: "$$")) }

    /// Does not escape dollar signs, because keys are not interpolated.
    static func quotedKey(_ text: String) -> String {
        var result = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"": result += "\\\""
            case "\\": result += "\\\\"
            case "\n": result += "\\n"
            case "\t": result += "\\t"
            case "\r": result += "\\r"
            case "\0"..<" ", "\u{7f}"..."\u{9f}", "\u{2028}"..."\u{202e}", "\u{2066}"..."\u{2069}", "\u{feff}":
                let digits = String(scalar.value, radix: 16)
                result += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }
}
