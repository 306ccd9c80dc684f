import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import LinuxSystem
import ManagerCore
import Primitives

/// An input for the Raft thread.
enum RaftInput: Sendable {
    case message(Message)
    case propose(Proposal, RaftCompletion<LogIndex>)
    /// Refused if the membership is no longer `from`.
    case changeMembership([MembershipChange], from: Membership, RaftCompletion<LogIndex>)
    case read(RaftCompletion<LogIndex>)
    /// A fully received snapshot: its state and its Raft message. Completed once it is durable or turns out to be
    /// unneeded.
    case snapshot(ClusterTables, Message, RaftCompletion<Void>)
    /// Returns the current state and subscribes to every later change, without a gap.
    case watch(@Sendable ([StateChange], Replica.View) -> Void, RaftCompletion<Replica.Watch>)
    /// Returns the state and all unapplied entries, including those not known to be committed.
    case holdings(RaftCompletion<RaftHoldings>)
    case snapshotSent(RaftID, succeeded: Bool)
    case unreachable(RaftID)
    case transferLeadership(RaftID)
    case stop

    /// Whether the input may be rejected when the queue is full, because the caller gets an error or Raft resends it.
    /// The other inputs are rare and would not be retried.
    var mayBeRefused: Bool {
        switch self {
        case .message, .propose, .changeMembership, .read, .snapshot, .holdings, .unreachable: true
        case .watch, .snapshotSent, .transferLeadership, .stop: false
        }
    }

    /// Fails the input's completion, if it has one.
    func fail(_ failure: Failure) {
        switch self {
        case .propose(_, let completion), .changeMembership(_, _, let completion), .read(let completion):
            completion(.failure(failure))
        case .snapshot(_, _, let completion): completion(.failure(failure))
        case .watch(_, let completion): completion(.failure(failure))
        case .holdings(let completion): completion(.failure(failure))
        case .message, .snapshotSent, .unreachable, .transferLeadership, .stop: break
        }
    }
}

/// A state and the log entries that follow it.
struct RaftHoldings: Sendable {
    var tables: ClusterTables
    var entries: [LogEntry]
}

extension Proposal {
    init(transaction: Transaction, data: [UInt8]) {
        self.init(transaction: transaction, data: data, begun: Clock.now)
    }

    init(_ transaction: Transaction) {
        self.init(transaction: transaction, data: transaction.encoded())
    }
}
