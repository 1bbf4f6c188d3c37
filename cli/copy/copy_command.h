/* copy_command: lets other commands run SQL the way `quorate load` does. */
#ifndef QUORATE_CLI_COPY_COPY_COMMAND_H
#define QUORATE_CLI_COPY_COPY_COMMAND_H

#include <stdio.h>

#include "cli/terminal/args.h"
#include "storage/transfer/dump.h"

/* import_sql() and import_sqlite() each run as one transaction. The parsed command line A must have the
 * options that all commands share, and the file name as its only positional argument. Errors: those of
 * transfer_send(); Q_SQL with SQLite's message. */
/* Runs the SQL in FROM, from its current position to its end. RET_BYTES is the length of that SQL. */
[[nodiscard]] int import_sql(const struct args *a, FILE *from, uint64_t *ret_bytes, struct error *e);
/* Copies TABLES (comma-separated; NULL for all) into the cluster from the SQLite file PATH, which must not be
 * in use or depend on a WAL or journal. Skips views. The tables must not exist yet. Errors also: Q_NOT_FOUND,
 * Q_CONFLICT, Q_INVALID. */
[[nodiscard]] int import_sqlite(const struct args *a, const char *path, const char *tables,
                                struct dump_file_facts *ret_facts, uint64_t *ret_bytes, struct error *e);

#endif
