import Dockerfile
import EnginePorts
import Primitives

/// A filter of `du` and `prune` as BuildKit's clients write it: `type==exec.cachemount,id~=5a,inuse`. All of its conditions must hold.
struct UsageFilter: Sendable {
    private enum Comparison: String, CaseIterable {
        case equal = "=="
        case unequal = "!="
        case matching = "~="
    }

    private struct Condition: Sendable {
        var field: Field
        var isWanted: Bool
        /// Tests the field's value. If nil, the condition only tests whether the record has the field.
        var matches: (@Sendable (String) -> Bool)?
    }

    private enum Field: String, CaseIterable {
        case id, parents, description, inuse, mutable, immutable, type, shared, `private`

        /// The value; nil for a property that the record does not have.
        func value(of record: BuildCacheRecord) -> String? {
            switch self {
            case .id: record.id
            case .parents: nil
            case .description: record.text
            case .type: record.kind.rawValue
            case .inuse: record.isInUse ? "" : nil
            case .mutable: record.isMount ? "" : nil
            case .immutable: record.isMount ? nil : ""
            case .shared: record.isShared ? "" : nil
            case .private: record.isShared ? nil : ""
            }
        }

        var isProperty: Bool { ![.id, .parents, .description, .type].contains(self) }
    }

    private var conditions: [Condition] = []

    /// - Throws: ``Failure`` `invalidArgument` for an unknown field, so that no more is removed than was meant.
    init(_ text: String) throws(Failure) {
        for part in UsageFilter.parts(of: text) { conditions.append(try UsageFilter.condition(part)) }
    }

    /// Returns a predicate that is true if any filter matches the record, or if there are no filters.
    static func taking(_ texts: [String]) throws(Failure) -> @Sendable (BuildCacheRecord) -> Bool {
        var filters: [UsageFilter] = []
        for text in texts where !text.isEmpty { filters.append(try UsageFilter(text)) }
        return { [filters] record in filters.isEmpty || filters.contains { $0.takes(record) } }
    }

    func takes(_ record: BuildCacheRecord) -> Bool {
        conditions.allSatisfy { condition in
            let value = condition.field.value(of: record)
            guard let matches = condition.matches else { return (value != nil) == condition.isWanted }
            return value.map(matches) == true ? condition.isWanted : !condition.isWanted
        }
    }

    /// Splits a filter into conditions at the commas outside quotation marks.
    private static func parts(of text: String) -> [String] {
        var parts = [""]
        var isQuoted = false
        var isEscaped = false
        for character in text {
            if character == ",", !isQuoted {
                parts.append("")
                continue
            }
            if character == "\"", !isEscaped { isQuoted.toggle() }
            isEscaped = character == "\\" && !isEscaped
            parts[parts.count - 1].append(character)
        }
        return parts.filter { !$0.isEmpty }
    }

    private static func condition(_ text: String) throws(Failure) -> Condition {
        let operators = Comparison.allCases.compactMap { comparison in
            text.firstRange(of: comparison.rawValue).map { (comparison, range: $0) }
        }
        let first = operators.min { $0.range.lowerBound < $1.range.lowerBound }
        let name = first.map { String(text[..<$0.range.lowerBound]) } ?? text
        guard let field = Field(rawValue: name) else {
            let known = Field.allCases.map(\.rawValue).joined(separator: ", ")
            throw Failure(.invalidArgument, "the filter \"\(text)\" is for none of the fields \(known)")
        }
        guard let (comparison, range) = first else { return Condition(field: field, isWanted: true) }
        guard range.upperBound < text.endIndex else {
            throw Failure(.invalidArgument, "the filter \"\(text)\" has no value")
        }
        let value = unquoted(String(text[range.upperBound...]))
        if field.isProperty {
            // `--filter shared=false` arrives as a comparison with `false`.
            return Condition(field: field, isWanted: (value != "false") == (comparison != .unequal))
        }
        guard comparison == .matching else {
            return Condition(field: field, isWanted: comparison == .equal) { $0 == value }
        }
        guard (try? Regex(value)) != nil else {
            throw Failure(.invalidArgument, "the filter \"\(text)\": \"\(value)\" is not a regular expression")
        }
        return Condition(field: field, isWanted: true) { text in
            (try? Regex(value)).map { text.firstMatch(of: $0) != nil } ?? false
        }
    }

    private static func unquoted(_ text: String) -> String {
        guard text.count > 1, text.hasPrefix("\""), text.hasSuffix("\"") else { return text }
        return String(text.dropFirst().dropLast().replacing("\\\"", with: "\"").replacing("\\\\", with: "\\"))
    }
}

extension BuildCacheRecord {
    /// Whether the record is the directory of a `RUN --mount=type=cache`, which commands can modify.
    fileprivate var isMount: Bool { kind == .mount }
}
