/* tuning: PRAGMAs by which programs tune their connection and file when they connect. A node decides these
 * things itself, and none changes what a statement means. The authorizer can ignore a PRAGMA, but cannot give
 * it the row that programs read: so another statement is compiled in its place. */
#ifndef QUORATE_STORAGE_SQL_TUNING_H
#define QUORATE_STORAGE_SQL_TUNING_H

#include "base/buf.h"
#include "storage/command/foreign_keys_default.h"

/* The first statement from *SQL to END. If it is such a PRAGMA: true, OUT is a statement without effect that
 * answers with SQLite's columns, with a NUL behind it, and *SQL moves behind the PRAGMA. OUT may have failed
 * (buf_check()). Otherwise false. The PRAGMA that reads the default of foreign keys is one, too, unless KEYS
 * is KEYS_AS_OPTION. */
bool tuning_replace(const char **sql, const char *end, enum foreign_keys_default keys, struct buf *out);

#endif
