/* file_copy: copies one state between a file of the cluster and a plain SQLite file, whole or not at all, in
 * constant memory. The cluster is that of run_pass_settings(). RET_BYTES: the size of the file. */
#ifndef QUORATE_CLI_FILE_FILE_COPY_H
#define QUORATE_CLI_FILE_FILE_COPY_H

#include "cli/net/client.h"

/* PATH may be in use. Errors: Q_INVALID it is no database; Q_CONFLICT NAME exists, and is not empty. */
int file_copy_in(struct client *client, const char *name, const char *path, int64_t *ret_bytes,
                 struct error *e);
/* PATH is new. DUMP: an SQLite file with the cluster's tables, to read in place of the cluster; or NULL. */
int file_copy_out(const char *name, const char *dump, const char *path, int64_t *ret_bytes, struct error *e);

#endif
