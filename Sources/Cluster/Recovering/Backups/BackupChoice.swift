public import ClusterModel
public import Primitives

/// Chooses among the backups of one name by their lineage and history. Times decide only where those cannot.
public struct BackupChoice: Sendable {
    /// A new volume whose backups are all this many times smaller than its predecessor's counts as empty.
    private static let emptyShrinkFactor: UInt64 = 1_000

    public let backup: StoredBackup
    public private(set) var warnings: [String] = []

    /// - Parameters:
    ///   - all: oldest first.
    ///   - present: the identity of the data that the backup is to replace.
    ///   - own: the incarnation of the cluster, which prefers its own backups to those of a copy.
    ///   - idleSince: the last use of the present data, if known. A copy that began later is its successor.
    /// - Returns: nil without backups.
    /// - Throws: if the history has branches, and the present data is on none of them.
    public init?(
        among all: [StoredBackup], replacing present: VolumeIdentity?, own: String? = nil, idleSince: Timestamp? = nil
    ) throws(Failure) {
        guard let latest = Self.latest(of: all) else { return nil }
        let hasOwn = present != nil && all.contains { $0.identity?.lineage == present?.lineage }
        // A folder has no identity, and a node of an earlier version records none.
        guard let newest = latest.identity else {
            backup =
                Self.latest(of: all.filter { latest.incarnation != nil && own != nil && $0.incarnation == own })
                ?? latest
            let chosen = backup.incarnation
            if let other = Self.latest(of: all.filter { $0.incarnation != chosen }), other.incarnation != nil,
                backup.incarnation != nil, other == latest || backup.incarnation != own
            {
                warnings.append(
                    "\(other.summary) is the last backup of another cluster: --at \(other.shortID) restores that one")
            }
            return
        }
        let lineage = hasOwn ? present?.lineage : newest.lineage
        let states = Set(all.compactMap(\.identity).filter { $0.lineage == lineage })
        func isPresent(_ backup: StoredBackup) -> Bool { backup.identity.flatMap { present?.continues($0) } == true }
        let ends = states.compactMap { state in Self.latest(of: all.filter { $0.identity == state }) }
            .filter { Self.endsBranch($0, among: all, isPresent: isPresent($0), own: own, idleSince: idleSince) }
            .sorted { ($0.time, $0.id) < ($1.time, $1.id) }
        let continued = ends.filter(isPresent).max { $0.identity?.generation ?? 0 < $1.identity?.generation ?? 0 }
        let made = ends.filter { own != nil && $0.incarnation == own }
        let heads = continued.map { [$0] } ?? (made.isEmpty ? ends : made)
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
                switch newest.relation(to: identity) {
                case .unrelated: "is of another volume of this name"
                case .descendant: "is of a copy that was restored elsewhere"
                case _ where own != nil && backup.incarnation == own && latest.incarnation ?? own != own:
                    "is of another cluster, or of this one before its restore"
                case .same, .ancestor, .branch: "shows data that a move, a takeover or a restore has replaced"
                }
            warnings.append("\(latest.summary) is later, but \(reason): --at \(latest.shortID) restores that one")
        }
        if present?.relation(to: identity) == .branch {
            warnings.append("this backup is of another branch of the volume's history than its present data")
        } else if present?.relation(to: identity) == .ancestor,
            let last = Self.latest(of: all.filter { $0.identity == present })
        {
            warnings.append(
                "this backup is of a copy that was restored elsewhere: --at \(last.shortID) restores the last one of the "
                    + "present volume")
        }
    }

    /// Whether the data of this backup has stayed in use beside its descendants, as production does after a drill.
    ///
    /// - Parameters:
    ///   - last: the latest backup of its identity.
    ///   - isPresent: the cluster's own data has that identity in its history.
    private static func endsBranch(
        _ last: StoredBackup, among all: [StoredBackup], isPresent: Bool, own: String?, idleSince: Timestamp?
    ) -> Bool {
        let later = all.filter { other in last.identity.flatMap { other.identity?.relation(to: $0) } == .descendant }
        guard let first = later.first else { return true }
        // The cluster has replaced the data itself. A node that was cut off goes on with its backups.
        if last.incarnation != nil, later.contains(where: { $0.incarnation == last.incarnation }) { return false }
        if isMutant("DRILL_TAKEN_FOR_SUCCESSOR") { return false }
        let isSavedSince = latest(of: all.filter { $0.id == last.id || $0.id == first.id })?.id == last.id
        if last.incarnation == nil || first.incarnation == nil { return isPresent && isSavedSince }
        return isSavedSince || last.incarnation == own && idleSince.map { $0 > first.time } ?? true
    }

    /// The choice among the host's earlier volumes of the name, if this one is of a new volume that has always been
    /// next to empty.
    public func passingOverEmptyVolume(among all: [StoredBackup]) -> BackupChoice? {
        let own = all.filter { !$0.isUnrelated(to: backup) }
        guard var former = try? BackupChoice(among: all.filter(backup.isUnrelated), replacing: nil),
            former.backup.host == backup.host, former.backup.time < backup.time, let bytes = former.backup.bytes,
            own.allSatisfy({ ($0.bytes ?? .max) < bytes / Self.emptyShrinkFactor })
        else { return nil }
        former.warnings.append(
            "\(backup.summary) is later, but shows a new, almost empty volume of this name: --at \(backup.shortID) "
                + "restores that one")
        return former
    }

    /// Sequence numbers are comparable only within a repository.
    public static func latest(of backups: [StoredBackup]) -> StoredBackup? {
        guard let last = backups.last, last.sequence != nil else { return backups.last }
        return backups.filter { $0.repository == last.repository }
            .max { ($0.sequence ?? 0, $0.time) < ($1.sequence ?? 0, $1.time) }
    }
}
