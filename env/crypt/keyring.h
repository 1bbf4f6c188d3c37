/* keyring: the data keys of a directory, in a file that one or two master keys open. The file is replaced as
 * a whole, and has a copy with ".2" behind its name. Of the copies that are intact, the one with the higher
 * generation counts. A change returns when both are durable; after a power loss or an error the keyring is
 * the old one or the new one.
 *
 * Threads: any thread, several at once. Functions that read or write the file block. The others do not wait
 * for those. One process at a time changes a keyring. */
#ifndef QUORATE_ENV_CRYPT_KEYRING_H
#define QUORATE_ENV_CRYPT_KEYRING_H

#include "env/crypt/file_header.h"
#include "env/crypt/keyring_format.h"

struct keyring_path {
    struct env *env;  /* one that does not encrypt; kept */
    const char *dir;  /* exists; copied */
    const char *name; /* NULL: "keys"; copied */
};

/* Each may be NULL. Borrowed until the call returns. */
struct master_keys {
    const struct master_key *key[KEYRING_MASTERS_MAX];
};

struct keyring;

/* Reads the summary without a key, so it is not authenticated. Errors: Q_NOT_FOUND neither copy is there;
 * Q_CORRUPT no copy is intact; Q_MISMATCH a newer release wrote it; Q_IO, Q_NOMEM. */
int keyring_inspect(const struct keyring_path *path, struct keyring_summary *ret_summary, struct error *e);
/* 0 if one of MASTERS opens the keyring of S; else the Q_DENIED of keyring_open(), which names DIR. */
int keyring_check_masters(const struct keyring_summary *s, const struct master_keys *masters, const char *dir,
                          struct error *e);
/* Any one of MASTERS opens it. It writes nothing: call keyring_repair() before encrypting files. Errors:
 * those of keyring_inspect(); Q_DENIED no key is given, or none fits: the text has the ids of both sides and
 * ends in "nothing was changed". */
int keyring_open(const struct keyring_path *path, const struct master_keys *masters,
                 struct keyring **ret_ring, struct error *e);
/* Writes a keyring with one data key, which gets NUMBER (not 0). Errors: Q_CONFLICT there is one; Q_INVALID
 * no master key; Q_NO_SPACE, Q_IO, Q_NOMEM. */
int keyring_create(const struct keyring_path *path, const struct master_keys *masters,
                   enum keyring_state state, uint32_t number, struct keyring **ret_ring, struct error *e);
void keyring_close(struct keyring *ring); /* NULL is fine */

void keyring_summary(struct keyring *ring, struct keyring_summary *ret_summary);
enum keyring_state keyring_state(struct keyring *ring);
/* The caller wipes what these three copy. False: the keyring has no key of this number. */
bool keyring_find(struct keyring *ring, uint32_t number, struct data_key *ret_key);
void keyring_newest(struct keyring *ring, struct data_key *ret_key);
/* For hidden_names.h. It stays the same for the life of the keyring. */
void keyring_name_key(struct keyring *ring, uint8_t ret_key[CRYPT_KEY_BYTES]);

/* Changes. They write nothing if the files are already as wanted. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM; the
 * object is then as before. */

/* Makes the two copies the same. */
int keyring_repair(struct keyring *ring, struct error *e);
/* Afterwards exactly MASTERS open it. Q_INVALID there is none. */
int keyring_set_masters(struct keyring *ring, const struct master_keys *masters, struct error *e);
int keyring_set_state(struct keyring *ring, enum keyring_state state, struct error *e);
/* A new newest data key, with the next number. Q_TOO_BIG there are KEYRING_KEYS_MAX. */
int keyring_add_key(struct keyring *ring, struct error *e);
/* The caller knows that no file names it, also after a power loss. Q_INVALID it is the newest. */
int keyring_drop_key(struct keyring *ring, uint32_t number, struct error *e);
/* Removes both copies, durably. The caller knows that no file is encrypted. RING is still to be closed. */
int keyring_remove(struct keyring *ring, struct error *e);

#endif
