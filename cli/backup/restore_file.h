/* restore_file: an ordinary SQLite file out of a directory of backups, as quorate dump gives it. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_FILE_H
#define QUORATE_CLI_BACKUP_RESTORE_FILE_H

#include "backup/restore_database.h"

/* Whether PATH can become a new database. Errors: Q_CONFLICT it exists, or the WAL or journal of an earlier
 * file of that name, which SQLite would lay over the new one; Q_INVALID it is no name for a file. */
int restore_file_check(const char *path, struct error *e);

/* Writes the database of D, which is open, to PATH, durably and with mode 0600. It replaces no file, and
 * leaves nothing after a failure or a signal. Errors: those above, and of restore_database_make(). */
int restore_file(struct restore_database *d, struct env *env, const char *path, uint64_t *ret_bytes,
                 struct error *e);

#endif
