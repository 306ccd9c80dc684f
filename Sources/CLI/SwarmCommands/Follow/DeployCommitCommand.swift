import ArgumentParser
import CommandSupport
import DockerSchema
import GitDeploying
import Glibc
import SourceSchema
import StackClient
import SwarmClient

/// The child that the leader starts for a followed branch. It reads a ``CommitJob`` and prints a ``CommitReport``.
struct DeployCommitCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "deploy-commit", abstract: "Fetch and deploy the head of a branch, for the daemon",
        discussion: "EXAMPLE: swarmctl deploy-commit < job.json", shouldDisplay: false)
    static let usesCurrentContext = false

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        let job = try DockerJSON.decode(CommitJob.self, from: try InputFile.input(limit: CommitLimits.outputBytes))
        // Standard output carries only the report.
        let output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3)
        dup2(STDERR_FILENO, STDOUT_FILENO)
        let report = try await CommitDeployment.fetchAndRun(job, engine)
        guard BlockingIO.write(try DockerJSON.encode(report) + [UInt8(ascii: "\n")], to: output) else {
            throw CommandFailure("cannot write the report")
        }
    }
}
