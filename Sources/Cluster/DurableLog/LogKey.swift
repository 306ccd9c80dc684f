import CSodium
import Sealing

/// The key that seals a node's log and snapshots. It is wiped when the last copy is released.
public struct LogKey: Sendable {
    public static let byteCount = 32

    let secret: SecretBytes

    /// Nil unless there are ``byteCount`` bytes.
    public init?(_ bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        secret = SecretBytes(copying: bytes)
    }

    /// Generates a key. Outside of tests, `random` must be cryptographically secure (`SystemRandomNumberGenerator`).
    public init(using random: inout some RandomNumberGenerator) {
        secret = SecretBytes(using: &random)
    }

    /// Derives a key for one purpose. Keys for different purposes reveal nothing about each other.
    func derived(for purpose: String, _ context: [UInt8] = []) -> SecretBytes {
        SecretBytes { hash(Array(purpose.utf8) + context, to: $0, count: Self.byteCount) }
    }

    /// Identifies the key without revealing anything about it.
    var fingerprint: [UInt8] {
        [UInt8](unsafeUninitializedCapacity: LogLimits.fingerprintBytes) { buffer, count in
            if let memory = buffer.baseAddress {
                hash(Array("swarm log fingerprint".utf8), to: memory, count: LogLimits.fingerprintBytes)
            }
            count = LogLimits.fingerprintBytes
        }
    }

    /// Keyed BLAKE2b.
    private func hash(_ input: [UInt8], to output: UnsafeMutablePointer<UInt8>, count: Int) {
        secret.withBytes { key in
            // Fails only for lengths out of range, and these are constants.
            _ = crypto_generichash(output, count, input, UInt64(input.count), key, Self.byteCount)
        }
    }
}
