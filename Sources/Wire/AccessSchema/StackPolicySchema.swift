// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import DockerSchema

/// A stack's policy: the answer of `/stacks/{name}/policy`.
public struct PolicyView: Codable, Hashable, Sendable {
    public var Stack: String
    /// Whether the policy binds the caller, who is then no administrator.
    public var Applies: Bool
    /// The exceptions, and the limits that were set, by the options of `stack allow`: `{"port": ["8443"]}`.
    public var Allowed: [String: [String]]
    /// The limit on tasks, also if it is the default.
    public var Replicas: UInt64
    /// After a change: the exceptions that it added, in the same form.
    public var Added: [String: [String]]?
    /// After a change: what still runs, although a deployer could not deploy it.
    public var Refusals: [PolicyFinding]?
    /// After a change: the services whose socket will only view once they are confined.
    public var LosesSocket: [String]?

    public init(Stack: String, Applies: Bool, Allowed: [String: [String]], Replicas: UInt64) {
        self.Stack = Stack
        self.Applies = Applies
        self.Allowed = Allowed
        self.Replicas = Replicas
    }
}

/// The steps after which a stack's deployers can deploy it and enter its tasks: the answer of `/stacks/{name}/entry`.
public struct StackEntry: Codable, Hashable, Sendable {
    /// The exceptions that the stack's present objects need beyond its policy, as in ``PolicyView/Allowed``.
    public var Lacks: [String: [String]] = [:]
    /// The settings that stay refused with those exceptions.
    public var Refusals: [PolicyFinding] = []
    /// The services whose tasks deployers can enter only once they are replaced, with those exceptions.
    public var Closed: [String] = []
    /// The services whose socket will only view once they are confined.
    public var LosesSocket: [String] = []

    public init() {}
}

/// The body of `POST /stacks/{name}/policy`. Options without a value have the value `""`.
public struct PolicyChange: Codable, Hashable, Sendable {
    public var Add: [String: [String]]?
    public var Remove: [String: [String]]?
    /// Adds the exceptions that the stack's present objects need.
    public var AsItRuns: Bool?

    public init(Add: [String: [String]]? = nil, Remove: [String: [String]]? = nil, AsItRuns: Bool? = nil) {
        self.Add = Add
        self.Remove = Remove
        self.AsItRuns = AsItRuns
    }
}

/// The body of `POST /stacks/{name}/admission`: the objects of a deployment, which is judged and not made.
public struct PolicyTrial: Codable, Hashable, Sendable {
    /// They refer to networks, secrets and configs by name.
    public var Services: [Docker.ServiceSpec]?
    /// The networks, secrets and configs that the deployment creates unless they exist.
    public var Networks: [Docker.NetworkCreate]?
    public var Secrets: [String]?
    public var Configs: [String]?
    /// The names of the services that it removes.
    public var Removed: [String]?

    public init() {}
}

/// Something that a stack's deployers may not write.
public struct PolicyFinding: Codable, Hashable, Sendable {
    /// Such as `service shop_web`.
    public var Subject: String
    public var Reason: String
    /// The option of `stack allow` that lifts it, without dashes, and its value; nil if there is none.
    public var Option: String?
    public var Value: String?

    public init(Subject: String, Reason: String, Option: String? = nil, Value: String? = nil) {
        self.Subject = Subject
        self.Reason = Reason
        self.Option = Option
        self.Value = Value
    }
}
