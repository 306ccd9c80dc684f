// swift-format-ignore-file: AlwaysUseLowerCamelCase

/// The answer of `GET` and `POST /stacks/{name}/variables`.
public struct StackVariableList: Codable, Hashable, Sendable {
    /// The step that takes a change to the services.
    public enum Step: String, Codable, Sendable {
        /// The managers deploy the branch's head again.
        case wait
        case resume, sync, push, deploy
    }

    /// Sorted.
    public var Names: [String]
    /// The names for which commits get a value of `git follow` instead.
    public var Overridden: [String]
    /// Nil unless the request has changed a variable.
    public var Next: Step?
    /// The names among those of the request that the deployed files do not use.
    public var Unused: [String]?

    public init(Names: [String], Overridden: [String]) {
        self.Names = Names
        self.Overridden = Overridden
    }
}

/// The answer of `POST /stacks/{name}/variables/values`.
public struct StackVariableValues: Codable, Hashable, Sendable {
    public var Values: [String: String]
    /// For an administrator, whose deployments are not confined: the names whose values a deployer has chosen.
    public var Untrusted: [String]

    public init(Values: [String: String], Untrusted: [String]) {
        self.Values = Values
        self.Untrusted = Untrusted
    }
}

/// The body of `POST /stacks/{name}/variables`. Other variables stay.
public struct StackVariableChange: Codable, Hashable, Sendable {
    /// These choose the files and the stack, so they are read before any stored variable.
    public static let reservedNames = ["COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR", "COMPOSE_PROJECT_NAME"]

    public var Values: [String: String]?
    public var Remove: [String]?

    public init(Values: [String: String]? = nil, Remove: [String]? = nil) {
        self.Values = Values
        self.Remove = Remove
    }
}
