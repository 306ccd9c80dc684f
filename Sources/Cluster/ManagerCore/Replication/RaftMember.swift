import ClusterMessages
import ClusterModel
public import ClusterState
public import Consensus
import LoopCore
public import Primitives

/// A manager's Raft member, with its pending proposals and reads and the snapshots of its state.
///
/// An Instance. The shell performs the directives of ``ready()`` according to the contract of ``RaftNode``, and reports
/// the results here.
public struct RaftMember: Sendable {
    public internal(set) var node: RaftNode
    private var proposals: [LogIndex: PendingProposal] = [:]
    private var membershipChanges: [LogIndex: (term: Term, completion: RaftCompletion<LogIndex>)] = [:]
    private var reads: [UInt64: (deadline: Instant, completion: RaftCompletion<LogIndex>)] = [:]
    private var lastRead: UInt64
    /// The index of the latest stored snapshot.
    public internal(set) var snapshotIndex: LogIndex
    var snapshotBytes: Int
    private var bytesSinceSnapshot = 0
    var pace: SnapshotPace
    /// The local snapshot being written, and the size of the log entries that it covers.
    private var writing: (metadata: SnapshotMetadata, logBytes: Int)?
    private var received: ReceivedSnapshot?
    private var specs = SpecCache()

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
    public mutating func onDisconnected(from peer: RaftID) { node.onDisconnected(from: peer) }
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
            let transaction = entry.kind == .normal ? try own ?? Transaction(encoded: entry.data, specs: &specs) : nil
            return CommittedEntries.Committed(entry: entry, proposal: proposal, transaction: transaction)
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

/// A snapshot received from another member, which is being written to a temporary file.
struct ReceivedSnapshot: Sendable {
    let metadata: SnapshotMetadata
    let tables: ClusterTables
    let message: Message
    /// Called once the snapshot is durable or turns out to be unneeded.
    let completion: RaftCompletion<Void>
    /// The result of the write: the snapshot's size once it is durable.
    var outcome: Result<Int, any Error>?
    /// Whether Raft has accepted the snapshot and restarts from it.
    var isWanted = false
    var isInstalled = false
}

extension RaftMember {
    // MARK: Local snapshots

    /// Returns the metadata for a snapshot of the applied state, if one is due. Follow with
    /// ``onSnapshotEnd(_:at:in:warn:)``, or with ``onSnapshotFailed(_:at:warn:)`` if the write cannot start.
    public mutating func dueSnapshot(at now: Instant) -> SnapshotMetadata? {
        guard writing == nil, received == nil, let metadata = node.appliedMetadata, metadata.index > snapshotIndex,
            pace.isDue(
                entries: metadata.index - snapshotIndex, bytes: bytesSinceSnapshot, lastSnapshot: snapshotBytes),
            pace.allows(now)
        else { return nil }
        writing = (metadata, bytesSinceSnapshot)
        return metadata
    }

    /// Call when the due snapshot is durable or its write has failed.
    ///
    /// - Parameters:
    ///   - outcome: the snapshot's size in bytes, or the error.
    ///   - warn: receives messages for the operator about failures that will be retried.
    public mutating func onSnapshotEnd(
        _ outcome: Result<Int, any Error>, at now: Instant, in storage: inout some MemberStorage,
        warn: (String) -> Void
    ) throws {
        guard let (metadata, logBytes) = writing else { return }
        writing = nil
        guard case .success(let bytes) = outcome, isNewest(metadata) else {
            // The temporary file is useless now.
            do {
                try storage.discardSnapshot(metadata)
            } catch { warn("what was written of a snapshot stays until the next start: \(error)") }
            if case .failure(let failure) = outcome { onSnapshotFailed(failure, at: now, warn: warn) }
            return
        }
        pace.onSuccess()
        let kept = pace.kept(entries: metadata.index - snapshotIndex, bytes: logBytes)
        snapshotBytes = bytes
        snapshotIndex = metadata.index
        bytesSinceSnapshot -= logBytes
        try storage.adoptSnapshot(metadata)
        let through = metadata.index - min(metadata.index, kept)
        try storage.compact(through: node.compact(through: through, snapshot: metadata))
    }

    /// False if a snapshot received in the meantime, already stored or about to be, supersedes this one.
    private func isNewest(_ metadata: SnapshotMetadata) -> Bool {
        metadata.index > snapshotIndex && !wantsReceived
    }

