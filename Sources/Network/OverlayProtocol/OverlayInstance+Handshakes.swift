import ClusterModel
public import Primitives

extension OverlayInstance {
    /// Handles a datagram for which `open` returned `.handshake`. The bytes must be unchanged.
    public mutating func onHandshake(
        _ bytes: [UInt8], over source: PeerRoute? = nil, now: Instant, using random: inout some RandomNumberGenerator
    ) {
        guard let header = bytes.withUnsafeBytes({ try? DatagramHeader($0) }) else {
            counters.drop(.malformed)
            return
        }
        do {
            switch header.kind {
            case .initiation: try answer(header, bytes, over: source, now: now, using: &random)
            case .response: try finish(header, bytes, over: source, now: now)
            case .frame, .uncheckedFrame, .routeCheck, .routeAnswer, .pathProbe, .pathAnswer, .piece:
                counters.drop(.malformed)
            }
        } catch {
            counters.drop(error == .wrongLength ? .malformed : .handshakeRefused)
        }
    }

    // MARK: Initiator

    /// Sends an initiation or a retry. An earlier unanswered one is discarded with its keys.
    mutating func initiate(
        peer: Int, now: Instant, wall: Timestamp, using random: inout some RandomNumberGenerator
    ) {
        let former = peers[peer].keyIDs
        var attempt = 1
        var firstAttemptAt = now
        if case .awaiting(let pending) = peers[peer].handshake {
            attempt = pending.attempt + 1
            firstAttemptAt = pending.firstAttemptAt
        }
        peers[peer].handshake = .idle
        forgetKeyIDs(former, notIn: peer)
        guard let ephemeral = KeyPair(using: &random) else { return }
        lastTimestamp = max(wall.nanoseconds, lastTimestamp == .max ? .max : lastTimestamp + 1)
        let keyID = freshKeyID(using: &random)
        let header = DatagramHeader(
            kind: .initiation, keyID: keyID, counter: UInt64(bitPattern: lastTimestamp)
        ).encoded
        let prologue = HandshakeMessage.prologue(
            cluster: identity.cluster, initiator: identity.node, responder: peers[peer].node, header: header)
        let payload = HandshakeMessage.Initiation(offer: offer, tracks: tracks)
        guard
            let (message, next) = try? NoiseIK.initiate(
                prologue: prologue, local: identity.keys, remote: peers[peer].publicKey, ephemeral: ephemeral,
                payload: payload.encoded)
        else {
            counters.drop(.handshakeRefused)
            return
        }
        let retryAt = now + OverlayInstance.retryDelay(attempt: attempt, using: &random)
        peers[peer].handshake = .awaiting(
            PendingInitiation(
                noise: next, keyID: keyID, offer: payload.offer, attempt: attempt, firstAttemptAt: firstAttemptAt,
                retryAt: retryAt))
        indexByKeyID[keyID] = peer
        counters.initiationsSent += 1
        let coded = header + HandshakeMessage.bytes(of: identity.node.value) + message
        let code = HandshakeCode(cluster: identity.cluster, responder: peers[peer].publicKey).code(of: coded)
        for route in routesOfInitiation(peer: peer, attempt: attempt, now: now) {
            send(coded + code, to: peer, over: route)
        }
    }

    private mutating func finish(
        _ header: DatagramHeader, _ bytes: [UInt8], over source: PeerRoute?, now: Instant
    ) throws(HandshakeError) {
        guard bytes.count == HandshakeMessage.responseBytes, header.counter == 0 else { throw .wrongLength }
        guard let peer = indexByKeyID[header.keyID], case .awaiting(let pending) = peers[peer].handshake,
            pending.keyID == header.keyID
        else {
            counters.drop(.unknownKey)
            return
        }
        let (payload, keys) = try pending.noise.finish(message: Array(bytes[OverlayLimits.headerBytes...]))
        let response = try HandshakeMessage.Response(payload)
        guard response.suite.offerBit & pending.offer != 0, response.tracks <= tracks else { throw .unknownPayload }
        let agreed = AgreedKeys(
            transport: keys, tracks: response.tracks, role: .initiator, suite: response.suite,
            localKeyID: pending.keyID, remoteKeyID: response.keyID, createdAt: now)
        try take(agreed, peer: peer, over: source, now: now)
        counters.sessionsInitiated += 1
        resumeSearch(peer: peer, now: now)
        let sent = directives.count
        releaseQueue(peer: peer, now: now)
        // The responder sends nothing with the new keys before it has seen them used.
        if directives.count == sent { sendKeepalive(peer: peer, now: now) }
    }

    /// Installs new keys for this track, and distributes them to the other tracks.
    private mutating func take(_ agreed: AgreedKeys, peer: Int, over source: PeerRoute?, now: Instant)
        throws(HandshakeError)
    {
        guard let session = TransportSession(agreed, track: track, aes: aes) else { throw .cryptographyUnavailable }
        install(session, peer: peer, now: now)
        peers[peer].tracks = agreed.tracks
        if tracks > 1 { messages.append(tell(.agreed(agreed), ofPeer: peer)) }
        // A track that inherited no session has not inherited the route either.
        if tracks > 1, peers[peer].route != peers[peer].firstRoute {
            messages.append(tell(.moved(peers[peer].route), ofPeer: peer))
        }
        peers[peer].lastSource = nil
        noteSource(source, ofPeer: peer, now: now)
    }

