/* backup_keys: the keyrings of a directory of encrypted backups, DIR/keys/NUMBER. Each has one data key,
 * which has this number (8 hexadecimal digits) and is never removed.
 *
 * An object store has no locks, so two processes may both find a directory empty. Each then writes a keyring
 * of its own, and readers use all keyrings. The low 24 bits of a number are random. The high 8 bits count the
 * changes of the master key. Each change adds a keyring, so that the old key cannot decrypt later files, even
 * with an old copy of keys/. New files use the highest number. Only the first keyrings name chunks, so that
 * no chunk is stored again after a change.
 *
 * Threads: any thread, one at a time for each object; calls block. */
#ifndef QUORATE_BACKUP_SEALED_BACKUP_KEYS_H
#define QUORATE_BACKUP_SEALED_BACKUP_KEYS_H

#include "base/whole_file.h"
#include "env/crypt/hidden_names.h"

enum { BACKUP_KEYRINGS_MAX = 512, BACKUP_KEY_DIGITS = 8 };

struct backup_keyring {
    uint32_t number;
    struct keyring *ring;       /* NULL until backup_keys_open() */
    struct hidden_names *names; /* NULL: it names no chunks */
};

struct backup_keys {
    /* The caller may read these fields. */
    struct backup_keyring entry[BACKUP_KEYRINGS_MAX]; /* by rising number */
    unsigned count;
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX], keys_dir[WHOLE_FILE_PATH_MAX];
};

/* Reads nothing. ENV must not encrypt, and is kept. Close K also after an error. Errors: Q_TOO_BIG. */
[[nodiscard]] int backup_keys_init(struct backup_keys *k, struct env *env, const char *dir, struct error *e);
void backup_keys_close(struct backup_keys *k);

/* Adds the keyrings that DIR has now. Finding none is not an error. Errors: Q_TOO_BIG, Q_IO. */
[[nodiscard]] int backup_keys_list(struct backup_keys *k, struct error *e);
/* As keyring_inspect(), of the keyring NUMBER. */
[[nodiscard]] int backup_keys_inspect(const struct backup_keys *k, uint32_t number,
                                      struct keyring_summary *ret_summary, struct error *e);
/* Opens all listed keyrings. Errors: as keyring_open(). */
[[nodiscard]] int backup_keys_open(struct backup_keys *k, const struct master_keys *masters, struct error *e);
/* Returns NULL if the keyring NUMBER is not open. The result is borrowed until the next
 * backup_keys_list(). */
const struct backup_keyring *backup_keys_find(const struct backup_keys *k, uint32_t number);
/* The number that TEXT begins with; 0: none. */
uint32_t backup_keys_parse_number(const char *text);

/* The functions below write to DIR, which must exist. Errors: those above, and Q_NO_SPACE. */

/* Writes the first keyring, and opens it and any that another process has written meanwhile. */
[[nodiscard]] int backup_keys_begin(struct backup_keys *k, const struct master_keys *masters,
                                    struct error *e);
/* Restores missing and damaged copies of open keyrings, if it can. */
void backup_keys_repair(struct backup_keys *k, const struct master_keys *masters);
/* Changes the master key. Afterwards FRESH opens DIR, and OLD does only if KEEPS_OLD. At any moment one of
 * the two keys opens all keyrings; repeat an interrupted change. More errors: Q_NOT_FOUND DIR has no keyring;
 * Q_CONFLICT another process is changing the key. */
[[nodiscard]] int backup_keys_change(struct backup_keys *k, const struct master_key *old,
                                     const struct master_key *fresh, bool keeps_old, struct error *e);

#endif
