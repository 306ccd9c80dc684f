import Primitives

/// The in-memory log since the last compaction, with its durable, committed and applied indexes.
struct RaftLog {
    /// The last index that is not in `entries`, and its term.
    private(set) var compactedIndex: LogIndex
    private(set) var compactedTerm: Term
    private var entries: [LogEntry]
    /// The last index known to be committed.
    private(set) var committed: LogIndex
    /// The last index handed to the state machine.
    private(set) var handedOut: LogIndex
    /// The last index that the state machine has applied.
    private(set) var applied: LogIndex
    /// The last index handed to stable storage.
    private(set) var offered: LogIndex
    /// The last durable index of the current log; truncation lowers it.
    private(set) var durable: LogIndex
    /// Indexes of the unapplied membership entries, ascending; rarely more than one.
    private(set) var unappliedMemberships: [LogIndex] = []
    /// The lowest index that was handed to storage and has been truncated since the last write was issued.
    private var truncation: LogIndex?

    init(
        compactedIndex: LogIndex, compactedTerm: Term, entries: some Sequence<LogEntry>, committed: LogIndex,
        applied: LogIndex
    ) {
        self.compactedIndex = compactedIndex
        self.compactedTerm = compactedTerm
        self.entries = Array(entries)
        self.committed = committed
        self.applied = applied
        handedOut = applied
        offered = compactedIndex + LogIndex(self.entries.count)
        durable = offered
        noteMemberships(after: applied)
    }

    var firstIndex: LogIndex { compactedIndex + 1 }
    var lastIndex: LogIndex { compactedIndex + LogIndex(entries.count) }
    var lastTerm: Term { entries.last?.term ?? compactedTerm }

    /// The term of the entry at `index`; nil below `compactedIndex` or above `lastIndex`.
    func term(at index: LogIndex) -> Term? {
        if index == compactedIndex { return compactedTerm }
        return entry(at: index)?.term
    }

    func entry(at index: LogIndex) -> LogEntry? {
        guard index > compactedIndex, index <= lastIndex else { return nil }
        return entries[offset(of: index)]
    }

    func matches(index: LogIndex, term: Term) -> Bool { self.term(at: index) == term }

    /// Whether a log with this last index and term is at least as up to date as ours (paper §5.4.1).
    func isUpToDate(lastIndex index: LogIndex, lastTerm term: Term) -> Bool {
        if isMutant("UP_TO_DATE_CHECK_DROPPED") { return true }
        return term > lastTerm || (term == lastTerm && index >= lastIndex)
    }

    /// Entries from `first` on, as many as fit; at least one if there is any. `first` is above the compaction point.
    func slice(from first: LogIndex, through last: LogIndex, maximumBytes: Int) -> [LogEntry] {
        let end = min(last, lastIndex)
        guard first > compactedIndex, first <= end else { return [] }
        let start = offset(of: first)
        var stop = start
        var bytes = 0
        while stop <= offset(of: end) {
            bytes += entries[stop].cost
            if bytes > maximumBytes, stop > start { break }
            stop += 1
        }
        return Array(entries[start..<stop])
    }

    /// Whether the entries add up to more than `bytes`. `first` is above the compaction point.
    func exceeds(_ bytes: Int, from first: LogIndex, through last: LogIndex) -> Bool {
        guard first > compactedIndex, first <= last else { return false }
        var left = bytes
        for entry in entries[offset(of: first)...offset(of: min(last, lastIndex))] {
            left -= entry.cost
            if left < 0 { return true }
        }
        return false
    }

    /// The highest index up to `index` whose term is at most `term`, and its term; `compactedIndex` if there is none.
    /// An `index` below `compactedIndex` is returned with term 0.
    func lastIndex(upTo index: LogIndex, termAtMost term: Term) -> (index: LogIndex, term: Term) {
        if index < compactedIndex { return (index, 0) }
        // Terms never decrease along a log, so binary search works.
        var low = compactedIndex
        var high = min(index, lastIndex)
        while low < high {
            let middle = high - (high - low) / 2
            if entries[offset(of: middle)].term <= term { low = middle } else { high = middle - 1 }
        }
        return (low, self.term(at: low) ?? 0)
    }

    /// Whether a membership is committed that has not taken effect here yet.
    var hasUnappliedCommittedMembership: Bool { unappliedMemberships.first.map { $0 <= committed } ?? false }

    /// The commit index, capped just below the first unapplied membership entry above `known`.
    func committed(membershipsKnownThrough known: LogIndex) -> LogIndex {
        guard let index = unappliedMemberships.first(where: { $0 > known }) else { return committed }
        return min(committed, index - 1)
    }

    private func offset(of index: LogIndex) -> Int { Int(index - compactedIndex) - 1 }
}

// MARK: Mutation

extension RaftLog {
    mutating func append(_ entry: LogEntry) {
        entries.append(entry)
        if entry.membership != nil { unappliedMemberships.append(entry.index) }
    }

    private mutating func noteMemberships(after index: LogIndex) {
        for entry in entries.dropFirst(Int(index - compactedIndex)) where entry.membership != nil {
            unappliedMemberships.append(entry.index)
        }
    }

    /// Checks the append against the committed entries. A leader has all of them (paper §5.4.3), unless its voters lost
    /// them.
    func requireCommitted(_ append: Append) throws(ProtocolViolation) {
        func require(_ term: Term, at index: LogIndex) throws(ProtocolViolation) {
            guard index <= committed, let own = self.term(at: index), own != term else { return }
            throw ProtocolViolation(
                "entry \(index) of term \(term) contradicts a committed one of term \(own) (through \(committed))",
                .overruled)
        }
        try require(append.previousTerm, at: append.previousIndex)
        for entry in append.entries { try require(entry.term, at: entry.index) }
    }

