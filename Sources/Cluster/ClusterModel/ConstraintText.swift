import Primitives

/// Parser for the text form of a constraint.
struct ConstraintText {
    private let text: String

    init(_ text: String) { self.text = text }

    func constraint() throws(Failure) -> Constraint {
        if let worded = try worded() { return worded }
        let found = ["==", "!="].compactMap { text.firstRange(of: $0) }
        guard let range = found.min(by: { $0.lowerBound < $1.lowerBound }) else {
            throw Failure(
                .invalidArgument,
                "constraint \"\(text)\" has no operator: write KEY==VALUE, KEY!=VALUE, KEY in (A, B), KEY notin (A, B), "
                    + "KEY exists or KEY notexists")
        }
        let key = try key(text[..<range.lowerBound])
        let value = text[range.upperBound...].stripped
        guard !value.isEmpty else { throw fault("has no value after \(text[range])", at: range.upperBound) }
        return Constraint(key: key, text[range] == "==" ? .equal(String(value)) : .notEqual(String(value)))
    }

    /// Parses the operators `in`, `notin`, `exists` and `notexists`. Returns nil if the second word is none of them, or
    /// is part of a label name that precedes `==` or `!=`.
    private func worded() throws(Failure) -> Constraint? {
        let start = text.firstIndex { !$0.isWhitespace } ?? text.endIndex
        let name = text[start...].prefix { !$0.isWhitespace }
        let rest = text[name.endIndex...].drop(while: \.isWhitespace)
        let word = rest.prefix { $0.isLetter }
        let behind = rest[word.endIndex...].drop(while: \.isWhitespace)
        if name.contains("==") || name.contains("!=") { return nil }
        switch word {
        case "in", "notin":
            guard behind.first == "(" else {
                if behind.contains("==") || behind.contains("!=") { return nil }
                throw fault("has no list after \(word), as (A, B)", at: behind.startIndex)
            }
            let values = try list(behind)
            return Constraint(key: try key(name), word == "in" ? .among(values) : .notAmong(values))
        case "exists", "notexists":
            guard behind.isEmpty else {
                if behind.contains("==") || behind.contains("!=") { return nil }
                throw fault("has something after \(word)", at: behind.startIndex)
            }
            let key = try key(name)
            guard key.isLabel else {
                throw fault("asks for what every node has: \(word) is for labels", at: word.startIndex)
            }
            return Constraint(key: key, word == "exists" ? .exists : .notExists)
        default: return nil
        }
    }

    /// - Parameter text: from the parenthesis to the end.
    private func list(_ text: Substring) throws(Failure) -> [String] {
        let whole = text.stripped
        guard whole.last == ")" else { throw fault("has no ) at its end", at: whole.endIndex) }
        var values: [String] = []
        for part in whole.dropFirst().dropLast().split(separator: ",", omittingEmptySubsequences: false) {
            let value = part.stripped
            guard !value.isEmpty else { throw fault("lacks a value", at: part.startIndex) }
            values.append(String(value))
        }
        return values
    }

    private func key(_ part: Substring) throws(Failure) -> Constraint.Key {
        let name = part.stripped
        guard let key = Constraint.Key(named: String(name)) else {
            throw fault(
                "asks for \"\(name)\", which is not one of node.id, node.hostname, node.ip, node.role, node.platform.os, "
                    + "node.platform.arch, node.labels.NAME, engine.labels.NAME", at: name.startIndex)
        }
        return key
    }

    /// - Parameter position: reported as a 1-based character number.
    private func fault(_ what: String, at position: String.Index) -> Failure {
        let number = text.distance(from: text.startIndex, to: position) + 1
        return Failure(.invalidArgument, "constraint \"\(text)\" \(what) (character \(number))")
    }
}
