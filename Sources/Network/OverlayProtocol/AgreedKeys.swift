import CSodium
import Primitives
import Sealing

/// The result of a handshake with a peer. Each track derives its own session from it, exactly once.
struct AgreedKeys: Sendable {
    let transport: NoiseIK.TransportKeys
    /// The number of tracks that both nodes have.
    let tracks: Int
    let role: TransportSession.Role
    let suite: CipherSuite
    let localKeyID: UInt32
    let remoteKeyID: UInt32
    let createdAt: Instant

    /// The keys from initiator to responder, and back. Track 0 uses the Noise keys directly, for compatibility with
    /// peers without tracks.
    func keys(ofTrack track: Int) -> (SecretBytes, SecretBytes) {
        if track == 0 { return (transport.initiatorToResponder, transport.responderToInitiator) }
        return (key(track, direction: 1), key(track, direction: 2))
    }

    private func key(_ track: Int, direction: UInt8) -> SecretBytes {
        let purpose = Array("swarm overlay track".utf8) + [UInt8(track), direction]
        return SecretBytes { output in
            _ = transport.trackRoot.withBytes {
                crypto_generichash(output, SecretBytes.count, purpose, UInt64(purpose.count), $0, SecretBytes.count)
            }
        }
    }
}
