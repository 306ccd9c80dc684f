import ClusterModel
import Primitives

/// Random tokens that link an agent's sessions. An agent knows the marks of its previous sessions; a clone with the
/// same identity does not.
public struct SessionMarks: Hashable, Sendable {
    /// The random mark of this session.
    public var own: [UInt8]
    /// Marks of the sessions that the agent had, or may have had, before this one.
    public var earlier: [[UInt8]]

    public init(own: [UInt8] = [], earlier: [[UInt8]] = []) {
        self.own = own
        self.earlier = earlier
    }

    /// Whether these marks come from the agent that has or had `session`. Agents without marks are trusted.
    func follow(_ session: SessionMarks) -> Bool {
        own.isEmpty || session.own.isEmpty || own == session.own || earlier.contains(session.own)
    }
}

/// Tracks nodes whose identity two machines present: a cloned disk, or a restored backup whose original still runs.
///
/// The machine that holds the session keeps it as long as it sends heartbeats. A machine that reboots after a power
/// failure looks like a clone at first, but waits only until its old session is seen to be silent.
struct IdentityContests: Hashable, Sendable {
    enum Verdict: Hashable, Sendable {
        /// The session holder is silent: the new connection takes over.
        case succeeds
        /// Undecided: the new connection retries shortly.
        case waits
        /// The session holder is alive: the new connection is a clone.
        case isFenced
    }

    private struct Contest: Hashable, Sendable {
        /// Only heartbeats after this time prove that the holder is alive.
        var since: Instant
        var isProven = false
    }

    private var contests: [NodeID: Contest] = [:]

    /// - Parameters:
    ///   - lastHeard: the time of the current session's last heartbeat.
    ///   - period: the longest interval between two of its heartbeats.
    mutating func judge(_ node: NodeID, lastHeard: Instant, period: Duration, now: Instant) -> Verdict {
        guard var contest = contests[node] else {
            contests[node] = Contest(since: now)
            return .waits
        }
        if lastHeard > contest.since + .milliseconds(AssignmentLimits.contestGraceMilliseconds) {
            contest.since = now
            contest.isProven = true
            contests[node] = contest
            return .isFenced
        }
        guard now > contest.since + period * AssignmentLimits.contestPeriods else { return .waits }
        contests[node] = nil
        return .succeeds
    }

    /// Call when the session ends; the next registration is accepted.
    mutating func end(_ node: NodeID) { contests[node] = nil }

    /// Drops contests whose challenger has stopped connecting.
    ///
    /// - Returns: the nodes among them that were reported as cloned, sorted.
    mutating func expire(now: Instant) -> [NodeID] {
        if contests.isEmpty { return [] }
        let old = contests.filter { now > $0.value.since + .seconds(AssignmentLimits.contestMemorySeconds) }
        for node in old.keys { contests[node] = nil }
        return old.filter(\.value.isProven).keys.sorted()
    }
}
