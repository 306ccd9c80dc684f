import ArgumentParser
import DockerSchema
import Foundation
import SourceSchema
import SwarmClient
import Synchronization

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
        let warnings = Warnings()
        let sink = Console.Sink { text in
            warnings.note(text)
            _ = BlockingIO.write(Array(text.utf8), to: STDERR_FILENO)
        }
        var report = try await Console.$sink.withValue(sink) { try await deploy(job, engine) }
        report.Message = Console.masked(report.Message)
        report.Warnings = warnings.all.map(Console.masked)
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
            deployment.commit = try await repository.fetch(branch: job.Branch, from: job.URL)
        } catch let failure as CommandFailure {
            // Fetching the same commit again would not make it smaller.
            if failure == GitRepository.tooLarge { return await deployment.run(refusal: failure) }
            return CommitReport(Outcome: .unreachable, Commit: job.Commit, Message: failure.message)
        }
        return await deployment.run()
    }

    /// Keeps the first warnings of the output, which nobody reads.
    private final class Warnings: Sendable {
        private static let prefix = "WARNING: "
        private let lines = Mutex<[String]>([])

        var all: [String] { lines.withLock { $0 } }

        func note(_ text: String) {
            guard text.hasPrefix(Warnings.prefix), let line = text.split(separator: "\n").first else { return }
            let warning = String(line.dropFirst(Warnings.prefix.count).prefix(CommitLimits.warningCharacters))
            lines.withLock { if $0.count < CommitLimits.warnings { $0.append(warning) } }
        }
    }
}
