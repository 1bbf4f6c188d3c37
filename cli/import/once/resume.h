/* resume: decides where in its file an import without a key starts: after the records that are already in the
 * table, or at the first record with --append and --replace. It refuses an import that would duplicate
 * rows. */
#ifndef QUORATE_CLI_IMPORT_ONCE_RESUME_H
#define QUORATE_CLI_IMPORT_ONCE_RESUME_H

#include "cli/import/once/history.h"

/* Moves *AT from the start of the input file past the records that are already in the table. With --replace,
 * deletes their rows and adapts the column types instead. Sets RET_BY_LINE if release 0.1 filled the table:
 * that release used line numbers as keys, and recorded no imports. Errors: those of import_ask() and
 * records.h; Q_CONFLICT if rows would be duplicated or cannot be replaced. */
[[nodiscard]] int resume_find(struct history *h, struct history_position *at, bool *ret_by_line,
                              struct error *e);

#endif
