import DockerSchema
package import Primitives

/// The `filters` parameter. All keys must match; the values of one key are alternatives, except for labels.
package struct Filters: Sendable {
    private var values: [String: [String]]

    /// - Throws: ``Failure`` with code `invalidArgument` for JSON of another shape or a key that is not in `allowed`.
    package init(_ query: Query, allowed: Set<String>) throws(Failure) {
        values = [:]
        guard let text = query["filters"] else { return }
        let json = try DockerJSON.decode(JSONValue.self, from: text.utf8)
        // Some clients send `null` for no filters.
        if json == .null { return }
        guard case .object(let members) = json else {
            throw Failure(.invalidArgument, "filters: not a JSON object")
        }
        for (key, value) in members.sorted(by: { $0.key < $1.key }) {
            guard allowed.contains(key) else { throw Failure(.invalidArgument, "invalid filter '\(key)'") }
            values[key] = try Filters.alternatives(value, key)
            // An empty value of a negated filter (`label!=`) would protect nothing from a prune, which the client
            // cannot intend.
            if key.hasSuffix("!"), self[key].contains("") {
                throw Failure(.invalidArgument, "invalid filter '\(key)='")
            }
        }
    }

    /// The label filters of any request; empty if they are malformed, which the handler reports.
    package static func labels(in query: Query) -> [String] {
        guard let text = query["filters"],
            case .object(let members)? = try? DockerJSON.decode(JSONValue.self, from: text.utf8)
        else { return [] }
        return members["label"].flatMap { try? alternatives($0, "label") } ?? []
    }

    /// Parses an object whose values are all true, or a list, which clients send for API versions before 1.22.
    private static func alternatives(_ value: JSONValue, _ key: String) throws(Failure) -> [String] {
        switch value {
        case .array(let items):
            var texts: [String] = []
            for item in items {
                guard case .string(let text) = item else {
                    throw Failure(.invalidArgument, "filters.\(key): not a list of strings")
                }
                texts.append(text)
            }
            return texts
        case .object(let members):
            // Reject false values instead of dropping them: a key left without values would match everything.
            guard members.values.allSatisfy({ $0 == .bool(true) }) else {
                throw Failure(.invalidArgument, "filters.\(key): not an object of true values")
            }
            return members.keys.sorted()
        default: throw Failure(.invalidArgument, "filters.\(key): not a list of strings")
        }
    }

    package subscript(key: String) -> [String] { values[key] ?? [] }

    /// True if the filter is absent or one of its values matches.
    package func allows(_ key: String, where matches: (String) -> Bool) -> Bool {
        let wanted = self[key]
        return wanted.isEmpty || wanted.contains(where: matches)
    }

    // Autoclosures compute the compared value only if the filter is present, because lists are long.

    package func allowsPrefix(_ key: String, of text: @autoclosure () -> String) -> Bool {
        allows(key) { text().hasPrefix($0) }
    }

    /// Like ``allowsPrefix(_:of:)``, but an empty id matches nothing: `rm $(ls -q --filter id=$UNSET)` must not remove
    /// everything.
    package func allowsID(_ text: @autoclosure () -> String) -> Bool {
        allows("id") { !$0.isEmpty && text().hasPrefix($0) }
    }

    package func allowsExact(_ key: String, _ text: @autoclosure () -> String) -> Bool { allows(key) { text() == $0 } }

    /// Returns a predicate for a name filter, whose values are regular expressions. An invalid expression matches only
    /// literally, as in Docker.
    package func pattern(_ key: String) -> (String) -> Bool {
        let wanted = self[key]
        let patterns = wanted.filter { key != "id" || !$0.isEmpty }
            .compactMap { try? Regex($0).matchingSemantics(.unicodeScalar) }
        return { name in
            wanted.isEmpty || wanted.contains(name) || patterns.contains { name.firstMatch(of: $0) != nil }
        }
    }

    /// - Throws: ``Failure`` with code `invalidArgument` for a value that is not among `choices`.
    package func check(_ key: String, among choices: Set<String>) throws(Failure) {
        guard let other = self[key].first(where: { !choices.contains($0) }) else { return }
        throw Failure(
            .invalidArgument, "invalid filter '\(key)=\(other)': \(choices.sorted().joined(separator: " or "))")
    }

    /// nil if the filter is absent.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument` for contradicting values, or any but true, 1, false and 0.
    package func boolean(_ key: String) throws(Failure) -> Bool? {
        switch Set(self[key]) {
        case []: return nil
        case ["true"], ["1"], ["true", "1"]: return true
        case ["false"], ["0"], ["false", "0"]: return false
        default:
            throw Failure(
                .invalidArgument, "invalid filter '\(key)=\(self[key].joined(separator: ","))': true or false")
        }
    }

    /// Values are `NAME` or `NAME=VALUE`. As in Docker, all of them must match.
    package func allowsLabels(_ key: String, _ labels: @autoclosure () -> [String: String]) -> Bool {
        self[key].allSatisfy { Filters.has(labels(), $0) }
    }

    /// True if none of the filter's labels is present.
    package func lacksLabels(_ key: String, _ labels: [String: String]) -> Bool {
        !self[key].contains { Filters.has(labels, $0) }
    }

    private static func has(_ labels: [String: String], _ wanted: String) -> Bool {
        let parts = wanted.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard let name = parts.first, let value = labels[name] else { return false }
        return parts.count == 1 || parts[1] == value
    }
}