    // MARK: Responder

    /// The peer that an initiation names, or nil if the initiation is not worth the key agreements needed to decrypt
    /// it.
    ///
    /// The checks are cheap, and their order matters: an outsider's or a replayed initiation uses up no rate limit, and
    /// a member's forgery only that of the peer that it names.
    private mutating func admittedPeer(_ bytes: [UInt8], timestamp: Int64, over source: PeerRoute?, now: Instant)
        -> Int?
    {
        guard ownCode.isValid(bytes) else {
            counters.drop(.handshakeCodeInvalid)
            return nil
        }
        let node = NodeID(value: HandshakeMessage.value(of: bytes[16..<32]))
        guard let peer = indexByNode[node] else {
            counters.drop(.unknownPeer)
            return nil
        }
        guard timestamp > peers[peer].greatestTimestamp else {
            counters.drop(.handshakeReplayed)
            // The direct copy comes first even if the direct route back is broken.
            if source?.relay != nil, timestamp == peers[peer].greatestTimestamp, let response = peers[peer].response {
                send(response, to: peer, over: source)
            }
            callBack(peer: peer, now: now)
            return nil
        }
        guard peers[peer].answerLimit.take(at: now) else {
            counters.drop(.handshakeRateLimited)
            return nil
        }
        return peer
    }

    /// Initiates a handshake with a silent peer whose initiations look like replays. The peer may have lost its keys
    /// and set its clock back, and would be rejected until that clock catches up. A replay attacker gains only an
    /// occasional handshake with a silent peer.
    private mutating func callBack(peer: Int, now: Instant) {
        let last = [peers[peer].lastReceivedAt, peers[peer].lastInitiationAt].compactMap { $0 }.max()
        let isSilent = last.map { now >= $0 + OverlayLimits.keepaliveTime } ?? true
        guard isSilent, case .idle = peers[peer].handshake else { return }
        peers[peer].handshake = .due(now)
        needsTick = true
    }

    private mutating func answer(
        _ header: DatagramHeader, _ bytes: [UInt8], over source: PeerRoute?, now: Instant,
        using random: inout some RandomNumberGenerator
    ) throws(HandshakeError) {
        guard bytes.count == HandshakeMessage.initiationBytes else { throw .wrongLength }
        let timestamp = Int64(bitPattern: header.counter)
        guard let peer = admittedPeer(bytes, timestamp: timestamp, over: source, now: now) else { return }
        let prologue = HandshakeMessage.prologue(
            cluster: identity.cluster, initiator: peers[peer].node, responder: identity.node,
            header: Array(bytes[..<OverlayLimits.headerBytes]))
        let received = try NoiseIK.receive(
            prologue: prologue, local: identity.keys, message: Array(bytes[32...].dropLast(OverlayLimits.codeBytes)))
        guard received.remoteStatic == peers[peer].publicKey else { throw .authenticationFailed }
        let initiation = try HandshakeMessage.Initiation(received.payload)
        // The header is part of the prologue, so the timestamp is authenticated by now.
        peers[peer].greatestTimestamp = timestamp
        if let last = peers[peer].lastInitiationAt, now < last + OverlayLimits.handshakeSpacing {
            counters.drop(.handshakeRateLimited)
            return
        }
        peers[peer].lastInitiationAt = now
        guard let suite = chosenSuite(from: initiation.offer), let ephemeral = KeyPair(using: &random) else {
            throw .unknownPayload
        }
        let keyID = freshKeyID(using: &random)
        let common = min(tracks, initiation.tracks)
        let response = HandshakeMessage.Response(suite: suite, tracks: common, keyID: keyID)
        let (message, keys) = try received.respond(ephemeral: ephemeral, payload: response.encoded)
        let agreed = AgreedKeys(
            transport: keys, tracks: common, role: .responder, suite: suite, localKeyID: keyID,
            remoteKeyID: header.keyID, createdAt: now)
        try take(agreed, peer: peer, over: source, now: now)
        let datagram = DatagramHeader(kind: .response, keyID: header.keyID).encoded + message
        peers[peer].response = datagram
        for route in peers[peer].routesOfReply(to: source) { send(datagram, to: peer, over: route) }
    }

    // MARK: Choices

    private var offer: UInt8 {
        CipherSuite.chaCha20Poly1305.offerBit | (aes == nil ? 0 : CipherSuite.aes256GCM.offerBit)
    }

    /// AES-256-GCM where both sides have the instructions, else ChaCha20-Poly1305.
    private func chosenSuite(from remoteOffer: UInt8) -> CipherSuite? {
        let both = offer & remoteOffer
        return [CipherSuite.aes256GCM, .chaCha20Poly1305].first { both & $0.offerBit != 0 }
    }

    private func freshKeyID(using random: inout some RandomNumberGenerator) -> UInt32 {
        while true {
            let keyID = UInt32(truncatingIfNeeded: random.next())
            if keyID != 0, indexByKeyID[keyID] == nil { return keyID }
        }
    }

    /// Exponential backoff up to a limit, with ±25 % jitter so that two nodes do not stay in step.
    static func retryDelay(attempt: Int, using random: inout some RandomNumberGenerator) -> Duration {
        let base = OverlayLimits.retry.pause(after: attempt)
        let percent = 75 + Int64(random.next(upperBound: UInt64(51)))
        return .nanoseconds(base.wholeNanoseconds / 100 * percent)
    }
}
