public import ContainerFiles
public import Dockerfile
public import LaunchProtocol

/// A RUN command with the configuration of its container.
public struct BuildStepCommand: Sendable {
    public var arguments: [String]
    /// `NAME=value`
    public var environment: [String]
    public var user: String
    public var workingDirectory: String
    /// Layer directories, topmost first.
    public var layers: [String]
    public var network: RunInstruction.Network
    /// Nil means the container's default hostname.
    public var hostname: String?
    public var isPrivileged = false
    public var mounts: [LaunchMount] = []
    /// Secrets and heredoc scripts, which exist only in memory.
    public var files: [MemoryFile] = []
}

/// A command that has exited. Its files exist until ``discard`` is called.
public struct EndedCommand: Sendable {
    public var exitCode: Int32
    /// Why the command could not start or was killed; empty if the exit code is enough.
    public var reason: String
    /// The container's file system, including the command's changes.
    public var tree: ContainerTree
    /// Removes the container.
    public var discard: @Sendable () async -> Void

    public init(exitCode: Int32, reason: String, tree: ContainerTree, discard: @escaping @Sendable () async -> Void) {
        self.exitCode = exitCode
        self.reason = reason
        self.tree = tree
        self.discard = discard
    }
}

/// Runs commands in containers, with the same isolation as other containers.
public protocol CommandRunner: Sendable {
    /// Stops the command if the task is cancelled. Nothing is left behind after cancellation or an error.
    ///
    /// - Parameter said: receives the output line by line, without newlines.
    func run(_ command: BuildStepCommand, said: @escaping @Sendable (String) -> Void) async throws -> EndedCommand
}