    /// Merges a leader's entries that follow a matching one. Returns the index from which the log was truncated, if
    /// any.
    mutating func merge(_ received: [LogEntry]) throws(ProtocolViolation) -> LogIndex? {
        var cut: LogIndex?
        if isMutant("MATCHING_SUFFIX_TRUNCATED"), let last = received.last?.index, last >= committed, last < lastIndex {
            truncate(from: last + 1)
        }
        for (position, entry) in received.enumerated() {
            if entry.index <= lastIndex {
                if matches(index: entry.index, term: entry.term) { continue }
                if isMutant("CONFLICT_NOT_TRUNCATED") { continue }
                guard entry.index > committed else {
                    throw ProtocolViolation(
                        "entry \(entry.index) of term \(entry.term) contradicts a committed one (through \(committed))",
                        .overruled)
                }
                truncate(from: entry.index)
                cut = entry.index
            }
            let last = lastIndex
            entries.append(contentsOf: received[position...])
            noteMemberships(after: last)
            break
        }
        return cut
    }

    private mutating func truncate(from index: LogIndex) {
        if index <= offered { truncation = min(truncation ?? index, index) }
        entries.removeLast(Int(lastIndex - index) + 1)
        offered = min(offered, index - 1)
        durable = min(durable, index - 1)
        unappliedMemberships.removeAll { $0 >= index }
    }

    /// Resets the log to start after a snapshot. Nothing counts as durable until storage confirms it.
    mutating func restore(_ snapshot: SnapshotMetadata) {
        entries.removeAll()
        unappliedMemberships.removeAll()
        compactedIndex = snapshot.index
        compactedTerm = snapshot.term
        committed = snapshot.index
        offered = snapshot.index
        durable = 0
        truncation = nil
    }

    mutating func commit(to index: LogIndex) throws(ProtocolViolation) {
        guard index > committed else { return }
        guard index <= lastIndex else {
            throw ProtocolViolation(
                "told that \(index) is committed, but the log ends at \(lastIndex)", .lostHere)
        }
        committed = index
    }

    /// The entries not yet handed to storage, and the index from which storage must truncate first.
    mutating func takeUnoffered() -> (truncatesFrom: LogIndex?, entries: [LogEntry]) {
        defer {
            offered = lastIndex
            truncation = nil
        }
        return (truncation, slice(from: offered + 1, through: lastIndex, maximumBytes: .max))
    }

    mutating func markDurable(through index: LogIndex) {
        durable = max(durable, min(index, lastIndex))
    }

    /// The next locally durable entries for the state machine, through `index` at most. Empty while a batch is being
    /// applied.
    mutating func takeCommitted(through index: LogIndex) -> [LogEntry] {
        guard handedOut == applied, durable >= compactedIndex else { return [] }
        let limit = min(index, committed, durable)
        guard limit > handedOut else { return [] }
        let result = slice(from: handedOut + 1, through: limit, maximumBytes: RaftLimits.maximumApplyBytes)
        handedOut = result.last?.index ?? handedOut
        return result
    }

    mutating func markHandedOut(snapshot: SnapshotMetadata) {
        handedOut = max(handedOut, snapshot.index)
    }

    mutating func markApplied(through index: LogIndex) {
        applied = max(applied, min(index, handedOut))
        while let first = unappliedMemberships.first, first <= applied { unappliedMemberships.removeFirst() }
    }

    /// Drops entries through `index`, which is at most `applied`.
    mutating func compact(through index: LogIndex) {
        guard index > compactedIndex, index <= applied, let term = term(at: index) else { return }
        entries.removeFirst(Int(index - compactedIndex))
        compactedIndex = index
        compactedTerm = term
    }
}

// MARK: Invariants

extension RaftLog {
    /// Called after every event. Checks only if invariants are checked, and only occasionally if the log is long.
    func assertSound() {
        invariant(!isInspected || contradiction == nil, "the log contradicts itself: \(contradiction ?? "")")
    }

    private var isInspected: Bool {
        lastIndex.isMultiple(of: LogIndex(entries.count / RaftLimits.inspectedEntries + 1))
    }

    /// Describes an inconsistency in the log; nil if there is none.
    var contradiction: String? {
        var (index, term) = (compactedIndex, compactedTerm)
        var memberships: [LogIndex] = []
        for position in entries.indices {
            let (next, nextTerm) = (entries[position].index, entries[position].term)
            if next != index + 1 || nextTerm < term {
                return "\(next) of term \(nextTerm) follows \(index) of term \(term)"
            }
            (index, term) = (next, nextTerm)
            if index > applied, entries[position].membership != nil { memberships.append(index) }
        }
        let marks = "applied \(applied), handed out \(handedOut), committed \(committed), last \(lastIndex)"
        if applied > handedOut || handedOut > committed || committed > lastIndex { return marks }
        if compactedIndex > committed { return "compacted \(compactedIndex), committed \(committed)" }
        if durable > offered || offered > lastIndex {
            return "durable \(durable), handed to storage \(offered), last \(lastIndex)"
        }
        if let truncation, truncation != offered + 1 {
            return "cut off from \(truncation) on, but handed to storage through \(offered)"
        }
        return memberships == unappliedMemberships
            ? nil : "memberships to apply at \(memberships), noted \(unappliedMemberships)"
    }
}
