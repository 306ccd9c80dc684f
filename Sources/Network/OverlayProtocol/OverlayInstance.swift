public import ClusterModel
public import Primitives

/// An effect that the overlay asks its shell for.
public enum OverlayDirective: Hashable, Sendable {
    case sendDatagram([UInt8], to: UnderlayEndpoint)
    case writeFrame([UInt8], vni: UInt32, checksum: InnerChecksum)
}

/// The result of opening a datagram.
public enum OpenedDatagram: Hashable, Sendable {
    /// The decrypted frame is at this range of the datagram's own memory.
    case frame(Range<Int>, vni: UInt32, checksum: InnerChecksum)
    /// A handshake message, to be passed to `onHandshake`.
    case handshake
    /// A keepalive, a probe or a piece, which may have caused directives; or dropped and counted.
    case nothing
}

/// The encrypted overlay of one node: handshakes, sessions and forwarding, without any I/O.
///
/// There are two interfaces. `onFrame` and `onDatagram` copy their input and return directives; they are for tests and
/// benchmarks. The per-packet methods `decide`, `seal` and `open` work in the caller's memory. After a batch, fetch
/// their side effects (released frames, needed handshakes) with `takeDirectives`, and call `onTick` if `needsTick` is
/// set.
///
/// It fails closed: without an agreed session, a frame is queued for a limited time and then dropped.
public struct OverlayInstance: Sendable {
    /// This node's identity and keys.
    public struct Identity: Sendable {
        public var cluster: ClusterID
        public var node: NodeID
        public var keys: KeyPair
        /// Offers AES-256-GCM where the processor has its instructions; off only to test the other cipher.
        public var allowsHardwareAES: Bool

        public init(cluster: ClusterID, node: NodeID, keys: KeyPair, allowsHardwareAES: Bool = true) {
            self.cluster = cluster
            self.node = node
            self.keys = keys
            self.allowsHardwareAES = allowsHardwareAES
        }
    }

    let identity: Identity
    /// If nil, AES-256-GCM is neither offered nor accepted.
    let aes: AESEngine?
    /// This instance's track, out of the node's `tracks`.
    public let track: Int
    let tracks: Int
    /// Verifies the code of incoming initiations.
    let ownCode: HandshakeCode
    var peers: [PeerState] = []
    var indexByNode: [NodeID: Int] = [:]
    var indexByKeyID: [UInt32: Int] = [:]
    /// The peers by their ``RelayEnvelope/label(of:)``.
    var indexByLabel: [UInt64: Int] = [:]
    /// The indexes of the peers that relay.
    var relays: [Int] = []
    var relayed = RelayedCounters()
    var relayLimit = TokenBucket(
        perSecond: OverlayLimits.relayedDatagramsPerSecond, burst: OverlayLimits.relayedDatagramBurst)
    var plan = ForwardingPlan()
    var nodeAddresses: IngressAddresses?
    /// The timestamp of this node's newest initiation. The next one is greater, even if the wall clock goes back.
    var lastTimestamp = Int64.min
    var directives: [OverlayDirective] = []
    var messages: [TrackMessage] = []
    /// Sessions from an earlier process, held until the tables name their peers.
    var inherited: [NodeID: PeerHandover] = [:]
    var hasHandedOver = false

    public internal(set) var counters = OverlayCounters()
    /// Grows whenever the result of ``endpoint(ofPeer:)`` changes.
    public internal(set) var endpointChanges: UInt64 = 0
    /// A handshake or a route check waits to be started: call `onTick` soon.
    public internal(set) var needsTick = false

    /// - Parameters:
    ///   - aes: the AES-256-GCM implementation; nil if the CPU has no AES instructions.
    ///   - track: this instance's index among `tracks`, unique within the node.
    ///   - sessions: sessions that the previous process has given up. Only those of this track are used.
    public init(
        identity: Identity, aes: AESEngine? = .sodium, track: Int = 0, of tracks: Int = 1,
        inheriting sessions: [PeerHandover] = []
    ) {
        precondition((1...OverlayLimits.greatestTracks).contains(tracks) && (0..<tracks).contains(track))
        self.identity = identity
        self.aes = identity.allowsHardwareAES ? aes : nil
        self.track = track
        self.tracks = tracks
        ownCode = HandshakeCode(cluster: identity.cluster, responder: identity.keys.publicKey)
        for peer in sessions {
            lastTimestamp = max(lastTimestamp, peer.ownTimestamp)
            // Do not inherit a session with more tracks than this process has, because the peer would send on tracks
            // that no thread serves. New keys are negotiated instead.
            if peer.track == track, peer.tracks <= tracks { inherited[peer.node] = peer }
        }
    }

