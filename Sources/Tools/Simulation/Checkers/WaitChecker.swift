/// Checks that nothing waits for data without one of the manual's reasons, except for the time that reports take.
struct WaitChecker {
    enum Reason {
        /// No node takes tasks.
        case noNode
        /// The node that has the data, is about to get it, or may still write to it is out of reach or drained.
        case nodeAway
        case moving
        /// A node has rejected the slot's last task, and the restart delay has not passed.
        case backoff
        /// No node has the data as a volume of its own, and no operator has given it up.
        case dataMissing
        case renamed
        /// Several nodes have the data, each with a history of its own.
        case branches
        /// An operator has put the volumes of one task on different nodes, or two sidecars have created theirs apart.
        case scattered
        /// The service whose network a sidecar uses does not exist.
        case ownerMissing
        /// The cluster was restored, and cannot know yet where the newest data is.
        case restored
    }

    struct Wait {
        /// The task or transfer that waits.
        let subject: String
        /// The product's explanation, for the message.
        let text: String
        let reason: Reason?
        /// How long it may wait without a reason.
        var limit = WaitChecker.reportTime
    }

    /// Enough for a node's report to arrive, and for the leader to act on it.
    static let reportTime: Microseconds = 8_000_000

    private var waited: [String: (inAll: Microseconds, needlessly: Microseconds)] = [:]

    /// A new leader counts from its own start.
    mutating func reset() { waited = [:] }

    /// - Parameter elapsed: the time since the last call during which the leader was free to act.
    mutating func check(_ waits: [Wait], elapsed: Microseconds, _ coverage: CoverageCounter) throws(Violation) {
        let before = waited
        waited = [:]
        for wait in waits {
            let (inAll, needlessly) = before[wait.subject] ?? (0, 0)
            let time = wait.reason == nil ? needlessly + elapsed : 0
            guard time <= wait.limit else {
                throw .liveness("\(wait.subject) has waited for \(time / 1_000_000) s without a reason: \(wait.text)")
            }
            if wait.reason != nil, inAll <= wait.limit, inAll + elapsed > wait.limit {
                coverage.note(.longWaitExplained)
            }
            waited[wait.subject] = (inAll + elapsed, time)
        }
    }
}
