import Primitives
import YAMLTree

/// Why a CDI file, or one of its devices, cannot be used.
struct FileDefect: Error, Hashable, Sendable {
    var reason: String

    init(_ reason: String) {
        self.reason = reason.shortened(toScalars: DeviceFileLimits.reasonScalars)
    }
}

/// A value in a CDI file, read as the type that the specification gives it.
struct FileValue {
    private let node: YAMLNode
    /// The key under which it stands, for messages.
    private let name: String

    /// Parses YAML, of which JSON is a part.
    static func root(of bytes: [UInt8]) throws(FileDefect) -> FileValue {
        guard let text = String(validating: bytes, as: UTF8.self) else { throw FileDefect("it is not UTF-8 text") }
        let bounds: YAMLBounds = YAMLBounds(
            levels: DeviceFileLimits.nestingLevels, values: DeviceFileLimits.values,
            bytesPerValue: DeviceFileLimits.bytesPerValue, tagBytes: DeviceFileLimits.fileBytes)
        let root: YAMLNode?
        do throws(YAMLFault) {
            root = try YAMLParser(text, within: bounds).nextDocument()
        } catch {
            switch error.kind {
            case .syntax(let problem, _): throw FileDefect("line \(error.mark.line): \(problem)")
            case .character(let problem, _): throw FileDefect(problem)
            case .repeatedKey(let key): throw FileDefect("line \(error.mark.line): the key \(key) appears twice")
            case .limit: throw tooLarge
            }
        }
        guard let root else { throw FileDefect("it is empty") }
        var room: Int = DeviceFileLimits.values
        guard fits(root, into: &room) else { throw tooLarge }
        return FileValue(node: root, name: "the file")
    }

    private static let tooLarge: FileDefect = FileDefect(
        "it has more than \(DeviceFileLimits.values) values, or \(DeviceFileLimits.nestingLevels) levels")

    /// The parser counts an alias once, but each of its uses is read in full.
    private static func fits(_ node: YAMLNode, into room: inout Int) -> Bool {
        room -= 1 + (node.text?.utf8.count ?? 0) / DeviceFileLimits.bytesPerValue
        if room < 0 { return false }
        switch node.content {
        case .scalar: return true
        case .sequence(let items): return items.allSatisfy { fits($0, into: &room) }
        case .mapping(let pairs): return pairs.allSatisfy { fits($0.key, into: &room) && fits($0.value, into: &room) }
        }
    }

    func defect(_ text: String) -> FileDefect { FileDefect("line \(node.mark.line): \(name) \(text)") }

    /// The member of a map; nil if it is missing or null.
    subscript(key: String) -> FileValue? {
        guard case .mapping(let pairs) = node.content, let value = pairs.first(where: { $0.key.text == key })?.value
        else { return nil }
        if case .scalar(let text, true) = value.content, ["", "~", "null"].contains(text) { return nil }
        return FileValue(node: value, name: key)
    }

    func required(_ key: String) throws(FileDefect) -> FileValue {
        guard let value = self[key] else { throw defect("needs the key \(key)") }
        return value
    }

    /// Refuses all but a map with some of these keys: a device might not work without what another key asks for.
    func check(keys: Set<String>) throws(FileDefect) {
        guard case .mapping(let pairs) = node.content else { throw defect("must be a map") }
        guard let key = pairs.first(where: { !keys.contains($0.key.text ?? "") })?.key else { return }
        throw FileDefect("line \(key.mark.line): the key \(key.text ?? "") is not supported")
    }

    /// Reads each item of the list under a key, which may be missing.
    func list<Item>(_ key: String, _ read: (FileValue) throws(FileDefect) -> Item) throws(FileDefect) -> [Item] {
        guard let value = self[key] else { return [] }
        guard case .sequence(let nodes) = value.node.content else { throw value.defect("must be a list") }
        var items: [Item] = []
        for node in nodes { items.append(try read(FileValue(node: node, name: "an item of \(key)"))) }
        return items
    }

    func text() throws(FileDefect) -> String {
        guard let text = node.text, text.utf8.count <= DeviceFileLimits.textBytes, !text.utf8.contains(0) else {
            throw defect("must be a text of at most \(DeviceFileLimits.textBytes) bytes")
        }
        return text
    }

    /// The text under a key; empty if it is missing, which the specification treats alike.
    func text(_ key: String) throws(FileDefect) -> String { try self[key]?.text() ?? "" }

    func path() throws(FileDefect) -> String {
        let path: String = try text()
        guard path.hasPrefix("/"), !path.pathNames.isEmpty else { throw defect("must be a full path below /") }
        return path
    }

    func variable() throws(FileDefect) -> String {
        let text: String = try text()
        guard text.utf8.contains(UInt8(ascii: "=")), text.utf8.first != UInt8(ascii: "=") else {
            throw defect("must be NAME=VALUE")
        }
        return text
    }

    /// A number as YAML writes it: `438`, `0666` or `0o666`.
    func number(in range: ClosedRange<UInt32> = 0...UInt32(Int32.max)) throws(FileDefect) -> UInt32 {
        let text: String = try text()
        let digits: Substring = text.dropFirst(text.hasPrefix("0o") ? 2 : 0)
        guard let number = UInt32(digits, radix: text.hasPrefix("0") ? 8 : 10), range.contains(number) else {
            throw defect("must be a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }
}