    // MARK: Tables

    /// Replaces the tables. A peer keeps its sessions unless its key has changed or it was removed.
    ///
    /// This invalidates all earlier peer indexes.
    public mutating func onTables(
        _ tables: OverlayTables, now: Instant, using random: inout some RandomNumberGenerator
    ) {
        if hasHandedOver { return }
        var former: [NodeID: PeerState] = [:]
        for peer in peers { former[peer.node] = peer }
        peers.removeAll(keepingCapacity: true)
        indexByNode.removeAll(keepingCapacity: true)
        for peer in tables.peers.sorted(by: { $0.node < $1.node }) where peer.node != identity.node {
            guard indexByNode[peer.node] == nil else { continue }
            indexByNode[peer.node] = peers.count
            if var state = former.removeValue(forKey: peer.node), state.publicKey == peer.publicKey {
                if state.entry.endpoint != peer.endpoint { state.route = .direct(peer.endpoint) }
                state.entry = peer
                peers.append(state)
            } else {
                peers.append(admit(peer, now: now, using: &random))
            }
        }
        if !peers.isEmpty { inherited = [:] }
        rebuildKeyIDs()
        indexByLabel = Dictionary(peers.indices.map { (RelayEnvelope.label(of: peers[$0].node), $0) }) { $1 }
        relays = peers.indices.filter { peers[$0].entry.isRelay }
        for index in peers.indices { setRoute(peers[index].route, ofPeer: index) }
        plan = ForwardingPlan(tables, localNode: identity.node, peerIndex: indexByNode)
        counters.endpointsRefused = plan.refusedEndpoints
        nodeAddresses = tables.nodeAddresses
        let monitored = nodeAddresses?.monitoredPeers(of: identity.node, among: peers.map(\.node)) ?? []
        for index in peers.indices { peers[index].isMonitored = monitored.contains(peers[index].node) }
    }

    /// Where the datagrams for a peer go, unless they are relayed.
    public func endpoint(ofPeer index: Int) -> UnderlayEndpoint { peers[index].endpoint }

    public var peerCount: Int { peers.count }

    /// Takes the directives that have accumulated since the last call.
    public mutating func takeDirectives() -> [OverlayDirective] {
        defer { directives.removeAll(keepingCapacity: true) }
        return directives
    }

    func rebuiltKeyIDs() -> [UInt32: Int] {
        var result: [UInt32: Int] = [:]
        for index in peers.indices {
            for keyID in peers[index].keyIDs { result[keyID] = index }
        }
        return result
    }

    mutating func rebuildKeyIDs() { indexByKeyID = rebuiltKeyIDs() }

    /// The status of each peer, ordered by node id.
    public func peerStatuses() -> [OverlayPeerStatus] {
        peers.map { peer in
            var status = OverlayPeerStatus(
                node: peer.node, endpoint: peer.endpoint, sessionSince: peer.sessions.current?.createdAt,
                suite: peer.sessions.current?.suite, queuedFrames: peer.queue.entries.count)
            status.relay = peer.route.relay
            status.heardAt = peer.lastReceivedAt
            status.isMonitored = peer.isMonitored && track == 0
            // The handshake will be a probe.
            if case .due = peer.handshake { status.isMonitored = false }
            (status.initiatedAt, status.roundTripAt) = (peer.lastInitiationAt, peer.lastRoundTripAt)
            (status.sentAt, status.unansweredSince) = (peer.lastSentAt, peer.unansweredSince)
            if case .awaiting(let pending) = peer.handshake, peer.sessions.current == nil {
                (status.sentAt, status.unansweredSince) = (pending.firstAttemptAt, pending.firstAttemptAt)
            }
            (status.use, status.figures) = (peer.use, peer.meter.figures)
            return status
        }
    }
}