    /// Backs off and lets the log keep growing: a disk with no room for a snapshot may still fit many entries.
    public mutating func onSnapshotFailed(_ failure: any Error, at now: Instant, warn: (String) -> Void) {
        writing = nil
        let rest = pace.onFailure(now)
        warn("cannot write a snapshot of the state; the Raft log keeps growing, next attempt in \(rest): \(failure)")
    }

    // MARK: Received snapshots

    /// Whether a received snapshot is being handled. Further ones are rejected until then.
    public var isReceiving: Bool { received != nil }
    /// Whether Raft has accepted the received snapshot and restarts from it.
    public var wantsReceived: Bool { received?.isWanted == true }

    /// Takes a complete snapshot from another member. Raft sees it only once it is durable: writing takes seconds,
    /// during which peers need answers.
    ///
    /// - Returns: the metadata of the snapshot to write, if any; follow with ``onReceived(_:)``.
    public mutating func receive(
        _ tables: ClusterTables, _ message: Message, _ completion: @escaping RaftCompletion<Void>
    ) throws -> SnapshotMetadata? {
        guard case .installSnapshot(let metadata) = message.payload, metadata.index > node.commitIndex else {
            // Step the message anyway, so that the sender learns this log's position.
            try node.step(message)
            completion(.success(()))
            return nil
        }
        guard received == nil else {
            completion(.failure(Failure(.unavailable, "another snapshot is being written: try again later")))
            return nil
        }
        received = ReceivedSnapshot(metadata: metadata, tables: tables, message: message, completion: completion)
        return metadata
    }

    /// Call when the received snapshot is durable or its write has failed. The shell must perform the resulting
    /// directives immediately, before another snapshot replaces this one, and then call ``endReceived(in:warn:)``.
    ///
    /// - Parameter outcome: the snapshot's size in bytes, or the error.
    public mutating func onReceived(_ outcome: Result<Int, any Error>) throws(ProtocolViolation) {
        received?.outcome = outcome
        if case .success = outcome, let message = received?.message { try node.step(message) }
    }

    /// Answers the sender once the snapshot is installed or turns out to be unneeded.
    public mutating func endReceived(in storage: inout some MemberStorage, warn: (String) -> Void) throws {
        guard let snapshot = received, let outcome = snapshot.outcome, snapshot.isInstalled || !snapshot.isWanted else {
            return
        }
        // Raft did not accept the snapshot because it is outdated by now, or its write failed.
        if !snapshot.isWanted { try storage.discardSnapshot(snapshot.metadata) }
        received = nil
        if case .failure(let problem) = outcome { warn("a snapshot of the leader's could not be kept: \(problem)") }
        snapshot.completion(
            outcome.map { _ in }.mapError { Failure(.unavailable, "the snapshot was not kept", cause: $0) })
    }

    /// Call if the snapshot cannot be written or the member stops.
    public mutating func failReceived(_ failure: Failure) {
        received?.completion(.failure(failure))
        received = nil
    }

    /// Throws if the snapshot is missing: the log must never be reset without the snapshot that replaces it.
    private func snapshotReceived(_ metadata: SnapshotMetadata) throws(Failure) -> ReceivedSnapshot {
        guard let received, received.metadata == metadata else {
            throw Failure(.internal, "the snapshot at index \(metadata.index) that is to be installed is not here")
        }
        return received
    }

    /// Call before persisting a request: if it resets the log, its snapshot must be in place first.
    public mutating func adoptReceived(for request: PersistRequest, in storage: inout some MemberStorage) throws {
        guard let metadata = request.snapshot else { return }
        let snapshot = try snapshotReceived(metadata)
        try storage.adoptSnapshot(metadata)
        snapshotBytes = try snapshot.outcome?.get() ?? 0
    }

    /// The state that replaces the current one; follow with ``onInstalled(_:)``.
    public func tables(of metadata: SnapshotMetadata) throws(Failure) -> ClusterTables {
        try snapshotReceived(metadata).tables
    }

    public mutating func onInstalled(_ metadata: SnapshotMetadata) {
        if !isMutant("OLDER_SNAPSHOT_ADOPTED") { snapshotIndex = metadata.index }
        bytesSinceSnapshot = 0
        received?.isInstalled = true
        node.onApplied(through: metadata.index)
    }
}
