import Primitives

/// Hands sessions from one process to the next without new handshakes.
extension OverlayInstance {
    /// Exports all sessions for ``init(identity:aes:track:of:inheriting:)`` in another process. This instance never
    /// seals or opens anything again, because the keys' counters now belong to its successor.
    ///
    /// Handshakes in progress and the frames queued for them are lost, like dropped packets.
    public mutating func handOver() -> [PeerHandover] {
        defer {
            hasHandedOver = true
            peers = []
            indexByNode = [:]
            indexByKeyID = [:]
            indexByLabel = [:]
            relays = []
            plan = ForwardingPlan()
        }
        // Skip a peer whose latest handshake agreed on too few tracks to include this one.
        return peers.filter { !$0.sessions.keyIDs.isEmpty && track < $0.tracks }.map {
            PeerHandover($0, track: track, ownTimestamp: lastTimestamp)
        }
    }

    /// The state for a peer that is new in the tables. A handshake is scheduled unless a session was inherited.
    mutating func admit(
        _ peer: PeerEntry, now: Instant, using random: inout some RandomNumberGenerator
    ) -> PeerState {
        var state = PeerState(peer)
        if let former = inherited.removeValue(forKey: peer.node), former.publicKey == peer.publicKey {
            state.greatestTimestamp = former.greatestTimestamp
            state.hasSentData = former.hasSentData
            state.route = former.route ?? state.route
            state.tracks = former.tracks
            state.sessions = SessionSet(former, aes: aes, now: now)
        }
        guard state.sessions.current == nil else {
            // The old process may have owed the peer a keepalive.
            state.owesKeepaliveSince = now
            return state
        }
        if track > 0 { return state }
        let wait = random.next(upperBound: OverlayLimits.firstCallSpreadMilliseconds)
        state.handshake = .due(now + .milliseconds(Int64(wait)))
        return state
    }
}
