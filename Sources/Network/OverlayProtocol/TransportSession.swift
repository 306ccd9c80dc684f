import Primitives

/// The send and receive keys between this node and a peer on one track, valid for 180 s after their handshake.
struct TransportSession: Sendable {
    enum Role: Hashable, Sendable { case initiator, responder }

    let track: UInt8
    /// The key id in the peer's headers.
    let localKeyID: UInt32
    /// The key id in this node's headers.
    let remoteKeyID: UInt32
    let role: Role
    let suite: CipherSuite
    let createdAt: Instant
    let expiresAt: Instant
    private let sendKey: CipherKey
    private let receiveKey: CipherKey
    private(set) var sendCounter: UInt64 = 0
    private var window = ReplayWindow()

    /// Creates a track's session from a handshake. Call it only once per track, because a second session would reuse
    /// nonces. Returns nil if this node does not support the cipher.
    init?(_ agreed: AgreedKeys, track: Int, aes: AESEngine?) {
        let (out, back) = agreed.keys(ofTrack: track)
        let (send, receive) = agreed.role == .initiator ? (out, back) : (back, out)
        guard let sendKey = CipherKey(agreed.suite, key: send, aes: aes),
            let receiveKey = CipherKey(agreed.suite, key: receive, aes: aes)
        else { return nil }
        self.sendKey = sendKey
        self.receiveKey = receiveKey
        self.track = UInt8(track)
        role = agreed.role
        suite = agreed.suite
        localKeyID = agreed.localKeyID
        remoteKeyID = agreed.remoteKeyID
        createdAt = agreed.createdAt
        expiresAt = agreed.createdAt + OverlayLimits.rejectAfterTime
    }

    /// Continues a session of an earlier process from its next counter. Returns nil if this node does not support the
    /// cipher.
    init?(_ former: SessionHandover, track: Int, aes: AESEngine?) {
        guard let sendKey = CipherKey(former.suite, key: former.sendKey, aes: aes),
            let receiveKey = CipherKey(former.suite, key: former.receiveKey, aes: aes)
        else { return nil }
        self.sendKey = sendKey
        self.receiveKey = receiveKey
        self.track = UInt8(track)
        role = former.role
        suite = former.suite
        localKeyID = former.localKeyID
        remoteKeyID = former.remoteKeyID
        createdAt = former.createdAt
        expiresAt = former.createdAt + OverlayLimits.rejectAfterTime
        sendCounter = former.sendCounter
        window = former.window
    }

    var handover: SessionHandover {
        SessionHandover(
            role: role, suite: suite, localKeyID: localKeyID, remoteKeyID: remoteKeyID, createdAt: createdAt,
            sendCounter: sendCounter, window: window, sendKey: sendKey.key, receiveKey: receiveKey.key)
    }

    func canSend(at now: Instant) -> Bool {
        now < expiresAt && sendCounter < OverlayLimits.rejectAfterMessages
    }

    /// Whether rekeying is due, given that data is being sent.
    func wantsSuccessor(at now: Instant) -> Bool {
        let age = role == .initiator ? OverlayLimits.rekeyAfterTime : OverlayLimits.responderRekeyAfterTime
        return sendCounter >= OverlayLimits.rekeyAfterMessages || now >= createdAt + age
    }

    /// Seals `datagram`, whose last 16 bytes are room for the tag; false when this key must not be used any more.
    ///
    /// The counter is incremented before the key is used, so that no failure can lead to its reuse.
    mutating func seal(_ datagram: UnsafeMutableRawBufferPointer, kind: DatagramHeader.Kind, now: Instant) -> Bool {
        guard canSend(at: now), let base = datagram.baseAddress else { return false }
        let counter = sendCounter
        sendCounter += 1
        DatagramHeader(kind: kind, track: track, keyID: remoteKeyID, counter: counter).write(to: datagram)
        let tagOffset = datagram.count - OverlayLimits.tagBytes
        let text = UnsafeMutableRawBufferPointer(rebasing: datagram[OverlayLimits.headerBytes..<tagOffset])
        let header = UnsafeRawBufferPointer(start: base, count: OverlayLimits.headerBytes)
        return sendKey.seal(text, tag: base + tagOffset, counter: counter, authenticating: header)
    }