/// The state of the encrypted link to one peer.
public struct OverlayPeerStatus: Hashable, Sendable {
    public var node: NodeID
    /// The endpoint in use, or the last one before the relay.
    public var endpoint: UnderlayEndpoint
    /// When the current sending session was created; nil if there is none.
    public var sessionSince: Instant?
    public var suite: CipherSuite?
    public var queuedFrames: Int
    /// The node through which this one sends to the peer; nil on a direct route.
    public var relay: NodeID?
    /// When data or a handshake response was last received.
    public var heardAt: Instant?
    /// When the peer last started a handshake.
    public var initiatedAt: Instant?
    /// When the peer last answered a probe or completed a handshake.
    public var roundTripAt: Instant?
    public var sentAt: Instant?
    /// When the first datagram after the last received one was sent. Without a session, the time of the first handshake
    /// attempt.
    public var unansweredSince: Instant?
    /// Whether the peer is probed even without traffic.
    public var isMonitored = false
    /// Nil unless the path is being measured.
    public var figures: PathFigures?
    var use = PathUse()
}

extension OverlayInstance {
    /// Starts and retries handshakes, sends keepalives, wipes expired keys and drops stale frames.
    ///
    /// Call it every `OverlayLimits.tickTime`, and soon when `needsTick` is set. `wall` is the node's wall clock;
    /// initiation timestamps increase even if it goes back.
    public mutating func onTick(
        now: Instant, wall: Timestamp, using random: inout some RandomNumberGenerator
    ) -> [OverlayDirective] {
        serveTick(now: now, wall: wall, using: &random)
        return takeDirectives()
    }

    mutating func serveTick(now: Instant, wall: Timestamp, using random: inout some RandomNumberGenerator) {
        needsTick = false
        var initiations = 0
        for index in peers.indices {
            expire(peer: index, now: now)
            keepAlive(peer: index, now: now)
            checkRoutes(peer: index, now: now, using: &random)
            scheduleHandshake(peer: index, now: now)
            guard initiations < OverlayLimits.initiationsPerTick, isCallDue(peer: index, now: now) else { continue }
            initiations += 1
            if track == 0 {
                initiate(peer: index, now: now, wall: wall, using: &random)
            } else {
                call(peer: index)
            }
        }
    }

    /// Asks track 0 for a handshake. The request is repeated on each tick until there are new keys.
    private mutating func call(peer: Int) {
        peers[peer].handshake = .idle
        guard let keyID = peers[peer].sessions.current?.localKeyID else { return }
        messages.append(tell(.call(keyID), ofPeer: peer))
    }

    private mutating func expire(peer: Int, now: Instant) {
        peers[peer].assembly.dropStale(at: now)
        let stale = peers[peer].queue.dropStale(at: now)
        if stale > 0 { counters.drop(.noSession, UInt64(stale)) }
        let former = peers[peer].keyIDs
        peers[peer].sessions.eraseExpired(at: now)
        if case .awaiting(let pending) = peers[peer].handshake {
            let isFutile =
                now >= pending.firstAttemptAt + OverlayLimits.attemptTime && peers[peer].queue.entries.isEmpty
            let isTooOld = now >= pending.firstAttemptAt + OverlayLimits.eraseAfterTime
            if isFutile || isTooOld { peers[peer].handshake = .idle }
        }
        if former.count != peers[peer].keyIDs.count { forgetKeyIDs(former, notIn: peer) }
    }

    private mutating func keepAlive(peer: Int, now: Instant) {
        guard let since = peers[peer].owesKeepaliveSince, now >= since + OverlayLimits.keepaliveTime else { return }
        peers[peer].owesKeepaliveSince = nil
        sendKeepalive(peer: peer, now: now)
    }

    /// Schedules a handshake if frames are queued, a session in use is old, or the peer has fallen silent.
    private mutating func scheduleHandshake(peer: Int, now: Instant) {
        guard case .idle = peers[peer].handshake else { return }
        if !peers[peer].queue.entries.isEmpty {
            peers[peer].handshake = .due(now)
            return
        }
        guard let session = peers[peer].sessions.current else { return }
        let isSilent = peers[peer].unansweredSince.map { now >= $0 + OverlayLimits.silenceTime } ?? false
        let isOld = peers[peer].hasSentData && session.wantsSuccessor(at: now)
        guard isSilent || isOld else { return }
        peers[peer].unansweredSince = nil
        peers[peer].handshake = .due(now)
    }

    private func isCallDue(peer: Int, now: Instant) -> Bool {
        switch peers[peer].handshake {
        case .idle: false
        case .due(let time): now >= time
        case .awaiting(let pending): now >= pending.retryAt
        }
    }
}
