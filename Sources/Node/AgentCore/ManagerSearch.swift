/// Chooses the manager that an agent tries next, and whether to wait first.
///
/// A follower redirects to the leader. Only the first of consecutive redirects is followed without delay: just after an
/// election, managers may name each other or themselves. A lost manager is skipped for a few attempts, even as a
/// redirect target: a hung one takes seconds to time out, and the redirecting manager may not have noticed yet.
public struct ManagerSearch: Sendable {
    /// Why a session ended or could not be opened.
    public enum End: Hashable, Sendable {
        case lost
        /// The manager is not the leader. `leader` is the leader's address, or empty if unknown.
        case redirected(leader: String)
        /// This node ended it to present a new certificate or description. The manager is still reachable.
        case cutOff
    }

    private var hint: String?
    private var isFollowing = false
    private var turn = 0
    private var lost: (address: String, attempts: Int)?
    /// The managers that have answered since their connection was last dropped.
    private var answered: Set<String> = []
    /// The manager whose connection has just broken.
    private var broken: String?

    public init() {}

    /// Picks the next address from the known managers; nil if there is none.
    public mutating func next(of known: [String]) -> String? {
        isFollowing = hint != nil
        if let address = hint {
            hint = nil
            return address
        }
        guard !known.isEmpty else { return nil }
        // The managers are ordered by raft id, and the one after a dead leader campaigns first.
        if let index = broken.take().flatMap(known.firstIndex(of:)) { turn = index + 1 }
        if known[turn % known.count] == lost?.address { turn += 1 }
        defer { turn += 1 }
        return known[turn % known.count]
    }

    /// Whether to drop the connection after an attempt. One that has worked and then failed may be half open, or would
    /// call a dead manager for ever. One that never worked stays, since its backoff lets further attempts fail at once.
    public mutating func dropsConnection(to address: String, after end: End, hasAnswered: Bool) -> Bool {
        if hasAnswered { answered.insert(address) }
        guard end == .lost, answered.remove(address) != nil else { return false }
        broken = address
        return true
    }

    /// A session with the manager ended or could not be opened.
    ///
    /// - Returns: whether the agent should wait before the next attempt.
    public mutating func onEnded(at address: String, _ end: End) -> Bool {
        if let attempts = lost?.attempts { lost = attempts > 1 ? lost.map { ($0.address, attempts - 1) } : nil }
        switch end {
        case .lost:
            lost = (address, AgentLimits.attemptsWithoutLostManager)
            return true
        case .redirected(let leader):
            guard !leader.isEmpty, leader != address, leader != lost?.address else { return true }
            hint = leader
            return isFollowing
        case .cutOff:
            hint = address
            return false
        }
    }
}
