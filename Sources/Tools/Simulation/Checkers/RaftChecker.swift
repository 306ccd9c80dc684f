import ClusterMessages
import ClusterModel
import ClusterState
import Consensus

/// Checks the managers as black boxes. It knows only Raft's guarantees (paper, figure 3) and its voting rule.
struct RaftChecker {
    private var leaders: [Term: RaftID] = [:]
    private var highestLeaderTerm: Term = 0
    /// The entries that every state machine must apply.
    private(set) var history: [LogEntry] = []
    private var digests: [LogIndex: UInt64] = [:]
    private var written: [Place: LogEntry] = [:]

    private struct Place: Hashable {
        let index: LogIndex
        let term: Term
    }

    /// The index of the backup from which the cluster was restored, or 0.
    private let base: LogIndex

    init(after base: LogIndex = 0) { self.base = base }

    var lastApplied: LogIndex { base + LogIndex(history.count) }

    /// Election safety and leader completeness.
    mutating func observeLeader(_ node: RaftNode, _ coverage: CoverageCounter) throws(Violation) {
        guard node.role == .leader else { return }
        if let known = leaders[node.term] {
            if known != node.id { throw .safety("managers \(known) and \(node.id) both led term \(node.term)") }
            return
        }
        coverage.note(.leaderElected)
        leaders[node.term] = node.id
        // A leader of an earlier term may learn of its election late, when others have committed more.
        guard node.term > highestLeaderTerm else { return }
        highestLeaderTerm = node.term
        if !history.isEmpty { coverage.note(.leaderHadToHoldHistory) }
        for entry in history where entry.index >= node.firstIndex {
            guard node.term(at: entry.index) == entry.term else {
                throw .safety(
                    "leader \(node.id) of term \(node.term) lacks entry \(entry.index) of term \(entry.term), which was "
                        + "applied")
            }
        }
    }

    /// Log matching: index and term determine an entry.
    mutating func persists(_ entries: [LogEntry], by id: RaftID, _ coverage: CoverageCounter) throws(Violation) {
        for entry in entries {
            let place = Place(index: entry.index, term: entry.term)
            guard let known = written[place] else {
                written[place] = entry
                continue
            }
            coverage.note(.sameEntryWrittenElsewhere)
            if known != entry {
                throw .safety("manager \(id) writes another entry \(entry.index) of term \(entry.term) than others did")
            }
        }
    }

    /// State machine safety: all members apply the same entry at each index.
    ///
    /// - Returns: whether this is the first member to apply the entry.
    mutating func applied(_ entry: LogEntry, by id: RaftID, _ coverage: CoverageCounter) throws(Violation) -> Bool {
        guard entry.index <= lastApplied + 1 else {
            throw .safety(
                "manager \(id) applied entry \(entry.index) before any manager had applied \(lastApplied + 1)")
        }
        guard entry.index <= lastApplied else {
            history.append(entry)
            return true
        }
        coverage.note(.sameEntryAppliedElsewhere)
        guard history[Int(entry.index - base) - 1] == entry else {
            throw .safety(
                "manager \(id) applied at \(entry.index) an entry of term \(entry.term), another one that of term "
                    + "\(history[Int(entry.index - base) - 1].term)")
        }
        return false
    }

    /// Checks leader completeness without waiting for an election: no member that lacks an applied entry could win one
    /// now. Actually losing the entry would need crashes in just the right order (paper §5.4.2, figure 8).
    ///
    /// - Parameter nodes: the running managers. Votes from the others could only help a rival.
    func requireNoRival(
        without entry: LogEntry, among nodes: [RaftNode], _ coverage: CoverageCounter
    ) throws(Violation) {
        for rival in nodes where entry.index >= rival.firstIndex && rival.term(at: entry.index) != entry.term {
            // A member's membership may be outdated until it has applied all it knows to be committed; it does not
            // campaign until then.
            guard rival.membership.isVoter(rival.id), rival.appliedMetadata?.index == rival.commitIndex else {
                continue
            }
            coverage.note(.rivalJudged)
            let voters = nodes.filter { $0.lastPlace <= rival.lastPlace }.map(\.id)
            if MembershipChecker.decides(Set(voters), in: rival.membership) {
                throw .safety(
                    "entry \(entry.index) of term \(entry.term) is applied, but \(rival.id) lacks it and may still be elected, by "
                        + "\(voters)")
            }
        }
    }

    /// Checks that a manager could restart from its storage: its log continues where its snapshot ends.
    func requireNoGap(behind snapshot: SnapshotMetadata, in node: RaftNode) throws(Violation) {
        guard node.firstIndex > snapshot.index + 1 else { return }
        throw .safety(
            "manager \(node.id) keeps a snapshot through \(snapshot.index), and its log begins at \(node.firstIndex)")
    }

    /// Checks that all state machines are equal at the same applied index.
    mutating func compare(_ tables: ClusterTables, of id: RaftID, _ coverage: CoverageCounter) throws(Violation) {
        let digest = tables.digest
        guard let known = digests[tables.index] else {
            digests[tables.index] = digest
            return
        }
        coverage.note(.statesCompared)
        if known != digest { throw .safety("the state of manager \(id) at \(tables.index) differs from another's") }
    }
}

extension RaftNode {
    /// The log position that voters compare (paper §5.4.1).
    fileprivate var lastPlace: (term: Term, index: LogIndex) { (term(at: lastIndex) ?? 0, lastIndex) }
}

extension ClusterTables {
    /// FNV-1a hash of a snapshot's contents.
    var digest: UInt64 {
        var digest: UInt64 = 0xcbf2_9ce4_8422_2325 ^ lastRemoval
        for object in objects {
            for byte in object.encoded() { digest = (digest ^ UInt64(byte)) &* 0x0000_0100_0000_01b3 }
        }
        return digest
    }
}
