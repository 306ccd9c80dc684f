public import ClusterModel
public import Primitives
import Sealing

/// The complete state of a session, for continuing it in the next process.
struct SessionHandover: Sendable {
    var role: TransportSession.Role
    var suite: CipherSuite
    var localKeyID: UInt32
    var remoteKeyID: UInt32
    var createdAt: Instant
    /// The counter of the next datagram.
    var sendCounter: UInt64
    var window: ReplayWindow
    var sendKey: SecretBytes
    var receiveKey: SecretBytes

    fileprivate static let encodedBytes = 2 + 4 + 4 + 8 + 8 + ReplayWindow.encodedBytes + 2 * SecretBytes.count
}

/// The sessions with one peer on one track, for the process that replaces this one.
///
/// Only `OverlayInstance.handOver()` creates one, and that instance seals nothing afterwards, because two holders of a
/// key would reuse nonces.
public struct PeerHandover: Sendable {
    /// Other versions are rejected, and new sessions are negotiated. A peer with one track uses version 1, which
    /// processes without track support can read. Only a peer with a ``route`` needs version 3.
    static let versions: ClosedRange<UInt16> = 1...3
    private static let greatestBytes =
        2 + 2 + PeerRoute.encodedBytes + 16 + OverlayLimits.keyBytes + 8 + 8 + 1 + 3
        * (1 + SessionHandover.encodedBytes)

    public let node: NodeID
    let track: Int
    /// The number of tracks that both nodes have.
    let tracks: Int
    /// Nil if the peer is reached at the endpoint that it has bound.
    let route: PeerRoute?
    let publicKey: PublicKey
    /// The timestamps of this node's newest initiation and of the peer's.
    let ownTimestamp: Int64
    let greatestTimestamp: Int64
    let hasSentData: Bool
    let previous: SessionHandover?
    let current: SessionHandover?
    let next: SessionHandover?

    init(_ peer: PeerState, track: Int, ownTimestamp: Int64) {
        node = peer.node
        self.track = track
        tracks = peer.tracks
        route = peer.route == peer.firstRoute ? nil : peer.route
        publicKey = peer.publicKey
        self.ownTimestamp = ownTimestamp
        greatestTimestamp = peer.greatestTimestamp
        hasSentData = peer.hasSentData
        previous = peer.sessions.previous?.handover
        current = peer.sessions.current?.handover
        next = peer.sessions.next?.handover
    }

    /// Orders the sessions of all instances for sending. The next process may receive only a prefix, so each peer's
    /// track 0 comes last. That process then either has all tracks of a peer, or lacks track 0 and starts a handshake.
    public static func inOrder(_ sessions: [PeerHandover]) -> [PeerHandover] {
        sessions.filter { $0.tracks == 1 } + sessions.filter { $0.tracks > 1 }.sorted { $0.track > $1.track }
    }

    /// Decodes the output of ``withBytes(_:)``, and wipes the bytes.
    public init(wiping bytes: inout [UInt8]) throws(DecodeError) {
        defer { bytes.wipe() }
        try self.init(bytes)
    }

    private init(_ bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let version = try reader.readUInt16()
        guard PeerHandover.versions.contains(version) else {
            throw DecodeError("sessions of version \(version), this program reads \(PeerHandover.versions)", offset: 0)
        }
        if version == 1 {
            (track, tracks) = (0, 1)
        } else {
            (track, tracks) = (Int(try reader.readUInt8()), Int(try reader.readUInt8()))
            guard tracks > 1 || version > 2, tracks <= OverlayLimits.greatestTracks, track < tracks else {
                throw DecodeError("track \(track) of \(tracks)", offset: 2)
            }
        }
        route = version > 2 ? try PeerRoute(from: &reader) : nil
        let high = try reader.readUInt64()
        node = NodeID(value: UInt128(high) << 64 | UInt128(try reader.readUInt64()))
        guard let key = PublicKey(bytes: try reader.readBytes(OverlayLimits.keyBytes)) else {
            throw DecodeError("a peer's key", offset: reader.offset)
        }
        publicKey = key
        ownTimestamp = Int64(bitPattern: try reader.readUInt64())
        greatestTimestamp = Int64(bitPattern: try reader.readUInt64())
        hasSentData = try reader.readUInt8() != 0
        previous = try SessionHandover(ifAnyFrom: &reader)
        current = try SessionHandover(ifAnyFrom: &reader)
        next = try SessionHandover(ifAnyFrom: &reader)
        guard reader.isAtEnd else { throw DecodeError("\(reader.remaining) bytes too many", offset: reader.offset) }
    }

    /// Provides the encoding, only for sending it to the next process. The bytes are wiped afterwards, so `body` must
    /// not keep them.
    public func withBytes<E: Error>(_ body: ([UInt8]) throws(E) -> Void) throws(E) {
        var bytes = encoded()
        defer { bytes.wipe() }
        try body(bytes)
    }

    private func encoded() -> [UInt8] {
        // Reserve the full size, because a reallocation would leave an unwiped copy.
        var writer = ByteWriter(reserving: PeerHandover.greatestBytes)
        let version: UInt16 = if route != nil { 3 } else if tracks > 1 { 2 } else { 1 }
        writer.write(version)
        if version > 1 {
            writer.write(UInt8(track))
            writer.write(UInt8(tracks))
        }
        route?.write(to: &writer)
        writer.write(UInt64(truncatingIfNeeded: node.value >> 64))
        writer.write(UInt64(truncatingIfNeeded: node.value))
        writer.write(bytes: publicKey.bytes)
        writer.write(UInt64(bitPattern: ownTimestamp))
        writer.write(UInt64(bitPattern: greatestTimestamp))
        writer.write(UInt8(hasSentData ? 1 : 0))
        for session in [previous, current, next] {
            writer.write(UInt8(session == nil ? 0 : 1))
            session?.write(to: &writer)
        }
        return writer.bytes
    }
}

extension SessionHandover {
    fileprivate func write(to writer: inout ByteWriter) {
        writer.write(UInt8(role == .initiator ? 1 : 2))
        writer.write(suite.rawValue)
        writer.write(localKeyID)
        writer.write(remoteKeyID)
        writer.write(createdAt.nanoseconds)
        writer.write(sendCounter)
        window.write(to: &writer)
        for key in [sendKey, receiveKey] {
            key.withBytes { writer.write(bytes: UnsafeBufferPointer(start: $0, count: SecretBytes.count)) }
        }
    }

    fileprivate init?(ifAnyFrom reader: inout ByteReader) throws(DecodeError) {
        if try reader.readUInt8() == 0 { return nil }
        let start = reader.offset
        let role: TransportSession.Role = try reader.readUInt8() == 1 ? .initiator : .responder
        guard let suite = CipherSuite(rawValue: try reader.readUInt8()) else {
            throw DecodeError("a session's cipher", offset: start)
        }
        self.init(
            role: role, suite: suite, localKeyID: try reader.readUInt32(), remoteKeyID: try reader.readUInt32(),
            createdAt: Instant(nanoseconds: try reader.readUInt64()), sendCounter: try reader.readUInt64(),
            window: try ReplayWindow(from: &reader),
            sendKey: SecretBytes(copying: try reader.readBytes(SecretBytes.count)),
            receiveKey: SecretBytes(copying: try reader.readBytes(SecretBytes.count)))
    }
}

extension [UInt8] {
    /// Wipes the array, which must be uniquely referenced: a shared buffer would keep its content.
    fileprivate mutating func wipe() { withUnsafeMutableBytes { Sodium.wipe($0) } }
}
