import ClusterModel
import ClusterState
import Consensus
import Primitives

/// An input for a manager's Raft thread. Completions are called after the turn.
enum ManagerInput {
    case message(Message)
    case propose(Transaction, (Result<LogIndex, Failure>) -> Void)
    /// Refused if the membership is no longer `from`. The closure is called on success and on failure.
    case changeMembership([MembershipChange], from: Membership, (() -> Void)? = nil)
    /// Answered with a state that includes everything committed before the read.
    case read((Result<ClusterTables, Failure>) -> Void)
    /// A complete, verified snapshot. Answered once it is durable and the member has stepped the message.
    case snapshot(ClusterTables, Message, (Result<Void, Failure>) -> Void)
    case snapshotSent(to: RaftID, succeeded: Bool)
    case unreachable(RaftID)
    case transferLeadership(to: RaftID)
    /// With asynchronous storage: all writes through this number are durable.
    case persisted(UInt64)
    /// With an asynchronous state machine: perform this delayed directive now.
    case perform(Directive)
}
