/* copy_command: what `quorate load` does with SQL, for other commands. */
#ifndef QUORATE_CLI_IMPORT_COPY_COMMAND_H
#define QUORATE_CLI_IMPORT_COPY_COMMAND_H

#include <stdio.h>

#include "cli/common/args.h"
#include "storage/transfer/dump.h"

/* Both run SQL as one transaction: all of it happens, or nothing. A is of a command with the common options
 * and one word, the file's name. Errors: those of transfer_send(); Q_SQL what SQLite says. */
/* FROM: text, from where it stands to its end. RET_BYTES: its length. */
int import_sql(const struct args *a, FILE *from, uint64_t *ret_bytes, struct error *e);
/* PATH: a file of its own, which nobody uses. TABLES: names with commas between; NULL: all tables. Views stay
 * out. None of them may be in the cluster already. Errors also: Q_NOT_FOUND, Q_CONFLICT, Q_INVALID. */
int import_sqlite(const struct args *a, const char *path, const char *tables,
                  struct dump_file_facts *ret_facts, uint64_t *ret_bytes, struct error *e);

#endif
