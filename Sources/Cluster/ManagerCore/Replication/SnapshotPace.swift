import Primitives

/// Decides when to take a snapshot, and when to retry a failed one.
public struct SnapshotPace: Sendable {
    /// Minimum number of applied entries between two snapshots, unless their size reaches
    /// ``MemberLimits/logBytesBetweenSnapshots``.
    private let entries: UInt64
    /// The size of those entries must also reach this multiple of the last snapshot's size.
    private let growth: Int
    /// Entries kept below a snapshot's index for slow followers.
    private let entriesKept: UInt64
    private var backoff = Backoff(
        first: MemberLimits.failedSnapshotBackoff, ceiling: MemberLimits.longestSnapshotBackoff)

    /// By default the log may grow to twice the last snapshot's size before a new snapshot is taken, so snapshots write
    /// at most half as much as the log. Above ``MemberLimits/logBytesBetweenSnapshots`` this costs more memory than it
    /// saves in writes, and the log grows only to the snapshot's size.
    public init(
        entries: UInt64 = MemberLimits.entriesBetweenSnapshots, growth: Int = 2,
        entriesKept: UInt64 = MemberLimits.entriesKeptBehindSnapshot
    ) {
        self.entries = entries
        self.growth = growth
        self.entriesKept = entriesKept
    }

    /// - Parameters:
    ///   - entries: applied since the last snapshot.
    ///   - bytes: the size of those entries.
    ///   - lastSnapshot: the size of the last snapshot.
    func isDue(entries: UInt64, bytes: Int, lastSnapshot: Int) -> Bool {
        bytes >= max(MemberLimits.logBytesBetweenSnapshots, lastSnapshot)
            || entries >= self.entries && bytes >= growth * lastSnapshot
    }

    /// How many entries to keep below a snapshot's index for slow followers; fewer if they are large.
    ///
    /// - Parameters:
    ///   - entries: applied since the previous snapshot.
    ///   - bytes: the size of those entries.
    func kept(entries: UInt64, bytes: Int) -> UInt64 {
        let mean = max(1, UInt64(bytes) / max(1, entries))
        return min(entriesKept, MemberLimits.bytesKeptBehindSnapshot / mean)
    }

    func allows(_ now: Instant) -> Bool { backoff.retryAt ?? now <= now }

    mutating func onSuccess() { backoff.reset() }

    /// - Returns: the backoff before the next attempt.
    mutating func onFailure(_ now: Instant) -> Duration { backoff.onFailure(now: now) }
}
