/// Reads and writes JSON. Unlike a decoder, it keeps the order of keys and the digits of numbers.
struct JSONFormat {
    private var rest: ArraySlice<UInt8>

    static func read(_ bytes: [UInt8]) throws(SOPSError) -> Tree {
        var parser = JSONFormat(rest: bytes[...])
        let tree = try parser.value(depth: 0)
        parser.skipBlanks()
        guard parser.rest.isEmpty else { throw parser.fault }
        return tree
    }

    private var fault: SOPSError { SOPSError("it is not JSON at byte \(rest.startIndex)") }

    private mutating func skipBlanks() { rest = rest.drop { $0 == 0x20 || $0 == 0x09 || $0 == 0x0a || $0 == 0x0d } }

    private mutating func take(_ word: String) -> Bool {
        skipBlanks()
        guard rest.starts(with: word.utf8) else { return false }
        rest = rest.dropFirst(word.utf8.count)
        return true
    }

    private mutating func value(depth: Int) throws(SOPSError) -> Tree {
        guard depth <= SOPSLimits.nestingLevels else { throw .tooDeep }
        if take("\"") { return .text(try restOfText()) }
        if take("null") { return .null }
        if take("true") { return .flag(true) }
        if take("false") { return .flag(false) }
        if take("[") {
            var items: [Tree] = []
            while !take("]") {
                guard items.isEmpty || take(",") else { throw fault }
                items.append(try value(depth: depth + 1))
            }
            return .list(items)
        }
        if take("{") {
            var entries: [Tree.Entry] = []
            while !take("}") {
                guard entries.isEmpty || take(","), take("\"") else { throw fault }
                let key = String(decoding: try restOfText(), as: UTF8.self)
                guard take(":") else { throw fault }
                entries.append(Tree.Entry(key: key, value: try value(depth: depth + 1)))
            }
            return .map(entries)
        }
        let digits = rest.prefix { "+-.0123456789eE".utf8.contains($0) }
        let number = String(decoding: digits, as: UTF8.self)
        guard Double(number) != nil else { throw fault }
        rest = rest.dropFirst(digits.count)
        return .number(number)
    }

    private static let escapes: [Unicode.Scalar: UInt8] = [
        "\"": 0x22, "\\": 0x5c, "/": 0x2f, "b": 8, "f": 12, "n": 10, "r": 13, "t": 9,
    ]

    private mutating func restOfText() throws(SOPSError) -> [UInt8] {
        var text: [UInt8] = []
        while let byte = rest.first {
            if rest.starts(with: "\\u".utf8) {
                text += try escapedUnits()
                continue
            }
            rest.removeFirst()
            if byte == 0x22 { return text }
            if byte != 0x5c {
                text.append(byte)
            } else if let letter = rest.popFirst(), let escaped = Self.escapes[Unicode.Scalar(letter)] {
                text.append(escaped)
            } else {
                break
            }
        }
        throw fault
    }

    /// Reads a run of `\uXXXX`, which may hold surrogate pairs.
    private mutating func escapedUnits() throws(SOPSError) -> [UInt8] {
        var units: [UInt16] = []
        while rest.starts(with: "\\u".utf8) {
            let digits = String(decoding: rest.prefix(6).dropFirst(2), as: UTF8.self)
            guard let unit = UInt16(digits, radix: 16) else { throw fault }
            units.append(unit)
            rest = rest.dropFirst(6)
        }
        return Array(String(decoding: units, as: UTF16.self).utf8)
    }

    static func text(of tree: Tree, indent: String = "") -> String {
        let inner = indent + "\t"
        func block(_ open: String, _ lines: [String], _ close: String) -> String {
            if lines.isEmpty { return open + close }
            return "\(open)\n\(inner)\(lines.joined(separator: ",\n" + inner))\n\(indent)\(close)"
        }
        switch tree {
        case .null, .comment: return "null"
        case .text, .time: return (tree.string ?? "").quoted
        case .number, .flag: return tree.string ?? ""
        case .list(let items):
            return block("[", items.filter { !$0.isComment }.map { text(of: $0, indent: inner) }, "]")
        case .map(let entries):
            return block("{", entries.map { "\($0.key.quoted): \(text(of: $0.value, indent: inner))" }, "}")
        }
    }
}
