package import Consensus
package import Primitives

extension Failure {
    package static let lostToNewLeader = Failure(
        .unknown,
        "leadership was lost while the change was under way; it may or may not have been made: check before you retry")
    /// Uses `dataLoss` if this manager must no longer use its log; the node then continues without the log, but keeps
    /// the files.
    package init(_ violation: ProtocolViolation) {
        switch violation.evidence {
        case .lostHere:
            self.init(
                .dataLoss,
                "this manager's log has lost what it had acknowledged: \(violation). Was its disk put back? \(Remedy.rejoin)"
                    + " with the token of \(Remedy.showToken("manager")) makes it a manager again")
        case .overruled:
            self.init(
                .dataLoss,
                "the other managers go on without changes that are committed here: \(violation). Was the disk of one of them "
                    + "put back? This manager's log is kept in raft.aside; \(Remedy.rejoin) with the token of "
                    + "\(Remedy.showToken("manager")) makes it a manager again, without those changes")
        case .nothing:
            self.init(
                .internal,
                "this manager's log and another's contradict each other: \(violation). Raft stops here, and nothing is removed. "
                    + "Look which manager's disk was put back, and take that one out with \(Remedy.demoteNode)")
        }
    }

    package static let noLongerLeading = Failure(.unavailable, "leadership was lost meanwhile: try again in a moment")

    /// Never `unavailable`, since retrying on this manager is pointless.
    package static func stopped(_ cause: Failure) -> Failure {
        Failure(
            cause.code == .unavailable ? .internal : cause.code,
            "this manager has stopped: \(cause); a change that was under way may or may not have been made")
    }
}

extension ProposalRefused {
    package var failure: Failure {
        switch self {
        case .notLeader: Failure(.unavailable, "this manager is not the leader")
        case .transferring: Failure(.unavailable, "leadership is being handed over")
        case .overloaded: Failure(.resourceExhausted, "too many changes are under way: try again in a moment")
        case .entryTooLarge(let bytes, let maximum):
            Failure(.invalidArgument, "the change has \(bytes) bytes, the limit is \(maximum)")
        case .membershipChangePending: Failure(.unavailable, "another change of the managers is under way")
        case .termNotCommitted: Failure(.unavailable, "the leader has only just been elected")
        case .membership(.leaderItself):
            Failure(.failedPrecondition, "the leader cannot remove itself: let it hand over first")
        case .membership(.lastVoter): Failure(.failedPrecondition, "the last manager cannot be removed")
        case .membership(.noEffect): Failure(.alreadyExists, "the set of managers already reflects this change")
        case .membership(.invalidID), .invalidTransferee: Failure(.invalidArgument, "no such manager")
        }
    }
}
