/* follow_rights: the permissions to follow the changes of one table, or of the keys below one prefix.
 *
 * They are entries of `calls` in struct rights, spelled as in the accounts file, after a double quote. The
 * name of a procedure has no such quote, so the two never mix. Threads: any. */
#ifndef QUORATE_STORAGE_COMMAND_FOLLOW_RIGHTS_H
#define QUORATE_STORAGE_COMMAND_FOLLOW_RIGHTS_H

#include "base/error.h"
#include "storage/command/rights.h"

enum follow_kind { FOLLOW_TABLE, FOLLOW_KEYS };

/* True if PERMISSION begins with follow: or follow-keys:. */
bool follow_rights_is(const char *permission);
/* Appends such a PERMISSION to CALLS. Errors: Q_INVALID: it names no table, or no valid namespace. */
[[nodiscard]] int follow_rights_put(struct buf *calls, const char *permission, struct error *e);

/* True if an entry of the calls of RIGHTS is a permission call:NAME. */
bool follow_rights_has_others(const struct rights *rights);

/* True if RIGHTS (NULL: there are no accounts) allow following the table NAME, or the keys of the namespace
 * NAME that begin with PREFIX (empty for a table). The permission query allows all of that. */
bool follow_rights_allow(const struct rights *rights, enum follow_kind kind, struct cursor name,
                         struct cursor prefix);
/* True if the procedure NAME, N bytes, reads the changes of the table in its first argument, and RIGHTS name
 * a table to follow. */
bool follow_rights_name_call(const struct rights *rights, const char *name, size_t n);

#endif
