import Primitives

/// Reads and writes dotenv files as SOPS does: quotes belong to the value, and `\n` stands for a line break.
enum DotEnvFormat {
    static let metadataPrefix = "sops_"

    static func read(_ text: String) throws(SOPSError) -> Tree {
        var entries: [Tree.Entry] = []
        // SOPS takes a carriage return for a part of the value, and writes none after its metadata. If those lines have
        // one, all line ends were converted later.
        let exact = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map {
            Substring($0)
        }
        let isConverted = exact.contains { $0.hasPrefix(metadataPrefix) && $0.utf8.last == UInt8(ascii: "\r") }
        for (index, line) in (isConverted ? text.lines : exact).enumerated() where !line.isEmpty {
            if line.hasPrefix("#") {
                entries.append(Tree.Entry(key: "", value: .comment(Array(line.utf8.dropFirst()))))
                continue
            }
            guard let sign = line.utf8.firstIndex(of: UInt8(ascii: "=")) else {
                throw SOPSError("line \(index + 1) is not KEY=VALUE")
            }
            let value = String(decoding: line.utf8[sign...].dropFirst(), as: UTF8.self).replacing("\\n", with: "\n")
            entries.append(Tree.Entry(key: String(decoding: line.utf8[..<sign], as: UTF8.self), value: Tree(value)))
        }
        return .map(entries)
    }

    static func text(of tree: Tree) -> String {
        tree.entries.map { entry in
            if case .comment(let bytes) = entry.value { return "#\(String(decoding: bytes, as: UTF8.self).oneLine)\n" }
            return "\(entry.key)=\((entry.value.string ?? "").oneLine)\n"
        }.joined()
    }

    /// An env file for Compose with the scalars of a YAML or JSON map. No character of a value is interpreted.
    static func literalText(of entries: [Tree.Entry]) throws(SOPSError) -> String {
        var text = ""
        for entry in entries where !entry.value.isComment {
            guard let value = entry.value == .null ? "" : entry.value.string else {
                throw SOPSError("\(entry.key) is a list or a map, which cannot be a variable")
            }
            text += "\(entry.key.oneLine)=\""
            for scalar in value.unicodeScalars {
                switch scalar {
                case "\\", "\"", "$": text += "\\\(scalar)"
                case "\n": text += "\\n"
                case "\r": text += "\\r"
                default: text.unicodeScalars.append(scalar)
                }
            }
            text += "\"\n"
        }
        return text
    }
}

/// Reads and writes INI files as SOPS writes them: a map of sections.
enum INIFormat {
    /// The section of the keys before the first heading.
    private static let firstSection = "DEFAULT"
    private static let longQuote = "\"\"\""

    static func read(_ text: String) throws(SOPSError) -> Tree {
        var sections: [(name: String, entries: [Tree.Entry])] = [(firstSection, [])]
        // A comment belongs to the key or heading that follows it.
        var comments: [Tree.Entry] = []
        var lines = text.lines[...]
        while let line = lines.popFirst()?.drop(while: \.isWhitespace) {
            if line.isEmpty { continue }
            if line.hasPrefix(";") || line.hasPrefix("#") {
                comments.append(Tree.Entry(key: "", value: .comment(Array(line.dropFirst().stripped.utf8))))
                continue
            }
            if line.hasPrefix("["), let end = line.lastIndex(of: "]") {
                sections.append((String(line[..<end].dropFirst()), comments))
            } else if let entry = entry(line, &lines) {
                sections[sections.count - 1].entries += comments + [entry]
            } else {
                throw SOPSError("line \(lines.startIndex) is not KEY = VALUE")
            }
            comments = []
        }
        return .map(sections.map { Tree.Entry(key: $0.name, value: .map($0.entries)) })
    }

    private static func entry(_ line: Substring, _ lines: inout ArraySlice<Substring>) -> Tree.Entry? {
        let quotedKey = line.hasPrefix("`") ? line.dropFirst().prefix { $0 != "`" } : nil
        guard let sign = line[(quotedKey?.endIndex ?? line.startIndex)...].firstIndex(of: "=") else { return nil }
        let key = String(quotedKey ?? line[..<sign].stripped)
        let rest = line[sign...].dropFirst().drop(while: \.isWhitespace)
        if rest.hasPrefix(longQuote) {
            var parts = [rest.dropFirst(longQuote.count)]
            while parts.last?.hasSuffix(longQuote) == false {
                guard let next = lines.popFirst() else { return nil }
                parts.append(next)
            }
            return Tree.Entry(key: key, value: Tree(parts.joined(separator: "\n").dropLast(longQuote.count)))
        }
        let value = rest.stripped
        let inner = value.dropFirst().dropLast()
        let isQuoted =
            value.count >= 2 && value.first == value.last
            && (value.first == "`" || value.first == "\"" && !inner.contains("\""))
        return Tree.Entry(key: key, value: Tree(isQuoted ? inner : value))
    }

    static func text(of tree: Tree) -> String {
        tree.entries.filter { $0.key != firstSection || !$0.value.entries.isEmpty }.map { section in
            let width = section.value.entries.map { written(key: $0.key).count }.max() ?? 0
            var lines = section.value.entries.map { entry in
                if case .comment(let bytes) = entry.value {
                    return String(decoding: bytes, as: UTF8.self).lines.map { line in
                        (line.hasPrefix(";") || line.hasPrefix("#") ? "" : "; ") + "\(line)\n"
                    }.joined()
                }
                let key = written(key: entry.key)
                return
                    "\(key)\(String(repeating: " ", count: width - key.count)) = \(written(entry.value.string ?? ""))\n"
            }
            let heading = section.value.entries.first?.value.isComment == true ? 1 : 0
            if section.key != firstSection { lines.insert("[\(section.key)]\n", at: heading) }
            return lines.joined()
        }.joined(separator: "\n")
    }

    private static func written(key: String) -> String { key.contains { "\"=:".contains($0) } ? "`\(key)`" : key }

    private static func written(_ value: String) -> String {
        if value.contains(where: { $0.isNewline || $0 == "`" }) { return longQuote + value + longQuote }
        if value.contains(where: { "#;".contains($0) }) { return "`\(value)`" }
        return value.stripped == value ? value : "\"\(value)\""
    }
}

extension String {
    /// Git may check a file out with Windows' line ends.
    var lines: [Substring] { split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" } }

    fileprivate var oneLine: String { unicodeScalars.map { $0 == "\n" ? "\\n" : String($0) }.joined() }
}
