import ClusterModel
import Primitives

/// Chooses among the backups of one name by their lineage and history. Times decide only where those cannot.
struct BackupChoice {
    let backup: StoredBackup
    private(set) var warnings: [String] = []

    /// - Parameters:
    ///   - all: oldest first.
    ///   - present: the identity of the data that the backup is to replace.
    /// - Returns: nil without backups.
    /// - Throws: if the history has branches, and the present data is on none of them.
    init?(among all: [StoredBackup], replacing present: VolumeIdentity?) throws(Failure) {
        guard let latest = Self.latest(of: all) else { return nil }
        let hasOwn = present != nil && all.contains { $0.identity?.lineage == present?.lineage }
        // A node of an earlier version may have made the latest one.
        guard let newest = latest.identity else {
            backup = latest
            return
        }
        let lineage = hasOwn ? present?.lineage : newest.lineage
        let states = Set(all.compactMap(\.identity).filter { $0.lineage == lineage })
        let ends = states.filter { state in !states.contains { state.relation(to: $0) == .ancestor } }
        let continued = ends.filter { present?.continues($0) ?? false }
        let heads = (continued.isEmpty ? ends : continued)
            .compactMap { end in Self.latest(of: all.filter { $0.identity == end }) }
            .sorted { ($0.time, $0.id) < ($1.time, $1.id) }
        guard heads.count == 1, let identity = heads[0].identity else {
            let choices = heads.map { "\($0.summary) with --at \($0.shortID)" }.joined(separator: ", or ")
            throw Failure(
                .failedPrecondition,
                "the history of \(latest.volume) has branched at a restore or a takeover, and each branch may have "
                    + "writes that the others lack: choose \(choices)")
        }
        backup = heads[0]
        if backup != latest {
            let reason =
                newest.lineage == identity.lineage
                ? "shows data that a move, a takeover or a restore has replaced" : "is of another volume of this name"
            warnings.append("\(latest.summary) is later, but \(reason): --at \(latest.shortID) restores that one")
        }
        if present?.relation(to: identity) == .branch {
            warnings.append("this backup is of another branch of the volume's history than its present data")
        }
    }

    /// The choice among the host's earlier volumes of the name, if this one is of a new volume that has always been
    /// next to empty.
    func passingOverEmptyVolume(among all: [StoredBackup]) -> BackupChoice? {
        let own = all.filter { !$0.isUnrelated(to: backup) }
        guard var former = try? BackupChoice(among: all.filter(backup.isUnrelated), replacing: nil),
            former.backup.host == backup.host, former.backup.time < backup.time, let bytes = former.backup.bytes,
            own.allSatisfy({ ($0.bytes ?? .max) < bytes / BackupRequestLimits.emptyShrinkFactor })
        else { return nil }
        former.warnings.append(
            "\(backup.summary) is later, but shows a new, almost empty volume of this name: --at \(backup.shortID) "
                + "restores that one")
        return former
    }

    /// Sequence numbers are comparable only within a repository.
    static func latest(of backups: [StoredBackup]) -> StoredBackup? {
        guard let last = backups.last, last.sequence != nil else { return backups.last }
        return backups.filter { $0.repository == last.repository }
            .max { ($0.sequence ?? 0, $0.time) < ($1.sequence ?? 0, $1.time) }
    }
}

extension StoredBackup {
    /// Whether the two are known to be of different volumes, whatever their names are.
    func isUnrelated(to other: StoredBackup) -> Bool {
        if let identity, let theirs = other.identity { return identity.lineage != theirs.lineage }
        if restoredLineage != nil, restoredLineage == other.restoredLineage { return false }
        return created != nil && other.created != nil && created != other.created
    }

    var shortID: Substring { id.prefix(BackupRequestLimits.shortIDCharacters) }
    var summary: String { "\(shortID) (\(host), \(time.rfc3339))" }
}
