import ClusterModel
public import Primitives

/// A message about a peer between the instances of one node. Track 0 performs all handshakes and distributes the keys.
public struct TrackMessage: Sendable {
    enum Content: Sendable {
        /// From track 0: there are new keys.
        case agreed(AgreedKeys)
        /// The peer has used the keys with this id.
        case confirmed(UInt32)
        /// To track 0: the keys with this id need to be replaced.
        case call(UInt32)
        /// To track 0: an authentic datagram took this route.
        case heard(PeerRoute)
        /// From track 0: the peer has a new route.
        case moved(PeerRoute)
        /// From track 0: datagrams of more bytes must be split.
        case datagramLimit(Int)
    }

    let node: NodeID
    let publicKey: PublicKey
    let content: Content
}

/// A node with several data path threads has one instance per thread, each on its own track. They have the same tables,
/// but share no keys, counters or replay windows.
extension OverlayInstance {
    /// The track of a datagram, or nil if it is too short or has another version.
    public static func track(of datagram: UnsafeRawBufferPointer) -> Int? {
        datagram.count > OverlayLimits.trackOffset && datagram[0] == DatagramHeader.version
            ? Int(datagram[OverlayLimits.trackOffset]) : nil
    }

    /// The track that seals packets for a peer: this one if it has a usable session. If the peer lacks this track, it
    /// is one that the peer has. Otherwise it is track 0, where frames wait for a handshake.
    public func sealingTrack(ofPeer peer: Int, now: Instant) -> Int {
        if track == 0 || peers[peer].sessions.current?.canSend(at: now) == true { return track }
        return track < peers[peer].tracks ? 0 : track % peers[peer].tracks
    }

    /// Takes the messages for other tracks, which must be delivered before any further datagram is sent. Those of track
    /// 0 go to all others; all other messages go to track 0.
    public mutating func takeMessages() -> [TrackMessage] {
        defer { messages.removeAll(keepingCapacity: true) }
        return messages
    }

    /// Handles a message from another instance of this node. Messages must arrive in the order in which they were
    /// created.
    public mutating func onMessage(_ message: TrackMessage, now: Instant) {
        // The peer may have been removed or given a new key since the message was created.
        guard let peer = indexByNode[message.node], peers[peer].publicKey == message.publicKey else { return }
        switch message.content {
        case .agreed(let agreed): if track > 0 { adopt(agreed, peer: peer, now: now) }
        case .datagramLimit(let bytes): peers[peer].datagramLimit = bytes
        case .heard(let source): if track == 0 { consider(source, forPeer: peer, now: now) }
        case .moved(let route): if track > 0 { setRoute(route, ofPeer: peer) }
        case .confirmed(let keyID):
            if peers[peer].sessions.next?.localKeyID == keyID {
                confirmNext(peer: peer, now: now)
            } else if track >= peers[peer].tracks {
                forgetSessions(peer: peer)
            }
        case .call(let keyID):
            // Ignore the request if a handshake is under way, or the keys have already been replaced.
            guard track == 0, case .idle = peers[peer].handshake,
                let slot = peers[peer].sessions.slot(of: keyID), slot != .previous
            else { return }
            peers[peer].handshake = .due(now)
            needsTick = true
        }
    }

    func tell(_ content: TrackMessage.Content, ofPeer peer: Int) -> TrackMessage {
        TrackMessage(node: peers[peer].node, publicKey: peers[peer].publicKey, content: content)
    }

    private mutating func adopt(_ agreed: AgreedKeys, peer: Int, now: Instant) {
        peers[peer].tracks = agreed.tracks
        guard track < agreed.tracks, let session = TransportSession(agreed, track: track, aes: aes) else {
            // The peer's new process has too few tracks for this one. If the peer initiated, keep the old sessions
            // until `confirmed` shows that it has the new keys.
            if agreed.role == .initiator { forgetSessions(peer: peer) }
            return
        }
        install(session, peer: peer, now: now)
    }

    /// Installs the session from a completed handshake.
    mutating func install(_ session: TransportSession, peer: Int, now: Instant) {
        let former = peers[peer].keyIDs
        switch session.role {
        case .initiator:
            peers[peer].handshake = .idle
            peers[peer].sessions.install(initiated: session)
            peers[peer].lastReceivedAt = now
            peers[peer].lastRoundTripAt = now
            peers[peer].unansweredSince = nil
            peers[peer].hasSentData = false
        case .responder: peers[peer].sessions.install(answered: session)
        }
        forgetKeyIDs(former, notIn: peer)
        indexByKeyID[session.localKeyID] = peer
    }

    private mutating func forgetSessions(peer: Int) {
        let former = peers[peer].keyIDs
        peers[peer].sessions = SessionSet()
        forgetKeyIDs(former, notIn: peer)
    }
}
