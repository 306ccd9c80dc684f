/// A place in the files where a variable has no value, so that a setting may be empty or shorter than it was meant.
public struct MissingValue: Hashable, Sendable {
    public enum Cause: Hashable, Sendable {
        /// The variable is not set, and has no default.
        case unset(String)
        /// A line of an env file uses a variable that is not set. Its name is left out, because it may be the end of a
        /// password with a dollar sign.
        case unsetInLine(of: String)
        /// The variable is empty, or its default applies.
        case optional(String)
        /// An optional env file is missing.
        case missingFile
    }

    /// The setting, such as `services.api.environment.PASSWORD`, `services.api.command` or `secrets.key.content`.
    public var path: String
    public var cause: Cause
    public var place: Place
    /// The path of a missing env file.
    public var file = ""
    /// For a default in a command or hook: its scalar, and the same with `*` in place of each default.
    public var text = ""
    public var pattern: String?
}

extension MissingValue {
    public init(ofDefault name: String, in setting: WrittenSetting) {
        self.init(path: setting.path, cause: .optional(name), place: setting.place)
    }
}

extension Element {
    fileprivate func child(_ key: String) -> Element? {
        if case .map(let entries) = content { entries.first { $0.key == key }?.value } else { nil }
    }

    /// The variables that its text names, in order.
    var variableNames: [String] {
        guard case .scalar(let scalar) = content else { return [] }
        return Self.variableNames(in: scalar.written)
    }

    static func variableNames(in written: String?) -> [String] {
        guard let written else { return [] }
        return written.replacing("$$", with: "").split(separator: "$", omittingEmptySubsequences: false)
            .dropFirst().map { String($0.drop { $0 == "{" }.prefix { $0.isLetter || $0.isNumber || $0 == "_" }) }
    }
}

extension Diagnostics {
    /// Notes the variables whose defaults apply in the services' commands and hooks.
    mutating func noteDefaults(inCommandsOf root: Element, environment: (Place) -> [String: String]) {
        guard case .map(let services)? = root.child("services")?.content else { return }
        for service in services {
            for keys in [["command"], ["entrypoint"], ["healthcheck", "test"], ["x-pre-deploy"]] {
                guard let element = keys.reduce(Optional(service.value), { $0?.child($1) }) else { continue }
                noteDefaults(in: element, path: (["services", service.key] + keys).joined(separator: "."), environment)
            }
        }
    }

    private mutating func noteDefaults(in element: Element, path: String, _ environment: (Place) -> [String: String]) {
        switch element.content {
        case .null: break
        case .list(let items): for item in items { noteDefaults(in: item, path: path, environment) }
        case .map(let entries):
            for entry in entries { noteDefaults(in: entry.value, path: "\(path).\(entry.key)", environment) }
        case .scalar(let scalar):
            guard let written = scalar.written ?? scalar.writtenInList else { return }
            let given = environment(element.place)
            // The shell's own `$1` and `$(…)` are no variables.
            let names = Set(Element.variableNames(in: written).filter { $0.first?.isNumber == false }).subtracting(
                scalar.unset)
            let missing = names.filter { given[$0, default: ""].isEmpty }.sorted()
            if missing.isEmpty { return }
            var variables = Dictionary(uniqueKeysWithValues: names.map { ($0, given[$0, default: ""]) })
            for name in missing { variables[name] = "*" }
            guard let pattern = try? Interpolation(variables: variables).apply(to: written).text,
                pattern != scalar.text
            else { return }
            missingValues += missing.map {
                MissingValue(
                    path: path, cause: .optional($0), place: element.place, text: scalar.text, pattern: pattern)
            }
        }
    }

    /// Notes the variables of a scalar that have no value, or only a part of it.
    mutating func noteMissingValues(in element: Element, path: String, environment: [String: String]? = nil) {
        guard case .scalar(let scalar) = element.content else { return }
        for name in Element.variableNames(in: scalar.written ?? scalar.writtenInList) {
            if scalar.unset.contains(name) {
                missingValues.append(MissingValue(path: path, cause: .unset(name), place: element.place))
            } else if let place = incompleteLines[name] {
                missingValues.append(MissingValue(path: path, cause: .unsetInLine(of: name), place: place))
            } else if let environment, !name.isEmpty, environment[name, default: ""].isEmpty {
                missingValues.append(MissingValue(path: path, cause: .optional(name), place: element.place))
            }
        }
    }
}
