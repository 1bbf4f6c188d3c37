/* foreign_keys_default: whether foreign keys are enforced for a client that has not set PRAGMA foreign_keys
 * (docs/internals/decisions/0032-applications.md). */
#ifndef QUORATE_STORAGE_COMMAND_FOREIGN_KEYS_DEFAULT_H
#define QUORATE_STORAGE_COMMAND_FOREIGN_KEYS_DEFAULT_H

#define FOREIGN_KEYS_DEFAULT_PRAGMA "cluster_foreign_keys"

enum foreign_keys_default {
    KEYS_AS_OPTION, /* the database names no default, so the option foreign-keys applies */
    KEYS_OFF,
    KEYS_ON,
    KEYS_BY_CLIENT, /* on for streams with STREAM_EXPECTS_FOREIGN_KEYS, off for all other clients */
};

/* Returns KEYS, or the value of OPTION if KEYS is KEYS_AS_OPTION. */
enum foreign_keys_default foreign_keys_default_or(enum foreign_keys_default keys, bool option);
/* True if foreign keys are enforced for a client with these FLAGS (enum stream_flags). */
bool foreign_keys_default_enforces(enum foreign_keys_default keys, unsigned flags);

/* The word for KEYS in the PRAGMA and in quorate_state. Static. */
const char *foreign_keys_default_name(enum foreign_keys_default keys);
/* Returns KEYS_AS_OPTION if VALUE names no default. */
enum foreign_keys_default foreign_keys_default_read(const char *value);

#endif
