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
}

extension Element {
    /// The variables that its text names, in order.
    var variableNames: [String] {
        guard case .scalar(let scalar) = content else { return [] }
        return (scalar.written ?? "").replacing("$$", with: "").split(separator: "$", omittingEmptySubsequences: false)
            .dropFirst().map { String($0.drop { $0 == "{" }.prefix { $0.isLetter || $0.isNumber || $0 == "_" }) }
    }
}

extension Diagnostics {
    /// Notes the variables of a scalar that have no value, or only a part of it.
    mutating func noteMissingValues(in element: Element, path: String, environment: [String: String]? = nil) {
        guard case .scalar(let scalar) = element.content else { return }
        for name in element.variableNames {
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
