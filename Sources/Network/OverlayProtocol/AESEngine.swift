import CSodium

/// An in-place implementation of AES-256-GCM, with 12-byte nonces and 16-byte tags.
///
/// It uses C function pointers instead of a protocol, so that a packet costs one indirect call and this module need not
/// depend on each implementation's library.
public struct AESEngine: Sendable {
    /// Expands a 32-byte key. Returns nil on failure.
    public typealias Prepare = @Sendable @convention(c) (_ key: UnsafePointer<UInt8>) -> UnsafeMutableRawPointer?
    /// Wipes and frees the result of `Prepare`.
    public typealias Erase = @Sendable @convention(c) (_ key: UnsafeMutableRawPointer) -> Void
    /// Returns false on failure, which leaves no usable output.
    public typealias Seal =
        @Sendable @convention(c) (
            _ key: UnsafeRawPointer, _ nonce: UnsafePointer<UInt8>, _ text: UnsafeMutablePointer<UInt8>, _ length: Int,
            _ tag: UnsafeMutablePointer<UInt8>, _ header: UnsafePointer<UInt8>?, _ headerLength: Int
        ) -> Bool
    /// Returns false if authentication fails, which destroys the text.
    public typealias Open =
        @Sendable @convention(c) (
            _ key: UnsafeRawPointer, _ nonce: UnsafePointer<UInt8>, _ text: UnsafeMutablePointer<UInt8>, _ length: Int,
            _ tag: UnsafePointer<UInt8>, _ header: UnsafePointer<UInt8>?, _ headerLength: Int
        ) -> Bool

    public let name: StaticString
    package let prepare: Prepare
    package let erase: Erase
    package let seal: Seal
    package let open: Open

    public init(
        name: StaticString, prepare: @escaping Prepare, erase: @escaping Erase, seal: @escaping Seal,
        open: @escaping Open
    ) {
        self.name = name
        self.prepare = prepare
        self.erase = erase
        self.seal = seal
        self.open = open
    }

    /// libsodium's implementation; nil if it has none for this CPU.
    public static let sodium: AESEngine? = Sodium.hasHardwareAES ? libsodium : nil

    private static let libsodium = AESEngine(
        name: "libsodium",
        prepare: { key in
            let memory = UnsafeMutableRawPointer.allocate(byteCount: crypto_aead_aes256gcm_statebytes(), alignment: 16)
            _ = crypto_aead_aes256gcm_beforenm(
                memory.bindMemory(to: crypto_aead_aes256gcm_state.self, capacity: 1), key)
            return memory
        },
        erase: { key in
            sodium_memzero(key, crypto_aead_aes256gcm_statebytes())
            key.deallocate()
        },
        seal: { key, nonce, text, length, tag, header, headerLength in
            crypto_aead_aes256gcm_encrypt_detached_afternm(
                text, tag, nil, text, UInt64(length), header, UInt64(headerLength), nil, nonce,
                key.assumingMemoryBound(to: crypto_aead_aes256gcm_state.self)) == 0
        },
        open: { key, nonce, text, length, tag, header, headerLength in
            crypto_aead_aes256gcm_decrypt_detached_afternm(
                text, nil, text, UInt64(length), tag, header, UInt64(headerLength), nonce,
                key.assumingMemoryBound(to: crypto_aead_aes256gcm_state.self)) == 0
        })
}
