/// An effect for the shell to perform. ``RaftNode`` defines the rules for order and completion.
public enum Directive: Hashable, Sendable {
    /// Role, term or leader have changed.
    case status(RaftStatus)
    /// Send immediately; messages may be lost.
    case send([Message])
    /// Make durable, in order; then `onPersisted(number)`.
    case persist(PersistRequest)
    /// Send the snapshot with the message; then `onSnapshotSent(to:succeeded:)`.
    case sendSnapshot(SnapshotTransfer)
    /// Replace the state machine by this snapshot; then `onApplied(through: index)`.
    case installSnapshot(SnapshotMetadata)
    /// Apply to the state machine, in order; then `onApplied(through:)`.
    case apply([LogEntry])
    /// Serve these reads, each once its index has been applied.
    case serveReads([ReadState])
}

public enum RaftRole: Hashable, Sendable {
    case follower
    case preCandidate
    case candidate
    case leader
}

public struct RaftStatus: Hashable, Sendable {
    public var role: RaftRole
    public var term: Term
    /// The leader of `term` as far as it is known; where to forward proposals.
    public var leader: RaftID?

    public init(role: RaftRole, term: Term, leader: RaftID?) {
        self.role = role
        self.term = term
        self.leader = leader
    }
}

/// One write to stable storage; all of it needs the fsync.
public struct PersistRequest: Hashable, Sendable {
    /// Counts up by one; names the request in `onPersisted`.
    public var number: UInt64
    /// Discard the whole log first; it restarts after this snapshot, whose bytes are already durable.
    public var snapshot: SnapshotMetadata?
    /// Replaces the stored one; nil leaves it as it is.
    public var hardState: HardState?
    /// Discard the stored entries from this index on before writing `entries`.
    public var truncatesFrom: LogIndex?
    /// Consecutive entries that continue the stored log.
    public var entries: [LogEntry]
}

/// A snapshot to send to a member that needs compacted entries.
public struct SnapshotTransfer: Hashable, Sendable {
    /// To be delivered to the receiver's `step` after the bytes.
    public var message: Message
    /// Identifies the snapshot last passed to `compact`.
    public var metadata: SnapshotMetadata
}

/// Why a proposal, membership change, read or leader transfer was rejected. A rejected request has no effect.
public enum ProposalRefused: Error, Hashable, Sendable {
    /// Retry at `leader`, or once a leader is known.
    case notLeader(leader: RaftID?)
    /// The leader is handing over; try again in a moment.
    case transferring(to: RaftID)
    /// More is in flight than the limits allow; try again when some of it is done.
    case overloaded
    case entryTooLarge(bytes: Int, maximum: Int)
    /// A membership change at or below this index has not been applied yet.
    case membershipChangePending(index: LogIndex)
    /// The leader has not committed an entry of its term yet; try again in a moment.
    case termNotCommitted
    case membership(MembershipRefusal)
    /// A leader transfer to a non-voter, or to the leader itself.
    case invalidTransferee(RaftID)
}

/// A message that no correct member sends: some member's log was lost or corrupted. The node must stop.
public struct ProtocolViolation: Error, Hashable, Sendable, CustomStringConvertible {
    /// Which log the message shows to be at fault.
    public enum Evidence: Hashable, Sendable {
        /// This member's log has lost entries that it had acknowledged.
        case lostHere
        /// A leader was elected by members that lack entries committed here: this log may hold the last copy.
        case overruled
        /// Any member's log may be at fault.
        case nothing
    }

    public var description: String
    public var evidence: Evidence

    init(_ description: String, _ evidence: Evidence = .nothing) {
        self.description = description
        self.evidence = evidence
    }
}
