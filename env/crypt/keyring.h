/* keyring: the data keys of a directory, in an encrypted file. Either of up to two master keys opens it. The
 * file is replaced as a whole, and has a copy with ".2" after its name. Of the copies that are intact, the
 * one with the higher generation counts. A change returns when both are durable; after a power loss or an
 * error the keyring is the old one or the new one.
 *
 * Threads: any thread, several at once. Functions that access the file are blocking. The other functions do
 * not wait for them. One process at a time changes a keyring. */
#ifndef QUORATE_ENV_CRYPT_KEYRING_H
#define QUORATE_ENV_CRYPT_KEYRING_H

#include "env/crypt/file_header.h"
#include "env/crypt/keyring_format.h"

struct keyring_path {
    struct env *env;  /* This env must not encrypt, and must outlive the keyring. */
    const char *dir;  /* the keyring's directory, which must exist; the string is copied */
    const char *name; /* the keyring's file name, or NULL for "keys"; the string is copied */
};

/* The master keys that may open a keyring. Each key may be NULL. They are borrowed until the call returns. */
struct master_keys {
    const struct master_key *key[KEYRING_MASTERS_MAX];
};

struct keyring;

/* Reads the public part of the keyring without a key, so the result is not authenticated. Errors: Q_NOT_FOUND
 * if neither of its two copies exists; Q_CORRUPT if neither is intact; Q_MISMATCH if a newer release wrote
 * it; Q_IO, Q_NOMEM. */
[[nodiscard]] int keyring_inspect(const struct keyring_path *path, struct keyring_summary *ret_summary,
                                  struct error *e);
/* Returns 0 if one of the master keys MASTERS opens the keyring whose summary is S. Otherwise returns the
 * same Q_DENIED error as keyring_open(), with the directory DIR in its message. */
[[nodiscard]] int keyring_check_masters(const struct keyring_summary *s, const struct master_keys *masters,
                                        const char *dir, struct error *e);
/* Opens the keyring with any one of MASTERS. It writes nothing: call keyring_repair() before encrypting
 * files. Errors: those of keyring_inspect(); Q_DENIED if no key is given or none fits. The message of
 * Q_DENIED lists the ids of the needed and the given keys, and ends in "nothing was changed". */
[[nodiscard]] int keyring_open(const struct keyring_path *path, const struct master_keys *masters,
                               struct keyring **ret_ring, struct error *e);
/* Writes a keyring with one data key, which gets NUMBER (not 0). Errors: Q_CONFLICT if a keyring exists;
 * Q_INVALID without a master key; Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int keyring_create(const struct keyring_path *path, const struct master_keys *masters,
                                 enum keyring_state state, uint32_t number, struct keyring **ret_ring,
                                 struct error *e);
/* Frees RING, which may be NULL. */
void keyring_close(struct keyring *ring);

void keyring_summary(struct keyring *ring, struct keyring_summary *ret_summary);
enum keyring_state keyring_state(struct keyring *ring);
/* The next three functions copy a key, which the caller wipes. keyring_find() returns false if the keyring
 * has no key with NUMBER. */
bool keyring_find(struct keyring *ring, uint32_t number, struct data_key *ret_key);
void keyring_newest(struct keyring *ring, struct data_key *ret_key);
/* Copies the key that encrypts the file names of snapshot chunks (hidden_names.h) to RET_KEY. That key stays
 * the same for the life of the keyring. */
void keyring_name_key(struct keyring *ring, uint8_t ret_key[CRYPT_KEY_BYTES]);

/* The functions below change the keyring. They write nothing if the files already have that content. Errors:
 * Q_NO_SPACE, Q_IO, Q_NOMEM; RING is then unchanged. */

/* Rewrites the keyring if one of its two files is missing, damaged or outdated. */
[[nodiscard]] int keyring_repair(struct keyring *ring, struct error *e);
/* Writes both files, whatever they have, unless keyring_remove() was called. */
[[nodiscard]] int keyring_rewrite(struct keyring *ring, struct error *e);
/* Makes MASTERS the only keys that open the keyring. Q_INVALID if MASTERS has no key. */
[[nodiscard]] int keyring_set_masters(struct keyring *ring, const struct master_keys *masters,
                                      struct error *e);
[[nodiscard]] int keyring_set_state(struct keyring *ring, enum keyring_state state, struct error *e);
/* Adds a data key with the next number, as the newest. Q_TOO_BIG if there are KEYRING_KEYS_MAX already. */
[[nodiscard]] int keyring_add_key(struct keyring *ring, struct error *e);
/* Removes the data key NUMBER from the keyring. No file may still be encrypted with it, not even one that a
 * power loss could bring back. Returns Q_INVALID for the newest key. */
[[nodiscard]] int keyring_drop_key(struct keyring *ring, uint32_t number, struct error *e);
/* Durably deletes both copies of the keyring. Call it only when no encrypted file is left. The caller must
 * still close RING. */
[[nodiscard]] int keyring_remove(struct keyring *ring, struct error *e);

#endif
