import Primitives

/// The leader's replication state for one member.
struct Progress: Hashable {
    enum State: Hashable {
        /// The end of the member's log is unknown: one append at a time until one matches.
        case probe
        /// Appends are pipelined: `next` advances when they are sent.
        case replicate
        /// The member needs compacted entries: nothing is sent until it has this snapshot.
        case snapshot(pending: LogIndex)
    }

    let id: RaftID
    /// The highest index known to be durable on the member.
    private(set) var match: LogIndex
    /// The index of the next entry to send; always above `match`.
    private(set) var next: LogIndex
    private(set) var state: State = .probe
    /// Whether the member responded since the last quorum check.
    var isRecentlyActive = false {
        didSet { if isRecentlyActive { silentTicks = 0 } }
    }
    /// Ticks since the member last responded; nil if it has not responded in this term.
    var silentTicks: Int?
    /// A probe is in flight: wait for a response to it or to a heartbeat.
    var isProbePaused = false
    /// Send an append even if it carries no entries, to find out whether earlier ones arrived.
    var wantsAppend = false
    /// The highest commit index sent in an append since replication began.
    var sentCommit: LogIndex = 0
    /// The highest read round that the member confirmed.
    var acknowledgedRead: UInt64 = 0
    private(set) var inflights = Inflights()
    /// Number of consecutive failed snapshot transfers.
    private var failedSnapshots = 0
    /// Backoff: ticks until the next transfer may begin.
    private var snapshotBackoffTicks = 0

    init(id: RaftID, match: LogIndex = 0, next: LogIndex) {
        self.id = id
        self.match = match
        self.next = next
        assertSound()
    }

    private func assertSound() {
        invariant(match < next, "member \(id) has \(match), and \(next) is sent next")
        invariant(
            inflights.isWithin(match: match, next: next) && (inflights.count == 0 || state == .replicate),
            "appends to member \(id) (\(state)) are under way that it has, or that were never sent")
        invariant(
            !isProbePaused || state == .probe, "member \(id) is not probed (\(state)), and no probe is waited for")
    }

    /// Advances the leader's progress for its own log, which is not sent to it.
    mutating func hold(through index: LogIndex) {
        match = max(match, index)
        next = max(next, match + 1)
        assertSound()
    }

    /// Records a pipelined append with entries through `last`.
    mutating func onSent(through last: LogIndex, bytes: Int) {
        next = last + 1
        inflights.add(last: last, bytes: bytes)
        assertSound()
    }

    mutating func becomeProbe() {
        if case .snapshot(let pending) = state {
            next = max(match + 1, pending + 1)
        } else {
            next = match + 1
        }
        enter(.probe)
    }

    mutating func becomeReplicate() {
        next = match + 1
        enter(.replicate)
    }

    mutating func becomeSnapshot(pending: LogIndex) {
        next = pending + 1
        enter(.snapshot(pending: pending))
    }

    var mayTakeSnapshot: Bool { snapshotBackoffTicks == 0 }

    mutating func tick() {
        silentTicks? += 1
        snapshotBackoffTicks = max(0, snapshotBackoffTicks - 1)
    }

    /// Handles a failed transfer: probes again from `match`, and backs off exponentially because snapshots are large.
    mutating func abandonSnapshot() {
        snapshotBackoffTicks =
            RaftLimits.snapshotBackoffTicks << min(failedSnapshots, RaftLimits.snapshotBackoffDoublings)
        failedSnapshots += 1
        next = match + 1
        enter(.probe)
    }

    private mutating func enter(_ newState: State) {
        state = newState
        isProbePaused = false
        wantsAppend = false
        sentCommit = 0
        inflights = Inflights()
        assertSound()
    }

    /// Records that the member's log is durable and matches the leader's through `index`.
    mutating func acknowledge(_ index: LogIndex, firstIndex: LogIndex) {
        let isNews = index > match
        match = max(match, index)
        next = max(next, match + 1)
        if isNews { (failedSnapshots, snapshotBackoffTicks) = (0, 0) }
        switch state {
        case .probe where isNews || index == match:
            becomeReplicate()
        case .snapshot where match + 1 >= firstIndex:
            becomeReplicate()
        case .replicate:
            inflights.free(through: index)
        default:
            break
        }
        assertSound()
    }

    /// Records that the member's log does not match at `rejected`. Returns false for a stale rejection.
    mutating func reject(at rejected: LogIndex, probe: LogIndex) -> Bool {
        switch state {
        case .replicate:
            // At or below `match`, this answers an append that a later one overtook.
            guard rejected > match else { return false }
            becomeProbe()
            return true
        case .probe:
            guard rejected == next - 1 else { return false }
            next = max(min(rejected, probe + 1), match + 1)
            isProbePaused = false
            assertSound()
            return true
        case .snapshot:
            return false
        }
    }
}

/// The appends that one member has not answered yet, oldest first.
struct Inflights: Hashable {
    private struct Flight: Hashable {
        let last: LogIndex
        let bytes: Int
    }

    private var flights: [Flight] = []
    private(set) var bytes = 0

    var count: Int { flights.count }

    var isFull: Bool { flights.count >= RaftLimits.maximumInflightAppends || bytes >= RaftLimits.maximumInflightBytes }

    /// Whether every append in flight ends above `match` and below `next`.
    func isWithin(match: LogIndex, next: LogIndex) -> Bool {
        guard let first = flights.first, let last = flights.last else { return bytes == 0 }
        return match < first.last && first.last <= last.last && last.last < next
    }

    mutating func add(last: LogIndex, bytes added: Int) {
        flights.append(Flight(last: last, bytes: added))
        bytes += added
    }

    mutating func free(through index: LogIndex) {
        for flight in flights.takeFirst(while: { $0.last <= index }) { bytes -= flight.bytes }
    }
}
