import ClusterModel
import Primitives

/// Decides which snapshots a volume's keep rules remove. restic's own rules would count snapshots from the future
/// as the newest.
struct Retention {
    /// The number of earlier folders of one path that keep a backup. Some programs replace their folder every day.
    static let formerFolders = 10

    var rules: [BackupPolicy.KeepRule]
    var volume: String
    var host: String
    var created: Timestamp
    var identity: VolumeIdentity?
    /// Set for a folder, which has no identity. A restored cluster may have the same host names and paths.
    var node: NodeID?
    /// The rules of a kit and of `x-backup` leave each other's snapshots alone.
    var isOfKit = false

    /// - Returns: the ids to remove, with those of discarded snapshots and spent markers.
    func expired(in listing: SnapshotListing, now: Timestamp) -> [String] {
        func isOwn(_ snapshot: ResticSnapshot) -> Bool { snapshot.host == host && snapshot.tags.volume == volume }
        let own = listing.snapshots.filter {
            isOwn($0) && $0.tags.created == created && (node == nil || $0.tags.node == node)
        }
        func isContinued(_ other: VolumeIdentity) -> Bool { identity?.continues(other) ?? false }
        // Snapshots without an identity belong to the first lineage that has one.
        let continuesUntagged = own.compactMap(\.tags.identity).allSatisfy { $0.lineage == identity?.lineage }
        let counted = own.filter {
            $0.tags.isScheduled && $0.tags.isOfKit == isOfKit && $0.time <= now
                && ($0.tags.identity.map(isContinued) ?? continuesUntagged)
        }
        // The newest backup stays whatever the clock said, and so does the last one from before the volume was emptied.
        let ordered = counted.sorted { ($0.tags.sequence ?? 0, $0.time) < ($1.tags.sequence ?? 0, $1.time) }
        var kept = Set([ordered.last, ordered.last { $0.tags.bytes != 0 }].compactMap { $0?.id })
        // So does the last one with files of each folder that was deleted and created anew.
        var folders: Set<String?> = []
        let lastOfEach = ordered.reversed().filter { $0.tags.bytes != 0 && folders.insert($0.tags.folder).inserted }
        kept.formUnion(lastOfEach.prefix(Self.formerFolders + 1).map(\.id))
        for rule in rules { kept.formUnion(Self.kept(of: counted.map { ($0.id, $0.time) }, rule.count, rule.period)) }
        return (counted.filter { !kept.contains($0.id) } + listing.discarded.filter(isOwn)).map(\.id)
            + listing.spentMarkers
    }

    typealias Dated = (id: String, time: Timestamp)

    /// The ids of the last snapshot in each of the most recent periods.
    static func kept(of oldestFirst: [Dated], _ count: UInt32, _ length: BackupPolicy.KeepRule.Period) -> [String] {
        var periods: Set<String> = []
        return oldestFirst.reversed().filter {
            periods.count < count && periods.insert(period(length, of: $0)).inserted
        }
        .map(\.id)
    }

    /// A key that the snapshots of one period share, in UTC. Weeks begin on Monday.
    private static func period(_ period: BackupPolicy.KeepRule.Period, of snapshot: Dated) -> String {
        let hours = snapshot.time.nanoseconds.flooredQuotient(3_600_000_000_000)
        let days = hours.flooredQuotient(24)
        return switch period {
        case .last: snapshot.id
        case .hourly: "\(hours)"
        case .daily: "\(days)"
        // 1970 began on a Thursday.
        case .weekly: "\((days + 3).flooredQuotient(7))"
        case .monthly: String(snapshot.time.rfc3339.prefix("2026-01".count))
        case .yearly: String(snapshot.time.rfc3339.prefix("2026".count))
        }
    }
}
