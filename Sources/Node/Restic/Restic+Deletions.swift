import ClusterModel
import LinuxSystem
public import Primitives
import Synchronization

/// Some storages forbid deletion, as a protection against ransomware. restic then retries for minutes while it locks
/// out all backups, or exits with 0.
extension Restic {
    /// The last refusal that this process has met, by the repository's name.
    private static let refusals = Mutex<[String: (access: BackupRepository, quote: String, until: Instant)]>([:])

    /// Writes a small snapshot, and removes it.
    ///
    /// - Throws: `permissionDenied` if the storage forbids that.
    public func tryDeletion() async throws {
        Self.refusals.withLock { $0[repository.name] = nil }
        let content = SharedDescriptor(try File.inMemory(named: "trial", Array("trial".utf8)))
        let outcome = try await runDeleting(
            ["backup", "--json", "--stdin", "--tag=trial", "--host=swarmd"], input: content)
        try await remove([try snapshot(in: outcome)])
    }

    /// Removes snapshots, and the data that only they use. `forget --prune` of version 0.18 would also delete the data
    /// of a snapshot that it has failed to remove.
    func prune(_ ids: [String]) async throws {
        try await remove(ids)
        try await runDeleting(["prune", "--cleanup-cache"])
    }

    func remove(_ ids: [String]) async throws {
        let outcome = try await runDeleting(["forget", "--"] + ids)
        if outcome.errors.contains("unable to remove") { throw failure(outcome) }
    }

    /// Runs a command until the storage refuses a deletion, and not at all if it has refused these credentials lately.
    @discardableResult
    func runDeleting(_ arguments: [String], input: SharedDescriptor? = nil) async throws -> ResticProcess.Outcome {
        if let recentRefusal { throw recentRefusal }
        return try await run(arguments) { ($0.mustDelete, $0.input) = (true, input) }
    }

    /// The error of a deletion that the storage has refused to these credentials lately.
    public var recentRefusal: Failure? {
        guard let last = Self.refusals.withLock({ $0[repository.name] }), last.access == credentials,
            Clock.now < last.until
        else { return nil }
        return refusal(last.quote)
    }

    /// Remembers a refused deletion. That of a lock counts too: an exclusive one that stayed would end all backups.
    func noteRefusal(in outcome: ResticProcess.Outcome) -> Failure? {
        guard let line = ResticFault.refusedDeletion(in: outcome.errors) else { return nil }
        let quote = ResticFault.masked(line, of: repository)
        Self.refusals.withLock { $0[repository.name] = (credentials, quote, Clock.now + ResticLimits.refusalPause) }
        return refusal(quote)
    }

    private var credentials: BackupRepository {
        var plain = repository
        plain.check = nil
        return plain
    }

    private func refusal(_ quote: String) -> Failure {
        let remedy =
            quote.contains("<lock/")
            ? "allow it at least in locks/, or backups get ever slower"
            : "allow it, or remove old backups with restic and other credentials"
        return Failure(
            .permissionDenied,
            "the repository \(repository.name) forbids deletion, so it keeps growing: \(remedy) (\(quote))")
    }
}
