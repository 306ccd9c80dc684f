public import ClusterModel
public import Primitives

/// A liveness probe to send to a peer.
public struct PeerCall: Hashable, Sendable {
    public var node: NodeID
    /// Whether to start a handshake too, because the peer may have lost its keys.
    public var needsKeys: Bool

    public init(_ node: NodeID, needsKeys: Bool) {
        (self.node, self.needsKeys) = (node, needsKeys)
    }
}

/// Detects silent peers within a second, long before the managers do.
///
/// A missing reply proves little: the last packet of a connection gets none, and syslog never does. So the peer is
/// probed, and counts as silent if it does not answer the probe either. Only a round trip ends that state.
///
/// A peer that sends but cannot receive gets no replies, and so starts handshakes that it never completes. From the
/// first of them, its data does not count as an answer. Healthy two-way traffic therefore needs no probes.
///
/// A few monitored peers are also probed when idle. That probe counts as data, so one lost packet makes no peer silent.
public struct PeerWatch: Sendable {
    private enum State {
        case called(at: Instant, deadline: Instant)
        /// The peer is not probed again before this time.
        case resting(until: Instant)
        case silent(since: Instant, calledAt: Instant)
    }

    /// The traffic timestamps of one peer, across all tracks.
    private struct Signs {
        var heardAt = Instant(nanoseconds: 0)
        var sentAt = Instant(nanoseconds: 0)
        var initiatedAt = Instant(nanoseconds: 0)
        var roundTripAt = Instant(nanoseconds: 0)
        var unansweredSince = Instant.distantFuture
        var isMonitored = false

        mutating func add(_ status: OverlayPeerStatus) {
            heardAt = max(heardAt, status.heardAt ?? heardAt)
            sentAt = max(sentAt, status.sentAt ?? sentAt)
            initiatedAt = max(initiatedAt, status.initiatedAt ?? initiatedAt)
            roundTripAt = max(roundTripAt, status.roundTripAt ?? roundTripAt)
            unansweredSince = min(unansweredSince, status.unansweredSince ?? unansweredSince)
            isMonitored = isMonitored || status.isMonitored
        }

        var hasOpenHandshake: Bool { initiatedAt > roundTripAt }

        var answeredAt: Instant { hasOpenHandshake ? roundTripAt : max(heardAt, roundTripAt) }

        /// Since when the peer could have answered; nil if it owes no answer.
        var quietSince: Instant? {
            let data = unansweredSince < .distantFuture && sentAt >= heardAt ? max(unansweredSince, heardAt) : nil
            guard hasOpenHandshake, sentAt > roundTripAt else { return data }
            return min(initiatedAt, data ?? initiatedAt)
        }
    }

    /// The extended answer time of a peer that was considered silent, but was only busy or far away.
    private struct Slowness {
        var answerTime: Duration
        var end: Instant
    }

    private var states: [NodeID: State] = [:]
    private var slow: [NodeID: Slowness] = [:]
    private var budget = TokenBucket(perSecond: OverlayLimits.callsPerSecond, burst: OverlayLimits.callBurst)
    private var lastLookAt: Instant?
    /// Whether to check again after ``OverlayLimits/watchTime`` instead of waiting for the next tick.
    public private(set) var isWaiting = false

    public init() {}

    public var silentPeers: Set<NodeID> {
        Set(states.filter { if case .silent = $0.value { true } else { false } }.keys)
    }

    /// - Parameter peers: the statuses from all tracks.
    /// - Returns: the probes to send now.
    public mutating func look(_ peers: [OverlayPeerStatus], now: Instant) -> [PeerCall] {
        let present = signs(of: peers)
        states = states.filter { present[$0.key] != nil }
        slow = slow.filter { now < $0.value.end }
        // If this thread was stalled, it has not read its socket either, and the answer may be queued there.
        let hasPaused = lastLookAt.map { now > $0 + OverlayLimits.watchTime * 2 } ?? false
        lastLookAt = now
        isWaiting = false
        var calls: [PeerCall] = []
        // The probe budget may not cover all peers. Start with those unheard for the longest time, and take silent ones
        // last.
        let silent = silentPeers
        let order = present.sorted { ($0.value.answeredAt, $0.key) < ($1.value.answeredAt, $1.key) }
        for (node, signs) in order.filter({ !silent.contains($0.key) }) + order.filter({ silent.contains($0.key) }) {
            if let call = step(node, signs, hasPaused: hasPaused, now: now) { calls.append(call) }
            if case .called = states[node] { isWaiting = true }
            if !silent.contains(node), signs.quietSince != nil { isWaiting = true }
        }
        return calls
    }

    /// The timestamps of peers that may owe an answer or are being watched. Usually there are few.
    private func signs(of peers: [OverlayPeerStatus]) -> [NodeID: Signs] {
        var found: [NodeID: Signs] = [:]
        for peer in peers {
            var signs = Signs()
            signs.add(peer)
            if peer.isMonitored || peer.unansweredSince != nil || signs.hasOpenHandshake || states[peer.node] != nil {
                found[peer.node] = Signs()
            }
        }
        if found.isEmpty { return found }
        for peer in peers { found[peer.node]?.add(peer) }
        return found
    }

    private mutating func step(_ node: NodeID, _ signs: Signs, hasPaused: Bool, now: Instant) -> PeerCall? {
        switch states[node] {
        case nil where signs.quietSince == nil:
            guard signs.isMonitored, now >= signs.answeredAt + OverlayLimits.idleTime, budget.take(at: now)
            else { return nil }
            states[node] = .resting(until: now + OverlayLimits.unansweredTime)
            return PeerCall(node, needsKeys: false)
        case nil:
            guard let since = signs.quietSince, now >= since + OverlayLimits.unansweredTime, budget.take(at: now)
            else { return nil }
            states[node] = .called(at: now, deadline: now + (slow[node]?.answerTime ?? OverlayLimits.answerTime))
            return PeerCall(node, needsKeys: false)
        case .resting(let end):
            if now >= end { states[node] = nil }
        case .called(let start, let deadline):
            if signs.answeredAt > start {
                states[node] = .resting(until: now + OverlayLimits.callSpacing)
                if signs.answeredAt > start + OverlayLimits.answerTime {
                    slow[node]?.end = now + OverlayLimits.slowTime
                }
            } else if hasPaused {
                states[node] = .called(at: start, deadline: max(deadline, now + OverlayLimits.watchTime))
            } else if now >= deadline {
                states[node] = .silent(since: start, calledAt: now)
                return PeerCall(node, needsKeys: true)
            }
        case .silent(let start, let calledAt):
            if signs.roundTripAt > start {
                states[node] = nil
                if signs.roundTripAt < start + OverlayLimits.lateAnswerTime { grantTime(node, now) }
            } else if now >= calledAt + PeerWatch.callSpacing(after: calledAt - start), budget.take(at: now) {
                states[node] = .silent(since: start, calledAt: now)
                return PeerCall(node, needsKeys: true)
            }
        }
        return nil
    }

    /// The probe interval, which grows with the length of the silence.
    private static func callSpacing(after silence: Duration) -> Duration {
        max(OverlayLimits.silentCallSpacing, min(silence / 10, OverlayLimits.greatestSilentCallSpacing))
    }

    /// Doubles a slow peer's answer time, so that it is not repeatedly considered silent.
    private mutating func grantTime(_ node: NodeID, _ now: Instant) {
        let former = slow[node]?.answerTime ?? OverlayLimits.answerTime
        slow[node] = Slowness(
            answerTime: min(former * 2, OverlayLimits.greatestAnswerTime), end: now + OverlayLimits.slowTime)
    }
}
