import Foundation
import Testing

/// A container CLI. Both have the same commands, flags and formats.
enum ContainerClient: String, CaseIterable {
    case docker, swarmctl

    /// The clients installed on this machine.
    static let here = allCases.filter { $0 == .swarmctl || DockerClient.isHere }

    /// Runs a command against a node's socket, without checking its exit code.
    func run(_ arguments: [String], on node: String = "n1") throws -> Command.Result {
        let lab = try #require(Lab.current)
        return try Command.run(
            ["timeout", "60", self == .docker ? "docker" : "\(Lab.programs)/swarmctl"] + arguments,
            environment: [
                "DOCKER_HOST": "unix://\(lab.folder)/\(node)/swarm.sock", "DOCKER_CONFIG": "\(lab.folder)/docker",
            ])
    }

    /// Runs a command and returns its trimmed output. A nonzero exit fails the test.
    @discardableResult
    func callAsFunction(_ arguments: String..., sourceLocation: SourceLocation = #_sourceLocation) throws -> String {
        let result = try run(arguments)
        try #require(
            result.status == 0, "\(self) \(arguments): exit \(result.status): \(result.errors)\(result.output)",
            sourceLocation: sourceLocation)
        return result.output.trimmingCharacters(in: .whitespacesAndNewlines)
    }
}
