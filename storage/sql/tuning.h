/* tuning: PRAGMAs by which programs tune their connection and file when they connect. A node decides these
 * things itself, and none changes what a statement means. The authorizer can ignore a PRAGMA, but cannot give
 * it the row that programs read: so another statement is compiled in its place. */
#ifndef QUORATE_STORAGE_SQL_TUNING_H
#define QUORATE_STORAGE_SQL_TUNING_H

#include "base/buf.h"

/* The first statement from *SQL to END. If it is such a PRAGMA: true, OUT is a statement without effect that
 * answers with SQLite's columns, with a NUL behind it, and *SQL moves behind the PRAGMA. OUT may have failed
 * (buf_check()). Otherwise false. */
bool tuning_replace(const char **sql, const char *end, struct buf *out);

#endif
