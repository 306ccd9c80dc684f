import ClusterModel
public import Primitives
import Sealing

/// The destination of a datagram from the UDP socket.
public enum ReceivedDatagram: Hashable, Sendable {
    /// Its first `length` bytes are for `open`.
    case own(length: Int, source: PeerRoute?)
    /// This node is its relay, and has readdressed it in place for the peer with this index.
    case forward(peer: Int)
    /// Dropped and counted.
    case nothing
}

/// Datagrams to, through and from a relay.
extension OverlayInstance {
    /// Prepares the first `length` bytes of `room`, a complete datagram, for the route to a peer. They must be followed
    /// by ``OverlayLimits/relayTrailerBytes`` of room.
    ///
    /// - Returns: the length to send, and the peer whose endpoint gets it; nil if the datagram was dropped.
    public mutating func address(
        _ room: UnsafeMutableRawBufferPointer, length: Int, to peer: Int
    ) -> (length: Int, peer: Int)? {
        guard let relay = peers[peer].relayIndex else { return (length, peer) }
        let whole = UnsafeMutableRawBufferPointer(rebasing: room[..<(length + OverlayLimits.relayTrailerBytes)])
        return wrap(whole, .toRelay, next: relay, destination: peer) ? (whole.count, relay) : nil
    }

    /// Sends a complete datagram, by default over the peer's current route.
    mutating func send(_ datagram: [UInt8], to peer: Int, over route: PeerRoute? = nil) {
        switch route ?? peers[peer].route {
        case .direct(let endpoint): directives.append(.sendDatagram(datagram, to: endpoint))
        case .relayed(let node):
            guard let relay = indexByNode[node] else { return counters.drop(.unknownPeer) }
            var whole = datagram + [UInt8](repeating: 0, count: OverlayLimits.relayTrailerBytes)
            let isWrapped = whole.withUnsafeMutableBytes { wrap($0, .toRelay, next: relay, destination: peer) }
            if isWrapped { directives.append(.sendDatagram(whole, to: peers[relay].endpoint)) }
        }
    }

    /// Verifies and removes a datagram's envelope, if it has one.
    public mutating func receive(
        _ datagram: UnsafeMutableRawBufferPointer, from source: UnderlayEndpoint?, now: Instant
    ) -> ReceivedDatagram {
        guard datagram.count >= OverlayLimits.headerBytes, datagram[RelayEnvelope.hopOffset] != 0,
            datagram[0] == DatagramHeader.version
        else { return .own(length: datagram.count, source: source.map(PeerRoute.direct)) }
        guard let envelope = RelayEnvelope(UnsafeRawBufferPointer(datagram)) else { return refuse(.malformed) }
        guard let sender = indexByLabel[envelope.sender] else { return refuse(.unknownPeer) }
        guard let key = relayKey(ofPeer: sender), envelope.unwrap(datagram, key: key) else {
            return refuse(.notAuthentic)
        }
        if envelope.hop == .fromRelay {
            return .own(length: datagram.count - OverlayLimits.relayTrailerBytes, source: .relayed(peers[sender].node))
        }
        guard track == 0 else { return refuse(.malformed) }
        guard let peer = indexByLabel[envelope.destination] else { return refuse(.unknownPeer) }
        guard relayed.admit(UnsafeRawBufferPointer(datagram), in: envelope) else { return refuse(.replayed) }
        guard relayLimit.take(at: now) else { return refuse(.relayLimit) }
        return wrap(datagram, .fromRelay, next: peer, destination: peer) ? .forward(peer: peer) : .nothing
    }

    private mutating func refuse(_ reason: DropReason) -> ReceivedDatagram {
        counters.drop(reason)
        return .nothing
    }

    private mutating func wrap(
        _ datagram: UnsafeMutableRawBufferPointer, _ hop: RelayEnvelope.Hop, next: Int, destination: Int
    ) -> Bool {
        guard let key = relayKey(ofPeer: next) else {
            counters.drop(.noSession)
            return false
        }
        let envelope = RelayEnvelope(
            hop: hop, sender: RelayEnvelope.label(of: identity.node),
            destination: RelayEnvelope.label(of: peers[destination].node))
        envelope.wrap(datagram, key: key)
        return true
    }

    /// Nil if the peer has published an invalid public key.
    private mutating func relayKey(ofPeer peer: Int) -> SecretBytes? {
        if let key = peers[peer].relayKey { return key }
        let key = RelayEnvelope.key(cluster: identity.cluster, local: identity.keys, remote: peers[peer].publicKey)
        peers[peer].relayKey = key
        return key
    }
}
