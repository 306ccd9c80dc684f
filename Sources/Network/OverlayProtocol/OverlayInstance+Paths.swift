public import ClusterModel
public import Primitives

/// When a path last carried each kind of traffic; zero for never.
struct PathUse: Hashable, Sendable {
    var frameAt = Instant(nanoseconds: 0)
    var largeSentAt = Instant(nanoseconds: 0)
    /// When the peer last sent a probe or a marked frame.
    var markedAt = Instant(nanoseconds: 0)
    var unmarkedAt = Instant(nanoseconds: 0)

    /// Whether the peer understands probes and pieces. Releases up to 0.5.0 would count them as malformed.
    var isMeasurable: Bool { markedAt > unmarkedAt }

    @inline(__always)
    mutating func onFrame(isMarked: Bool, now: Instant) {
        frameAt = now
        if isMarked { markedAt = now } else { unmarkedAt = now }
    }

    mutating func add(_ other: PathUse) {
        frameAt = max(frameAt, other.frameAt)
        largeSentAt = max(largeSentAt, other.largeSentAt)
        markedAt = max(markedAt, other.markedAt)
        unmarkedAt = max(unmarkedAt, other.unmarkedAt)
    }
}

/// Measures the paths that are in use, and splits the frames that are too large for theirs.
extension OverlayInstance {
    /// The largest frame that reaches a peer in one datagram.
    public func largestWholeFrame(toPeer peer: Int) -> Int { peers[peer].datagramLimit - OverlayLimits.overheadBytes }

    /// Evaluates and starts rounds of probes. Track 0 calls it on every tick.
    ///
    /// - Parameters:
    ///   - statuses: the statuses from all tracks.
    ///   - frameBytes: the largest frame of this node's networks.
    public mutating func measurePaths(
        _ statuses: [OverlayPeerStatus], silent: Set<NodeID>, frameBytes: Int, now: Instant
    ) {
        for status in statuses where status.use != PathUse() {
            if let peer = indexByNode[status.node] { peers[peer].use.add(status.use) }
        }
        var due: [Int] = []
        for peer in peers.indices {
            let use = peers[peer].use
            if !use.isMeasurable {
                peers[peer].meter = PathMeter()
            } else if now >= use.frameAt + PathLimits.usedTime {
                peers[peer].meter.suspend()
            } else if silent.contains(peers[peer].node) || peers[peer].sessions.current?.canSend(at: now) != true {
                peers[peer].meter.cancelRound()
            } else {
                peers[peer].meter.finishRound(now: now)
                if peers[peer].meter.isDue(largeSentAt: use.largeSentAt, now: now) { due.append(peer) }
            }
            applyLimit(peer: peer)
        }
        due.sort { peers[$0].meter.startedAt < peers[$1].meter.startedAt }
        let fullBytes = min(frameBytes, OverlayLimits.largestFrameBytes) + OverlayLimits.overheadBytes
        for peer in due.prefix(PathLimits.roundsPerTick) {
            for probe in peers[peer].meter.startRound(fullBytes: fullBytes, now: now) {
                sendContent(probe.padded, kind: .pathProbe, peer: peer, now: now)
            }
        }
    }

    private mutating func applyLimit(peer: Int) {
        let limit = peers[peer].meter.limit
        guard limit != peers[peer].datagramLimit else { return }
        peers[peer].datagramLimit = limit
        if tracks > 1 { messages.append(tell(.datagramLimit(limit), ofPeer: peer)) }
    }

    /// Handles the decrypted content of a probe or of an answer.
    mutating func onPathProbe(_ content: UnsafeRawBufferPointer, isAnswer: Bool, peer: Int, now: Instant) {
        guard let probe = isAnswer ? PathProbe(answer: content) : PathProbe(padded: content) else {
            return counters.drop(.malformed)
        }
        peers[peer].use.markedAt = now
        if isAnswer {
            peers[peer].meter.onAnswer(to: probe, now: now)
        } else {
            sendContent(probe.answer, kind: .pathAnswer, peer: peer, now: now)
        }
    }

    /// Sends the content of an unsealed datagram in pieces. Returns false if the keys are used up.
    mutating func sendPieces(
        of datagram: UnsafeMutableRawBufferPointer, checksum: InnerChecksum, peer: Int, now: Instant
    ) -> Bool {
        let end = datagram.count - OverlayLimits.tagBytes
        let content = UnsafeRawBufferPointer(rebasing: datagram[OverlayLimits.headerBytes..<end])
        let pieces = FramePiece.split(content, checksum: checksum, datagramBytes: peers[peer].datagramLimit)
        return pieces.allSatisfy { sendContent($0.encoded, kind: .piece, peer: peer, now: now) }
    }

    /// Handles a decrypted piece. A completed frame passes the same checks as any other.
    mutating func onPiece(_ content: UnsafeRawBufferPointer, header: DatagramHeader, peer: Int, now: Instant) {
        guard let piece = FramePiece(content) else { return counters.drop(.malformed) }
        switch peers[peer].assembly.add(piece, header: header, now: now) {
        case .incomplete: break
        case .malformed: counters.drop(.malformed)
        case .complete(let bytes):
            guard let vni = bytes.withUnsafeBytes({ admitFrame($0, peer: peer, now: now) }) else { return }
            let frame = Array(bytes[OverlayLimits.vxlanHeaderBytes...])
            directives.append(.writeFrame(frame, vni: vni, checksum: piece.checksum))
        }
    }

    @discardableResult
    mutating func sendContent(_ content: [UInt8], kind: DatagramHeader.Kind, peer: Int, now: Instant) -> Bool {
        let end = OverlayLimits.headerBytes + content.count
        var datagram = [UInt8](repeating: 0, count: end + OverlayLimits.tagBytes)
        datagram.replaceSubrange(OverlayLimits.headerBytes..<end, with: content)
        let isSealed = datagram.withUnsafeMutableBytes { peers[peer].sessions.seal($0, kind: kind, now: now) }
        if isSealed { send(datagram, to: peer) }
        return isSealed
    }
}
