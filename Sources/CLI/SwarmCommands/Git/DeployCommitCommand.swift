import ArgumentParser
import DockerSchema
import FoundationEssentials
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
        let report = try await deploy(job, engine)
        guard BlockingIO.write(try DockerJSON.encode(report) + [UInt8(ascii: "\n")], to: output) else {
            throw CommandFailure("cannot write the report")
        }
    }

    private func deploy(_ job: CommitJob, _ engine: EngineClient) async throws -> CommitReport {
        let folder = FileManager.default.currentDirectoryPath
        let repository = GitRepository(path: folder + "/repository", inherited: ProcessInfo.processInfo.environment)
        try repository.create(usesSHA256: job.Commit.utf8.count == 64)
        var deployment = CommitDeployment(
            engine: engine, job: job, repository: repository,
            commit: CommitFacts(id: job.Commit, author: "", subject: ""), folder: folder + "/checkout")
        do {
            // For a repeated push, the daemon lends git the objects.
            deployment.commit =
                try await job.URL.isEmpty
                ? repository.facts(of: job.Commit) : repository.fetch(branch: job.Branch, from: job.URL)
        } catch let failure as CommandFailure {
            // Fetching the same commit again would not make it smaller.
            if failure.isTooLarge { return await deployment.run(refusal: failure) }
            return CommitReport(Outcome: .unreachable, Commit: job.Commit, Message: failure.message)
        }
        return await deployment.run()
    }
}
