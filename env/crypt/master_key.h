/* master_key: the key that an operator keeps: 32 random bytes in base64. It encrypts only the keyring, the
 * file that stores the keys for the data. No error shows any part of a key.
 *
 * Threads: any thread; master_key_read() may block. A key never changes. */
#ifndef QUORATE_ENV_CRYPT_MASTER_KEY_H
#define QUORATE_ENV_CRYPT_MASTER_KEY_H

#include "base/env.h"
#include "env/crypt/primitives.h"

enum {
    KEY_ID_BYTES = 8,
    KEY_ID_TEXT = 9,      /* room for a key id's first 4 bytes in hexadecimal, and a NUL */
    MASTER_KEY_TEXT = 45, /* room for a key in base64, and a NUL */
    /* Buffer size for the description of a key's source in messages; a longer text is truncated. */
    MASTER_KEY_ORIGIN = 160,
    /* The command that prints the master key (option key-command) is killed after this time. */
    KEY_COMMAND_SECONDS = 60,
};

/* Names a master key, and tells nothing about it: HKDF-SHA256(key, no salt, "quorate key id 1"). */
struct key_id {
    uint8_t bytes[KEY_ID_BYTES];
};

/* A master key, allocated with key_memory_new(). Callers only read it. */
struct master_key {
    struct key_id id;
    /* The key's source as messages name it, such as "key file /etc/quorate/key". */
    char origin[MASTER_KEY_ORIGIN];
    uint8_t bytes[CRYPT_KEY_BYTES];
};

/* The source of a master key: a file, a string or a command. A field that is NULL or "" is not set. */
struct master_key_source {
    const char *file;
    const char *text;    /* the key itself, from the option `key` (QUORATE_KEY) */
    const char *command; /* a command for /bin/sh that prints the key */
};

/* Reads the key from SOURCE; *RET_KEY is NULL if no source is set. Errors: Q_INVALID if more than one source
 * is set, the file cannot be opened, the command fails, or as master_key_parse(); Q_DENIED if every user can
 * change the file; Q_IO, Q_NOMEM. */
[[nodiscard]] int master_key_read(const struct master_key_source *source, struct master_key **ret_key,
                                  struct error *e);
/* Parses a key in base64. White space around the key and a byte order mark are ignored. Errors: Q_INVALID,
 * whose message gives the cause and ORIGIN, a description of where the key came from; Q_NOMEM. */
[[nodiscard]] int master_key_parse(const void *text, size_t n, const char *origin,
                                   struct master_key **ret_key, struct error *e);
/* Frees KEY, which may be NULL. */
void master_key_free(struct master_key *key);

/* Generates a new key, in base64. The caller wipes RET_TEXT. */
[[nodiscard]] int master_key_generate(struct env *env, char ret_text[MASTER_KEY_TEXT], struct error *e);

bool key_id_equal(const struct key_id *a, const struct key_id *b);
/* Formats ID in RET_TEXT, and returns that text. */
const char *key_id_text(const struct key_id *id, char ret_text[KEY_ID_TEXT]);

#endif
