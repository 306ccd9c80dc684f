import ClusterMessages
import ClusterModel
import ClusterState
public import Consensus
import Orchestration
public import Primitives

/// A manager's Raft member, with its pending proposals and reads and the snapshots of its state.
///
/// An Instance. The shell performs the directives of ``ready()`` according to the contract of ``RaftNode``, and reports
/// the results here.
public struct RaftMember: Sendable {
    // Members that are not `private` are also used by RaftMember+Snapshots.swift.
    public internal(set) var node: RaftNode
    private var proposals: [LogIndex: PendingProposal] = [:]
    private var membershipChanges: [LogIndex: (term: Term, completion: RaftCompletion<LogIndex>)] = [:]
    private var reads: [UInt64: (deadline: Instant, completion: RaftCompletion<LogIndex>)] = [:]
    private var lastRead: UInt64
    /// The index of the latest stored snapshot.
    public internal(set) var snapshotIndex: LogIndex
    var snapshotBytes: Int
    var bytesSinceSnapshot = 0
    var pace: SnapshotPace
    /// The local snapshot being written, and the size of the log entries that it covers.
    var writing: (metadata: SnapshotMetadata, logBytes: Int)?
    var received: ReceivedSnapshot?

    /// - Parameters:
    ///   - snapshotIndex: the index of the snapshot that the state was loaded from.
    ///   - snapshotBytes: that snapshot's size.
    ///   - firstRead: random, so that the answer to a read from before a restart cannot complete a new read.
    public init(
        _ node: RaftNode, snapshotIndex: LogIndex, snapshotBytes: Int, firstRead: UInt64,
        pace: SnapshotPace = SnapshotPace()
    ) {
        self.node = node
        self.snapshotIndex = snapshotIndex
        self.snapshotBytes = snapshotBytes
        self.pace = pace
        lastRead = firstRead
    }

    /// The number of proposals without an outcome.
    public var proposalsUnderWay: Int { proposals.count }

    /// The leader's view of the members; empty on a non-leader.
    public var peers: KnownPeers {
        let members = node.membership.members
        let beats = MemberLimits.livenessHeartbeats
        return KnownPeers(
            active: Set(members.filter { node.isRecentlyActive($0) == true }),
            answering: Set(members.filter { node.isHeard($0, withinHeartbeats: beats) == true }),
            ready: Set(node.followers(lackingAtMost: OrchestrationLimits.followerLagEntries)))
    }

    // MARK: Inputs

    public mutating func step(_ message: Message) throws(ProtocolViolation) { try node.step(message) }

    public mutating func propose(_ proposal: Proposal, _ completion: @escaping RaftCompletion<LogIndex>) {
        do {
            let proposed = try node.propose([proposal.data])
            proposals[proposed.indices.lowerBound] = PendingProposal(
                term: proposed.term, transaction: proposal.transaction, begun: proposal.begun, completion: completion)
        } catch { completion(.failure(error.failure)) }
    }

    /// - Parameter base: the membership that the changes were validated against. If it is outdated, the caller must
    ///   validate again.
    public mutating func change(
        _ changes: [MembershipChange], from base: Membership, _ completion: @escaping RaftCompletion<LogIndex>
    ) {
        guard base == node.membership else {
            return completion(.failure(ProposalRefused.membershipChangePending(index: node.appliedIndex).failure))
        }
        do {
            let proposed = try node.proposeMembership(changes)
            membershipChanges[proposed.indices.lowerBound] = (proposed.term, completion)
        } catch { completion(.failure(error.failure)) }
    }

    /// Requests the read index for a linearizable read.
    ///
    /// - Parameter clock: allows a lease read; must be read after the request arrived.
    /// - Returns: whether the read is served from the lease.
    @discardableResult
    public mutating func read(
        at now: Instant, clock: ClockReading? = nil, _ completion: @escaping RaftCompletion<LogIndex>
    ) -> Bool {
        lastRead &+= 1
        do throws(ProposalRefused) {
            var isLeased = false
            if let clock {
                isLeased = try node.readByLease(context: lastRead, clock: clock)
            } else {
                try node.readIndex(context: lastRead)
            }
            reads[lastRead] = (now + MemberLimits.readTimeout, completion)
            return isLeased
        } catch {
            completion(.failure(error.failure))
            return false
        }
    }

    public mutating func transferLeadership(to peer: RaftID) { try? node.transferLeadership(to: peer) }
    public mutating func onUnreachable(_ peer: RaftID) { node.onUnreachable(peer) }
    public mutating func onSnapshotSent(to peer: RaftID, succeeded: Bool) {
        node.onSnapshotSent(to: peer, succeeded: succeeded)
    }

