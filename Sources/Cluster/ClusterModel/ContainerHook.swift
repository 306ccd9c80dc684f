public import Primitives

/// A command that runs once in a container, alongside its main process, or as one of
/// ``ContainerSpec/startSteps``.
public struct ContainerHook: Hashable, Sendable {
    public var command: [String]
    /// `KEY=VALUE`, added to the container's environment.
    public var environment: [String]
    /// Empty means the container's user; for a step, that of its image.
    public var user: String
    public var workingDirectory: String
    /// Grants the hook all capabilities of the node.
    public var isPrivileged: Bool
    /// The image of a step; empty means the container's.
    public var image = ""

    public init(
        command: [String], environment: [String] = [], user: String = "", workingDirectory: String = "",
        isPrivileged: Bool = false
    ) {
        self.command = command
        self.environment = environment
        self.user = user
        self.workingDirectory = workingDirectory
        self.isPrivileged = isPrivileged
    }
}

extension ContainerHook: StructMessage {
    public static let blank = ContainerHook(command: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "command", &command)
        try coder.list(2, "environment", &environment)
        try coder.field(3, "user", &user)
        try coder.field(4, "working_directory", &workingDirectory)
        try coder.field(5, "is_privileged", &isPrivileged)
        try coder.field(6, "image", &image)
        coder.uses(.startStep, if: !image.isEmpty)
    }
}
