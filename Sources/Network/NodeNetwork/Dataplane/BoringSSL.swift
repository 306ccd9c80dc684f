import CLinux
import OverlayProtocol

extension AESEngine {
    /// BoringSSL's implementation, which is linked for TLS anyway. Nil if the CPU has no AES instructions.
    static let boringSSL: AESEngine? = boringssl_has_aes_hardware() == 1 ? boringssl : nil

    private static let boringssl = AESEngine(
        name: "BoringSSL",
        prepare: { key in boringssl_key_new(boringssl_aes_256_gcm(), key, 32, 16).map { UnsafeMutableRawPointer($0) } },
        erase: { key in boringssl_key_free(OpaquePointer(key)) },
        seal: { key, nonce, text, length, tag, header, headerLength in
            var tagLength = 0
            return boringssl_seal(
                OpaquePointer(key), text, tag, &tagLength, 16, nonce, 12, text, length, nil, 0, header, headerLength)
                == 1
        },
        open: { key, nonce, text, length, tag, header, headerLength in
            let result = boringssl_open(
                OpaquePointer(key), text, nonce, 12, text, length, tag, 16, header, headerLength)
            // Clear this thread's error queue, so that the next caller does not read this error.
            if result != 1 { boringssl_forget_errors() }
            return result == 1
        })
}
