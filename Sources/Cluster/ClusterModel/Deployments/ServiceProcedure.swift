public import Primitives

/// How a deployment brings a service up, which its spec does not say: the hook to run and the conditions to wait for.
public struct ServiceProcedure: Hashable, Sendable {
    /// An `x-pre-deploy`.
    public struct Hook: Hashable, Sendable {
        public var command: [String] = []
        public var entrypoint: [String] = []
        /// Empty for the service's image.
        public var image = ""
        /// `KEY=VALUE` pairs.
        public var environment: [String] = []
        public var timeout: Duration?

        public init() {}
    }

    /// An item of `depends_on`.
    public struct Dependency: Hashable, Sendable {
        public enum Condition: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
            case started, healthy, completed
        }

        /// The other service's name, without the stack's.
        public var service: String
        public var condition = Condition.started
        public var restarts = false
        public var isOptional = false

        public init(service: String) { self.service = service }

        /// Whether the short form of `depends_on` says all of it.
        public var isPlain: Bool { self == Dependency(service: service) }
    }

    public var service: String
    public var hook: Hook?
    /// Those that are not plain. The service's label lists all.
    public var dependencies: [Dependency] = []
    /// The year of its files' edition; may be empty.
    public var edition = ""
    /// Whether a `userns_mode: auto` that the service lacks is an edit, and applies at once. Otherwise the files may have
    /// had it since a version that ignored it, so it waits for the tasks' next change.
    public var appliesUserNamespace = false
    /// Likewise for `pre_start`.
    public var appliesStartSteps = false
    /// The names of the variables that the stack's files take, each followed by a space; nil if they are unknown.
    public var variableNames: String?

    public init(service: String) { self.service = service }

    public var isEmpty: Bool { self == ServiceProcedure(service: service) }

    /// The procedure without the record of how its file was read.
    public var withoutFileReading: ServiceProcedure {
        var result = self
        (result.edition, result.appliesUserNamespace, result.variableNames) = ("", false, nil)
        result.appliesStartSteps = false
        return result
    }
}

extension ServiceProcedure: StructMessage {
    public static let blank = ServiceProcedure(service: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "hook", &hook)
        try coder.list(3, "dependencies", &dependencies)
        try coder.field(4, "edition", &edition)
        try coder.field(5, "applies_user_namespace", &appliesUserNamespace)
        try coder.field(6, "variable_names", &variableNames)
        try coder.field(7, "applies_start_steps", &appliesStartSteps)
    }
}

extension ServiceProcedure.Hook: StructMessage {
    public static let blank = ServiceProcedure.Hook()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "command", &command)
        try coder.list(2, "entrypoint", &entrypoint)
        try coder.field(3, "image", &image)
        try coder.list(4, "environment", &environment)
        try coder.field(5, "timeout", &timeout)
    }
}

extension ServiceProcedure.Dependency: StructMessage {
    public static let blank = ServiceProcedure.Dependency(service: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "condition", &condition)
        try coder.field(3, "restarts", &restarts)
        try coder.field(4, "is_optional", &isOptional)
    }
}
