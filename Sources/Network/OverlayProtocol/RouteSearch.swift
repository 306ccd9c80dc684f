import Primitives

/// The schedule of route checks for one peer, and the checks that await an answer.
///
/// A search begins with the current route and better ones. It widens to all routes if they do not answer, and ends with
/// the first answer. Checks of still better routes stay pending after that.
struct RouteSearch: Sendable {
    private struct Pending {
        var number: UInt64
        var route: PeerRoute
        var sentAt: Instant
    }

    /// The source of the peer's latest authentic datagram that came directly.
    var learned: UnderlayEndpoint?
    /// See ``RouteCheck/asksToHold``.
    var isAskedToHold = false
    /// When the search widens; nil if none is under way.
    private var widensAt: Instant?
    private var answeredAt: Instant?
    private var nextRoundAt = Instant(nanoseconds: 0)
    private(set) var unansweredRounds = 0
    private var pending: [Pending] = []

    var isUnderWay: Bool { widensAt != nil }

    func isWide(at now: Instant) -> Bool { widensAt.map { now >= $0 } ?? false }

    func isFutile(at now: Instant) -> Bool { widensAt.map { now >= $0 + OverlayLimits.searchTime } ?? false }

    func isRoundDue(at now: Instant) -> Bool { now >= nextRoundAt }

    /// Begins a search, unless one is under way.
    mutating func begin(at now: Instant) {
        if isUnderWay { return }
        widensAt = now + OverlayLimits.narrowSearchTime
        resetBackoff(at: now)
    }

    /// Checks all routes at once, because the peer has changed its own.
    ///
    /// Just after an answer the search begins narrow. Otherwise each node's checks would widen the other's for ever.
    mutating func widen(at now: Instant) {
        begin(at: now)
        resetBackoff(at: now)
        if answeredAt.map({ now >= $0 + OverlayLimits.freshRouteTime }) ?? true { widensAt = now }
    }

    mutating func resetBackoff(at now: Instant) {
        if isUnderWay { (unansweredRounds, nextRoundAt) = (0, now) }
    }

    mutating func abandon() { (widensAt, isAskedToHold, pending) = (nil, false, []) }

    mutating func beginRound(at now: Instant) {
        nextRoundAt = now + OverlayLimits.checkRetry.pause(after: unansweredRounds)
        unansweredRounds += 1
        pending.removeAll { now >= $0.sentAt + OverlayLimits.checkTimeout }
    }

    mutating func expect(_ number: UInt64, over route: PeerRoute, at now: Instant) {
        pending.append(Pending(number: number, route: route, sentAt: now))
    }

    /// The route of a pending check.
    func route(of number: UInt64, at now: Instant) -> PeerRoute? {
        pending.first { $0.number == number && now < $0.sentAt + OverlayLimits.checkTimeout }?.route
    }

    /// Ends the search with an answer. After a move, the next round is soon: a better route may only have lost a check.
    mutating func end(at now: Instant, hasMoved: Bool, awaiting better: [PeerRoute]) {
        (widensAt, answeredAt) = (nil, now)
        nextRoundAt = now + (hasMoved ? OverlayLimits.freshRouteTime : OverlayLimits.holdInterval)
        pending.removeAll { !better.contains($0.route) }
    }
}
