import FoundationEssentials
package import SourceSchema
package import SwarmClient

extension CommitDeployment {
    /// Fetches the head of a followed branch into the working directory, and deploys it.
    package static func fetchAndRun(_ job: CommitJob, _ engine: EngineClient) async throws -> CommitReport {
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
