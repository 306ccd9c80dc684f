public import Primitives

/// From the UDP socket to the TAPs.
extension OverlayInstance {
    /// Decrypts a datagram in place. If the result is `.nothing`, its content is undefined.
    ///
    /// - Parameter source: as `receive` returned it.
    public mutating func open(_ datagram: UnsafeMutableRawBufferPointer, over source: PeerRoute? = nil, now: Instant)
        -> OpenedDatagram
    {
        let header: DatagramHeader
        do {
            header = try DatagramHeader(UnsafeRawBufferPointer(datagram))
        } catch {
            counters.drop(error.dropReason)
            return .nothing
        }
        let isHandshake = header.kind == .initiation || header.kind == .response
        guard Int(header.track) == track, track == 0 || !isHandshake else {
            counters.drop(.malformed)
            return .nothing
        }
        return isHandshake ? .handshake : openFrame(datagram, header, over: source, now: now)
    }

    private mutating func openFrame(
        _ datagram: UnsafeMutableRawBufferPointer, _ header: DatagramHeader, over source: PeerRoute?, now: Instant
    ) -> OpenedDatagram {
        guard datagram.count >= OverlayLimits.headerBytes + OverlayLimits.tagBytes else {
            counters.drop(.truncated)
            return .nothing
        }
        guard let peer = indexByKeyID[header.keyID], let slot = peers[peer].sessions.slot(of: header.keyID) else {
            counters.drop(.unknownKey)
            return .nothing
        }
        if let reason = peers[peer].sessions.open(slot, datagram, counter: header.counter, now: now) {
            counters.drop(reason)
            return .nothing
        }
        let end = datagram.count - OverlayLimits.tagBytes
        let content = UnsafeRawBufferPointer(rebasing: datagram[OverlayLimits.headerBytes..<end])
        // Neither is a sign that the peer's networks answer: path probes bypass its kernel, and it sends route checks
        // even if it cannot receive.
        let isPathProbe = header.kind == .pathProbe || header.kind == .pathAnswer
        let isRouteCheck = header.kind == .routeCheck || header.kind == .routeAnswer
        if !isPathProbe, !isRouteCheck {
            noteSource(source, ofPeer: peer, now: now)
            peers[peer].lastReceivedAt = now
            peers[peer].unansweredSince = nil
        }
        if slot == .next { confirmNext(peer: peer, now: now) }
        if isPathProbe {
            onPathProbe(content, isAnswer: header.kind == .pathAnswer, peer: peer, now: now)
            return .nothing
        }
        if isRouteCheck {
            onRouteMessage(header.kind, content, from: peer, over: source, now: now)
            return .nothing
        }
        if content.isEmpty { return .nothing }
        if peers[peer].owesKeepaliveSince == nil { peers[peer].owesKeepaliveSince = now }
        if header.kind == .piece {
            onPiece(content, header: header, peer: peer, now: now)
            return .nothing
        }
        guard let vni = admitFrame(content, peer: peer, now: now) else { return .nothing }
        return .frame(
            OverlayLimits.frontBytes..<end, vni: vni, checksum: header.kind == .uncheckedFrame ? .pending : .complete)
    }

    /// Checks and counts a VXLAN header with its frame. Returns the VNI, or nil if the frame is dropped.
    @inline(__always)
    mutating func admitFrame(_ content: UnsafeRawBufferPointer, peer: Int, now: Instant) -> UInt32? {
        guard let vxlan = VXLANHeader(content) else {
            counters.drop(.malformed)
            return nil
        }
        let frame = UnsafeRawBufferPointer(rebasing: content[OverlayLimits.vxlanHeaderBytes...])
        if let reason = plan.admit(frame, vni: vxlan.vni, from: peer) {
            counters.drop(reason)
            return nil
        }
        if isProbeReply(frame, vni: vxlan.vni, from: peers[peer].node) { peers[peer].lastRoundTripAt = now }
        peers[peer].use.onFrame(isMarked: content[PathLimits.markOffset] & 1 != 0, now: now)
        counters.framesOpened += 1
        counters.bytesOpened += UInt64(frame.count)
        return vxlan.vni
    }

    /// The initiator has used the keys: from now on this node sends with them too.
    mutating func confirmNext(peer: Int, now: Instant) {
        let former = peers[peer].keyIDs
        peers[peer].sessions.promoteNext()
        peers[peer].lastRoundTripAt = now
        forgetKeyIDs(former, notIn: peer)
        if track == 0 { counters.sessionsAnswered += 1 }
        if tracks > 1, let keyID = peers[peer].sessions.current?.localKeyID {
            messages.append(tell(.confirmed(keyID), ofPeer: peer))
        }
        peers[peer].hasSentData = false
        peers[peer].response = nil
        resumeSearch(peer: peer, now: now)
        releaseQueue(peer: peer, now: now)
    }

    /// Handles a copy of one datagram from the UDP socket. `wall` is the node's wall clock.
    public mutating func onDatagram(
        _ bytes: [UInt8], from endpoint: UnderlayEndpoint? = nil, now: Instant, wall: Timestamp,
        using random: inout some RandomNumberGenerator
    ) -> [OverlayDirective] {
        var datagram = bytes
        var source: PeerRoute?
        switch datagram.withUnsafeMutableBytes({ receive($0, from: endpoint, now: now) }) {
        case .nothing: return takeDirectives()
        case .forward(let peer): return takeDirectives() + [.sendDatagram(datagram, to: peers[peer].endpoint)]
        case .own(let length, let route): (datagram, source) = (Array(datagram[..<length]), route)
        }
        switch datagram.withUnsafeMutableBytes({ open($0, over: source, now: now) }) {
        case .nothing: break
        case .handshake: onHandshake(datagram, over: source, now: now, using: &random)
        case .frame(let range, let vni, let checksum):
            directives.append(.writeFrame(Array(datagram[range]), vni: vni, checksum: checksum))
        }
        if needsTick { serveTick(now: now, wall: wall, using: &random) }
        return takeDirectives()
    }

    /// Removes the peer's retired key ids from the index.
    mutating func forgetKeyIDs(_ former: [UInt32], notIn peer: Int) {
        let present = peers[peer].keyIDs
        for keyID in former where !present.contains(keyID) { indexByKeyID[keyID] = nil }
    }
}

extension DatagramHeader.ReadError {
    fileprivate var dropReason: DropReason {
        switch self {
        case .truncated: .truncated
        case .malformed: .malformed
        case .clearVXLAN: .clearVXLAN
        case .unknownVersion: .unknownVersion
        }
    }
}
