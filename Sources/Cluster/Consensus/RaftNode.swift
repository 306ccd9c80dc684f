public import Primitives

/// One member of a Raft group: elections with pre-vote and check-quorum, pipelined replication, snapshots, learners,
/// one membership change in flight (joint if it changes more than one voter), leader transfer, ReadIndex and lease
/// reads. It does no I/O: a shell feeds it events and performs the directives that ``ready()`` returns.
///
/// # The contract
///
/// Calls
/// 1. One shell owns the node and calls it from one thread of control. After one or more calls of any kind (`tick`,
///    `step`, `propose`, …, `on…`) it calls ``ready()`` once and performs the directives. More events before one
///    `ready()` give larger batches: fewer messages, fewer fsyncs.
/// 2. `ready()` never waits for the directives of an earlier call: several may be in flight. An empty array means that
///    there is nothing to do.
/// 3. The shell calls ``tick()`` every 50 ms. After a stall it calls it once, not once for every missed tick.
///
/// Storage
/// 4. `persist` directives are performed in the order of their numbers, each atomically: the log reset for a snapshot,
///    hard state, truncation, entries. Several may share one fsync.
/// 5. ``onPersisted(_:)`` is called after the fsync, with the number of the last request that it covers.
/// 6. The shell never delays messages for storage: `send` contains only messages that may be sent immediately. The
///    node holds those that depend on a write (votes, acknowledgements) until `onPersisted`, and returns them from the
///    next `ready()`. A leader sends appends in parallel with its own write (thesis §10.2.1), and its own log counts
///    towards the commit index only after `onPersisted`.
/// 7. The commit index is stored with the next write that is needed anyway. It causes no write of its own, except that
///    a membership entry is announced and applied only once its commit is durable on this member.
/// 8. A failed write is fatal: stop the member, and never use the same node again.
///
/// State machine
/// 9. `installSnapshot` and `apply` directives are performed in order, one at a time: `ready()` returns the next one
///    only after ``onApplied(through:)`` has covered all of the previous one. Only entries that are committed and
///    durable on this member are applied. The list includes empty and membership entries.
/// 10. A membership entry takes effect when `onApplied` covers it, as in etcd where the application calls
///     ApplyConfChange; the shell does nothing for it. A leader that is no longer a voter steps down then. A leader
///     refuses to remove itself (transfer first). A removed member keeps answering vote requests for a few election
///     timeouts: it may be the only member that knows that the change is committed.
/// 11. To compact, the shell takes a snapshot of a state machine that has applied exactly ``appliedMetadata``, makes it
///     durable, and calls ``compact(through:snapshot:)``. Entries kept below the snapshot serve slow followers.
///
/// Snapshot transfers
/// 12. `sendSnapshot` asks for the snapshot last passed to `compact`. The shell must keep it readable until it has
///     passed a newer one and no transfer uses the old one. It streams the bytes and then the message, and always calls
///     ``onSnapshotSent(to:succeeded:)``, with success only if the receiver's shell has stepped the message.
/// 13. The receiving shell steps `installSnapshot` once it has received and verified all bytes. The next `persist`
///     shows whether the node accepts the snapshot; if so, the bytes must be durable before that request is written. If
///     its `snapshot` is a different one or nil, the bytes may be deleted.
///
/// Messages
/// 14. Messages may be lost, delayed, duplicated and reordered. A shell that cannot reach a peer calls
///     ``onUnreachable(_:)``. The shell checks that the sender belongs to this cluster before calling `step`.
/// 15. A ``ProtocolViolation`` thrown by ``step(_:)`` means that a log was lost or corrupted: stop the member.
///
/// Clients
/// 16. A proposal is done when an entry with the returned term and index is applied. If that index has another term,
///     the proposal was lost. If the member becomes a follower first, the outcome is unknown until then.
/// 17. Reads are answered by `serveReads`, or never if leadership changes or a message is lost: retry after `status` or
///     a timeout. Do not reuse a context while an earlier read with it may still be answered.
/// 18. If ``RaftConfiguration/usesLeases`` is set on all members, ``readByLease(context:clock:)`` saves the heartbeat
///     round. The shell passes its clocks with every ``tick(_:)``, and reads them for a read after it has arrived.
public struct RaftNode: Sendable {
    public let id: RaftID
    public let configuration: RaftConfiguration
    var random: SeededRandom

    public internal(set) var term: Term
    var vote: RaftID?
    var log: RaftLog
    /// The membership as of the applied index.
    public internal(set) var membership: Membership
    /// Membership entries handed to the state machine and not applied yet, ascending.
    var membershipsToAdopt: [LogEntry] = []
    /// The snapshot that the state machine does not have yet.
    var pendingInstall: SnapshotMetadata?
    var latestSnapshot: SnapshotMetadata

