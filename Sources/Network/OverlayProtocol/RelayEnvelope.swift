import CSodium
import ClusterModel
import Primitives
import Sealing

/// The marks on a datagram that goes to or comes from a relay. The sealed content stays as it is.
///
///     header byte 2    the hop in the upper four bits, the track in the lower four
///     header byte 3    0 toward the relay, which forwards on one thread only; the track after it
///     trailer          this hop's sender (6), the destination (6), a code (8)
///
/// The trailer fits into the 20 bytes that a network's MTU reserves for IPv6 between the nodes.
struct RelayEnvelope: Hashable, Sendable {
    enum Hop: UInt8, Sendable {
        case toRelay = 1
        case fromRelay = 2
    }

    static let hopOffset = 2
    private static let labelBytes = 6
    private static let codeBytes = 8
    /// The inner datagram's tag and both labels.
    private static let codedTailBytes = OverlayLimits.tagBytes + 2 * labelBytes

    var hop: Hop
    var sender: UInt64
    var destination: UInt64

    /// The lower 48 bits of a node's random id.
    static func label(of node: NodeID) -> UInt64 { UInt64(truncatingIfNeeded: node.value) & 0xffff_ffff_ffff }

    /// The key of the codes between two nodes. It needs no session, so that a restarted relay forwards at once.
    static func key(cluster: ClusterID, local: KeyPair, remote: PublicKey) -> SecretBytes? {
        guard let shared = try? NoiseIK.agree(local, remote) else { return nil }
        let purpose = Array("swarm overlay relay".utf8) + HandshakeMessage.bytes(of: cluster.value)
        return SecretBytes { output in
            _ = shared.withBytes {
                crypto_generichash(output, SecretBytes.count, purpose, UInt64(purpose.count), $0, SecretBytes.count)
            }
        }
    }

    init(hop: Hop, sender: UInt64, destination: UInt64) {
        (self.hop, self.sender, self.destination) = (hop, sender, destination)
    }

    /// Reads an envelope without verifying it.
    init?(_ datagram: UnsafeRawBufferPointer) {
        let trailer = datagram.count - OverlayLimits.relayTrailerBytes
        guard trailer >= OverlayLimits.headerBytes + OverlayLimits.tagBytes,
            let hop = Hop(rawValue: datagram[Self.hopOffset] >> 4)
        else { return nil }
        self.init(
            hop: hop, sender: datagram.macValue(at: trailer),
            destination: datagram.macValue(at: trailer + Self.labelBytes))
    }

    /// - Parameter datagram: a complete datagram, followed by room for the trailer.
    func wrap(_ datagram: UnsafeMutableRawBufferPointer, key: SecretBytes) {
        datagram[Self.hopOffset] = hop.rawValue << 4 | datagram[OverlayLimits.trackOffset]
        if hop == .toRelay { datagram[OverlayLimits.trackOffset] = 0 }
        let trailer = datagram.count - OverlayLimits.relayTrailerBytes
        // Each store overwrites the two spare bytes of the one before.
        datagram.storeBigEndian(sender << 16, at: trailer)
        datagram.storeBigEndian(destination << 16, at: trailer + Self.labelBytes)
        let code = Self.code(of: UnsafeRawBufferPointer(datagram), key: key)
        datagram.storeBigEndian(code, at: datagram.count - Self.codeBytes)
    }

    /// Restores the header of the datagram that this envelope was read from. Returns false if its code is wrong.
    func unwrap(_ datagram: UnsafeMutableRawBufferPointer, key: SecretBytes) -> Bool {
        let bytes = UnsafeRawBufferPointer(datagram)
        guard Self.code(of: bytes, key: key) == bytes.bigEndianUInt64(at: bytes.count - Self.codeBytes) else {
            return false
        }
        datagram[OverlayLimits.trackOffset] = datagram[Self.hopOffset] & 0xf
        datagram[Self.hopOffset] = 0
        return true
    }

    /// SipHash-2-4 of the header, the tag, the labels and the length. The destination verifies the rest by the tag.
    private static func code(of datagram: UnsafeRawBufferPointer, key: SecretBytes) -> UInt64 {
        let (head, end) = (OverlayLimits.headerBytes, datagram.count - codeBytes)
        let count = head + codedTailBytes + 4
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: count + codeBytes) { memory in
            guard let base = memory.baseAddress else { preconditionFailure("an allocation has an address") }
            let input = UnsafeMutableRawBufferPointer(memory)
            input.copyMemory(from: UnsafeRawBufferPointer(rebasing: datagram[..<head]))
            UnsafeMutableRawBufferPointer(rebasing: input[head...])
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: datagram[(end - codedTailBytes)..<end]))
            input.storeBigEndian(UInt32(datagram.count), at: head + codedTailBytes)
            _ = key.withBytes { crypto_shorthash(base + count, base, UInt64(count), $0) }
            return UnsafeRawBufferPointer(input).bigEndianUInt64(at: count)
        }
    }
}
