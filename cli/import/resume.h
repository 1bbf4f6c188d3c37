/* resume: where in its file an import without a key begins: behind the rows that are in the table already,
 * or, with
 * --append and --replace, at the first one; or nowhere, since rows would be there twice. */
#ifndef QUORATE_CLI_IMPORT_RESUME_H
#define QUORATE_CLI_IMPORT_RESUME_H

#include "cli/import/history.h"

/* Finds out which of FROM's records are in the table. *AT is the begin of the file, and moves behind them.
 * With im->replace the rows of this file are deleted instead, and the table is refitted. RET_BY_LINE: the
 * first release has filled the table, and there is no history. Errors: those of import_ask(); Q_CONFLICT says
 * why rows would be there twice, or cannot be replaced; those of records.h. */
int resume_find(struct history *h, struct history_position *at, bool *ret_by_line, struct error *e);

#endif
