/* restore_file: restores backups into an ordinary SQLite file, such as quorate dump writes. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_FILE_H
#define QUORATE_CLI_BACKUP_RESTORE_FILE_H

#include "backup/restore/restore_database.h"

/* Checks that PATH can become a new database. Errors: Q_CONFLICT PATH exists, or the WAL or journal of an
 * earlier file of that name does, which SQLite would apply to the new file; Q_INVALID PATH is not a valid
 * file name; those of output_path_find(). */
[[nodiscard]] int restore_file_check(const char *path, struct error *e);

/* Restores the database from the opened backups D to PATH, durably and with mode 0600. It replaces no file,
 * and leaves nothing after a failure or a signal. Errors: as restore_file_check() and
 * restore_database_make(). */
[[nodiscard]] int restore_file(struct restore_database *d, struct env *env, const char *path,
                               uint64_t *ret_bytes, struct error *e);

#endif
