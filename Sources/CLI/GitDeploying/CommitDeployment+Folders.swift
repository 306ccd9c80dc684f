import Compose
import DockerSchema
import SourceSchema
import StackClient
import SwarmClient

/// Lists a commit's ``FolderPair``s among its ``CommitReport/UnsetVariables``. Pure.
enum CommitFolders {
    private static let mark = "folder "
    /// The pairs that are stored with a commit. The managers keep a limited number of entries of all kinds.
    private static let listedPairs = 40

    /// The first entry tells that the others are complete. There is none if they would not fit.
    static func entries(of pairs: [FolderPair]) throws -> [String] {
        let entries = try pairs.map { mark + (try DockerJSON.text([$0.path, $0.home.volume, $0.home.subpath])) }
        let fits = entries.count <= listedPairs && entries.allSatisfy { $0.utf8.count <= KnownInputs.entryBytes }
        return fits ? [mark] + entries : []
    }

    /// - Returns: nil if the commit has not stored its pairs.
    static func pairs(in inputs: [String]) -> [FolderPair]? {
        guard inputs.contains(mark) else { return nil }
        return inputs.filter { $0.hasPrefix(mark) }.compactMap { entry in
            let words = try? DockerJSON.decode([String].self, from: Array(entry.utf8.dropFirst(mark.utf8.count)))
            guard let words, words.count == 3 else { return nil }
            return FolderPair(path: words[0], home: FolderHome(volume: words[1], subpath: words[2]))
        }
    }
}

extension CommitDeployment {
    /// Gives the relative folders their volumes. The commit's digest and its hidden files depend on them.
    ///
    /// - Parameter load: reads the plan of another commit.
    func chooseVolumes(
        in plan: inout StackPlan, load: (CommitDeployment, CommitTree, Checkout) async throws -> StackPlan
    ) async throws {
        plan.formerFolderPairs = CommitFolders.pairs(in: job.Baseline?.UnsetVariables ?? [])
        var folders = try await DataFolders(for: plan, engine)
        if folders.pairs == nil, folders.needsPairs(for: plan), let former = try await deployedCommit() {
            do {
                try await former.fetchCommit()
                let tree = try await repository.checkOut(former.commit.id, to: former.folder)
                folders.pairs = folders.runningPairs(of: try await load(former, tree, try Checkout(former.folder)))
            } catch let failure as CommandFailure where !failure.isOutage {
                // A forced push may have removed that commit. The running mounts then stand for the pairs.
                folders.pairs = nil
            }
        }
        plan.formerFolderPairs = folders.pairs
        let hints = folders.chooseVolumes(in: &plan)
        plan.warnings += hints
    }

    /// A silent deployment of the commit that runs, for reading its files; nil if that commit is not known.
    private func deployedCommit() async throws -> CommitDeployment? {
        guard job.Baseline?.Revision != nil else { return nil }
        // The stack's revisions lack a commit that has only renamed a folder, because it has changed no service.
        let source: SourceView = try await engine.get(["stacks", job.Stack, "source"])
        guard let id = source.Deployed?.Commit, CommitFacts.isID(id) else { return nil }
        var former = self
        former.commit = CommitFacts(id: id, author: "", subject: "")
        former.folder = folder + ".deployed"
        former.job.Baseline = nil
        former.engine.output = CommandOutput { _ in }
        return former
    }

    /// A push finds the deployed commit in its repository, but a followed branch has only fetched its head.
    private func fetchCommit() async throws {
        if job.URL.isEmpty { return }
        let options = ["--quiet", "--depth=1", "--no-tags", "--no-recurse-submodules"]
        try await repository.run(["fetch"] + options + ["--", job.URL, commit.id], isFetch: true)
    }
}
