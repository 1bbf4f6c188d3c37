/* place_keys: reads the keyrings of backups or of a node's directory, and changes the master key of backups.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_PLACE_PLACE_KEYS_H
#define QUORATE_BACKUP_PLACE_PLACE_KEYS_H

#include "backup/place/backup_place.h"
#include "env/crypt/keyring.h"

struct place_keys {
    struct backup_place_config config; /* AS_STORED must be true */
    /* Called for each keyring; not at all if nothing is encrypted. */
    void (*keyring)(void *ctx, const struct keyring_summary *summary);
    /* For a change: called for each history that fails, except the first, whose error is returned. */
    void (*failure)(void *ctx, const struct error *why);
    void *ctx;
};

/* Needs no key. If KEY_FILE is not NULL, checks that it opens the backups. Errors: Q_NOT_FOUND the directory
 * holds neither a node nor backups; Q_CORRUPT; those of backup_place_open() and backup_keys_open(). */
[[nodiscard]] int place_keys_inspect(const struct place_keys *p, const char *key_file, bool *ret_is_node,
                                     struct error *e);
/* Calls backup_keys_change() for the directory and for each history's folder in it, from CONFIG.key_file to
 * FRESH_FILE. Errors: Q_NOT_FOUND no backups are encrypted; those of that function and of master_key_read().
 */
[[nodiscard]] int place_keys_change(const struct place_keys *p, const char *fresh_file, bool keeps_old,
                                    struct error *e);

#endif
