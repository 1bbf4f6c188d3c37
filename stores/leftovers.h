/* leftovers: the part of a purge that removes what the database itself still has of deleted data: in
 * full-text and R-tree indexes, statistics, expired keys, deleted blobs, recorded changes and the audit.
 *
 * It has two sequences of commands, which the caller runs one after the other: the checks, which only read,
 * before the subject's rows are erased; and the cleaning after that. Only reads contain the subject, so the
 * log does not get it again.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORES_LEFTOVERS_H
#define QUORATE_STORES_LEFTOVERS_H

#include "base/buf.h"
#include "storage/command/rights.h"

struct leftovers;

/* SUBJECT is UTF-8. CHECKED is a JSON array of the full-text tables from which the user has removed the
 * subject's rows. Both are copied. Returns NULL without memory. */
struct leftovers *leftovers_new(struct cursor subject, const char *checked);
/* L may be NULL. */
void leftovers_free(struct leftovers *l);

/* Appends the next command, and returns the permissions that it must run with, which are static. Returns NULL
 * at the end of a sequence. */
const struct rights *leftovers_next(struct leftovers *l, struct buf *command);
/* Takes the result of that command. A failed statement is no error, and the other places are still purged.
 * Errors: those of result_open(); Q_NOMEM. */
[[nodiscard]] int leftovers_take(struct leftovers *l, const uint8_t *result, size_t n, struct error *e);

/* Adds the place and the workaround to E, the error with which the last command was refused. */
void leftovers_explain(const struct leftovers *l, struct error *e);
/* Call it after the checks, unless they have found a failure. */
void leftovers_begin_cleaning(struct leftovers *l);

/* Returns "PLACE: CAUSE; " for each place that is not purged. It is borrowed from L. */
struct cursor leftovers_failures(const struct leftovers *l);

#endif
