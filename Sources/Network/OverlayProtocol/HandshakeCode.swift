import CSodium
import ClusterModel
import Primitives

/// The keyed hash at the end of an initiation, the `mac1` of the WireGuard paper (section 5.4.4).
///
/// Its key is derived from the responder's public key, which is never sent and which only members know. So an
/// outsider's datagram, or a corrupted one, costs one hash and uses up no resources of the members' handshakes. It does
/// not authenticate the sender; the Noise message does that.
struct HandshakeCode: Sendable {
    private let key: [UInt8]

    init(cluster: ClusterID, responder: PublicKey) {
        let input =
            Array("swarm overlay handshake code".utf8) + HandshakeMessage.bytes(of: cluster.value) + responder.bytes
        key = HandshakeCode.hash(input, bytes: OverlayLimits.keyBytes, key: [])
    }

    /// Computes the code over an initiation's preceding bytes.
    func code(of message: some Collection<UInt8>) -> [UInt8] {
        HandshakeCode.hash(Array(message), bytes: OverlayLimits.codeBytes, key: key)
    }

    /// Whether a complete initiation ends with the correct code.
    func isValid(_ datagram: [UInt8]) -> Bool {
        guard datagram.count > OverlayLimits.codeBytes else { return false }
        let expected = code(of: datagram.dropLast(OverlayLimits.codeBytes))
        return sodium_memcmp(expected, Array(datagram.suffix(OverlayLimits.codeBytes)), OverlayLimits.codeBytes) == 0
    }

    /// BLAKE2b (RFC 7693), which is a MAC when keyed.
    private static func hash(_ input: [UInt8], bytes: Int, key: [UInt8]) -> [UInt8] {
        var output = [UInt8](repeating: 0, count: bytes)
        crypto_generichash(&output, bytes, input, UInt64(input.count), key, key.count)
        return output
    }
}
