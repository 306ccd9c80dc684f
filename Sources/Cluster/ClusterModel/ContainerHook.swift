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
    }
}

extension ServiceSpec {
    /// Why `pre_start` does not fit the service; nil if it does. A node runs the steps before its task, so they run once,
    /// and on data that no task uses, only if the service has one task at a time.
    public var startStepObstacle: String? {
        switch mode {
        case .replicated(...1) where !isAutoscaled, .replicatedJob(...1, _): break
        default: return "it needs a service with one replica"
        }
        guard !task.writtenStores.isEmpty, [update.order, rollback.order].contains(.startFirst) else { return nil }
        return "with the order start-first, the former task would still use the data"
    }

    /// The warning for steps that a later change, such as scaling, has left with a ``startStepObstacle``.
    public var startStepWarning: String? {
        guard !task.container.startSteps.isEmpty, let obstacle = startStepObstacle else { return nil }
        let effect = task.writtenStores.isEmpty ? "now runs once on each node" : "is skipped while a task uses the data"
        return
            "pre_start of service \(name) \(effect): \(obstacle). To run a command once for each version, write x-pre-deploy"
    }
}
