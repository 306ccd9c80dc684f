import ClusterModel
import Primitives

/// Chooses the route to each peer. Track 0 decides, and tells the other tracks.
///
/// A peer moves to a new route only when it has answered a check that took this route. The source of a datagram is not
/// authenticated, so it only suggests a route to check. Each direction of a pair has its own route.
extension OverlayInstance {
    /// Notes the route of a datagram that is authentic and not a replay.
    @inline(__always)
    mutating func noteSource(_ source: PeerRoute?, ofPeer peer: Int, now: Instant) {
        guard let source, source != peers[peer].lastSource, peers[peer].sourceLimit.take(at: now) else { return }
        peers[peer].lastSource = source
        if track == 0 {
            consider(source, forPeer: peer, now: now)
        } else if source != peers[peer].route {
            messages.append(tell(.heard(source), ofPeer: peer))
        }
    }

    mutating func consider(_ source: PeerRoute, forPeer peer: Int, now: Instant) {
        if case .direct(let endpoint) = source { peers[peer].search.learned = endpoint }
        if source == peers[peer].route { return }
        peers[peer].search.widen(at: now)
        needsTick = true
    }

    /// Continues a search at once with new keys, because earlier checks may have failed for lack of them.
    mutating func resumeSearch(peer: Int, now: Instant) {
        guard peers[peer].search.isUnderWay else { return }
        peers[peer].search.resetBackoff(at: now)
        needsTick = true
    }

    /// The routes for an initiation. A retry begins a search, and takes more routes: relays come last.
    mutating func routesOfInitiation(peer: Int, attempt: Int, now: Instant) -> [PeerRoute] {
        let (all, current) = (routes(toPeer: peer), peers[peer].route)
        if attempt > 1, all.count > 1 { peers[peer].search.begin(at: now) }
        if attempt > 2 || peers[peer].search.isWide(at: now) { return all }
        return attempt == 1 ? [current] : all.filter { $0.relay == nil || $0 == current }
    }

    /// All routes in order of preference, including the current one.
    private func routes(toPeer peer: Int) -> [PeerRoute] {
        let entry = peers[peer].entry
        var all = ([entry.endpoint] + entry.fallbacks).map(PeerRoute.direct)
        if let learned = peers[peer].search.learned { all.append(.direct(learned)) }
        all.append(peers[peer].route)
        let usable = relays.filter { $0 != peer && peers[$0].relayIndex == nil }
        all += usable.prefix(OverlayLimits.relaysPerSearch).map { .relayed(peers[$0].node) }
        var seen: Set<PeerRoute> = []
        return all.filter { seen.insert($0).inserted }
    }

    private func betterRoutes(toPeer peer: Int) -> [PeerRoute] {
        Array(routes(toPeer: peer).prefix { $0 != peers[peer].route })
    }

    /// Sets a peer's route on this track. A route that the tables do not allow becomes the peer's own endpoint.
    mutating func setRoute(_ wanted: PeerRoute, ofPeer peer: Int) {
        let relay = wanted.relay.flatMap { indexByNode[$0] }
        let isAllowed = wanted.relay == nil || relay != nil
        peers[peer].route = isAllowed ? wanted : peers[peer].firstRoute
        peers[peer].relayIndex = isAllowed ? relay : nil
        if case .direct(let endpoint) = peers[peer].route, endpoint != peers[peer].endpoint {
            peers[peer].endpoint = endpoint
            endpointChanges += 1
        }
    }

    private mutating func move(peer: Int, to route: PeerRoute) {
        if route == peers[peer].route { return }
        setRoute(route, ofPeer: peer)
        peers[peer].meter.suspend()
        if tracks > 1 { messages.append(tell(.moved(route), ofPeer: peer)) }
    }

    // MARK: Checks

    /// Sends the checks that are due.
    mutating func checkRoutes(peer: Int, now: Instant, using random: inout some RandomNumberGenerator) {
        guard track == 0, peers[peer].search.isRoundDue(at: now) else { return }
        if peers[peer].search.isFutile(at: now) {
            peers[peer].search.abandon()
            move(peer: peer, to: peers[peer].firstRoute)
        }
        if peers[peer].isHeld { hold(peer: peer, now: now) }
        guard peers[peer].search.isUnderWay else { return }
        peers[peer].search.beginRound(at: now)
        let current = peers[peer].route
        let chosen = peers[peer].search.isWide(at: now) ? routes(toPeer: peer) : betterRoutes(toPeer: peer) + [current]
        for route in chosen {
            let check = RouteCheck(
                number: random.next(), asksToHold: route.relay == nil && route != peers[peer].firstRoute)
            peers[peer].search.expect(check.number, over: route, at: now)
            send(check, as: .routeCheck, to: peer, over: route, now: now)
        }
    }

    /// Keeps the route and the keys of a peer usable without traffic.
    private mutating func hold(peer: Int, now: Instant) {
        peers[peer].search.begin(at: now)
        peers[peer].hasSentData = true
        if peers[peer].search.unansweredRounds >= OverlayLimits.roundsBeforeHandshake,
            case .idle = peers[peer].handshake
        {
            peers[peer].handshake = .due(now)
        }
    }

    /// Handles the decrypted content of a check or an answer.
    mutating func onRouteMessage(
        _ kind: DatagramHeader.Kind, _ content: UnsafeRawBufferPointer, from peer: Int, over source: PeerRoute?,
        now: Instant
    ) {
        guard track == 0, let check = RouteCheck(content) else { return counters.drop(.malformed) }
        if kind == .routeCheck {
            if check.asksToHold { peers[peer].search.isAskedToHold = true }
            noteSource(source, ofPeer: peer, now: now)
            for route in peers[peer].routesOfReply(to: source) {
                send(check, as: .routeAnswer, to: peer, over: route, now: now)
            }
        } else if let route = peers[peer].search.route(of: check.number, at: now) {
            let hasMoved = route != peers[peer].route
            move(peer: peer, to: route)
            let better = betterRoutes(toPeer: peer)
            peers[peer].search.end(at: now, hasMoved: hasMoved, awaiting: better)
            peers[peer].lastRoundTripAt = now
        }
    }

    private mutating func send(
        _ check: RouteCheck, as kind: DatagramHeader.Kind, to peer: Int, over route: PeerRoute, now: Instant
    ) {
        var datagram = [UInt8](repeating: 0, count: OverlayLimits.headerBytes) + check.encoded
        datagram += [UInt8](repeating: 0, count: OverlayLimits.tagBytes)
        let isSealed = datagram.withUnsafeMutableBytes { peers[peer].sessions.seal($0, kind: kind, now: now) }
        if isSealed { send(datagram, to: peer, over: route) }
    }
}

extension PeerState {
    /// The route to the endpoint that the peer has bound.
    var firstRoute: PeerRoute { .direct(entry.endpoint) }

    /// Whether the route is checked even without traffic. A relay must always be able to reach this node, a NAT mapping
    /// must not expire, and a detour must end when a better route works.
    fileprivate var isHeld: Bool { entry.isRelay || search.isAskedToHold || route != firstRoute }

    /// The current route and the request's own, because either may be broken in this direction.
    func routesOfReply(to source: PeerRoute?) -> [PeerRoute] {
        guard let source, source != route else { return [route] }
        return [route, source]
    }
}
