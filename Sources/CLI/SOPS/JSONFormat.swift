import DockerSchema

/// Reads and writes JSON. Unlike a decoder, it keeps the order of keys and the digits of numbers.
enum JSONFormat {
    static func read(_ bytes: [UInt8]) throws(SOPSError) -> Tree {
        let text: JSONText
        do {
            text = try JSONText(parsing: bytes)
        } catch DecodingError.dataCorrupted(let context) {
            throw SOPSError("it is not JSON: \(context.debugDescription)")
        } catch {
            throw SOPSError("it is not JSON")
        }
        return try tree(of: text, depth: 0)
    }

    private static func tree(of text: JSONText, depth: Int) throws(SOPSError) -> Tree {
        guard depth <= SOPSLimits.nestingLevels else { throw .tooDeep }
        switch text {
        case .null: return .null
        case .bool(let value): return .flag(value)
        case .number(let digits): return .number(digits)
        case .string(let value): return Tree(value)
        case .array(let values):
            var items: [Tree] = []
            for value in values { items.append(try tree(of: value, depth: depth + 1)) }
            return .list(items)
        case .object(let members):
            var entries: [Tree.Entry] = []
            for member in members {
                entries.append(Tree.Entry(key: member.name, value: try tree(of: member.value, depth: depth + 1)))
            }
            return .map(entries)
        }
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
