import Primitives

/// Limits, sizes and timers of the overlay protocol.
public enum OverlayLimits {
    // MARK: Sizes on the wire

    public static let headerBytes = 16
    public static let vxlanHeaderBytes = 8
    public static let tagBytes = 16
    /// The bytes before the Ethernet frame in a datagram.
    public static let frontBytes = headerBytes + vxlanHeaderBytes
    /// The overhead per Ethernet frame: 40 bytes, or 82 including the Ethernet, IPv4 and UDP headers (IPv6: 102).
    public static let overheadBytes = frontBytes + tagBytes
    /// The largest Ethernet frame that fits one UDP datagram over IPv4.
    public static let largestFrameBytes = 65_507 - overheadBytes
    static let keyBytes = 32
    static let ethernetHeaderBytes = 14
    static let arpPacketBytes = 28
    static let initiationPayloadBytes = 2
    static let responsePayloadBytes = 6
    /// Size of the code at the end of an initiation, a 128-bit keyed BLAKE2b.
    static let codeBytes = 16
    /// Ethernet header to the end of an IPv4 header without options.
    static let ipv4FrameBytes = ethernetHeaderBytes + 20
    /// Ethernet and IPv6 header.
    static let ipv6FrameBytes = ethernetHeaderBytes + 40
    /// Size of an ICMPv6 neighbour solicitation, including the target address (RFC 4861 section 4.3).
    static let solicitationBytes = 24
    /// Where an IPv4 frame has its source address (RFC 791 section 3.1).
    static let ipv4SourceOffset = ethernetHeaderBytes + 12
    static let greatestVNI: UInt32 = 0xff_ffff

    /// Offset of the track number in the header.
    public static let trackOffset = 3
    /// Maximum number of tracks between two nodes, because a handshake has four bits for it.
    public static let greatestTracks = 16

    // MARK: Keys (times of the WireGuard paper, section 6.1)

    /// The initiator of a session rekeys at this age.
    static let rekeyAfterTime: Duration = .seconds(120)
    /// The responder rekeys later, in case the initiator has not.
    static let responderRekeyAfterTime: Duration = .seconds(135)
    /// At this age a session can no longer send or receive, and its keys are wiped.
    static let rejectAfterTime: Duration = .seconds(180)
    /// A handshake is abandoned, and its secrets are erased, this long after the first attempt even if frames are
    /// queued.
    static let eraseAfterTime: Duration = .seconds(3 * 180)
    /// A session is rekeyed once its key has sealed this many packets.
    static let rekeyAfterMessages: UInt64 = 1 << 32
    /// Maximum number of packets per key: below AES-GCM's 2^32.5 (draft-irtf-cfrg-aead-limits), and far below the
    /// counter's wraparound.
    static let rejectAfterMessages: UInt64 = 5 << 30
    /// Size of the replay window in packets (RFC 6479 with 127 words of 64 bits).
    static let replayWindowPackets: UInt64 = 8_128

    // MARK: Handshakes

    /// The waits between attempts.
    static let retry = Backoff(first: .milliseconds(250), ceiling: .seconds(5))
    /// Retries stop after this time unless frames are queued.
    static let attemptTime: Duration = .seconds(90)
    /// The first handshake with a new peer is randomly delayed by up to this time, so that a starting cluster does not
    /// do all at once.
    static let firstCallSpreadMilliseconds: UInt64 = 200
    /// Rate limit for decrypting initiations with a valid code, per peer that they name. A peer retries at most four
    /// times in the first two seconds. More can only come from a forging member, and do not affect other peers.
    static let handshakesPerSecond: UInt64 = 5
    static let handshakeBurst: UInt64 = 20
    /// Minimum interval between two answered initiations of one peer.
    static let handshakeSpacing: Duration = .milliseconds(20)
    /// Handshakes started per call of `onTick`. The rest wait for the next call.
    static let initiationsPerTick = 50

    // MARK: Liveness

    /// If data was received and nothing was sent for this long, send a keepalive.
    static let keepaliveTime: Duration = .seconds(10)
    /// If data was sent and nothing was received for this long, assume that the peer has lost its keys and start a
    /// handshake.
    static let silenceTime: Duration = .seconds(15)
    /// If data was sent and nothing was received for this long, probe the peer. This time, `answerTime` and the update
    /// of the NAT rules add up to less than 1 s, so that TCP's first SYN retransmission reaches another task.
    static let unansweredTime: Duration = .milliseconds(200)
    /// A peer that does not answer a probe within this time is silent.
    static let answerTime: Duration = .milliseconds(350)
    /// A peer that was wrongly considered silent gets twice the answer time, up to this maximum.
    static let greatestAnswerTime: Duration = .milliseconds(2_800)
    /// A slow peer gets the normal `answerTime` again after it has answered within it for this long.
    static let slowTime: Duration = .seconds(60)
    /// A peer that answers later than this was not slow but down or cut off, so its answer time is not extended.
    static let lateAnswerTime: Duration = .seconds(3)
    /// Minimum interval between a peer's answer and the next probe, however much traffic is unanswered.
    static let callSpacing: Duration = .milliseconds(400)
    /// The number of peers that a node probes even without traffic.
    static let monitoredPeers = 8
    /// A monitored peer is probed when it has not been heard for this long.
    static let idleTime: Duration = .seconds(1)
    static let silentCallSpacing: Duration = .seconds(1)
    static let greatestSilentCallSpacing: Duration = .seconds(10)
    /// Probe rate limit across all peers. A probe costs each side on the order of ten microseconds.
    static let callsPerSecond: UInt64 = 400
    static let callBurst: UInt64 = 100
    /// Interval for checking peers that may be silent.
    public static let watchTime: Duration = .milliseconds(50)
    /// Maximum interval between calls of `onTick`.
    public static let tickTime: Duration = .milliseconds(250)

    // MARK: Routes

    /// Interval of the checks that hold a route. Routers keep an idle UDP mapping for 30 s or longer.
    static let holdInterval: Duration = .seconds(10)
    /// The waits between unanswered rounds of checks. They grow from the third round on.
    static let checkRetry = Backoff(first: .milliseconds(250), ceiling: .seconds(4))
    /// A later answer to a check is ignored.
    static let checkTimeout: Duration = .seconds(3)
    /// Time that the current route has to answer before worse ones are checked.
    static let narrowSearchTime: Duration = .milliseconds(500)
    /// A route is presumed to work for this long after an answer.
    static let freshRouteTime: Duration = .seconds(1)
    /// If no route answers for this long, the peer's own endpoint is used again.
    static let searchTime: Duration = .seconds(30)
    /// After this many unanswered rounds, which take 2 s, a held peer is assumed to have lost its keys.
    static let roundsBeforeHandshake = 4
    /// Rate limit for changes of a peer's source, each of which may cause a round of checks.
    static let sourceChangesPerSecond: UInt64 = 20
    static let sourceChangeBurst: UInt64 = 40

    // MARK: Relays

    public static let relayTrailerBytes = 20
    static let relaysPerSearch = 7
    /// Rate limit for all that a manager forwards: 1.7 Gb/s in full datagrams. It leaves processor time for Raft.
    static let relayedDatagramsPerSecond: UInt64 = 150_000
    static let relayedDatagramBurst: UInt64 = 15_000
    /// A relay remembers the counters of at least this many keys and handshakes, and at most twice as many: 4 MiB.
    static let relayedStreams = 2_048

    // MARK: Frames that wait for a session

    static let queuedFramesPerPeer = 128
    static let queuedBytesPerPeer = 256 * 1024
    static let queuedFrameTime: Duration = .seconds(3)
}
