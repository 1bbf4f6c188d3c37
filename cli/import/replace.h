/* replace: what import --replace does before it adds the rows of a file. */
#ifndef QUORATE_CLI_IMPORT_REPLACE_H
#define QUORATE_CLI_IMPORT_REPLACE_H

#include "cli/import/earlier.h"

/* Deletes the rows that this file brought, in several writes, forgets these imports, and refits the table.
 * ALL and LONGEST: after earlier_compare(). Errors: those of import_ask(); Q_CONFLICT the rows cannot be told
 * from others, and nothing was changed. */
int replace_rows(struct history *h, const struct earlier_list *all, struct earlier *longest, struct error *e);

#endif
