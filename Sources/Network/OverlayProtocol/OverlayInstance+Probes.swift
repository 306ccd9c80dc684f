import ClusterModel
public import Primitives

/// Liveness probes of peers. Nodes of every version answer them.
extension OverlayInstance {
    /// Sends a probe. Only track 0 does this.
    public mutating func call(_ call: PeerCall, now: Instant) {
        guard let peer = indexByNode[call.node] else { return }
        let request = peers[peer].sessions.current?.canSend(at: now) == true ? echoRequest(to: call.node) : nil
        if let request { sendCopy(request.frame, vni: request.vni, checksum: .complete, peer: peer, now: now) }
        guard call.needsKeys || request == nil, case .idle = peers[peer].handshake else { return }
        peers[peer].handshake = .due(now)
        needsTick = true
    }

    /// Probes the peers that have been unheard for longest, on a user's request. The probe counts as data, so
    /// ``PeerWatch`` follows it up. Only track 0 does this.
    public mutating func testIdlePaths(now: Instant) {
        let times = peerStatuses().map(\.lastSignAt)
        let idle = peers.indices.filter {
            if case .idle = peers[$0].handshake { now >= times[$0] + PathLimits.retestTime } else { false }
        }
        for peer in idle.sorted(by: { times[$0] < times[$1] }).prefix(PathLimits.testsAtOnce) {
            call(PeerCall(peers[peer].node, needsKeys: false), now: now)
            peers[peer].lastSentAt = now
            peers[peer].unansweredSince = peers[peer].unansweredSince ?? now
        }
    }

    /// An echo request for the peer's kernel; this node's kernel ignores the reply. Nil if either node has no ingress
    /// address.
    private func echoRequest(to node: NodeID) -> (frame: [UInt8], vni: UInt32)? {
        guard let nodeAddresses, let own = nodeAddresses.addresses[identity.node],
            let other = nodeAddresses.addresses[node]
        else { return nil }
        return (EchoRequest.frame(from: own, to: other), nodeAddresses.vni)
    }

    /// Whether a frame is the echo reply of a node's kernel. Called for every frame, so the length is first.
    @inline(__always)
    func isProbeReply(_ frame: UnsafeRawBufferPointer, vni: UInt32, from node: NodeID) -> Bool {
        guard frame.count == EchoRequest.frameBytes, let nodeAddresses, vni == nodeAddresses.vni,
            let address = nodeAddresses.addresses[node]
        else { return false }
        return EchoRequest.isReply(frame, from: address)
    }
}

extension OverlayPeerStatus {
    /// When the peer was last heard. The status of track 0 includes the frames of the other tracks.
    fileprivate var lastSignAt: Instant {
        [heardAt, roundTripAt].compactMap { $0 }.reduce(max(use.markedAt, use.unmarkedAt)) { max($0, $1) }
    }

    /// Whether a round trip has succeeded, and the peer has been heard just now.
    public func isConfirmed(at now: Instant) -> Bool {
        (roundTripAt != nil || figures?.roundTrip != nil) && now < lastSignAt + PathLimits.confirmedTime
    }
}

/// The smallest `ping` (RFC 792), in an Ethernet frame.
enum EchoRequest {
    /// The length of the request and of its reply.
    static let frameBytes = 42

    /// - Parameter frame: has ``frameBytes`` bytes.
    static func isReply(_ frame: UnsafeRawBufferPointer, from source: IPv4Address) -> Bool {
        let isICMP = frame.bigEndianUInt16(at: 12) == 0x0800 && frame[14] == 0x45 && frame[23] == 1
        return isICMP && frame[OverlayLimits.ipv4FrameBytes] == 0
            && frame.bigEndianUInt32(at: OverlayLimits.ipv4SourceOffset) == source.value
    }

    static func frame(from source: IPv4Address, to destination: IPv4Address) -> [UInt8] {
        // 28 bytes, not to be fragmented, 64 hops, ICMP.
        var header: [UInt8] = [0x45, 0, 0, 28, 0, 0, 0x40, 0, 64, 1, 0, 0] + source.bytes + destination.bytes
        write(InternetChecksum.of(header), to: &header, at: 10)
        var message: [UInt8] = [8, 0, 0, 0, 0, 0, 0, 0]
        write(InternetChecksum.of(message), to: &message, at: 2)
        return MACAddress(container: destination).bytes + MACAddress(container: source).bytes + [0x08, 0x00] + header
            + message
    }

    private static func write(_ checksum: UInt16, to bytes: inout [UInt8], at offset: Int) {
        (bytes[offset], bytes[offset + 1]) = (UInt8(checksum >> 8), UInt8(checksum & 0xff))
    }
}
