import CSodium

/// XChaCha20-Poly1305 (IETF construction) over byte arrays, in place.
package enum Seal {
    package static let nonceBytes = Int(crypto_aead_xchacha20poly1305_ietf_NPUBBYTES)
    package static let tagBytes = Int(crypto_aead_xchacha20poly1305_ietf_ABYTES)

    /// Initializes libsodium, which selects its fastest implementations; false if that failed.
    package static let isReady = sodium_init() >= 0

    /// Encrypts `bytes[text]` in place and writes the tag after it. `bytes` must have room for the tag.
    package static func seal(
        _ bytes: inout [UInt8], text: Range<Int>, nonce: [UInt8], authenticating extra: [UInt8], with key: SecretBytes
    ) {
        precondition(nonce.count == nonceBytes && text.upperBound + tagBytes <= bytes.count)
        bytes.withUnsafeMutableBufferPointer { buffer in
            guard let base = buffer.baseAddress else { return }
            let message = base + text.lowerBound
            key.withBytes { key in
                // Cannot fail: the lengths are in range.
                _ = crypto_aead_xchacha20poly1305_ietf_encrypt_detached(
                    message, base + text.upperBound, nil, message, UInt64(text.count), extra, UInt64(extra.count), nil,
                    nonce, key)
            }
        }
    }

    /// Decrypts `bytes[text]` in place, using the tag that follows it. Returns false if authentication fails.
    package static func open(
        _ bytes: inout [UInt8], text: Range<Int>, nonce: [UInt8], authenticating extra: [UInt8], with key: SecretBytes
    ) -> Bool {
        guard nonce.count == nonceBytes, text.upperBound + tagBytes <= bytes.count else { return false }
        return bytes.withUnsafeMutableBufferPointer { buffer in
            guard let base = buffer.baseAddress else { return false }
            let message = base + text.lowerBound
            return key.withBytes { key in
                crypto_aead_xchacha20poly1305_ietf_decrypt_detached(
                    message, nil, message, UInt64(text.count), base + text.upperBound, extra, UInt64(extra.count),
                    nonce, key)
            } == 0
        }
    }
}
