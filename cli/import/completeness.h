/* completeness: refuses the import or merge of an SQLite file that would copy only a part of what the user
 * has named, which is the whole file unless --table or --namespace is given. */
#ifndef QUORATE_CLI_IMPORT_COMPLETENESS_H
#define QUORATE_CLI_IMPORT_COMPLETENESS_H

#include "cli/terminal/args.h"

/* Returns the tables that --table names in an SQLite file, or NULL for all: without the option, or with '*'.
 */
const char *completeness_tables(const struct args *a);
/* Checks the file PATH for the command line A, and changes nothing. MERGES is true if rows are compared by
 * their keys. Errors: Q_INVALID, with the way out; those of a query. */
[[nodiscard]] int completeness_check(const struct args *a, const char *path, bool merges, struct error *e);

#endif
