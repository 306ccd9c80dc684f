import ClusterModel
import Primitives
import Sealing

/// This node's state for one peer.
struct PeerState: Sendable {
    let node: NodeID
    let publicKey: PublicKey
    var entry: PeerEntry
    /// Only `setRoute` changes the route and the two fields that follow from it.
    var route: PeerRoute
    /// The endpoint of the latest direct route.
    var endpoint: UnderlayEndpoint
    /// The peer index of the route's relay.
    var relayIndex: Int?
    var search = RouteSearch()
    /// The route of the latest authentic datagram on this track.
    var lastSource: PeerRoute?
    var sourceLimit = TokenBucket(
        perSecond: OverlayLimits.sourceChangesPerSecond, burst: OverlayLimits.sourceChangeBurst)
    /// The key of ``RelayEnvelope``s to and from this peer, derived at its first use.
    var relayKey: SecretBytes?
    /// The response to the newest initiation, for copies of it that come through relays.
    var response: [UInt8]?
    var sessions = SessionSet()
    /// The number of tracks that both nodes have, as of the last handshake.
    var tracks = 1
    var handshake = HandshakeProgress.idle
    /// The timestamp of this peer's newest initiation. Older ones are replays.
    var greatestTimestamp = Int64.min
    /// Rate limit for initiations that name this peer, authenticated or not.
    var answerLimit = TokenBucket(
        perSecond: OverlayLimits.handshakesPerSecond, burst: OverlayLimits.handshakeBurst)
    /// When the last authenticated initiation arrived.
    var lastInitiationAt: Instant?
    var lastReceivedAt: Instant?
    /// When the peer last proved that it receives this node's datagrams.
    var lastRoundTripAt: Instant?
    /// When the first datagram after the last received one was sent.
    var unansweredSince: Instant?
    var lastSentAt: Instant?
    /// When data was received, if nothing has been sent since.
    var owesKeepaliveSince: Instant?
    var hasSentData = false
    var isMonitored = false
    var queue = FrameQueue()
    var use = PathUse()
    /// Used only on track 0.
    var meter = PathMeter()
    /// The meter's limit, which all tracks know.
    var datagramLimit = Int.max
    var assembly = FrameAssembly()

    init(_ peer: PeerEntry) {
        node = peer.node
        publicKey = peer.publicKey
        entry = peer
        route = .direct(peer.endpoint)
        endpoint = peer.endpoint
    }

    /// Every key id by which the peer may address this node.
    var keyIDs: [UInt32] {
        if case .awaiting(let pending) = handshake { return sessions.keyIDs + [pending.keyID] }
        return sessions.keyIDs
    }
}

enum HandshakeProgress: Sendable {
    case idle
    /// The first initiation is due at this time.
    case due(Instant)
    case awaiting(PendingInitiation)
}

/// An initiation that this node has sent and that is not answered yet.
struct PendingInitiation: Sendable {
    var noise: NoiseIK.AwaitingResponse
    var keyID: UInt32
    var offer: UInt8
    var attempt: Int
    var firstAttemptAt: Instant
    var retryAt: Instant
}

/// A bounded queue of frames that wait for a session.
struct FrameQueue: Sendable {
    struct Entry: Sendable {
        var bytes: [UInt8]
        var vni: UInt32
        var checksum: InnerChecksum
        var queuedAt: Instant
    }

    private(set) var entries: [Entry] = []
    private var byteCount = 0

    /// Returns false and drops the frame if the queue is full.
    mutating func append(_ entry: Entry) -> Bool {
        guard entries.count < OverlayLimits.queuedFramesPerPeer,
            byteCount + entry.bytes.count <= OverlayLimits.queuedBytesPerPeer
        else { return false }
        entries.append(entry)
        byteCount += entry.bytes.count
        return true
    }

    mutating func takeAll() -> [Entry] {
        defer { self = FrameQueue() }
        return entries
    }

    /// Drops the frames that have waited too long, and returns their number.
    mutating func dropStale(at now: Instant) -> Int {
        let stale = entries.prefix { now >= $0.queuedAt + OverlayLimits.queuedFrameTime }.count
        guard stale > 0 else { return 0 }
        byteCount -= entries[..<stale].reduce(0) { $0 + $1.bytes.count }
        entries.removeFirst(stale)
        return stale
    }
}

/// Limits a rate to `perSecond`, allowing a burst.
struct TokenBucket: Sendable {
    private let perSecond: UInt64
    private let burst: UInt64
    private var nanotokens: UInt64
    private var filledAt: Instant?

    init(perSecond: UInt64, burst: UInt64) {
        self.perSecond = perSecond
        self.burst = burst
        nanotokens = burst * 1_000_000_000
    }

    mutating func take(at now: Instant) -> Bool {
        let full = burst * 1_000_000_000
        if let filledAt, now > filledAt {
            let (gain, overflow) = (now.nanoseconds - filledAt.nanoseconds).multipliedReportingOverflow(by: perSecond)
            nanotokens = overflow ? full : min(full, nanotokens.addingReportingOverflow(gain).partialValue)
            if gain >= full { nanotokens = full }
        }
        filledAt = now
        guard nanotokens >= 1_000_000_000 else { return false }
        nanotokens -= 1_000_000_000
        return true
    }
}
