import ClusterModel
import Primitives

// Checks take no lock, because an exclusive one would fail all backups meanwhile.
extension Restic {
    /// Checks the repository's structure, and reads its data.
    ///
    /// - Parameter round: selects the part that is read of a large repository; nil reads all data.
    /// - Returns: the damage; nil if there is none.
    public func check(round: UInt64?) async throws -> String? {
        var option = "--read-data"
        if let round {
            let packs = try await run(["list", "packs", "--no-lock"]).lines.count
            let parts = ResticLimits.checkParts
            if packs > ResticLimits.wholeCheckPacks { option = "--read-data-subset=\(round % parts + 1)/\(parts)" }
        }
        return try await damage(foundBy: ["check", "--no-lock", option])
    }

    /// Reads a snapshot's files, which may share damaged data with earlier snapshots.
    ///
    /// - Returns: the damage; nil if there is none.
    public func readBack(_ snapshot: String) async throws -> String? {
        try await damage(foundBy: ["dump", "--no-lock", "--", snapshot, "/"])
    }

    /// A concurrent prune removes objects under a reader, so a missing one counts only if the next run misses it too.
    private func damage(foundBy arguments: [String]) async throws -> String? {
        var missing: Set<Substring> = []
        for _ in 0..<ResticLimits.checkAttempts {
            let outcome = try await run(arguments, accepting: Set(0...255)) { $0.keepsOutput = false }
            if outcome.exitCode == 0 { return nil }
            guard let damage = ResticDamage(outcome.errors) else { throw failure(outcome) }
            if damage.isCorruption || !damage.objects.isDisjoint(with: missing) {
                return ResticFault.masked(damage.line, of: repository)
            }
            missing = damage.objects
        }
        throw Failure(.conflict, "the repository \(repository.name) changed during each check: try again later")
    }
}
