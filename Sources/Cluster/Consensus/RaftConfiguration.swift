/// The timing of a member, in ticks of 50 ms; the same on all members.
public struct RaftConfiguration: Hashable, Sendable {
    /// Minimum ticks without a leader before a member campaigns. Each timeout is drawn uniformly between this and twice
    /// this. Also how long a leader stays in office without hearing from a majority.
    public let electionTicks: Int
    /// Ticks between two heartbeats of a leader.
    public let heartbeatTicks: Int
    /// Whether leaders may serve reads from a lease (``RaftNode/readByLease(context:clock:)``). If so, a member grants
    /// no vote until it has not heard from a leader for `electionTicks`, even after a restart.
    public let usesLeases: Bool
    /// Maximum total size of the entries in one append; a larger entry is sent alone.
    public let maximumAppendBytes: Int

    public static let standard = RaftConfiguration(electionTicks: 10, heartbeatTicks: 2)

    /// Raises the values if needed, so that a heartbeat interval is at least one tick and the election timeout exceeds
    /// two intervals.
    public init(
        electionTicks: Int, heartbeatTicks: Int, usesLeases: Bool = false,
        maximumAppendBytes: Int = RaftLimits.maximumAppendBytes
    ) {
        self.usesLeases = usesLeases
        self.maximumAppendBytes = maximumAppendBytes
        self.heartbeatTicks = max(1, heartbeatTicks)
        self.electionTicks = max(2 * self.heartbeatTicks + 1, electionTicks)
    }
}

/// The state that a member reads from stable storage at startup.
public struct RestoredState: Hashable, Sendable {
    public var hardState: HardState
    /// The newest durable snapshot; in a new cluster, index 0 with the initial voters. A joining member has neither a
    /// snapshot nor voters, and waits for a leader to contact it.
    public var snapshot: SnapshotMetadata
    /// Consecutive entries. They may begin below the snapshot's index (kept for slow followers).
    public var entries: [LogEntry]
    /// The state machine's applied index: the snapshot's index, unless the state machine is durable itself.
    public var applied: LogIndex

    public init(
        hardState: HardState = HardState(), snapshot: SnapshotMetadata = SnapshotMetadata(), entries: [LogEntry] = [],
        applied: LogIndex? = nil
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
        self.applied = applied ?? snapshot.index
    }

    /// The first manager of a new cluster.
    public static func founding(voters: [RaftID]) -> RestoredState {
        RestoredState(snapshot: SnapshotMetadata(membership: Membership(voters: voters)))
    }
}

/// Storage returned a state that no member can have.
public struct InvalidRestoredState: Error, Hashable, Sendable, CustomStringConvertible {
    public var description: String

    init(_ description: String) {
        self.description = description
    }
}

extension RestoredState {
    /// Whether the entries contradict the snapshot. Then the snapshot is newer: the member crashed after storing it and
    /// before resetting the log. Storage must drop the entries and write the reset before it is used.
    public var isLogReplacedBySnapshot: Bool {
        guard let first = entries.first, let last = entries.last, first.index <= snapshot.index else { return false }
        return last.index < snapshot.index || entries[Int(snapshot.index - first.index)].term != snapshot.term
    }

    public func validate() throws(InvalidRestoredState) { _ = try log() }

    /// Builds and validates the in-memory log.
    func log() throws(InvalidRestoredState) -> RaftLog {
        for (entry, next) in zip(entries, entries.dropFirst()) {
            guard next.index == entry.index + 1, next.term >= entry.term else {
                throw InvalidRestoredState(
                    "log entry \(next.index) of term \(next.term) follows \(entry.index) of term \(entry.term)")
            }
        }
        var compactedIndex = snapshot.index
        var compactedTerm = snapshot.term
        var kept = entries[...]
        if let first = entries.first {
            guard first.index <= snapshot.index + 1 else {
                throw InvalidRestoredState("the log begins at \(first.index), the snapshot ends at \(snapshot.index)")
            }
            if isLogReplacedBySnapshot {
                kept = []
            } else if first.index <= snapshot.index {
                compactedIndex = first.index
                compactedTerm = first.term
                kept = entries.dropFirst()
            }
        }
        let lastIndex = compactedIndex + LogIndex(kept.count)
        guard applied >= snapshot.index, applied <= lastIndex, hardState.commit <= lastIndex else {
            throw InvalidRestoredState(
                "snapshot through \(snapshot.index), applied through \(applied), committed through \(hardState.commit), "
                    + "log through \(lastIndex)")
        }
        return RaftLog(
            compactedIndex: compactedIndex, compactedTerm: compactedTerm, entries: kept,
            committed: max(hardState.commit, applied), applied: applied)
    }

    func membership(in log: RaftLog) -> Membership {
        var index = log.applied
        while index > max(log.compactedIndex, snapshot.index) {
            if let membership = log.entry(at: index)?.membership { return membership }
            index -= 1
        }
        return snapshot.membership
    }
}
