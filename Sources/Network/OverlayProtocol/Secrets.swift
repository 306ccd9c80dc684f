import CSodium
import Primitives
import Sealing

/// The libsodium features available to this process.
enum Sodium {
    /// False when libsodium cannot be used, and then nothing is sealed or opened.
    static var isReady: Bool { Seal.isReady }

    /// Whether the processor has the instructions that make AES-256-GCM fast and free of timing leaks.
    static let hasHardwareAES = isReady && crypto_aead_aes256gcm_is_available() == 1

    static func wipe(_ bytes: UnsafeMutableRawBufferPointer) { sodium_memzero(bytes.baseAddress, bytes.count) }
}

/// A node's X25519 public key, which the managers distribute.
public struct PublicKey: Hashable, Sendable, CustomStringConvertible {
    public let bytes: [UInt8]

    /// Nil unless there are 32 bytes.
    public init?(bytes: some Collection<UInt8>) {
        guard bytes.count == OverlayLimits.keyBytes else { return nil }
        self.bytes = Array(bytes)
    }

    /// Hexadecimal.
    public var description: String { Hexadecimal.text(of: bytes) }
}

/// An X25519 key pair. The secret key is wiped when the last copy is released.
public struct KeyPair: Sendable {
    public let publicKey: PublicKey
    let secret: SecretBytes

    /// Nil unless there are 32 bytes (and libsodium works).
    public init?(secretBytes: some Collection<UInt8>) {
        guard secretBytes.count == OverlayLimits.keyBytes else { return nil }
        self.init(secret: SecretBytes(copying: secretBytes))
    }

    /// A fresh pair; `random` must be fit for keys (`SystemRandomNumberGenerator`) outside of tests.
    public init?(using random: inout some RandomNumberGenerator) {
        self.init(secret: SecretBytes(using: &random))
    }

    private init?(secret: SecretBytes) {
        guard Sodium.isReady else { return nil }
        var bytes = [UInt8](repeating: 0, count: OverlayLimits.keyBytes)
        let status = secret.withBytes { crypto_scalarmult_base(&bytes, $0) }
        guard status == 0, let publicKey = PublicKey(bytes: bytes) else { return nil }
        self.publicKey = publicKey
        self.secret = secret
    }

    /// Gives access to the secret key, for storing it. The caller must wipe or protect any copy.
    public func withSecretBytes<R>(_ body: (UnsafeRawBufferPointer) -> R) -> R {
        secret.withBytes { body(UnsafeRawBufferPointer(start: $0, count: OverlayLimits.keyBytes)) }
    }
}
