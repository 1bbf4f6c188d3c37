/* sealed_env: a layer over any env that encrypts the files of a directory of backups. Each is a sealed_file
 * whose label is its name, without directory and ".new". A chunk is stored as NUMBER-HIDDEN: its hidden name
 * (hidden_names.h) under the keyring of this number.
 *
 * Users of the layer see plain names and contents, and neither DIR/keys nor DIR/meta. They use the blocking
 * file functions only, below DIR, and as base/whole_file.h does: a file is created, written by one call,
 * synced, and renamed to its name without ".new". Opening a damaged file succeeds; size and read fail with
 * Q_CORRUPT. An intact file whose keyring is lost fails with Q_CLOSED, which no caller takes for damage.
 * Listing a directory that has a plain chunk fails with Q_DENIED.
 *
 * Threads: any thread, one at a time for each object; calls block. */
#ifndef QUORATE_BACKUP_SEALED_SEALED_ENV_H
#define QUORATE_BACKUP_SEALED_SEALED_ENV_H

#include "backup/sealed/backup_keys.h"

/* KEYS must be open and not empty. On success they are given, and later freed with free(). KEY_FILE is
 * copied, and read again for keyrings that appear later. Errors: Q_CORRUPT no keyring names chunks;
 * Q_NOMEM. */
[[nodiscard]] int sealed_env_new(struct backup_keys *keys, const char *key_file, struct env **ret_env,
                                 struct error *e);
void sealed_env_free(struct env *env); /* close its files first; accepts NULL */

#endif
