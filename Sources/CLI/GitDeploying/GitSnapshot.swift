/// The files of one commit of a remote repository, within the limits of a deployed commit.
package enum GitSnapshot {
    /// Writes them to `folder/files`.
    ///
    /// - Parameters:
    ///   - reference: a branch, a tag, `HEAD`, or the full id of a commit.
    ///   - folder: a new folder, by its absolute path.
    /// - Returns: the commit's id.
    package static func fetch(_ reference: String, from url: String, to folder: String, environment: [String: String])
        async throws -> String
    {
        let repository = GitRepository(path: folder + "/git", inherited: environment)
        try repository.create()
        try await repository.run(
            ["fetch", "--quiet", "--depth=1", "--no-tags", "--no-recurse-submodules", "--", url, reference],
            isFetch: true)
        let commit = try await repository.facts(of: "FETCH_HEAD").id
        _ = try await repository.checkOut(commit, to: folder + "/files")
        return commit
    }

    package static func isCommit(_ reference: String) -> Bool { CommitFacts.isID(reference) }
}
