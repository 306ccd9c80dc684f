// AES-256-GCM from the BoringSSL inside swift-crypto, which does not export it as a module. These are only declarations
// under local names: a target that calls them must depend on Crypto, and CLinux itself does not.
#ifndef BORINGSSL_AEAD_H
#define BORINGSSL_AEAD_H

#include <stddef.h>
#include <stdint.h>

#define BORINGSSL_SYMBOL(name) __asm__("CCryptoBoringSSL_" name)

struct boringssl_aead;
/// An initialized key. Threads may share it.
struct boringssl_aead_key;

/// 1 if the processor has instructions for AES-GCM.
int boringssl_has_aes_hardware(void) BORINGSSL_SYMBOL("EVP_has_aes_hardware");
const struct boringssl_aead *boringssl_aes_256_gcm(void) BORINGSSL_SYMBOL("EVP_aead_aes_256_gcm");

/// Returns NULL if out of memory.
struct boringssl_aead_key *boringssl_key_new(
    const struct boringssl_aead *aead, const uint8_t *key, size_t key_bytes, size_t tag_bytes)
    BORINGSSL_SYMBOL("EVP_AEAD_CTX_new");
/// Wipes and frees the key.
void boringssl_key_free(struct boringssl_aead_key *key) BORINGSSL_SYMBOL("EVP_AEAD_CTX_free");

/// Encrypts `in` to `out`, which may be the same buffer, and writes the tag; 1 on success.
int boringssl_seal(
    const struct boringssl_aead_key *key, uint8_t *out, uint8_t *tag, size_t *tag_bytes, size_t tag_room,
    const uint8_t *nonce, size_t nonce_bytes, const uint8_t *in, size_t in_bytes, const uint8_t *more,
    size_t more_bytes, const uint8_t *header, size_t header_bytes) BORINGSSL_SYMBOL("EVP_AEAD_CTX_seal_scatter");

/// 1 on success. On failure `out` is zeroed, and an error is added to the thread's error queue.
int boringssl_open(
    const struct boringssl_aead_key *key, uint8_t *out, const uint8_t *nonce, size_t nonce_bytes, const uint8_t *in,
    size_t in_bytes, const uint8_t *tag, size_t tag_bytes, const uint8_t *header, size_t header_bytes)
    BORINGSSL_SYMBOL("EVP_AEAD_CTX_open_gather");
void boringssl_forget_errors(void) BORINGSSL_SYMBOL("ERR_clear_error");

#endif
