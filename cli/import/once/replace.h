/* replace: deletes the rows of earlier imports of a file, for `quorate import --replace`. */
#ifndef QUORATE_CLI_IMPORT_ONCE_REPLACE_H
#define QUORATE_CLI_IMPORT_ONCE_REPLACE_H

#include "cli/import/once/earlier.h"

/* Deletes the rows that earlier imports of the current file added, in several writes, removes their history,
 * and adapts the column types. ALL lists the earlier imports, and LONGEST is the longest one whose records
 * begin the current file (see earlier_compare()). Errors: those of import_ask(); Q_CONFLICT, with nothing
 * changed, if these rows cannot be told from the table's other rows. */
[[nodiscard]] int replace_rows(struct history *h, const struct earlier_list *all, struct earlier *longest,
                               struct error *e);

#endif
