import CSodium
import Sealing

/// The ciphers that a session can use. The raw values appear in handshakes.
public enum CipherSuite: UInt8, Hashable, Sendable, CaseIterable {
    case chaCha20Poly1305 = 1
    case aes256GCM = 2

    var offerBit: UInt8 { 1 << (rawValue - 1) }
}

/// A key prepared for one cipher: in-place AEAD with a counter as the nonce (Noise, section 12).
// @unchecked: both buffers are written only in `init` and read-only afterwards; the libraries take them as const.
final class CipherKey: @unchecked Sendable {
    private enum Cipher {
        case chaCha
        /// The round keys, expanded once.
        case aes(AESEngine, UnsafeMutableRawPointer)
    }

    /// The raw key, kept for a handover to another process.
    let key: SecretBytes
    private let cipher: Cipher

    /// Returns nil if this node does not support `suite`. `aes` is the AES-256-GCM implementation.
    init?(_ suite: CipherSuite, key: SecretBytes, aes: AESEngine?) {
        guard Sodium.isReady else { return nil }
        self.key = key
        switch suite {
        case .chaCha20Poly1305:
            cipher = .chaCha
        case .aes256GCM:
            guard let aes, let state = key.withBytes({ aes.prepare($0) }) else { return nil }
            cipher = .aes(aes, state)
        }
    }

    deinit {
        if case .aes(let engine, let state) = cipher { engine.erase(state) }
    }

    /// Encrypts `message` in place and writes 16 bytes at `tag`. The message may be empty, but its base address must
    /// not be nil.
    ///
    /// The caller must never use a counter twice with one key. Returns false on failure, which leaves no usable output.
    func seal(
        _ message: UnsafeMutableRawBufferPointer, tag: UnsafeMutableRawPointer, counter: UInt64,
        authenticating header: UnsafeRawBufferPointer
    ) -> Bool {
        guard let text = message.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return false }
        let mac = tag.assumingMemoryBound(to: UInt8.self)
        let extra = header.baseAddress?.assumingMemoryBound(to: UInt8.self)
        return switch cipher {
        case .aes(let engine, let state):
            withNonce(counter.bigEndian) { engine.seal(state, $0, text, message.count, mac, extra, header.count) }
        case .chaCha:
            withNonce(counter.littleEndian) { nonce in
                key.withBytes {
                    crypto_aead_chacha20poly1305_ietf_encrypt_detached(
                        text, mac, nil, text, UInt64(message.count), extra, UInt64(header.count), nil, nonce, $0)
                } == 0
            }
        }
    }

    /// Decrypts `message` in place. Returns false if authentication fails, which leaves its content undefined.
    func open(
        _ message: UnsafeMutableRawBufferPointer, tag: UnsafeRawPointer, counter: UInt64,
        authenticating header: UnsafeRawBufferPointer
    ) -> Bool {
        guard let text = message.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return false }
        let mac = tag.assumingMemoryBound(to: UInt8.self)
        let extra = header.baseAddress?.assumingMemoryBound(to: UInt8.self)
        return switch cipher {
        case .aes(let engine, let state):
            withNonce(counter.bigEndian) { engine.open(state, $0, text, message.count, mac, extra, header.count) }
        case .chaCha:
            withNonce(counter.littleEndian) { nonce in
                key.withBytes {
                    crypto_aead_chacha20poly1305_ietf_decrypt_detached(
                        text, nil, text, UInt64(message.count), mac, extra, UInt64(header.count), nonce, $0)
                } == 0
            }
        }
    }

    /// Four zero bytes and the counter: big-endian for AES-GCM, little-endian for ChaCha20 (Noise, section 12).
    @inline(__always)
    private func withNonce(_ counter: UInt64, _ body: (UnsafePointer<UInt8>) -> Bool) -> Bool {
        let words = (
            UInt32(0), UInt32(truncatingIfNeeded: counter), UInt32(truncatingIfNeeded: counter >> 32)
        )
        return withUnsafeBytes(of: words) { bytes in
            guard let base = bytes.baseAddress else { return false }
            return body(base.assumingMemoryBound(to: UInt8.self))
        }
    }
}
