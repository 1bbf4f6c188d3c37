/* file_copy: copies a consistent state between a file in the cluster and a plain SQLite file, atomically and
 * in constant memory. Call run_pass_settings() first, to name the cluster. RET_BYTES is the file's size. */
#ifndef QUORATE_CLI_FILE_FILE_COPY_H
#define QUORATE_CLI_FILE_FILE_COPY_H

#include "cli/net/client.h"

/* Copies the database PATH, which may be in use, to the cluster's file NAME. Errors: Q_INVALID if PATH is not
 * a database; Q_CONFLICT if NAME exists and is not empty. */
[[nodiscard]] int file_copy_in(struct client *client, const char *name, const char *path, int64_t *ret_bytes,
                               struct error *e);
/* Copies the cluster's file NAME to the local file PATH, which must not exist. Reads from DUMP, an SQLite
 * file with the cluster's tables, or from the cluster if DUMP is NULL. */
[[nodiscard]] int file_copy_out(const char *name, const char *dump, const char *path, int64_t *ret_bytes,
                                struct error *e);

#endif