    public internal(set) var leader: RaftID?
    /// Present while (pre-)candidate only.
    var ballot: Ballot?
    /// Present while leader only.
    var leadership: Leadership?
    /// All members, ascending by id; meaningful on a leader.
    var peers: [Progress] = []

    var electionElapsed = 0
    /// Ticks since the last message from a leader of any term, or since startup if there was none.
    var quietTicks = 0
    /// The shell's latest clock reading.
    var clock: ClockReading?
    var heartbeatElapsed = 0
    var electionTimeout = 0

    var storage = PersistQueue()
    /// The hard state last handed to storage, and the last durable one.
    var offeredHardState: HardState
    var durableHardState: HardState
    /// A received snapshot not yet handed to storage.
    var unofferedSnapshot: SnapshotMetadata?
    var outbox: [Message] = []
    var transfers: [SnapshotTransfer] = []
    var servableReads: [ReadState] = []
    var reportedStatus: RaftStatus?

    /// Starts a member as a follower from its stored state.
    public init(
        id: RaftID, restored: RestoredState, configuration: RaftConfiguration = .standard, random: SeededRandom
    ) throws(InvalidRestoredState) {
        guard id != 0 else { throw InvalidRestoredState("0 is no member's id") }
        let log = try restored.log()
        // A snapshot may become durable before its hard state. In that case no vote was cast in its term yet.
        let hardState = restored.hardState
        let isSnapshotAhead = restored.snapshot.term > hardState.term
        let term = isSnapshotAhead ? restored.snapshot.term : hardState.term
        guard term >= log.lastTerm else {
            throw InvalidRestoredState("the term is \(term), the log ends in term \(log.lastTerm)")
        }
        self.id = id
        self.configuration = configuration
        self.random = random
        self.log = log
        self.term = term
        vote = isSnapshotAhead ? nil : hardState.vote
        membership = restored.membership(in: log)
        latestSnapshot = restored.snapshot
        offeredHardState = hardState
        durableHardState = hardState
        electionTimeout = drawElectionTimeout()
    }

    public var role: RaftRole {
        if leadership != nil { return .leader }
        guard let ballot else { return .follower }
        return ballot.isPreVote ? .preCandidate : .candidate
    }

    public var status: RaftStatus { RaftStatus(role: role, term: term, leader: leader) }
    public var commitIndex: LogIndex { log.committed }
    public var appliedIndex: LogIndex { log.applied }
    public var firstIndex: LogIndex { log.firstIndex }
    public var lastIndex: LogIndex { log.lastIndex }
    /// The entries after the applied index, committed or not.
    public var unappliedEntries: [LogEntry] {
        log.slice(from: log.applied + 1, through: log.lastIndex, maximumBytes: .max)
    }

    /// The term of the entry at `index`; nil if it is compacted or does not exist yet. For invariant checks.
    package func term(at index: LogIndex) -> Term? { log.term(at: index) }

    /// The metadata for a snapshot of the state machine taken now; nil while a received snapshot is being installed.
    public var appliedMetadata: SnapshotMetadata? {
        guard pendingInstall == nil, let term = log.term(at: log.applied) else { return nil }
        return SnapshotMetadata(index: log.applied, term: term, membership: membership)
    }

    /// The index through which a member's log is known to match the leader's; nil on a non-leader or for a non-member.
    public func matchIndex(of member: RaftID) -> LogIndex? {
        guard leadership != nil, let slot = slot(of: member) else { return nil }
        return peers[slot].match
    }

    /// Whether this member heard from a peer within the last two election timeouts; nil as for `matchIndex`.
    public func isRecentlyActive(_ member: RaftID) -> Bool? { isHeard(member, within: 2 * configuration.electionTicks) }

    /// Whether this member heard from a peer within the last `beats` heartbeat intervals; nil as for `matchIndex`.
    public func isHeard(_ member: RaftID, withinHeartbeats beats: Int) -> Bool? {
        isHeard(member, within: beats * configuration.heartbeatTicks)
    }

    private func isHeard(_ member: RaftID, within ticks: Int) -> Bool? {
        guard leadership != nil, let slot = slot(of: member) else { return nil }
        return member == id || peers[slot].silentTicks.map { $0 <= ticks } ?? false
    }

