/* file_import: copies plain SQLite databases into the cluster, in one commit and in constant memory. Call
 * run_pass_settings() first, to name the cluster. Calls block. */
#ifndef QUORATE_CLI_FILE_FILE_IMPORT_H
#define QUORATE_CLI_FILE_FILE_IMPORT_H

#include "clients/c/client.h"

/* Copies each of the COUNT databases of PATHS to the file of NAMES, which all differ. RET_BYTES gets their
 * sizes. After Q_UNKNOWN all may have been imported; after other errors none is. Errors: Q_INVALID if a path
 * is no database; Q_CONFLICT if it is in use, or if a file is not empty. */
[[nodiscard]] int file_import_all(struct client *client, const char *const *names, const char *const *paths,
                                  unsigned count, int64_t *ret_bytes, struct error *e);

#endif
