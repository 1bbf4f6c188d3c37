/* completeness: refuses the import or merge of an SQLite file that would copy only a part of what the user
 * has named, which is the whole file unless --table is given. */
#ifndef QUORATE_CLI_IMPORT_COMPLETENESS_H
#define QUORATE_CLI_IMPORT_COMPLETENESS_H

#include "clients/c/client.h"

/* Checks the file PATH, and changes nothing. TABLES is the value of --table, or NULL. MERGES is true if rows
 * are compared by their keys. If CLIENT is NULL, the file's settings need not match the cluster's. Errors:
 * Q_INVALID, with the way out; those of results.h. */
[[nodiscard]] int completeness_check(struct client *client, const char *path, const char *tables, bool merges,
                                     struct error *e);

#endif