    /// Recently active members that lag by at most `entries`; empty on a non-leader. A learner that lags more would
    /// slow down the quorum if promoted (thesis §4.2.1). A voter that lags more would block writes while catching up if
    /// leadership were transferred to it (§3.10).
    public func followers(lackingAtMost entries: UInt64) -> [RaftID] {
        membership.members.filter { member in
            // A match of 0 means that the member has not acknowledged anything yet.
            let match = matchIndex(of: member) ?? 0
            return member != id && isRecentlyActive(member) == true && match > 0 && match + entries >= commitIndex
        }
    }
}

// MARK: Time and messages

extension RaftNode {
    /// Advances the timers by one tick of 50 ms.
    public mutating func tick() {
        electionElapsed += 1
        quietTicks += 1
        guard leadership != nil else {
            if electionElapsed >= electionTimeout || isUnopposed, isPromotable { campaign() }
            return
        }
        for slot in peers.indices { peers[slot].tick() }
        if electionElapsed >= configuration.electionTicks {
            electionElapsed = 0
            guard hasQuorumContact() else { return becomeFollower(term: term, leader: nil) }
            leadership?.transferee = nil
        }
        heartbeatElapsed += 1
        if heartbeatElapsed >= configuration.heartbeatTicks { broadcastHeartbeat() }
    }

    /// Handles a message from a peer. Stale messages and those addressed to another member are ignored.
    public mutating func step(_ message: Message) throws(ProtocolViolation) {
        guard message.to == id, message.from != id, message.from != 0 else { return }
        switch message.payload {
        case .requestVote(let request): try learn(request.known)
        case .voteResponse(let response): try learn(response.known)
        default: break
        }
        if message.term > term {
            guard meetHigherTerm(message) else { return }
        } else if message.term < term {
            return answerLowerTerm(message)
        }
        let from = message.from
        switch message.payload {
        case .requestVote(let request): answerVote(request, from: from, term: message.term)
        case .voteResponse(let response): countVote(response, from: from, term: message.term)
        case .append(let append):
            try follow(from)
            try acceptAppend(append, from: from)
        case .heartbeat(let heartbeat):
            try follow(from)
            try log.commit(to: heartbeat.commit)
            send(.heartbeatResponse(HeartbeatResponse(readRound: heartbeat.readRound)), to: from)
        case .installSnapshot(let snapshot):
            try follow(from)
            try acceptSnapshot(snapshot, from: from)
        case .appendResponse(let response): try takeAppendResponse(response, from: from)
        case .heartbeatResponse(let response): takeHeartbeatResponse(response, from: from)
        case .timeoutNow: if leader == from { campaign(isTransfer: true) }
        case .readIndex(let context): enqueueRead(ReadQueue.Request(from: from, context: context))
        case .readIndexResponse(let read): servableReads.append(read)
        }
    }

    /// Adopts the message's higher term, except for pre-votes. Returns false if the message must be ignored.
    private mutating func meetHigherTerm(_ message: Message) -> Bool {
        switch message.payload {
        case .requestVote(let request):
            // Thesis §4.2.3: while a leader is heard, ignore campaigns that it did not request.
            let hearsLeader = leader != nil && electionElapsed < configuration.electionTicks
            if hearsLeader || isBoundByLease, !request.isTransfer { return false }
            if !request.isPreVote { becomeFollower(term: message.term, leader: nil) }
        case .voteResponse(let response) where response.isPreVote && response.isGranted:
            break
        case .append, .heartbeat, .installSnapshot:
            becomeFollower(term: message.term, leader: message.from)
        default:
            becomeFollower(term: message.term, leader: nil)
        }
        return true
    }

    private mutating func answerLowerTerm(_ message: Message) {
        switch message.payload {
        case .append, .heartbeat, .installSnapshot:
            // Otherwise a deposed leader would never learn the new term: with pre-vote, no campaign raises its term.
            send(.heartbeatResponse(HeartbeatResponse(readRound: 0)), to: message.from)
        case .requestVote(let request) where request.isPreVote:
            // Otherwise a candidate with a more complete log but a lower term would never learn the current term.
            let refusal = VoteResponse(isPreVote: true, isGranted: false, known: knownCommit)
            hold(.voteResponse(refusal), to: message.from, term: term)
        default:
            break
        }
    }

    func slot(of member: RaftID) -> Int? { peers.firstIndex { $0.id == member } }

    /// Sends at the next `ready()`, without waiting for storage.
    mutating func send(_ payload: Message.Payload, to peer: RaftID, term other: Term? = nil) {
        outbox.append(Message(from: id, to: peer, term: other ?? term, payload: payload))
    }

    /// Sends once the current in-memory state is durable.
    mutating func hold(_ payload: Message.Payload, to peer: RaftID, term: Term) {
        storage.hold(Message(from: id, to: peer, term: term, payload: payload))
    }
}