    /// Decrypts `datagram` in place. Returns nil if it is authentic and not a replay, else the reason to drop it.
    mutating func open(_ datagram: UnsafeMutableRawBufferPointer, counter: UInt64, now: Instant) -> DropReason? {
        guard now < expiresAt else { return .keyExpired }
        guard counter < OverlayLimits.rejectAfterMessages else { return .notAuthentic }
        switch window.check(counter) {
        case .fresh: break
        case .replayed, .tooOld: return .replayed
        }
        let tagOffset = datagram.count - OverlayLimits.tagBytes
        guard tagOffset >= OverlayLimits.headerBytes, let base = datagram.baseAddress else { return .malformed }
        let text = UnsafeMutableRawBufferPointer(rebasing: datagram[OverlayLimits.headerBytes..<tagOffset])
        let header = UnsafeRawBufferPointer(start: base, count: OverlayLimits.headerBytes)
        let tag = UnsafeRawPointer(base + tagOffset)
        guard receiveKey.open(text, tag: tag, counter: counter, authenticating: header) else { return .notAuthentic }
        window.accept(counter)
        return nil
    }
}

/// The sessions with one peer. They overlap, because datagrams sealed before a rekey may still arrive.
struct SessionSet: Sendable {
    enum Slot: Hashable { case previous, current, next }

    /// Used only for receiving.
    private(set) var previous: TransportSession?
    /// Used for sending and receiving.
    private(set) var current: TransportSession?
    /// Created as responder. It becomes current when the initiator's first packet proves that it has the keys.
    private(set) var next: TransportSession?

    init() {}

    /// Restores the unexpired sessions of an earlier process.
    init(_ former: PeerHandover, aes: AESEngine?, now: Instant) {
        previous = former.previous.flatMap { TransportSession($0, track: former.track, aes: aes) }
        current = former.current.flatMap { TransportSession($0, track: former.track, aes: aes) }
        next = former.next.flatMap { TransportSession($0, track: former.track, aes: aes) }
        eraseExpired(at: now)
    }

    var keyIDs: [UInt32] { [previous, current, next].compactMap { $0?.localKeyID } }

    func slot(of keyID: UInt32) -> Slot? {
        if current?.localKeyID == keyID { return .current }
        if next?.localKeyID == keyID { return .next }
        return previous?.localKeyID == keyID ? .previous : nil
    }

    /// Installs a session that this node initiated, whose keys the peer already has.
    mutating func install(initiated session: TransportSession) {
        previous = next ?? current
        next = nil
        current = session
    }

    mutating func install(answered session: TransportSession) {
        next = session
    }

    mutating func promoteNext() {
        guard let session = next else { return }
        previous = current
        current = session
        next = nil
    }

    mutating func open(
        _ slot: Slot, _ datagram: UnsafeMutableRawBufferPointer, counter: UInt64, now: Instant
    ) -> DropReason? {
        switch slot {
        case .previous: if previous != nil { return previous?.open(datagram, counter: counter, now: now) }
        case .current: if current != nil { return current?.open(datagram, counter: counter, now: now) }
        case .next: if next != nil { return next?.open(datagram, counter: counter, now: now) }
        }
        return .unknownKey
    }

    mutating func seal(_ datagram: UnsafeMutableRawBufferPointer, kind: DatagramHeader.Kind, now: Instant) -> Bool {
        current?.seal(datagram, kind: kind, now: now) ?? false
    }

    /// Wipes the expired sessions.
    mutating func eraseExpired(at now: Instant) {
        if let session = previous, now >= session.expiresAt { previous = nil }
        if let session = current, now >= session.expiresAt { current = nil }
        if let session = next, now >= session.expiresAt { next = nil }
    }
}
