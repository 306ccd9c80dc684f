import ClusterModel
import Primitives

/// The payloads and framing of the two Noise messages.
enum HandshakeMessage {
    /// Header, node id, ephemeral key, sealed static key, sealed payload, and a ``HandshakeCode`` over them all.
    static let initiationBytes =
        OverlayLimits.headerBytes + 16 + 32 + 48 + OverlayLimits.initiationPayloadBytes + OverlayLimits.tagBytes
        + OverlayLimits.codeBytes
    static let responseBytes =
        OverlayLimits.headerBytes + 32 + OverlayLimits.responsePayloadBytes + OverlayLimits.tagBytes

    private static let payloadVersion: UInt8 = 2

    /// Binds a handshake to the protocol, the cluster, both nodes in their roles, and the initiation's own header,
    /// so that every byte of that message is authentic although the header and the node id travel in clear.
    static func prologue(
        cluster: ClusterID, initiator: NodeID, responder: NodeID, header: [UInt8]
    ) -> [UInt8] {
        var writer = ByteWriter()
        writer.writePrefixed(string: "swarm overlay handshake")
        writer.write(bytes: bytes(of: cluster.value))
        writer.write(bytes: bytes(of: initiator.value))
        writer.write(bytes: bytes(of: responder.value))
        writer.write(bytes: header)
        return writer.bytes
    }

    static func bytes(of value: UInt128) -> [UInt8] {
        (0..<16).map { UInt8(truncatingIfNeeded: value >> UInt128(120 - 8 * $0)) }
    }

    static func value(of bytes: some Sequence<UInt8>) -> UInt128 {
        bytes.reduce(0) { $0 << 8 | UInt128($1) }
    }

    /// Packs the number of additional tracks into the upper four bits. Nodes without track support send zeros there and
    /// ignore those bits in an initiation. Responses to them have zeros there too.
    private static func byte(_ lower: UInt8, tracks: Int) -> UInt8 { lower | UInt8(tracks - 1) << 4 }

    struct Initiation {
        /// A bit for each cipher that the initiator can use.
        var offer: UInt8
        /// The number of tracks that the initiator has.
        var tracks: Int

        var encoded: [UInt8] {
            var writer = ByteWriter()
            writer.write(HandshakeMessage.payloadVersion)
            writer.write(HandshakeMessage.byte(offer, tracks: tracks))
            return writer.bytes
        }

        init(offer: UInt8, tracks: Int) {
            self.offer = offer
            self.tracks = tracks
        }

        init(_ payload: [UInt8]) throws(HandshakeError) {
            do {
                var reader = ByteReader(payload)
                guard try reader.readUInt8() == HandshakeMessage.payloadVersion else {
                    throw HandshakeError.unknownPayload
                }
                let byte = try reader.readUInt8()
                offer = byte & 0xf
                tracks = 1 + Int(byte >> 4)
                guard reader.isAtEnd else { throw HandshakeError.unknownPayload }
            } catch {
                throw .unknownPayload
            }
        }
    }

    struct Response {
        var suite: CipherSuite
        /// The number of tracks that both nodes have.
        var tracks: Int
        var keyID: UInt32

        var encoded: [UInt8] {
            var writer = ByteWriter()
            writer.write(HandshakeMessage.payloadVersion)
            writer.write(HandshakeMessage.byte(suite.rawValue, tracks: tracks))
            writer.write(keyID)
            return writer.bytes
        }

        init(suite: CipherSuite, tracks: Int, keyID: UInt32) {
            self.suite = suite
            self.tracks = tracks
            self.keyID = keyID
        }

        init(_ payload: [UInt8]) throws(HandshakeError) {
            do {
                var reader = ByteReader(payload)
                guard try reader.readUInt8() == HandshakeMessage.payloadVersion else {
                    throw HandshakeError.unknownPayload
                }
                let byte = try reader.readUInt8()
                guard let suite = CipherSuite(rawValue: byte & 0xf) else { throw HandshakeError.unknownPayload }
                self.suite = suite
                tracks = 1 + Int(byte >> 4)
                keyID = try reader.readUInt32()
                guard reader.isAtEnd else { throw HandshakeError.unknownPayload }
            } catch {
                throw .unknownPayload
            }
        }
    }
}
