public import Primitives

/// From the TAP to the peers.
extension OverlayInstance {
    /// Where a frame from the TAP of `vni` goes; reads its headers only, so a super-frame needs one call.
    ///
    /// Drops are counted here.
    public mutating func decide(_ frame: UnsafeRawBufferPointer, vni: UInt32) -> FrameDecision {
        let decision = plan.decide(frame, vni: vni)
        switch decision {
        case .forward: break
        case .reply: counters.arpReplies += 1
        case .drop(let reason): counters.drop(reason)
        }
        return decision
    }

    /// Counts a frame that the shell itself had to drop.
    public mutating func countDrop(_ reason: DropReason, _ count: Int = 1) {
        counters.drop(reason, UInt64(count))
    }

    /// Builds the datagram in place for the frame at `datagram[24 ..< 24 + frameLength]`, which must be followed by 16
    /// bytes of room.
    ///
    /// Returns the datagram's length, or nil if there is no usable session or the frame is too large. The frame was
    /// then queued, dropped or split into directives, and nothing in `datagram` may be sent.
    public mutating func seal(
        _ datagram: UnsafeMutableRawBufferPointer, frameLength: Int, vni: UInt32, checksum: InnerChecksum,
        to peer: Int, now: Instant
    ) -> Int? {
        let length = frameLength + OverlayLimits.overheadBytes
        guard frameLength <= OverlayLimits.largestFrameBytes, length <= datagram.count, peers.indices.contains(peer),
            let header = VXLANHeader(vni: vni), let base = datagram.baseAddress
        else {
            counters.drop(.tooLarge)
            return nil
        }
        guard peers[peer].sessions.current?.canSend(at: now) == true else {
            let frame = datagram[OverlayLimits.frontBytes..<OverlayLimits.frontBytes + frameLength]
            enqueue(Array(frame), vni: vni, checksum: checksum, peer: peer, now: now)
            return nil
        }
        let plain = UnsafeRawBufferPointer(start: base + OverlayLimits.frontBytes, count: frameLength)
        let isReply = isProbeReply(plain, vni: vni, from: identity.node)
        header.write(to: datagram, at: OverlayLimits.headerBytes)
        let exact = UnsafeMutableRawBufferPointer(start: base, count: length)
        let kind: DatagramHeader.Kind = checksum == .pending ? .uncheckedFrame : .frame
        exact[OverlayLimits.headerBytes + PathLimits.markOffset] = 1
        let isWhole = length <= peers[peer].datagramLimit
        let isSealed =
            isWhole
            ? peers[peer].sessions.seal(exact, kind: kind, now: now)
            : sendPieces(of: exact, checksum: checksum, peer: peer, now: now)
        guard isSealed else {
            counters.drop(.noSession)
            return nil
        }
        counters.framesSealed += 1
        counters.bytesSealed += UInt64(frameLength)
        peers[peer].use.frameAt = now
        if length > PathLimits.smallestDatagramBytes { peers[peer].use.largeSentAt = now }
        peers[peer].hasSentData = true
        peers[peer].owesKeepaliveSince = nil
        // If the reply to a probe awaited an answer, two nodes would probe each other for ever.
        if isReply { return length }
        peers[peer].lastSentAt = now
        if peers[peer].unansweredSince == nil { peers[peer].unansweredSince = now }
        return isWhole ? length : nil
    }

    /// Handles a copy of one frame from the TAP of `vni`.
    public mutating func onFrame(
        _ frame: [UInt8], vni: UInt32, checksum: InnerChecksum = .complete, now: Instant
    ) -> [OverlayDirective] {
        switch frame.withUnsafeBytes({ decide($0, vni: vni) }) {
        case .drop: break
        case .reply(let reply): directives.append(.writeFrame(reply, vni: vni, checksum: .complete))
        case .forward(let peer): sendCopy(frame, vni: vni, checksum: checksum, peer: peer, now: now)
        }
        return takeDirectives()
    }

    mutating func sendCopy(_ frame: [UInt8], vni: UInt32, checksum: InnerChecksum, peer: Int, now: Instant) {
        var datagram = [UInt8](repeating: 0, count: OverlayLimits.frontBytes) + frame
        datagram += [UInt8](repeating: 0, count: OverlayLimits.tagBytes)
        let length = datagram.withUnsafeMutableBytes {
            seal($0, frameLength: frame.count, vni: vni, checksum: checksum, to: peer, now: now)
        }
        if length != nil { send(datagram, to: peer) }
    }

    private mutating func enqueue(
        _ frame: [UInt8], vni: UInt32, checksum: InnerChecksum, peer: Int, now: Instant
    ) {
        guard track == 0 else {
            // Unreachable for callers that use `sealingTrack` first.
            counters.drop(.noSession)
            return
        }
        let isCalled =
            switch peers[peer].handshake {
            case .idle: false
            // A frame does not wait for a new peer's random handshake delay.
            case .due(let time): time <= now
            case .awaiting: true
            }
        if !isCalled {
            peers[peer].handshake = .due(now)
            needsTick = true
        }
        let entry = FrameQueue.Entry(bytes: frame, vni: vni, checksum: checksum, queuedAt: now)
        if !peers[peer].queue.append(entry) { counters.drop(.queueFull) }
    }

    /// Sends the frames that were queued for the new session.
    mutating func releaseQueue(peer: Int, now: Instant) {
        let stale = peers[peer].queue.dropStale(at: now)
        if stale > 0 { counters.drop(.noSession, UInt64(stale)) }
        for entry in peers[peer].queue.takeAll() {
            sendCopy(entry.bytes, vni: entry.vni, checksum: entry.checksum, peer: peer, now: now)
        }
    }

    /// Sends an empty sealed datagram, which proves to the peer that this node is alive and has the keys.
    mutating func sendKeepalive(peer: Int, now: Instant) {
        var datagram = [UInt8](repeating: 0, count: OverlayLimits.headerBytes + OverlayLimits.tagBytes)
        let sealed = datagram.withUnsafeMutableBytes { peers[peer].sessions.seal($0, kind: .frame, now: now) }
        guard sealed else { return }
        counters.keepalives += 1
        peers[peer].owesKeepaliveSince = nil
        send(datagram, to: peer)
    }
}
