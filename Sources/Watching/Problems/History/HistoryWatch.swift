import ClusterModel
import ClusterState
import Primitives

/// Turns the leader's surveys into changes of the history. Pure.
///
/// An entry is written when its problem begins, worsens and ends, so one that merely lasts costs no write.
struct HistoryWatch: Sendable {
    /// Consecutive surveys that begin or end an entry. A failed task needs no confirmation.
    static let confirmingSurveys = 3
    /// A problem that returns within this time continues its entry.
    static let relapseWindow = Duration.seconds(600)
    /// Entries that one survey may write, and that it may delete.
    static let writesPerSurvey = 20
    static let deletionsPerSurvey = 100

    private typealias Streak = (since: Timestamp, surveys: Int)

    private var listed: [String: Streak] = [:]
    private var missed: [HistoryID: Streak] = [:]
    private(set) var hasSurveyed: Bool = false

    /// Whether further surveys of the same problems change nothing.
    var isSettled: Bool { missed.isEmpty && listed.values.allSatisfy { $0.surveys >= Self.confirmingSurveys } }

    /// - Parameter present: the current problems, without ids.
    mutating func changes(for present: [HistoryEntry], in tables: ClusterTables, now: Timestamp, id: () -> HistoryID)
        -> [Change]
    {
        func longer(_ streak: Streak?) -> Streak { (streak?.since ?? now, (streak?.surveys ?? 0) + 1) }
        listed = Dictionary(present.map { ($0.subject, longer(listed[$0.subject])) }) { first, _ in first }
        hasSurveyed = true
        var seen: Set<String> = []
        let confirmed = present.filter {
            ($0.task != nil || listed[$0.subject]?.surveys ?? 0 >= Self.confirmingSurveys)
                && seen.insert($0.subject).inserted
        }

        let stored = tables.history.sorted.sorted { ($0.began, $0.meta.specVersion) < ($1.began, $1.meta.specVersion) }
        let gone = stored.filter { $0.ended == nil && listed[$0.subject] == nil }
        missed = Dictionary(uniqueKeysWithValues: gone.map { ($0.id, longer(missed[$0.id])) })
        var writes: [Change] = []
        for var entry in gone {
            guard let streak = missed[entry.id], streak.surveys >= Self.confirmingSurveys else { continue }
            entry.ended = max(entry.began, streak.since)
            writes.append(.update(.history(entry), bySpec: false))
        }
        let excess = Self.excess(of: stored, now: now)
        writes += begin(confirmed, after: stored.filter { !excess.contains($0.id) }, now: now, id: id)
        return writes.prefix(Self.writesPerSurvey) + excess.map { Change.delete(.history($0), version: nil) }
    }

    /// Whether a lasting problem needs a new entry: it has a log of its own now, a failed update was rolled back, or a
    /// further standby copy has taken over.
    private static func hasOtherReason(_ problem: HistoryEntry, than open: HistoryEntry) -> Bool {
        let isOfEvents = [Problem.Kind.updateFailed.name, Problem.Kind.dataLost.name].contains(problem.kind)
        if isOfEvents, problem.summary != open.summary { return true }
        return problem.task != nil && (open.task == nil || open.version < problem.version)
    }

    private func begin(_ problems: [HistoryEntry], after stored: [HistoryEntry], now: Timestamp, id: () -> HistoryID)
        -> [Change]
    {
        let latest = Dictionary(stored.map { ($0.subject, $0) }) { $0.ended == nil ? $0 : $1 }
        var room = HistoryLimits.openEntries - stored.count { $0.ended == nil }
        var changes: [Change] = []
        for var problem in problems {
            let former = latest[problem.subject]
            if var open = former, open.ended == nil, Self.hasOtherReason(problem, than: open) {
                (open.ended, problem.began, problem.id) = (now, now, id())
                changes += [.update(.history(open), bySpec: false), .create(.history(problem))]
                continue
            }
            if var open = former, open.ended == nil {
                guard open.severity != problem.severity, problem.severity == Problem.Severity.failure.rawValue else {
                    continue
                }
                open.severity = problem.severity
                changes.append(.update(.history(open), bySpec: false))
                continue
            }
            guard room > 0 else { continue }
            room -= 1
            if var entry = former, let end = entry.ended, now - end < Self.relapseWindow,
                (entry.summary, entry.version, entry.cause) == (problem.summary, problem.version, problem.cause)
            {
                (entry.ended, entry.relapses) = (nil, entry.relapses + 1)
                changes.append(.update(.history(entry), bySpec: false))
            } else {
                let sighting = listed[problem.subject]?.since ?? now
                problem.began = problem.began > former?.ended ?? .zero ? min(problem.began, sighting) : sighting
                problem.id = id()
                changes.append(.create(.history(problem)))
            }
        }
        return changes
    }

    /// The ended entries beyond the limits. The most frequent kind of one stack gives way, so that it displaces no other.
    ///
    /// - Parameter stored: oldest first.
    private static func excess(of stored: [HistoryEntry], now: Timestamp) -> [HistoryID] {
        func isExpired(_ entry: HistoryEntry) -> Bool { now - (entry.ended ?? now) > HistoryLimits.age }
        var found = stored.filter(isExpired).prefix(deletionsPerSurvey).map(\.id)
        let rest = stored.filter { !isExpired($0) }
        var (count, bytes) = (rest.count, rest.reduce(0) { $0 + $1.serialized().count })
        var groups = Dictionary(grouping: rest.filter { $0.ended != nil }) { [$0.stack, $0.kind] }
        func weight(_ group: [HistoryEntry]) -> (Int, Duration, HistoryID) {
            (group.count, now - group[0].began, group[0].id)
        }
        while count > HistoryLimits.entries || bytes > HistoryLimits.bytes, found.count < deletionsPerSurvey,
            let (key, group) = groups.max(by: { weight($0.value) < weight($1.value) })
        {
            groups[key] = group.count > 1 ? Array(group.dropFirst()) : nil
            found.append(group[0].id)
            (count, bytes) = (count - 1, bytes - group[0].serialized().count)
        }
        return found
    }
}
