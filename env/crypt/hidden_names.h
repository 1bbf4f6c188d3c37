/* hidden_names: encrypts the file names of snapshot chunks. A chunk's name is the SHA-256 of its content, and
 * would show that a directory has some known content. Its hidden name is that 32-byte hash, encrypted as one
 * unit of AES-256-XTS with tweak 0, again in lower-case hexadecimal. The key is HKDF-SHA256(name key, no
 * salt, "quorate names 1").
 *
 * Threads: any thread, several at once. */
#ifndef QUORATE_ENV_CRYPT_HIDDEN_NAMES_H
#define QUORATE_ENV_CRYPT_HIDDEN_NAMES_H

#include "env/crypt/keyring.h"

enum { HIDDEN_NAME_MAX = 69 }; /* room for a chunk's name: 64 digits, ".new" and a NUL */

struct hidden_names;

/* Creates the cipher that encrypts the file names of snapshot chunks. The keyring RING is used only during
 * the call. Errors: Q_NOMEM. */
[[nodiscard]] int hidden_names_new(struct keyring *ring, struct hidden_names **ret_names, struct error *e);
/* Frees H, which may be NULL. */
void hidden_names_free(struct hidden_names *h);

/* True if NAME, without a directory, looks like the file name of a snapshot chunk: 64 lower-case hexadecimal
 * digits, and optionally ".new". Encrypted and unencrypted names both have this form. */
bool hidden_names_applies(const char *name);
/* These functions encrypt and decrypt NAME, the file name of a snapshot chunk; a suffix ".new" stays.
 * hidden_names_applies() must be true for NAME. Errors: Q_NOMEM. */
[[nodiscard]] int hidden_names_hide(const struct hidden_names *h, const char *name,
                                    char ret_name[HIDDEN_NAME_MAX], struct error *e);
[[nodiscard]] int hidden_names_reveal(const struct hidden_names *h, const char *name,
                                      char ret_name[HIDDEN_NAME_MAX], struct error *e);

#endif
