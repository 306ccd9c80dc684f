import Compose
import FoundationEssentials
import YAMLTree

/// Reads and writes YAML. Comments are lost: the parser skips them, and the MAC does not cover them.
struct YAMLFormat {
    private var valuesLeft = SOPSLimits.values

    /// - Returns: the documents.
    static func read(_ text: String) throws(SOPSError) -> [Tree] {
        var reader = YAMLFormat()
        var documents: [Tree] = []
        do {
            let parser = YAMLParser(text)
            while let root = try parser.nextDocument() { documents.append(try reader.tree(root, depth: 0)) }
        } catch let error as SOPSError {
            throw error
        } catch {
            throw SOPSError("it is not YAML as SOPS writes it")
        }
        return documents
    }

    private mutating func tree(_ node: YAMLNode, depth: Int) throws(SOPSError) -> Tree {
        guard depth <= SOPSLimits.nestingLevels else { throw .tooDeep }
        valuesLeft -= 1
        guard valuesLeft >= 0 else { throw SOPSError("it has more than \(SOPSLimits.values) values") }
        // SOPS writes none, and each use of one would copy its text.
        guard node.anchor == nil else { throw SOPSError("it has a YAML anchor, which SOPS does not write") }
        switch node.content {
        case .scalar(let text, let isPlain): return isPlain ? Self.tree(plain: text) : Tree(text)
        case .sequence(let sequence):
            var items: [Tree] = []
            for item in sequence { items.append(try tree(item, depth: depth + 1)) }
            return .list(items)
        case .mapping(let mapping):
            var entries: [Tree.Entry] = []
            for (key, value) in mapping {
                guard case .scalar(let name, _) = key.content else { throw SOPSError("it has a key that is no text") }
                entries.append(Tree.Entry(key: name, value: try tree(value, depth: depth + 1)))
            }
            return .map(entries)
        }
    }

    /// SOPS quotes each text that looks like another type, and writes the other types in one way.
    private static func tree(plain text: String) -> Tree {
        if ["", "~", "null"].contains(text) { return .null }
        if let flag = Bool(text) { return .flag(flag) }
        guard let first = text.first, first.isNumber || "-.".contains(first) else { return Tree(text) }
        if text.wholeMatch(of: /-?[0-9]+(\.[0-9]+)?(e[-+][0-9]+)?|-?\.inf|\.nan/) != nil { return .number(text) }
        let isTime = text.wholeMatch(of: /[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]{8,}(Z|[-+][0-9:]{5})/) != nil
        return isTime ? .time(text) : Tree(text)
    }

    static func text(of documents: [Tree]) -> String {
        documents.map { lines(of: $0).joined(separator: "\n") + "\n" }.joined(separator: "---\n")
    }

    private static func lines(of tree: Tree) -> [String] {
        switch tree {
        case .null, .comment: return ["null"]
        case .text(let bytes):
            return [
                String(validating: bytes, as: UTF8.self).map(scalar) ?? "!!binary " + Data(bytes).base64EncodedString()
            ]
        case .number(let text): return [["+Inf": ".inf", "-Inf": "-.inf", "NaN": ".nan"][text] ?? text]
        case .time, .flag: return [tree.string ?? ""]
        case .list(let items):
            let found = items.filter { !$0.isComment }.flatMap { item in
                lines(of: item).enumerated().map { ($0 == 0 ? "- " : "  ") + $1 }
            }
            return found.isEmpty ? ["[]"] : found
        case .map(let entries):
            let found = entries.flatMap { entry -> [String] in
                let value = lines(of: entry.value)
                let isBlock = !entry.value.entries.isEmpty || entry.value.items.contains { !$0.isComment }
                // In quotes, the merge key would be an ordinary one.
                let key = entry.key == "<<" ? entry.key : scalar(entry.key)
                guard isBlock else { return ["\(key): \(value.joined())"] }
                return [key + ":"] + value.map { "    " + $0 }
            }
            return found.isEmpty ? ["{}"] : found
        }
    }

    /// Quotes all but the words that are text in YAML 1.1 and 1.2.
    private static func scalar(_ text: String) -> String {
        let isWord =
            text.first?.isLetter == true
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-./".contains($0)) }
        let others = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"]
        return isWord && !others.contains(text.lowercased()) ? text : text.quoted
    }
}
