/* keyring_format: the bytes of a keyring's file.
 *
 *     "QRTKEYS1", u64 generation, u8 state, u8 master keys, u8 data keys
 *     for each master key: id (8), nonce (12), the ring key sealed by it (32 + 16)
 *     for each data key: u32 number, u64 time
 *     nonce (12), then sealed by the ring key: the name key (32), each data key (32), tag (16)
 *     SHA-256 of all before it, which tells damage from a wrong key
 *
 * To seal is to encrypt with AES-256-GCM. A master key seals with HKDF-SHA256(key, no salt, "quorate keyring
 * 1"). The ring key is random, and also authenticates all bytes before its nonce. Each master key unseals the
 * same ring key, so the holder of one master key can change the data keys without knowing the other master
 * key.
 *
 * Threads: any thread. */
#ifndef QUORATE_ENV_CRYPT_KEYRING_FORMAT_H
#define QUORATE_ENV_CRYPT_KEYRING_FORMAT_H

#include "base/buf.h"
#include "env/crypt/master_key.h"

enum {
    KEYRING_MASTERS_MAX = 2,
    KEYRING_KEYS_MAX = 64,
    KEYRING_FILE_MAX = 4096, /* maximum size in bytes of a keyring's file */
    KEYRING_SLOT_BYTES = GCM_NONCE_BYTES + CRYPT_KEY_BYTES + GCM_TAG_BYTES,
};

/* These numbers are stored in the keyring's file. */
enum keyring_state : uint8_t {
    /* Encryption is being turned on: new files are encrypted, and a file without an encryption header is read
     * as plaintext. */
    KEYRING_ENCRYPTING = 1,
    KEYRING_ENCRYPTED,  /* all files must be encrypted; a plain file is refused */
    KEYRING_DECRYPTING, /* new files are written without encryption */
};

/* The part of a keyring that is not secret. */
struct keyring_summary {
    uint64_t generation; /* a counter that grows with each change of the keyring */
    enum keyring_state state;
    unsigned masters, keys; /* numbers of master keys and data keys, each at least 1 */
    struct key_id master[KEYRING_MASTERS_MAX];
    struct {
        uint32_t number;     /* the data key's number, never 0 */
        uint64_t made_ms;    /* when the key was made, in Unix time */
    } key[KEYRING_KEYS_MAX]; /* the data keys, oldest first; new files use the last one */
    /* True if one of the keyring's two copies on disk is missing, damaged or outdated. This flag is not
     * stored. */
    bool needs_repair;
};

/* A decrypted keyring. It holds secrets, so it must be in memory of key_memory_new(). */
struct keyring_content {
    struct keyring_summary summary;
    /* RING_KEY encrypts the other keys of the keyring. Each slot has a copy of it, encrypted with one master
     * key. */
    uint8_t slot[KEYRING_MASTERS_MAX][KEYRING_SLOT_BYTES];
    uint8_t ring_key[CRYPT_KEY_BYTES];
    /* The key that encrypts file names, followed by the keys that encrypt file contents. */
    uint8_t secret[1 + KEYRING_KEYS_MAX][CRYPT_KEY_BYTES];
};

/* Parses the public part of a keyring's file, without a key. Errors: Q_CORRUPT; Q_MISMATCH a newer release
 * wrote it; Q_NOMEM. */
[[nodiscard]] int keyring_format_summary(const void *p, size_t n, struct keyring_summary *ret_summary,
                                         struct error *e);
/* Decrypts a keyring's file with MASTER. Errors: those of keyring_format_summary(); Q_DENIED if MASTER is not
 * one of the keyring's master keys. RET_CONTENT is undefined after an error. */
[[nodiscard]] int keyring_format_decode(const void *p, size_t n, const struct master_key *master,
                                        struct keyring_content *ret_content, struct error *e);
/* Encodes and seals CONTENT into RET_BYTES, which must be empty. Errors: Q_NOMEM. */
[[nodiscard]] int keyring_format_encode(struct env *env, const struct keyring_content *content,
                                        struct buf *ret_bytes, struct error *e);
/* Adds MASTER to the master keys that open the keyring, by storing content->ring_key encrypted with it.
 * CONTENT must have room for another master key. Errors: Q_NOMEM. */
[[nodiscard]] int keyring_format_add_master(struct env *env, struct keyring_content *content,
                                            const struct master_key *master, struct error *e);

#endif
