public import Primitives

/// Detects an unresponsive manager: one that hangs or is powered off does not close its connections.
///
/// The manager answers every heartbeat. The timeout depends on the heartbeat period, because the node is marked down
/// after three missed heartbeats.
public struct ManagerTimeout: Sendable {
    /// When the oldest unanswered message was sent.
    private var askedAt: Instant?
    public private(set) var hasAnswered = false

    /// Starts with a pending request: the manager answers a new session with all assignments.
    public init(now: Instant) {
        askedAt = now
    }

    public mutating func onHeartbeat(now: Instant) {
        if askedAt == nil { askedAt = now }
    }

    /// Any message from the manager proves that it is alive.
    public mutating func onMessage() {
        askedAt = nil
        hasAnswered = true
    }

    /// How long ``isTooLong(heartbeatPeriod:now:)`` is sure to stay false; nil while an answer is awaited.
    public var safeTime: Duration? { askedAt == nil ? .seconds(AgentLimits.heartbeatAnswerSeconds) : nil }

    /// Whether the manager has timed out, so that the agent should try another.
    public func isTooLong(heartbeatPeriod: Duration, now: Instant) -> Bool {
        guard let askedAt else { return false }
        let least: Duration =
            hasAnswered
            ? .seconds(AgentLimits.heartbeatAnswerSeconds) : .seconds(AgentLimits.registrationAnswerSeconds)
        return now > askedAt + max(heartbeatPeriod / 2, least)
    }
}
