/// A value of a Kubernetes manifest. Unlike an ``Element`` it has a type, and its dollar signs mean nothing to YAML.
enum ManifestValue: ExpressibleByStringLiteral, ExpressibleByDictionaryLiteral {
    typealias Members = [(String, ManifestValue?)]

    case text(String)
    /// A number or a boolean.
    case literal(String)
    case items([ManifestValue])
    case members([(String, ManifestValue)])

    init(stringLiteral text: String) { self = .text(text) }
    init(dictionaryLiteral members: (String, ManifestValue?)...) { self.init(members) }
    /// Omits the members that are nil.
    init(_ members: Members) { self = .members(members.compactMap { key, value in value.map { (key, $0) } }) }

    static func number(_ number: some BinaryInteger) -> ManifestValue { .literal(String(number)) }
    /// For Kubernetes' fields of 32 bits.
    static func count(_ number: some BinaryInteger) -> ManifestValue { .number(Int32(clamping: number)) }
    static func bool(_ value: Bool) -> ManifestValue { .literal(String(value)) }

    // These return nil for an empty or false value.
    static func flag(_ isSet: Bool) -> ManifestValue? { isSet ? .bool(true) : nil }
    static func nonEmpty(_ text: String) -> ManifestValue? { text.isEmpty ? nil : .text(text) }
    static func list(_ items: [ManifestValue]) -> ManifestValue? { items.isEmpty ? nil : .items(items) }
    static func texts(_ texts: [String]) -> ManifestValue? { list(texts.map { .text($0) }) }
    static func map(_ members: Members) -> ManifestValue? {
        members.contains { $0.1 != nil } ? ManifestValue(members) : nil
    }

    /// `512Mi`, in the largest unit that loses nothing.
    static func bytes(_ count: Int64) -> ManifestValue? {
        guard count > 0 else { return nil }
        let units: [(name: String, size: Int64)] = [("Gi", 1 << 30), ("Mi", 1 << 20), ("Ki", 1 << 10)]
        return .text(units.first { count % $0.size == 0 }.map { "\(count / $0.size)\($0.name)" } ?? "\(count)")
    }

    var yaml: String { lines.map { $0 + "\n" }.joined() }

    private var lines: [String] {
        switch self {
        case .literal(let text): return [text]
        case .text(let text): return Self.block(text) ?? [Self.scalar(text)]
        case .items(let items):
            let lines = items.flatMap { $0.lines.enumerated().map { ($0.offset == 0 ? "- " : "  ") + $0.element } }
            return lines.isEmpty ? ["[]"] : lines
        case .members(let members):
            return members.isEmpty ? ["{}"] : members.flatMap { $0.1.lines(after: Self.scalar($0.0) + ":") }
        }
    }

    private func lines(after key: String) -> [String] {
        let lines = lines
        switch self {
        case .items(let items) where !items.isEmpty: return [key] + lines
        case .members(let members) where !members.isEmpty: return [key] + lines.map { "  " + $0 }
        default: return [key + " " + lines[0]] + lines.dropFirst().map { "  " + $0 }
        }
    }

    private static func scalar(_ text: String) -> String {
        // kubectl reads YAML 1.1, which has more words for booleans.
        let isBoolean = ["y", "n", "yes", "no", "on", "off"].contains(text.lowercased())
        let isPlain = Element.isSafe(text) && !isBoolean && !PrintedValue.needsQuotesAsString(text)
        return isPlain ? text : Element.quotedKey(text)
    }

    /// A literal block for lines of printable ASCII; nil if a block would not keep the text as it is.
    private static func block(_ text: String) -> [String]? {
        guard text.utf8.allSatisfy({ (32..<127).contains($0) || $0 == 9 || $0 == 10 }), text.hasSuffix("\n"),
            text.first?.isWhitespace == false, text.dropLast().last?.isWhitespace == false
        else { return nil }
        return ["|"] + text.dropLast().split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    }
}
