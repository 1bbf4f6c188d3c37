/* file_export: writes files of the cluster as plain SQLite databases, all as they were at one moment, and in
 * constant memory. Each gets its journal mode, owner and permissions (file_origin.h). Call
 * run_pass_settings() first, to name the cluster. Calls block. */
#ifndef QUORATE_CLI_FILE_FILE_EXPORT_H
#define QUORATE_CLI_FILE_FILE_EXPORT_H

#include "clients/c/client.h"

struct file_export {
    struct client *client;
    const char *dump; /* an SQLite file with the cluster's tables, to read instead; or NULL */
    const char *const *names, *const *paths;
    unsigned count;
    bool unlinks; /* true if each path is a link to its file, and is replaced; otherwise none may exist */
};

/* RET_BYTES gets the size of each file. After an error no new path is left, but a link that was replaced
 * stays so. */
[[nodiscard]] int file_export_all(const struct file_export *x, int64_t *ret_bytes, struct error *e);

#endif