    /// Call once per ``MemberLimits/tick``.
    ///
    /// - Parameter clock: for leases.
    public mutating func tick(at now: Instant, clock: ClockReading? = nil) {
        if let clock { node.tick(clock) } else { node.tick() }
        // A read request or its response may be lost between here and the leader, so reads need a timeout.
        for (context, read) in reads.filter({ $0.value.deadline <= now }).sorted(by: { $0.key < $1.key }) {
            reads[context] = nil
            read.completion(.failure(Failure(.unavailable, "the leader did not confirm the read in time")))
        }
    }

    // MARK: Directives

    /// Returns the directives to perform now, in order, according to the contract of ``RaftNode``.
    public mutating func ready() -> [Directive] {
        let directives = node.ready()
        for case .persist(let request) in directives where request.snapshot != nil { received?.isWanted = true }
        return directives
    }

    public mutating func onStatus(_ status: RaftStatus) {
        if status.role != .leader { failPending(.lostToNewLeader, others: .noLongerLeading) }
    }

    /// Call when all `persist` requests through `number` are durable.
    public mutating func onPersisted(_ number: UInt64) { node.onPersisted(number) }

    public mutating func serve(_ states: [ReadState]) {
        for state in states { reads.removeValue(forKey: state.context)?.completion(.success(state.index)) }
    }

    /// - Throws: `MessageError` for an entry that cannot be read.
    public mutating func commit(_ entries: [LogEntry]) throws -> CommittedEntries {
        let committed = try entries.map { entry in
            let proposal = proposals[entry.index]
            // Reuse the proposer's value to avoid decoding it.
            let own = proposal.flatMap { $0.term == entry.term ? $0.transaction : nil }
            return CommittedEntries.Committed(
                entry: entry, proposal: proposal,
                transaction: entry.kind == .normal ? try own ?? Transaction(encoded: entry.data) : nil)
        }
        for entry in entries { proposals[entry.index] = nil }
        return CommittedEntries(committed)
    }

    /// Call once the entries are applied. Call ``answer(_:onAnswer:)`` after the new state is visible to readers.
    public mutating func onApplied(_ entries: CommittedEntries) {
        guard let last = entries.all.last else { return }
        bytesSinceSnapshot += entries.all.reduce(0) { $0 + $1.entry.data.count }
        node.onApplied(through: last.entry.index)
    }

    /// Completes the proposals and membership changes that wait for these entries.
    ///
    /// - Parameter onAnswer: receives each proposal's start time.
    public mutating func answer(_ entries: CommittedEntries, onAnswer: (Instant) -> Void = { _ in }) {
        for (committed, outcome) in zip(entries.all, entries.outcomes) {
            guard let proposal = committed.proposal else { continue }
            onAnswer(proposal.begun)
            proposal.completion(proposal.term == committed.entry.term ? outcome : .failure(.lostToNewLeader))
        }
        if membershipChanges.isEmpty { return }
        for entry in entries.all.map(\.entry) {
            guard let (term, completion) = membershipChanges.removeValue(forKey: entry.index) else { continue }
            completion(term == entry.term ? .success(entry.index) : .failure(.noLongerLeading))
        }
    }

    // MARK: Failing pending requests

    /// Fails requests whose outcome this member will not learn in time. The next leader may still commit their entries.
    public mutating func failPending(_ failure: Failure, others: Failure) {
        let lost = proposals.sorted { $0.key < $1.key }.map(\.value.completion)
        let lostChanges = membershipChanges.sorted { $0.key < $1.key }.map(\.value.completion)
        let lostReads = reads.sorted { $0.key < $1.key }.map(\.value.completion)
        (proposals, membershipChanges, reads) = ([:], [:], [:])
        for completion in lost { completion(.failure(failure)) }
        for completion in lostChanges + lostReads { completion(.failure(others)) }
    }
}

/// The leader's view of the members; empty on a non-leader.
public struct KnownPeers: Equatable, Sendable {
    /// Members that responded recently, including the leader.
    public var active: Set<RaftID> = []
    /// Members that answered one of the last ``MemberLimits/livenessHeartbeats`` heartbeats.
    public var answering: Set<RaftID> = []
    /// Members that have caught up: learners that can be promoted, and voters that can take over leadership.
    public var ready: Set<RaftID> = []

    public init(active: Set<RaftID> = [], answering: Set<RaftID> = [], ready: Set<RaftID> = []) {
        self.active = active
        self.answering = answering
        self.ready = ready
    }
}
