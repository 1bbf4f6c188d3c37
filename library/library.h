/* library: the error reporting and parameter handling that the functions of quorate.h share. */
#ifndef QUORATE_LIBRARY_LIBRARY_H
#define QUORATE_LIBRARY_LIBRARY_H

#include "library/call.h"
#include "library/library_result.h"
#include "node/quorate.h"

/* Returns RV. If that is not 0, E is copied to TO, which may be NULL. */
int library_report(struct quorate_error *to, int rv, const struct error *e);

/* Errors: Q_INVALID, also for more parameters than SQL takes; Q_TOO_BIG. */
int library_check_sql(const char *sql, const struct quorate_value *parameters, size_t count, struct error *e);
void library_put_parameter(struct buf *b, const struct quorate_value *v);
/* E is the Q_SQL of a statement with COUNT parameters. Gives it the code of its assert(), or Q_INVALID if a
 * parameter is missing, and returns the code. */
int library_explain_sql(const char *sql, size_t count, struct error *e);

#endif
